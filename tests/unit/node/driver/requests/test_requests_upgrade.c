/* The version of a cluster's commands rises only if every member has it, and stops members that are too old. */
#include "node/restore/restore_state.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>

static struct rig_cluster cluster;
static uint32_t applied_version[RIG_NODES + 1];

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    dgraft_node_id id = 1;
    while (context != &cluster.nodes[id].machine) {
        id++;
    }
    rig_apply(context, entries, count);
    applied_version[id] = entries[count - 1].version;
    cr_assert_leq(applied_version[id], cluster.nodes[id].options.machine.version);
}

static void start(uint64_t snapshot_every, uint32_t version_of_third)
{
    rig_open(&cluster, RIG_NODES, snapshot_every, 2, 1000);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cluster.nodes[id].options.machine.apply = apply;
        cluster.nodes[id].options.machine.version = id == 3 ? version_of_third : 3;
    }
    rig_start_all(&cluster);
    rig_commit(&cluster, 1);
    rig_run(&cluster, 2000);
}

static void close_cluster(void)
{
    rig_close(&cluster);
}

static void keep_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    *(struct dgraft_proposal_answer *)context = *answer;
}

static struct dgraft_proposal_answer upgrade(uint32_t version)
{
    struct dgraft_proposal_answer answer = {.fate = 0};
    struct dgraft_proposal proposal = {.context = &answer, .answered = keep_answer};
    cr_assert_eq(dgraft_driver_upgrade(cluster.nodes[rig_lead(&cluster)].driver, &proposal, version), DGRAFT_OK);
    for (int ms = 0; ms < 4000 && answer.fate == 0; ms++) {
        rig_run(&cluster, 1);
    }
    rig_run(&cluster, 100);
    cr_assert_neq(answer.fate, 0);
    return answer;
}

static enum dgraft_status start_third(uint32_t version)
{
    struct dgraft_why why;
    if (cluster.nodes[3].driver != NULL) {
        rig_kill(&cluster, 3, NULL, NULL);
    }
    cluster.nodes[3].options.machine.version = version;
    const enum dgraft_status status = rig_start(&cluster, 3, &why);
    rig_run(&cluster, 2000);
    return status;
}

/* Upgrades the cluster without the third member, which agrees to it but does not store the entry. Returns the
 * last index before that. */
static dgraft_index upgrade_behind_the_third(void)
{
    cluster.cut = dgraft_node_set_of(3);
    rig_commit(&cluster, 1); /* another one leads */
    cluster.cut = 0;
    cr_assert(rig_settled(&cluster, 1000));
    const dgraft_index last = rig_status(&cluster, 3).core.last.index;
    cluster.nodes[3].stalls = true;
    cr_assert_eq(upgrade(2).fate, DGRAFT_PROPOSAL_COMMITTED);
    cluster.cut = dgraft_node_set_of(3);
    rig_commit(&cluster, 20);
    rig_kill(&cluster, 3, NULL, NULL);
    cluster.nodes[3].stalls = false;
    cluster.cut = 0;
    return last;
}

static void assert_third_is_too_old_and_catches_up_when_it_is_not(void)
{
    cr_assert(rig_status(&cluster, 3).too_old && !rig_status(&cluster, 3).healthy);
    cr_assert_eq(rig_status(&cluster, 3).version, 1);
    cr_assert_leq(cluster.nodes[3].machine.count, 2);
    cr_assert_eq(start_third(2), DGRAFT_OK);
    cr_assert(rig_settled(&cluster, 2000));
    cr_assert_eq(rig_status(&cluster, 3).version, 2);
}

TestSuite(versions, .fini = close_cluster);

Test(versions, rise_only_as_far_as_every_member_understands_and_never_fall)
{
    start(0, 2);
    cr_assert_eq(applied_version[3], 1);
    while (rig_lead(&cluster) == 3) { /* it would refuse without asking the others */
        rig_kill(&cluster, 3, NULL, NULL);
        rig_run(&cluster, 2000);
        cr_assert_eq(start_third(2), DGRAFT_OK);
        rig_run(&cluster, 2000);
    }
    cr_assert_eq(rig_status(&cluster, 1).versions[2], 2);
    cr_assert_eq(upgrade(3).reason, DGRAFT_OUTCOME_INVALID);
    cr_assert_eq(upgrade(2).fate, DGRAFT_PROPOSAL_COMMITTED);
    rig_commit(&cluster, 1);
    cr_assert(rig_settled(&cluster, 1000));
    cr_assert(applied_version[1] == 2 && applied_version[2] == 2 && applied_version[3] == 2);
    cr_assert_eq(start_third(3), DGRAFT_OK);
    cr_assert_eq(upgrade(3).fate, DGRAFT_PROPOSAL_COMMITTED);
    const dgraft_index last = rig_status(&cluster, 1).core.last.index;
    cr_assert_eq(upgrade(2).fate, DGRAFT_PROPOSAL_COMMITTED);
    cr_assert(rig_status(&cluster, 1).version == 3 && rig_status(&cluster, 1).core.last.index == last);
}

