/* Idle nodes skip most of each turn, and nothing waits for that. The rig runs a turn every millisecond. */
#include "driver_rig.h"
#include "peers_parts.h"

#include <criterion/criterion.h>

static struct rig_cluster cluster;
static dgraft_node_id leader;
static dgraft_node_id follower;

static void start(void)
{
    rig_open(&cluster, 3, 0, 0, 1000);
    cluster.rests = true;
    rig_start_all(&cluster);
    leader = rig_lead(&cluster);
    follower = leader % 3 + 1;
    rig_commit(&cluster, 1);
    rig_run(&cluster, 3000);
}

static void stop(void)
{
    rig_close(&cluster);
}

TestSuite(rest, .init = start, .fini = stop);

static uint64_t whole_turns_in(dgraft_node_id id, uint64_t ms)
{
    const uint64_t before = cluster.nodes[id].whole_turns;
    rig_run(&cluster, ms);
    return cluster.nodes[id].whole_turns - before;
}

Test(rest, keeps_the_leader_and_the_health_with_few_whole_turns)
{
    const dgraft_term term = rig_status(&cluster, leader).core.term;
    for (dgraft_node_id id = 1; id <= 3; id++) {
        const uint64_t turns = whole_turns_in(id, 10000);
        cr_assert(turns >= 60 && turns < 100, "%llu", (unsigned long long)turns);
        cr_assert(rig_status(&cluster, id).healthy && rig_status(&cluster, id).core.term == term);
    }
}

Test(rest, needs_no_timer_but_that_for_heartbeats)
{
    for (unsigned ms = 0; ms < 5000; ms++) {
        const dgraft_time_ns at_ns = cluster.nodes[leader].driver->actions->wake_at_ns;
        const uint64_t sent = rig_status(&cluster, leader).frames_sent;
        rig_run(&cluster, 1);
        if (at_ns <= cluster.now_ns) {
            cr_assert_gt(rig_status(&cluster, leader).frames_sent, sent, "a wake-up after %u ms sends nothing", ms);
        }
    }
}

Test(rest, delays_no_command)
{
    for (unsigned round = 0; round < 5; round++) {
        const dgraft_time_ns begun_ns = cluster.now_ns;
        rig_commit(&cluster, 1);
        cr_assert(rig_settled(&cluster, 10) && cluster.now_ns - begun_ns < 20 * RIG_MS);
        rig_run(&cluster, 1037);
    }
}

Test(rest, ends_with_a_frame_that_is_not_routine)
{
    dgraft_peers_send_about(&cluster.nodes[follower].driver->peers, leader, NULL, ABOUT_QUESTION);
    cr_assert_geq(whole_turns_in(leader, 100), 98);
}

static void note_left(void *context, dgraft_node_id successor)
{
    *(dgraft_node_id *)context = successor;
}

Test(rest, delays_no_handover)
{
    static dgraft_node_id successor;
    while (whole_turns_in(leader, 1) == 0) {
    }
    dgraft_driver_leave(cluster.nodes[leader].driver, note_left, &successor);
    rig_run(&cluster, 15);
    cr_assert_neq(successor, 0);
}
