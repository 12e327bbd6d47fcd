/* When appends and forwarded commands travel in bursts, and what happens after a loss. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <stdio.h>

enum { COMMANDS_MAX = 64, LARGE_BYTES = 4096 };

static struct rig_cluster cluster;
static dgraft_node_id leader;
static dgraft_node_id follower;
static unsigned committed;

/* Of the large datagrams to one node, the first and then one in every `period` are lost. */
static struct {
    struct dgraft_address to;
    unsigned period;
    unsigned count;
} loss;

static void carry(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                  const uint8_t *bytes, size_t size)
{
    (void)context;
    const bool is_lost = size > 1000 && dgraft_address_equal(to, &loss.to) && loss.count++ % loss.period == 0;
    if (!is_lost) {
        dgraft_memory_hub_inject(cluster.hub, from, to, bytes, size);
    }
}

static void begin_loss(dgraft_node_id to, unsigned period)
{
    char name[16];
    (void)snprintf(name, sizeof name, "node:%u", to);
    dgraft_memory_address(name, &loss.to);
    loss.period = period;
}

static void count_commit(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    cr_assert_eq(answer->fate, DGRAFT_PROPOSAL_COMMITTED);
    committed++;
}

/* Commits commands that are proposed at once. Each is a byte longer than the one before it. Returns the
 * milliseconds that this took. */
static int commit(dgraft_node_id at, unsigned count, size_t bytes)
{
    static uint8_t zeros[2 * BURST_RECORD_BYTES_MAX];
    static struct iovec pieces[COMMANDS_MAX];
    static struct dgraft_proposal proposals[COMMANDS_MAX];

    committed = 0;
    for (unsigned i = 0; i < count; i++) {
        pieces[i] = (struct iovec){zeros, bytes + i};
        proposals[i] = (struct dgraft_proposal){.pieces = &pieces[i], .piece_count = 1, .answered = count_commit};
        cr_assert_eq(dgraft_driver_propose(cluster.nodes[at].driver, &proposals[i]), DGRAFT_OK);
    }

    int ms = 0;
    for (; ms < 2000 && committed < count; ms++) {
        rig_run(&cluster, 1);
    }
    cr_assert_eq(committed, count);
    return ms;
}

static struct dgraft_fragments_stats stats_of(dgraft_node_id id)
{
    return rig_status(&cluster, id).fragments;
}

static void start(uint32_t nodes)
{
    rig_open(&cluster, nodes, 0, 0, 1000);
    cluster.sealed = true;
    for (dgraft_node_id id = 1; id <= nodes; id++) {
        cluster.nodes[id].options.forward = true;
        cluster.nodes[id].options.storage.segment_bytes = 1u << 20;
    }
    rig_start_all(&cluster);
    leader = rig_lead(&cluster);
    follower = leader % nodes + 1;

    cluster.lose_of_8 = 8; /* `carry` delivers instead */
    cluster.overhear = carry;
    commit(leader, 1, 8);
    commit(follower, 1, 8);
    rig_run(&cluster, 200);
}

static void stop(void)
{
    rig_close(&cluster);
}

TestSuite(driver_bursts, .fini = stop);

Test(driver_bursts, carry_a_batch_once_for_all_followers)
{
    start(3);
    commit(leader, 20, 100);

    cr_assert_eq(stats_of(leader).bursts_sent, 1);
    cr_assert_eq(stats_of(follower).bursts_received, 1);
    cr_assert_eq(stats_of(follower % 3 + 1).bursts_received, 1);
}

Test(driver_bursts, carry_forwarded_commands_of_any_size)
{
    start(2);
    commit(follower, 20, 100);
    commit(follower, 1, LARGE_BYTES);

    cr_assert_eq(stats_of(leader).bursts_received, 2);
    cr_assert_eq(stats_of(follower).bursts_received, 2);
    cr_assert_eq(stats_of(leader).pieces_sent + stats_of(follower).pieces_sent, 0);
}

Test(driver_bursts, carry_no_append_of_two_datagrams)
{
    start(2);
    commit(leader, 2, 1000);
    cr_assert_eq(stats_of(leader).bursts_sent, 0);
}

Test(driver_bursts, carry_no_command_above_their_limit)
{
    start(2);
    for (int i = 0; i < 24; i++) {
        commit(follower, 1, BURST_RECORD_BYTES_MAX);
    }
    cr_assert_eq(stats_of(leader).bursts_sent + stats_of(follower).bursts_sent, 0);

    commit(follower, 1, BURST_RECORD_BYTES_MAX - 100);
    cr_assert_eq(stats_of(leader).bursts_sent + stats_of(follower).bursts_sent, 2);
}

/* The link may have become slow meanwhile. */
Test(driver_bursts, are_small_again_after_an_idle_time)
{
    start(2);
    for (int i = 0; i < 20; i++) {
        commit(follower, 1, 50000);
    }
    const uint64_t sent = stats_of(leader).bursts_sent + stats_of(follower).bursts_sent;
    cr_assert_gt(sent, 0);

    rig_run(&cluster, 200);
    commit(follower, 1, 50000);
    cr_assert_eq(stats_of(leader).bursts_sent + stats_of(follower).bursts_sent, sent);
}

static void expect_a_quick_repair(dgraft_node_id from, dgraft_node_id to)
{
    begin_loss(to, 1000);
    const int ms = commit(from, 1, LARGE_BYTES);
    cr_assert_eq(stats_of(from).bursts_sent, 1);
    cr_assert_eq(stats_of(to).bursts_received, 0);
    cr_assert_lt(ms, 25, "%d ms", ms);
}

Test(driver_bursts, to_a_follower_are_repaired_without_a_heartbeat)
{
    start(2);
    expect_a_quick_repair(leader, follower);
}

Test(driver_bursts, to_the_leader_are_repaired_without_a_heartbeat)
{
    start(2);
    expect_a_quick_repair(follower, leader);
}

Test(driver_bursts, are_not_needed_for_a_repair_without_a_heartbeat)
{
    start(2);
    begin_loss(follower, 1000);
    const int ms = commit(leader, 1, 1100);
    cr_assert(loss.count == 2 && stats_of(leader).bursts_sent == 0);
    cr_assert_lt(ms, 25, "%d ms", ms);
}

/* Commits more than a pause's bytes, in more than its time. */
static void outlast_a_pause(dgraft_node_id at)
{
    for (int i = 0; i < 100; i++) {
        commit(at, 12, LARGE_BYTES);
        rig_run(&cluster, 20);
    }
}

static void expect_a_pause_during_loss(dgraft_node_id from, dgraft_node_id to)
{
    begin_loss(to, 1000);
    commit(from, 1, LARGE_BYTES);
    outlast_a_pause(from);
    cr_assert_eq(stats_of(from).bursts_sent, 1);
    cr_assert_eq(stats_of(to).bursts_broken, 1);

    loss.to.size = 0;
    outlast_a_pause(from);
    cr_assert_gt(stats_of(to).bursts_received, 0);
}

Test(driver_bursts, pause_while_the_path_to_a_follower_loses_datagrams)
{
    start(2);
    expect_a_pause_during_loss(leader, follower);
}

Test(driver_bursts, pause_while_the_path_to_the_leader_loses_datagrams)
{
    start(2);
    expect_a_pause_during_loss(follower, leader);
}