Test(versions, do_not_rise_while_a_member_is_down)
{
    start(0, 3);
    rig_kill(&cluster, 3, NULL, NULL);
    rig_run(&cluster, 5000);
    cr_assert_eq(rig_status(&cluster, 1).versions[2], 0);
    const dgraft_time_ns asked_ns = cluster.now_ns;
    cr_assert_eq(upgrade(2).fate, DGRAFT_PROPOSAL_REFUSED);
    cr_assert_lt(cluster.now_ns - asked_ns, 120 * RIG_MS, "nothing waits for a member that has long been silent");
}

Test(versions, do_not_rise_for_a_member_that_has_just_gone)
{
    start(0, 3);
    const dgraft_node_id gone = rig_lead(&cluster) % RIG_NODES + 1;
    rig_kill(&cluster, gone, NULL, NULL);
    cr_assert_eq(upgrade(2).reason, DGRAFT_OUTCOME_INVALID);
    cr_assert_eq(rig_status(&cluster, rig_lead(&cluster)).versions[gone - 1], 0, "the status names it");
}

Test(versions, do_not_rise_for_a_late_answer_of_a_member_that_has_gone)
{
    start(0, 3);
    const dgraft_node_id leader = rig_lead(&cluster);
    const dgraft_node_id gone = leader % RIG_NODES + 1;
    rig_kill(&cluster, gone, NULL, NULL);
    cluster.nodes[leader].driver->peers.of[gone].handshake.about_at_ns =
        cluster.now_ns + 10 * RIG_MS; /* it arrives then */
    cr_assert_eq(upgrade(2).reason, DGRAFT_OUTCOME_INVALID);
}

Test(versions, do_not_rise_for_a_member_that_has_just_started_with_an_older_program)
{
    struct dgraft_why why;
    start(0, 3);
    const dgraft_node_id older = rig_lead(&cluster) % RIG_NODES + 1;
    rig_kill(&cluster, older, NULL, NULL);
    cluster.nodes[older].options.machine.version = 1;
    cr_assert_eq(rig_start(&cluster, older, &why), DGRAFT_OK);
    cr_assert_eq(upgrade(2).reason, DGRAFT_OUTCOME_INVALID);
    cr_assert_eq(rig_status(&cluster, rig_lead(&cluster)).versions[older - 1], 1);
}

Test(versions, rise_for_a_member_that_has_just_started_with_a_newer_program)
{
    struct dgraft_why why;
    start(0, 1);
    rig_kill(&cluster, 3, NULL, NULL);
    cluster.nodes[3].options.machine.version = 3;
    cr_assert_eq(rig_start(&cluster, 3, &why), DGRAFT_OK);
    cr_assert_eq(upgrade(3).fate, DGRAFT_PROPOSAL_COMMITTED);
}

Test(versions, a_member_that_is_too_old_does_not_store_the_upgrade)
{
    start(0, 2);
    const dgraft_index last = upgrade_behind_the_third();
    cr_assert_eq(start_third(1), DGRAFT_OK);
    cr_assert_leq(rig_status(&cluster, 3).core.last.index, last);
    assert_third_is_too_old_and_catches_up_when_it_is_not();
}

Test(versions, a_member_that_is_too_old_stops_at_an_upgrade_in_its_own_log)
{
    start(0, 2);
    cr_assert_eq(upgrade(2).fate, DGRAFT_PROPOSAL_COMMITTED);
    rig_commit(&cluster, 5);
    cr_assert(rig_settled(&cluster, 1000));
    cr_assert_eq(start_third(1), DGRAFT_OK);
    assert_third_is_too_old_and_catches_up_when_it_is_not();
}

Test(versions, a_member_that_is_too_old_takes_no_snapshot_and_does_not_start_from_one)
{
    start(5, 2);
    (void)upgrade_behind_the_third();
    rig_run(&cluster, 2000);
    cr_assert_eq(start_third(1), DGRAFT_OK);
    cr_assert_eq(rig_status(&cluster, 3).snapshots.installed, 0);
    assert_third_is_too_old_and_catches_up_when_it_is_not();
    cr_assert(rig_installed(&cluster, 3));
    cr_assert_eq(start_third(1), DGRAFT_STATUS_TOO_NEW);
}

