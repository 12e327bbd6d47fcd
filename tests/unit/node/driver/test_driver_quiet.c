/* A quiet leader skips every other heartbeat. The timers are those of node.h: 50 ms, and an election timeout of 300. */
#include "driver_rig.h"

#include <criterion/criterion.h>

static struct rig_cluster cluster;
static dgraft_node_id leader;

static dgraft_time_ns read_clock(void *context)
{
    (void)context;
    return cluster.now_ns;
}

static void start(uint64_t seed, uint64_t heartbeat_ms, uint32_t lease_drift_ppm)
{
    rig_open(&cluster, 3, 0, 0, 1000);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        struct dgraft_config *config = &cluster.nodes[id].options.core;
        config->election_timeout_ns = 300 * RIG_MS;
        config->heartbeat_interval_ns = heartbeat_ms * RIG_MS;
        config->lease_drift_ppm = lease_drift_ppm;
        config->seed = seed << 8 | id;
        cluster.nodes[id].options.clock = read_clock;
    }
    rig_start_all(&cluster);
    rig_commit(&cluster, 1);
    leader = rig_lead(&cluster);
    rig_run(&cluster, 500);
}

static uint64_t round_now(void)
{
    return rig_status(&cluster, leader).core.round;
}

static uint64_t rounds_in(uint64_t ms)
{
    const uint64_t before = round_now();
    rig_run(&cluster, ms);
    return round_now() - before;
}

static void await_heartbeat(void)
{
    while (rounds_in(1) == 0) {
    }
}

static void ignore_end(void *context, enum dgraft_outcome how, dgraft_node_id new_leader)
{
    (void)context, (void)how, (void)new_leader;
}

Test(quiet_leaders, send_half_as_many_heartbeats)
{
    start(1, 50, 0);
    cr_assert_eq(rounds_in(2000), 20);
    rig_close(&cluster);
}

Test(quiet_leaders, skip_none_with_leases_or_few_intervals_in_a_timeout)
{
    start(1, 50, 1000);
    cr_assert_eq(rounds_in(2000), 40);
    rig_close(&cluster);

    start(1, 51, 0);
    cr_assert_eq(rounds_in(2040), 40);
    rig_close(&cluster);
}

Test(quiet_leaders, keep_followers_whose_timeout_is_not_raised_yet)
{
    start(1, 50, 0);
    const dgraft_node_id raised = leader % 3 + 1;
    struct dgraft_config *config = &cluster.nodes[raised].options.core;
    struct dgraft_why why;
    rig_kill(&cluster, raised, NULL, NULL);
    config->election_timeout_ns = 1500 * RIG_MS;
    config->heartbeat_interval_ns = 250 * RIG_MS;
    cr_assert_eq(rig_start(&cluster, raised, &why), DGRAFT_OK);
    rig_run(&cluster, 2000);

    struct dgraft_transfer transfer = {.target = raised, .ended = ignore_end};
    cr_assert_eq(dgraft_driver_transfer(cluster.nodes[leader].driver, &transfer), DGRAFT_OK);
    rig_run(&cluster, 5000);
    cr_assert_eq(rig_lead(&cluster), raised);
    rig_close(&cluster);
}

Test(quiet_leaders, skip_none_while_a_peer_does_not_answer)
{
    start(1, 50, 0);
    cluster.cut = dgraft_node_set_of(leader % 3 + 1);
    rig_run(&cluster, 100);
    cr_assert_eq(rounds_in(2000), 40);
    rig_close(&cluster);
}

Test(quiet_leaders, send_one_an_interval_after_entries)
{
    start(1, 50, 0);
    await_heartbeat();
    rig_run(&cluster, 5);
    rig_commit(&cluster, 1);
    cr_assert_eq(rounds_in(50), 1);
    rig_close(&cluster);
}

Test(quiet_leaders, hand_over_to_either_follower_within_an_interval)
{
    for (dgraft_node_id step = 0; step < 2; step++) {
        start(1, 50, 0);
        struct dgraft_transfer transfer = {.target = (leader + step) % 3 + 1, .ended = ignore_end};
        await_heartbeat();
        rig_run(&cluster, 5);
        cr_assert_eq(dgraft_driver_transfer(cluster.nodes[leader].driver, &transfer), DGRAFT_OK);
        rig_run(&cluster, 60);
        cr_assert_eq(rig_status(&cluster, transfer.target).core.role, DGRAFT_ROLE_LEADER);
        rig_close(&cluster);
    }
}

/* Without skipping, a pause of up to 250 ms is harmless. The worst one begins just before a heartbeat. */
static void expect_no_election_by_pauses(bool of_leader)
{
    for (uint64_t seed = 1; seed <= 12; seed++) {
        start(seed, 50, 0);
        const dgraft_term term = rig_status(&cluster, leader).core.term;
        await_heartbeat();
        rig_run(&cluster, 99);
        for (dgraft_node_id id = 1; id <= 3; id++) {
            cluster.nodes[id].busy_until_ns = (id == leader) == of_leader ? cluster.now_ns + 245 * RIG_MS : 0;
        }

        for (unsigned ms = 0; ms < 400; ms++) {
            rig_run(&cluster, 1);
            for (dgraft_node_id id = 1; id <= 3; id++) {
                const struct dgraft_core_status core = rig_status(&cluster, id).core;
                cr_assert(core.leader == leader && core.term == term, "seed %u, node %u", (unsigned)seed, id);
            }
        }
        rig_close(&cluster);
    }
}

Test(quiet_leaders, outlast_a_pause_as_other_leaders_do)
{
    expect_no_election_by_pauses(true);
}

Test(quiet_leaders, outlast_a_pause_of_their_followers)
{
    expect_no_election_by_pauses(false);
}
