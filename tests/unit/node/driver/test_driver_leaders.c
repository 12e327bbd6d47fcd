/* The option `leaders`: when a leader hands over, and when it does not. */
#include "driver_rig.h"

#include <criterion/criterion.h>
#include <string.h>

#define TIMEOUT_MS UINT64_C(300)

static struct rig_cluster cluster;
static uint32_t transfers; /* that were begun during watch_transfers */

static void restart(dgraft_node_id id)
{
    struct dgraft_why why;
    if (cluster.nodes[id].driver != NULL) {
        rig_kill(&cluster, id, NULL, NULL);
    }
    cr_assert_eq(rig_start(&cluster, id, &why), DGRAFT_OK);
}

static void ignore_end(void *context, enum dgraft_outcome how, dgraft_node_id leader)
{
    (void)context, (void)how, (void)leader;
}

static void make_leader(dgraft_node_id id)
{
    static struct dgraft_transfer transfer;
    transfer = (struct dgraft_transfer){.target = id, .ended = ignore_end};
    cr_assert_eq(dgraft_driver_transfer(cluster.nodes[rig_lead(&cluster)].driver, &transfer), DGRAFT_OK);
    rig_run(&cluster, 50);
    cr_assert_eq(rig_lead(&cluster), id);
}

/* Starts three nodes with these lists. Node 3 leads. */
static void start(const char *first, const char *second, const char *third)
{
    const char *const lists[] = {NULL, first, second, third};
    rig_open(&cluster, 3, 0, 0, 1000);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cluster.nodes[id].options.leaders = lists[id];
        cluster.nodes[id].options.core.election_timeout_ns = TIMEOUT_MS * RIG_MS;
    }
    rig_start_all(&cluster);
    rig_commit(&cluster, 1);
    rig_run(&cluster, 50);
    make_leader(3);
}

static void stop(void)
{
    rig_close(&cluster);
}

TestSuite(leaders, .fini = stop);

static void watch_transfers(uint64_t ms)
{
    static bool transferred[RIG_NODES + 1];
    for (; ms > 0; ms--) {
        rig_run(&cluster, 1);
        for (dgraft_node_id id = 1; id <= 3; id++) {
            struct dgraft_core_status core;
            dgraft_core_status(cluster.nodes[id].driver->core, &core);
            transfers += core.transfer_target != 0 && !transferred[id];
            transferred[id] = core.transfer_target != 0;
        }
    }
}

static void expect_leader(dgraft_node_id id, uint32_t transfers_in_all)
{
    watch_transfers(10 * TIMEOUT_MS);
    cr_assert_eq(rig_lead(&cluster), id);
    cr_assert_eq(transfers, transfers_in_all, "%u transfers", transfers);
}

Test(leaders, the_best_takes_over_in_one_transfer_and_stays)
{
    start("2,1", "2,1", "2,1");
    cr_assert(rig_status(&cluster, 1).stands_in && rig_status(&cluster, 3).stands_in);
    expect_leader(2, 1);
    expect_leader(2, 1);
    cr_assert_not(rig_status(&cluster, 3).stands_in);
}

Test(leaders, another_voter_leads_if_only_it_has_the_log)
{
    start("1,2", "1,2", "1,2");
    cluster.cut = dgraft_node_set_of(2);
    expect_leader(1, 1);
    rig_commit(&cluster, 5);
    cluster.cut = dgraft_node_set_of(1);
    cr_assert_eq(rig_lead(&cluster), 3);
    expect_leader(2, 2);
    cr_assert(rig_settled(&cluster, 100));
}

Test(leaders, members_that_prefer_each_other_do_not_hand_over)
{
    start("3,1", "3,1", "1,3");
    expect_leader(3, 0);
}

Test(leaders, members_that_prefer_themselves_do_not_hand_over)
{
    start("1,3", "1,3", "3,1");
    expect_leader(3, 0);
}