static void set_first_version(uint32_t version)
{
    for (dgraft_node_id id = 1; id <= cluster.count; id++) {
        cluster.nodes[id].options.machine.apply = apply;
        cluster.nodes[id].options.machine.version = 3;
        cluster.nodes[id].options.machine.first_version = version;
    }
}

static void assert_next_command_has_version(uint32_t version)
{
    rig_commit(&cluster, 1);
    cr_assert(rig_settled(&cluster, 5000));
    for (dgraft_node_id id = 1; id <= cluster.count; id++) {
        cr_assert(cluster.nodes[id].driver == NULL || applied_version[id] == version);
    }
}

static void restart_with_first_version(uint32_t version)
{
    for (dgraft_node_id id = 1; id <= cluster.count; id++) {
        rig_kill(&cluster, id, NULL, NULL);
    }
    set_first_version(version);
    rig_start_all(&cluster);
}

Test(versions, begin_at_the_first_version_although_a_member_is_down)
{
    struct dgraft_why why;
    rig_open(&cluster, RIG_NODES, 0, 2, 1000);
    cluster.have_met = true;
    set_first_version(2);
    cr_assert_eq(rig_start(&cluster, 1, &why), DGRAFT_OK);
    cr_assert_eq(rig_start(&cluster, 2, &why), DGRAFT_OK);
    assert_next_command_has_version(2);
}

/* Isolates the first leader once the network has carried *datagrams_left datagrams since its election. */
static void cut_first_leader(void *datagrams_left, const struct dgraft_address *from, const struct dgraft_address *to,
                             const uint8_t *bytes, size_t size)
{
    uint32_t *left = datagrams_left;
    (void)from, (void)to, (void)bytes, (void)size;
    for (dgraft_node_id id = 1; id <= cluster.count && cluster.cut == 0; id++) {
        if (cluster.nodes[id].driver != NULL && cluster.nodes[id].driver->base.leads && (*left)-- == 0) {
            cluster.cut = dgraft_node_set_of(id);
        }
    }
}

/* Starts a new cluster, and returns its first leader, which was isolated after so many datagrams. */
static dgraft_node_id start_and_lose_leader(uint32_t datagrams)
{
    cluster.overhear = cut_first_leader;
    cluster.overhears = &datagrams;
    rig_start_all(&cluster);
    for (int ms = 0; ms < 5000 && cluster.cut == 0; ms++) {
        rig_run(&cluster, 1);
    }
    cr_assert_neq(cluster.cut, 0);
    cluster.overhear = NULL;
    rig_run(&cluster, 20);

    const dgraft_node_id first = dgraft_node_set_first(cluster.cut);
    cluster.cut = 0;
    return first;
}

Test(versions, begin_at_the_first_version_after_a_leader_that_left_only_its_noop)
{
    rig_open(&cluster, 2, 0, 2, 1000); /* of two, the one with the longer log is elected */
    cr_assert_eq(rig_status(&cluster, start_and_lose_leader(0)).core.durable, 2);
    restart_with_first_version(2);
    assert_next_command_has_version(2);
}

Test(versions, begin_at_the_first_version_whenever_the_first_leader_dies)
{
    for (uint32_t datagrams = 0; datagrams < 16; datagrams++) {
        if (datagrams > 0) {
            rig_close(&cluster);
        }
        rig_open(&cluster, RIG_NODES, 0, 2, 1000);
        cluster.have_met = true;
        set_first_version(2);
        rig_kill(&cluster, start_and_lose_leader(datagrams), NULL, NULL);
        assert_next_command_has_version(2);
    }
}

Test(versions, stay_in_a_cluster_that_has_a_command)
{
    rig_open(&cluster, 1, 0, 2, 1000);
    rig_start_all(&cluster);
    rig_commit(&cluster, 1);
    restart_with_first_version(2);
    assert_next_command_has_version(1);
}

Test(versions, stay_in_a_restored_cluster)
{
    rig_open(&cluster, 1, 0, 2, 1000);
    rig_start_all(&cluster);
    const struct dgraft_members members = rig_status(&cluster, 1).members;
    rig_found_again(&cluster, 1);

    struct dgraft_why why;
    struct node_system system = *dgraft_system_posix();
    system.fs = memory_fs_seam(cluster.nodes[1].disk);
    const struct dgraft_restore what = {.machine = &cluster.nodes[1].options.machine};
    const struct restore_log log = {.start.position = dgraft_restore_fixed_start(&what)};
    cr_assert_eq(dgraft_restore_write_state(&system, "node", &members, &what, &log, &why), DGRAFT_OK, "%s", why.text);

    set_first_version(2);
    rig_start_all(&cluster);
    assert_next_command_has_version(1);
}
