/* Old copies of directories, and new ones, do not elect a leader that lacks the data. */
#include "node/driver/private/driver_private.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <string.h>

static struct rig_cluster cluster;
static unsigned errors;

static void count_error(void *context, enum dgraft_log_level level, const char *line)
{
    (void)context;
    errors += level == DGRAFT_LOG_ERROR && strstr(line, "older copies") != NULL;
}

static void open_cluster(void)
{
    rig_open(&cluster, 3, 0, 0, 700);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].options.sink.log = count_error;
    }
}

static void start(dgraft_node_id id)
{
    struct dgraft_why why = {.text = ""};
    cr_assert_eq(rig_start(&cluster, id, &why), DGRAFT_OK, "%s", why.text);
}

static void kill_all(void)
{
    for (dgraft_node_id id = 1; id <= 3; id++) {
        rig_kill(&cluster, id, NULL, NULL);
    }
}

static void commit_singly(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        rig_commit(&cluster, 1);
    }
    cr_assert(rig_settled(&cluster, 1000));
}

static void expect_no_leader(uint64_t ms)
{
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += 10) {
        rig_run(&cluster, 10);
        for (dgraft_node_id id = 1; id <= 3; id++) {
            cr_assert(cluster.nodes[id].driver == NULL || rig_status(&cluster, id).core.leader == 0);
        }
    }
}

/* Sets 2 and 3 back, and starts all. Node 1 does not campaign for 15 seconds. */
static void revert_two(void)
{
    struct memory_fs *copies[4];
    open_cluster();
    rig_start_all(&cluster);
    commit_singly(3);
    for (dgraft_node_id id = 2; id <= 3; id++) {
        copies[id] = memory_fs_copy(cluster.nodes[id].disk);
    }
    commit_singly(5);

    kill_all();
    for (dgraft_node_id id = 2; id <= 3; id++) {
        memory_fs_free(cluster.nodes[id].disk);
        cluster.nodes[id].disk = copies[id];
    }
    cluster.nodes[1].options.core.election_timeout_ns = 15 * NS_PER_S;
    rig_start_all(&cluster);
}

Test(old_copies, wait_for_the_member_that_has_the_data)
{
    revert_two();
    expect_no_leader(14000);
    cr_assert_eq(errors, 2, "each says it once");

    rig_run(&cluster, 17000);
    cr_assert_eq(rig_lead(&cluster), 1u);
    cr_assert(rig_settled(&cluster, 1000));
    rig_close(&cluster);
}

Test(old_copies, go_on_if_that_member_is_stopped)
{
    revert_two();
    expect_no_leader(1000);
    rig_kill(&cluster, 1, NULL, NULL);
    rig_run(&cluster, 4000);
    cr_assert_neq(rig_lead(&cluster), 1u);
    rig_close(&cluster);
}

Test(a_member_that_lags, is_not_taken_for_an_old_copy)
{
    open_cluster();
    rig_start_all(&cluster);
    const dgraft_node_id leader = rig_lead(&cluster);
    cluster.cut = dgraft_node_set_of(leader % 3 + 1);
    commit_singly(5);

    rig_kill(&cluster, leader, NULL, NULL);
    cluster.cut = 0;
    rig_run(&cluster, 330); /* two election timeouts at most, and an election */
    cr_assert_eq(rig_status(&cluster, leader % 3 + 1).core.leader, (leader + 1) % 3 + 1);
    cr_assert_eq(errors, 0);
    rig_close(&cluster);
}

Test(a_new_cluster, waits_for_all_initial_members)
{
    open_cluster();
    start(1);
    start(2);
    expect_no_leader(6000);
    cr_assert_eq(rig_status(&cluster, 1).awaited, dgraft_node_set_of(3));
    cr_assert_not_null(strstr(rig_status(&cluster, 1).unhealthy_why, "waits for node 3"));

    start(3);
    rig_run(&cluster, 330);
    cr_assert_neq(rig_status(&cluster, 1).core.leader, 0u);
    rig_close(&cluster);
}

Test(a_new_cluster, needs_only_a_majority_once_it_has_an_entry)
{
    open_cluster();
    rig_start_all(&cluster);
    rig_run(&cluster, 10);
    cluster.cut = dgraft_node_set_of(3); /* it has answered, but gets no entry */
    commit_singly(1);

    kill_all();
    cluster.cut = 0;
    start(2);
    start(3);
    cr_assert_eq(rig_lead(&cluster), 2u);
    rig_close(&cluster);
}

Test(a_new_cluster, does_not_begin_beside_a_member_that_has_data)
{
    open_cluster();
    rig_start_all(&cluster);
    commit_singly(3);
    rig_found_again(&cluster, 1);
    rig_found_again(&cluster, 2);
    rig_kill(&cluster, 3, NULL, NULL);
    start(1);
    start(2);
    expect_no_leader(3000);

    start(3);
    expect_no_leader(1000);
    rig_kill(&cluster, 3, NULL, NULL);
    expect_no_leader(6000);

    start(3);
    rig_found_again(&cluster, 3);
    start(3);
    cr_assert_neq(rig_lead(&cluster), 0u);
    rig_close(&cluster);
}

/* Its first turn may answer new directories, and then crash in `apply`. They would take it for one of them. */
Test(a_member_with_data, knows_that_before_its_first_turn)
{
    open_cluster();
    rig_start_all(&cluster);
    commit_singly(3);
    const uint64_t fingerprint = dgraft_driver_fingerprint(cluster.nodes[3].driver);
    cr_assert_neq(fingerprint, 0);

    rig_kill(&cluster, 3, NULL, NULL);
    start(3);
    cr_assert_eq(dgraft_driver_fingerprint(cluster.nodes[3].driver), fingerprint);
    rig_close(&cluster);
}
