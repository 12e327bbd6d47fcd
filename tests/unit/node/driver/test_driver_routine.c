/* Which turns do their chores. The rig runs a turn every millisecond, and its election timeout is 150 ms. */
#include "driver_rig.h"
#include "node/driver/peers/peers_parts.h"

#include <criterion/criterion.h>

static struct rig_cluster cluster;
static dgraft_node_id leader;
static dgraft_node_id follower;

static void start_with(uint32_t count, uint64_t snapshot_every)
{
    rig_open(&cluster, count, snapshot_every, 0, 1000);
    rig_start_all(&cluster);
    leader = rig_lead(&cluster);
    follower = leader % count + 1;
    rig_commit(&cluster, 1);
    rig_run(&cluster, 3000);
}

static void stop(void)
{
    rig_close(&cluster);
}

TestSuite(chores, .fini = stop);

static uint64_t done_by(dgraft_node_id id)
{
    return dgraft_driver_chores_done(cluster.nodes[id].driver);
}

static uint64_t done_in(dgraft_node_id id, uint64_t ms)
{
    const uint64_t before = done_by(id);
    rig_run(&cluster, ms);
    return done_by(id) - before;
}

/* Runs until a node has just done them, so that the next ones are as far off as they can be. */
static void await_chores(dgraft_node_id id)
{
    while (done_in(id, 1) == 0) {
    }
}

static void count_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    cr_assert_eq(answer->fate, DGRAFT_PROPOSAL_COMMITTED);
    ++*(uint32_t *)context;
}

Test(chores, are_rare_on_idle_nodes_which_stay_healthy)
{
    start_with(3, 0);
    const dgraft_term term = rig_status(&cluster, leader).core.term;
    for (dgraft_node_id id = 1; id <= 3; id++) {
        const uint64_t turns = done_in(id, 10000);
        cr_assert(turns >= 90 && turns <= 110, "%llu", (unsigned long long)turns);
        cr_assert(rig_status(&cluster, id).healthy && rig_status(&cluster, id).core.term == term);
    }
}

Test(chores, need_no_timer_but_that_for_heartbeats)
{
    start_with(3, 0);
    for (unsigned ms = 0; ms < 5000; ms++) {
        const dgraft_time_ns at_ns = dgraft_driver_wake_at(cluster.nodes[leader].driver);
        const uint64_t sent = rig_status(&cluster, leader).frames_sent;
        rig_run(&cluster, 1);
        if (at_ns <= cluster.now_ns) {
            cr_assert_gt(rig_status(&cluster, leader).frames_sent, sent, "a wake-up after %u ms sends nothing", ms);
        }
    }
}

Test(chores, leave_the_turns_of_a_command_alone)
{
    start_with(3, 0);
    struct dgraft_driver *driver = cluster.nodes[leader].driver;
    const uint64_t before = done_by(leader);
    const dgraft_time_ns begun_ns = cluster.now_ns;
    for (unsigned round = 0; round < 300; round++) {
        struct iovec piece = {.iov_base = &cluster.proposed, .iov_len = sizeof cluster.proposed};
        uint32_t answers = 0;
        struct dgraft_proposal proposal = {
            .pieces = &piece, .piece_count = 1, .context = &answers, .answered = count_answer};
        cr_assert_eq(dgraft_driver_propose(driver, &proposal), DGRAFT_OK);
        while (answers == 0) {
            const uint64_t turns = done_in(leader, 1);
            cr_assert(turns == 0 || answers == 1, "they delay command %u", round);
        }
    }

    const uint64_t took_ms = (cluster.now_ns - begun_ns) / RIG_MS;
    cr_assert_geq(done_by(leader) - before, took_ms / 150);
    cr_assert_leq(done_by(leader) - before, took_ms / 50);
}

Test(chores, follow_many_entries)
{
    start_with(3, 0);
    await_chores(leader);
    const uint64_t before = done_by(leader);
    struct iovec piece = {.iov_base = &cluster.proposed, .iov_len = sizeof cluster.proposed};
    struct dgraft_proposal proposals[128];
    uint32_t answers = 0;
    for (unsigned i = 0; i < 128; i++) {
        proposals[i] =
            (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .context = &answers, .answered = count_answer};
        cr_assert_eq(dgraft_driver_propose(cluster.nodes[leader].driver, &proposals[i]), DGRAFT_OK);
    }
    rig_run(&cluster, 10);
    cr_assert_eq(answers, 128);
    cr_assert_eq(done_by(leader), before + 1);
}

Test(chores, follow_a_large_entry_before_it_is_written)
{
    static char bytes[64 * 1024];
    start_with(3, 0);
    await_chores(leader);
    struct iovec piece = {.iov_base = bytes, .iov_len = sizeof bytes};
    uint32_t answers = 0;
    struct dgraft_proposal proposal = {
        .pieces = &piece, .piece_count = 1, .context = &answers, .answered = count_answer};
    cr_assert_eq(dgraft_driver_propose(cluster.nodes[leader].driver, &proposal), DGRAFT_OK);
    cr_assert_eq(done_in(leader, 1), 1);
    rig_run(&cluster, 100);
    cr_assert_eq(answers, 1);
}

Test(chores, begin_a_snapshot_at_the_entry_that_was_asked_for)
{
    start_with(3, 40);
    while (rig_status(&cluster, leader).snapshots.made == 0) {
        rig_commit(&cluster, 1);
    }
    cr_assert_eq(rig_status(&cluster, leader).core.snapshot.position.index, 40);
}

/* Without peers, no heartbeat brings a turn. */
Test(chores, wake_a_lone_member_once_after_its_last_command)
{
    start_with(1, 0);
    struct dgraft_driver *driver = cluster.nodes[leader].driver;
    await_chores(leader);
    const dgraft_time_ns done_ns = cluster.now_ns;
    rig_commit(&cluster, 1);
    rig_run(&cluster, 50);
    cr_assert_eq(dgraft_driver_wake_at(driver), done_ns + 150 * RIG_MS);

    await_chores(leader);
    cr_assert_gt(dgraft_driver_wake_at(driver), cluster.now_ns + 1000 * RIG_MS);
}

Test(chores, run_in_every_turn_after_a_frame_that_is_not_routine)
{
    start_with(3, 0);
    dgraft_peers_send_about(&cluster.nodes[follower].driver->peers, leader, NULL, ABOUT_QUESTION);
    cr_assert_geq(done_in(leader, 100), 98);
    rig_run(&cluster, 100);
    cr_assert_leq(done_in(leader, 100), 2);
}

Test(chores, run_in_every_turn_of_a_node_without_a_leader)
{
    start_with(3, 0);
    cluster.cut = dgraft_node_set_of(follower);
    rig_run(&cluster, 3000);
    cr_assert_eq(done_in(follower, 500), 500);
}

Test(chores, delay_no_snapshot_that_is_requested)
{
    start_with(3, 0);
    await_chores(follower);
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[follower].driver), DGRAFT_OK);
    rig_run(&cluster, 20);
    cr_assert_eq(rig_status(&cluster, follower).snapshots.made, 1);
}

static void note_left(void *context, dgraft_node_id successor)
{
    *(dgraft_node_id *)context = successor;
}

Test(chores, delay_no_handover)
{
    static dgraft_node_id successor;
    start_with(3, 0);
    await_chores(leader);
    dgraft_driver_leave(cluster.nodes[leader].driver, note_left, &successor);
    rig_run(&cluster, 15);
    cr_assert_neq(successor, 0);
}
