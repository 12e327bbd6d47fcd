/* Who leads while disks are slow. The election timeout is 150 ms. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>

#define STALL_MS 100u
#define HANGS    UINT32_MAX

static struct rig_cluster cluster;
static dgraft_node_id leader;
static uint32_t write_ms[RIG_NODES + 1];

static void begin(void)
{
    rig_open(&cluster, 3, 0, 0, 4000);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cluster.nodes[id].options.core.write_stall_ns = STALL_MS * RIG_MS;
    }
    rig_start_all(&cluster);
    leader = rig_lead(&cluster);
    rig_run(&cluster, 1000);
}

static void end(void)
{
    rig_close(&cluster);
}

TestSuite(slow_disks, .init = begin, .fini = end);

static void slow_down(uint32_t leader_ms, uint32_t follower_ms)
{
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        write_ms[id] = id == leader ? leader_ms : follower_ms;
    }
}

static void ignore_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context, (void)answer;
}

static void propose(void)
{
    static uint64_t command;
    static const struct iovec piece = {&command, sizeof command};
    static struct dgraft_proposal proposals[1000];
    static unsigned count;
    cr_assert_lt(count, sizeof proposals / sizeof proposals[0]);
    proposals[count] = (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .answered = ignore_answer};
    cr_assert_eq(dgraft_driver_propose(cluster.nodes[leader].driver, &proposals[count++]), DGRAFT_OK);
}

/* Proposes a command at each interval, and returns the number of new terms. */
static dgraft_term run_for(uint32_t duration_ms, uint32_t interval_ms)
{
    const dgraft_term before = rig_status(&cluster, leader).core.term;
    for (uint32_t ms = 0; ms < duration_ms; ms++) {
        if (ms % interval_ms == 0) {
            propose();
        }
        for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
            const dgraft_time_ns since_ns = dgraft_log_waits_since(&cluster.nodes[id].driver->log);
            const uint64_t waited_ms = since_ns < cluster.now_ns ? (cluster.now_ns - since_ns) / RIG_MS : 0;
            cluster.nodes[id].stalls = waited_ms < write_ms[id];
        }
        rig_run(&cluster, 1);
    }
    return rig_status(&cluster, leader).core.term - before;
}

Test(slow_disks, keep_their_leader_if_all_are_as_slow)
{
    static const uint32_t durations_ms[] = {60, 200, 900, 3000};
    for (size_t i = 0; i < sizeof durations_ms / sizeof durations_ms[0]; i++) {
        slow_down(durations_ms[i], durations_ms[i]);
        cr_assert_eq(run_for(10000, 70), 0, "with writes of %u ms", durations_ms[i]);
        cr_assert_eq(run_for(10000, 1700), 0, "with rare writes of %u ms", durations_ms[i]);
    }
    cr_assert_eq(run_for(60000, 9000), 0, "with idle disks between the writes");
}

Test(slow_disks, let_a_leader_go_that_alone_stalls)
{
    slow_down(200, 20);
    cr_assert_eq(run_for(1000, 70), 1);
}

Test(slow_disks, take_over_from_one_that_hangs)
{
    slow_down(60, 60);
    cr_assert_eq(run_for(1000, 200), 0);
    slow_down(HANGS, 60);
    cr_assert_geq(run_for(8000, 200), 1); /* votes are slow, too, and may split */
    cr_assert_neq(rig_lead(&cluster), leader);
}

Test(slow_disks, replace_a_hanging_leader_soon_although_they_have_refused_it_often)
{
    slow_down(200, 200);
    cr_assert_eq(run_for(60000, 200), 0);
    slow_down(0, 0);
    cr_assert_eq(run_for(1000, 200), 0);
    slow_down(HANGS, 0);
    cr_assert_eq(run_for(2500, 200), 1);
}

Test(slow_disks, take_over_again_as_soon_as_they_are_quick)
{
    slow_down(20000, 20000);
    cr_assert_eq(run_for(20100, 30000), 0);
    slow_down(0, 0);
    cr_assert_eq(run_for(1000, 200), 0);
    slow_down(200, 0);
    cr_assert_eq(run_for(12000, 200), 1);
}