Test(leaders, a_member_that_is_short_of_space_is_passed_over)
{
    start("1,2", "1,2", "1,2");
    memory_fs_free_space(cluster.nodes[1].disk, 4096);
    dgraft_driver_spare(cluster.nodes[1].driver);
    rig_run(&cluster, 1);
    cr_assert(rig_status(&cluster, 1).core.disk_alarm);
    expect_leader(2, 1);
    memory_fs_free_space(cluster.nodes[1].disk, UINT64_MAX);
    expect_leader(1, 2);
}

Test(leaders, a_member_that_lags_is_not_asked)
{
    start("1", "1", "1");
    cluster.nodes[1].stalls = true;
    rig_commit(&cluster, 1);
    expect_leader(3, 0);
    cluster.nodes[1].stalls = false;
    expect_leader(1, 1);
}

Test(leaders, a_member_that_stops_after_its_offer_is_not_asked)
{
    start("1", "1", "1");
    rig_run(&cluster, 3 * TIMEOUT_MS / 2);
    cluster.cut = dgraft_node_set_of(1);
    expect_leader(3, 0);
}

Test(leaders, a_member_that_keeps_restarting_is_asked_only_at_first)
{
    start("1", "1", "1");
    for (int i = 0; i < 20; i++) {
        restart(1);
        watch_transfers(2000);
    }
    cr_assert(transfers >= 1 && transfers <= 3, "%u transfers", transfers);
    watch_transfers(10 * TIMEOUT_MS);
    cr_assert_eq(rig_lead(&cluster), 1);
}

Test(leaders, the_pause_is_short_again_after_a_minute_of_leading)
{
    start("1", "1", "1");
    expect_leader(1, 1);
    make_leader(3);
    watch_transfers(7 * TIMEOUT_MS / 2);
    cr_assert_eq(transfers, 1);
    rig_run(&cluster, 62000);
    make_leader(3);
    watch_transfers(7 * TIMEOUT_MS / 2);
    cr_assert_eq(transfers, 2);
}

static void note_left(void *context, dgraft_node_id successor)
{
    *(dgraft_node_id *)context = successor;
}

static dgraft_node_id successor_after(uint64_t ms)
{
    static dgraft_node_id successor;
    dgraft_driver_leave(cluster.nodes[3].driver, note_left, &successor);
    rig_run(&cluster, ms);
    return successor;
}

Test(leaders, closing_prefers_the_list)
{
    start("3,2", "3,2", "3,2");
    expect_leader(3, 0);
    cr_assert_eq(successor_after(20), 2);
}

Test(leaders, closing_passes_over_a_member_that_has_just_started)
{
    start("3,2,1", "3,2,1", "3,2,1");
    expect_leader(3, 0);
    restart(2);
    rig_run(&cluster, 2 * TIMEOUT_MS / 3);
    cr_assert_eq(successor_after(20), 1);
}

Test(leaders, closing_waits_only_briefly_for_a_member_that_has_stopped)
{
    start("3,2", "3,2", "3,2");
    expect_leader(3, 0);
    cluster.cut = dgraft_node_set_of(2);
    cr_assert_eq(successor_after(TIMEOUT_MS / 2), 1);
}

Test(leaders, the_only_member_leads_with_any_valid_list)
{
    static const char *const wrong[] = {"0", "65", "1,1", "1;2", "-1", "4294967297", "1=node:1"};
    struct dgraft_why why;
    rig_open(&cluster, 1, 0, 0, 1000);
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        cluster.nodes[1].options.leaders = wrong[i];
        cr_assert_eq(rig_start(&cluster, 1, &why), DGRAFT_STATUS_CONFIG, "%s", wrong[i]);
        cr_assert_not_null(strstr(why.text, "leaders"));
    }
    cluster.nodes[1].options.leaders = " 64, 2\n";
    restart(1);
    rig_commit(&cluster, 1);
    const struct dgraft_driver_status status = rig_status(&cluster, 1);
    cr_assert(status.stands_in && status.leaders.count == 2 && status.leaders.ids[0] == 64);
}
