/* Which followers get a command at once. Heartbeats are 30 ms apart, and the election timeout is 150 ms. */
#include "driver_rig.h"

#include <criterion/criterion.h>

static struct rig_cluster cluster;
static dgraft_node_id leader;
static dgraft_node_id fast;
static dgraft_node_id held;

static uint64_t lag_of(dgraft_node_id id)
{
    return rig_status(&cluster, leader).core.last.index - rig_status(&cluster, id).core.last.index;
}

static void commit_until_held(void)
{
    for (unsigned i = 0; i < 100; i++) {
        rig_commit(&cluster, 1);
        for (held = 1; held <= RIG_NODES; held++) {
            if (lag_of(held) == 1) {
                fast = 6 - leader - held;
                return;
            }
        }
    }
    cr_assert_fail("no entry is held back");
}

static void expect_none_held(unsigned commands)
{
    for (unsigned i = 0; i < commands; i++) {
        rig_commit(&cluster, 1);
        cr_assert_eq(lag_of(fast) + lag_of(held), 0, "command %u", i);
    }
}

static void open_cluster(void)
{
    rig_open(&cluster, RIG_NODES, 0, 0, 700);
    rig_start_all(&cluster);
    leader = rig_lead(&cluster);
    rig_run(&cluster, 100);
    rig_commit(&cluster, 20);
    commit_until_held();
}

static void close_cluster(void)
{
    rig_close(&cluster);
}

TestSuite(thrift, .init = open_cluster, .fini = close_cluster);

Test(thrift, one_follower_writes_much_less_often)
{
    const uint64_t before = cluster.nodes[fast].steps + cluster.nodes[held].steps;
    rig_commit(&cluster, 200);
    cr_assert_lt(cluster.nodes[fast].steps + cluster.nodes[held].steps - before, 300);
}

Test(thrift, the_next_heartbeat_brings_the_held_entries)
{
    cr_assert(rig_settled(&cluster, 32));
}

Test(thrift, a_follower_that_falls_silent_delays_one_command_by_two_commits)
{
    dgraft_time_ns begun_ns = cluster.now_ns;
    cluster.cut = dgraft_node_set_of(fast);
    rig_commit(&cluster, 1);
    const dgraft_time_ns first_ns = cluster.now_ns - begun_ns;
    begun_ns = cluster.now_ns;
    rig_commit(&cluster, 1);
    cr_assert_leq(first_ns, 3 * (cluster.now_ns - begun_ns));
}

/* Returns how many of so many commands were held back from a follower. */
static unsigned count_held(unsigned commands)
{
    unsigned count = 0;
    for (unsigned i = 0; i < commands; i++) {
        rig_commit(&cluster, 1);
        count += lag_of(fast) + lag_of(held) > 0 ? 1 : 0;
    }
    return count;
}

static void lose_a_command_to_the_chosen_voter(void)
{
    commit_until_held();
    cluster.cut = dgraft_node_set_of(fast);
    rig_commit(&cluster, 1);
    cluster.cut = 0;
    cr_assert(rig_settled(&cluster, 29)); /* less than a heartbeat interval, so the load stays steady */
}

Test(thrift, one_lost_command_does_not_end_holding)
{
    lose_a_command_to_the_chosen_voter();
    cr_assert_geq(count_held(30), 10);
}

Test(thrift, frequent_losses_end_holding_for_a_while)
{
    lose_a_command_to_the_chosen_voter();
    lose_a_command_to_the_chosen_voter();
    expect_none_held(900);
    cr_assert_geq(count_held(200), 50);
}

Test(thrift, stalls_of_all_members_do_not_end_holding)
{
    for (unsigned i = 0; i < 5; i++) {
        commit_until_held();
        cluster.nodes[fast].busy_until_ns = cluster.now_ns + 10 * RIG_MS;
        cluster.nodes[held].busy_until_ns = cluster.now_ns + 13 * RIG_MS;
        rig_commit(&cluster, 1);
    }
    cr_assert_geq(count_held(30), 10);
}

Test(thrift, a_chosen_voter_that_slows_down_is_replaced)
{
    unsigned without_it = 0;
    for (unsigned i = 0; i < 30; i++) {
        cluster.nodes[fast].busy_until_ns = cluster.now_ns + 4 * RIG_MS; /* too little to be overdue */
        rig_commit(&cluster, 1);
        without_it += rig_status(&cluster, fast).core.durable < rig_status(&cluster, leader).core.commit ? 1 : 0;
    }
    cr_assert_geq(without_it, 20);
}

static void note_read(void *context, enum dgraft_status status, dgraft_node_id hint)
{
    (void)hint;
    *(uint64_t *)context = status == DGRAFT_OK ? cluster.nodes[held].machine.count : 0;
}

Test(thrift, a_read_at_a_follower_does_not_wait_for_the_heartbeat)
{
    static uint64_t seen;
    static struct dgraft_read read = {.context = &seen, .ready = note_read};
    cr_assert_eq(dgraft_driver_read(cluster.nodes[held].driver, &read), DGRAFT_OK);
    rig_run(&cluster, 4);
    cr_assert_eq(seen, cluster.proposed);
    expect_none_held(20);
}

Test(thrift, a_transfer_does_not_wait_for_the_heartbeat)
{
    struct dgraft_event event = {.kind = DGRAFT_EVENT_TRANSFER, .u.transfer = {.id = 1, .target = held}};
    dgraft_driver_step(cluster.nodes[leader].driver, &event);
    rig_run(&cluster, 10);
    cr_assert_eq(rig_status(&cluster, held).core.role, DGRAFT_ROLE_LEADER);
}

Test(thrift, held_entries_are_not_compacted)
{
    rig_close(&cluster);
    rig_open(&cluster, RIG_NODES, 10, 0, 700);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cluster.nodes[id].options.core.compact_slow_max = 0;
    }
    rig_start_all(&cluster);
    rig_commit(&cluster, 300);
    cr_assert(rig_settled(&cluster, 100));
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cr_assert_gt(rig_status(&cluster, id).core.compacted.index, 250);
        cr_assert_eq(cluster.nodes[id].machine.restored, 0);
    }
}

Test(thrift, the_next_leader_has_the_held_entries)
{
    rig_kill(&cluster, leader, NULL, NULL);
    cr_assert_eq(rig_lead(&cluster), fast);
    cr_assert(rig_settled(&cluster, 100));
}

Test(thrift, nothing_is_held_while_a_member_avoids_leading)
{
    cluster.nodes[fast].driver->applier.checkpoints.diverged_from = 1;
    rig_run(&cluster, 200);
    expect_none_held(50);
}

Test(thrift, large_commands_are_not_held)
{
    cluster.payload_bytes = RIG_PAYLOAD;
    rig_commit(&cluster, 5);
    expect_none_held(50);
}

Test(thrift, a_short_burst_is_not_held)
{
    for (unsigned i = 0; i < 10; i++) {
        rig_run(&cluster, 40 + i);
        expect_none_held(5);
    }
}

Test(thrift, nothing_is_held_if_heartbeats_are_rare)
{
    rig_close(&cluster);
    rig_open(&cluster, RIG_NODES, 0, 0, 700);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cluster.nodes[id].options.core.heartbeat_interval_ns = 250 * RIG_MS;
        cluster.nodes[id].options.core.election_timeout_ns = 1000 * RIG_MS;
    }
    rig_start_all(&cluster);
    leader = rig_lead(&cluster);
    fast = leader % RIG_NODES + 1;
    held = fast % RIG_NODES + 1;
    expect_none_held(400);
}
