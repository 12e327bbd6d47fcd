/* Followers whose state machines are slower than the leader's, under a load that never lets up. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>

enum { UNDER_WAY = 64, LAG_MS = 1000 };

static struct rig_cluster cluster;
static dgraft_node_id leader;
static dgraft_term term;
static uint64_t command_ms[RIG_NODES + 1]; /* how long each node's machine takes for a command */
static bool turns_beside;                  /* a node has brief turns meanwhile; only one may then be slow */
static void (*meanwhile)(void);            /* what the first follower's machine does instead; NULL: nothing */
static bool durable;                       /* the machines are, and command_ms is the time of a whole call */
static bool saves;                         /* the machines do, and the log keeps no tail */
static size_t under_way = UNDER_WAY;
static void (*each_ms)(void); /* NULL: nothing */
static bool stopping;
static uint64_t answered;
static uint64_t backlog_max[RIG_NODES + 1];

static dgraft_node_id follower(uint32_t which)
{
    return (leader + which) % RIG_NODES + 1;
}

static uint64_t backlog(dgraft_node_id id)
{
    return cluster.nodes[leader].driver->base.commit - cluster.nodes[id].driver->applier.applied;
}

static void run_ms(uint64_t ms)
{
    for (const dgraft_time_ns until_ns = cluster.now_ns + ms * RIG_MS; cluster.now_ns < until_ns && !stopping;) {
        rig_run(&cluster, 1);
        if (each_ms != NULL) {
            each_ms();
        }
        for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
            backlog_max[id] = backlog(id) > backlog_max[id] ? backlog(id) : backlog_max[id];
        }
    }
}

static dgraft_time_ns read_clock(void *context)
{
    const struct rig_node *node = context;
    return node->busy_until_ns > cluster.now_ns ? node->busy_until_ns : cluster.now_ns;
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    struct rig_node *node = context;
    (void)entries;
    if (meanwhile != NULL && node->id == follower(0)) {
        meanwhile();
    } else if (turns_beside) {
        run_ms(count * command_ms[node->id]);
    } else {
        node->busy_until_ns = read_clock(node) + count * command_ms[node->id] * RIG_MS;
    }
}

/* Takes the same time for any number of commands. */
static void commit(void *context, const struct dgraft_applied *entries, size_t count,
                   const struct dgraft_bookmark *bookmark)
{
    (void)count, (void)bookmark;
    apply(context, entries, 1);
}

static bool save(void *context, struct dgraft_snapshot_writer *writer)
{
    (void)context;
    return dgraft_snapshot_write(writer, "state", 5);
}

static bool load(void *context, const uint8_t *bytes, size_t size)
{
    (void)bytes, (void)size;
    ((struct rig_node *)context)->machine.restored++;
    return true;
}

static void propose(void *context, const struct dgraft_proposal_answer *answer)
{
    static const struct iovec piece = {.iov_base = "command", .iov_len = 8};
    struct dgraft_proposal *proposal = context;
    if (stopping) {
        return;
    }
    cr_assert(answer == NULL || answer->fate == DGRAFT_PROPOSAL_COMMITTED);
    answered += answer != NULL;
    *proposal = (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .context = proposal, .answered = propose};
    cr_assert_eq(dgraft_driver_propose(cluster.nodes[leader].driver, proposal), DGRAFT_OK);
}

static void begin(uint64_t first_ms, uint64_t second_ms)
{
    static struct dgraft_proposal proposals[UNDER_WAY];
    rig_open(&cluster, RIG_NODES, 0, saves ? 1 : 0, 1000);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        struct rig_node *node = &cluster.nodes[id];
        node->options.machine = (struct dgraft_state_machine){.context = node,
                                                              .apply = durable ? NULL : apply,
                                                              .apply_durably = durable ? commit : NULL,
                                                              .snapshot = saves ? save : NULL,
                                                              .restore = saves ? load : NULL};
        node->options.clock = read_clock;
        node->options.clock_context = node;
        node->options.storage.segment_bytes = 262144;
    }
    rig_start_all(&cluster);
    leader = rig_lead(&cluster);
    rig_run(&cluster, 200);
    term = rig_status(&cluster, leader).core.term;
    command_ms[follower(0)] = first_ms;
    command_ms[follower(1)] = second_ms;
    for (size_t i = 0; i < under_way; i++) {
        propose(&proposals[i], NULL);
    }
}

static void pass(void *context)
{
    (void)context;
}

/* Makes the first follower slow and the only one, and lets it receive while it applies, as a node with threads does. */
static void begin_with_brief_turns(uint64_t ms)
{
    begin(ms, 0);
    cluster.cut = dgraft_node_set_of(follower(1));
    turns_beside = true;
    dgraft_driver_set_threads(cluster.nodes[follower(0)].driver,
                              &(struct driver_threads){.leave = pass, .reenter = pass});
}

static void end(void)
{
    const struct dgraft_core_status core = rig_status(&cluster, leader).core;
    cr_assert(core.role == DGRAFT_ROLE_LEADER && core.term == term, "it cost the leadership");
    stopping = true;
    dgraft_driver_set_threads(cluster.nodes[follower(0)].driver, &(struct driver_threads){0});
    rig_close(&cluster);
}

static void assert_backlog_stayed_short(dgraft_node_id id)
{
    cr_assert_leq(backlog_max[id], LAG_MS * 5 / 4 / command_ms[id], "node %u: %llu", id,
                  (unsigned long long)backlog_max[id]);
}

static uint64_t answered_within(uint64_t ms)
{
    const uint64_t before = answered;
    run_ms(ms);
    return answered - before;
}

Test(backpressure, two_slow_followers_do_not_add_their_speeds)
{
    begin(1, 1);
    cr_assert_geq(answered_within(10000), 10000u, "their machines are kept busy");
    assert_backlog_stayed_short(follower(0));
    assert_backlog_stayed_short(follower(1));
    command_ms[follower(0)] = 6; /* what was a backlog of one second is now one of six */
    command_ms[follower(1)] = 7;
    static struct dgraft_proposal more[1200];
    for (size_t i = 0; i < sizeof more / sizeof *more; i++) { /* appends keep coming while nothing is committed */
        propose(&more[i], NULL);
        run_ms(10);
    }
    backlog_max[follower(0)] = 0;
    run_ms(2000);
    assert_backlog_stayed_short(follower(0));
    end();
}

Test(backpressure, the_quicker_follower_sets_the_pace)
{
    begin(2, 20);
    cr_assert_geq(answered_within(10000), 5000u);
    assert_backlog_stayed_short(follower(0));
    cr_assert_leq(rig_status(&cluster, leader).core.commit - rig_status(&cluster, follower(1)).core.last.index,
                  UINT64_C(4) * UNDER_WAY, "the other one stores what is committed");
    end();
}

Test(backpressure, one_slow_follower_delays_nothing)
{
    begin(0, 0);
    run_ms(200);
    const uint64_t usual = answered_within(500);
    command_ms[follower(0)] = 1;
    cr_assert_geq(answered_within(500), usual * 9 / 10);
    end();
}

/* The first call must last for some rounds before it shows that the machine is slow, but not for a whole watch. */
Test(backpressure, a_quick_leader_gets_only_a_short_head_start)
{
    begin_with_brief_turns(20);
    cr_assert_geq(answered_within(10000), 500u);
    cr_assert_leq(backlog_max[follower(0)], UINT64_C(4) * UNDER_WAY);
    backlog_max[follower(0)] = 0;
    run_ms(5000);
    assert_backlog_stayed_short(follower(0));
    end();
}

Test(backpressure, a_long_backlog_shrinks_while_commands_go_on)
{
    begin(2, 0);
    while (backlog(follower(0)) < 3000) {
        run_ms(1);
    }
    cluster.cut = dgraft_node_set_of(follower(1));
    for (int second = 0; second < 10; second++) {
        cr_assert_geq(answered_within(1000), 150u, "second %d", second);
    }
    backlog_max[follower(0)] = 0;
    run_ms(2000);
    assert_backlog_stayed_short(follower(0));
    end();
}

/* The follower has its snapshot when it is needed again, and more uncommitted entries wait than it can apply in
 * time. */
Test(backpressure, a_snapshot_does_not_make_a_slow_follower_quick)
{
    saves = true;
    begin(100, 0);
    run_ms(3000);
    cluster.cut = dgraft_node_set_of(follower(0));
    run_ms(100);
    cluster.cut |= dgraft_node_set_of(follower(1));
    run_ms(10);
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[leader].driver), DGRAFT_OK);
    run_ms(10);
    cluster.cut = dgraft_node_set_of(follower(1));
    cluster.nodes[follower(0)].busy_until_ns = 0;
    while (cluster.nodes[follower(0)].machine.restored == 0) {
        run_ms(1);
    }
    const dgraft_index loaded = cluster.nodes[follower(0)].driver->applier.applied;
    run_ms(100);
    cr_assert_leq(rig_status(&cluster, leader).core.commit - loaded, LAG_MS * 5 / 4 / command_ms[follower(0)]);
    end();
}

Test(backpressure, commands_of_several_seconds_do_not_pile_up)
{
    under_way = 1;
    begin_with_brief_turns(2000);
    run_ms(4000); /* the first call gives the leader its head start */
    const uint64_t before = backlog(follower(0));
    cr_assert_geq(answered_within(40000), 9u);
    cr_assert_leq(backlog(follower(0)), before - 9);
    end();
}

static void count_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    answered += answer->fate == DGRAFT_PROPOSAL_COMMITTED;
}

/* Offers a command every 50 ms, also from within the follower's calls. */
static void offer_command(void)
{
    static const struct iovec piece = {.iov_base = "command", .iov_len = 8};
    static struct dgraft_proposal proposals[1000];
    static size_t offered;
    if (cluster.now_ns / RIG_MS % 50 == 0 && offered < sizeof proposals / sizeof *proposals) {
        proposals[offered] = (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .answered = count_answer};
        cr_assert_eq(dgraft_driver_propose(cluster.nodes[leader].driver, &proposals[offered++]), DGRAFT_OK);
    }
}

Test(backpressure, a_slow_commit_is_not_taken_for_slow_commands)
{
    durable = true;
    under_way = 0;
    each_ms = offer_command;
    begin_with_brief_turns(700);
    run_ms(20000);
    const dgraft_index last = rig_status(&cluster, leader).core.last.index;
    cr_assert_leq(last - rig_status(&cluster, leader).core.commit, 1u);
    cr_assert_geq(answered_within(10000), 199u);
    end();
}

Test(backpressure, a_commit_that_takes_longer_than_a_period_of_checkpoints_keeps_up)
{
    durable = true;
    under_way = 0;
    each_ms = offer_command;
    begin_with_brief_turns(2000);
    run_ms(35000);
    cr_assert_geq(answered_within(10000), 199u);
    cr_assert_leq(backlog(follower(0)), 160u); /* what arrives during four commits */
    end();
}

static uint64_t answered_during_hang;

static void hang(void)
{
    meanwhile = NULL;
    run_ms(2000);
    answered_during_hang = answered_within(2000);
}

Test(backpressure, a_machine_that_hangs_slows_the_leader_but_does_not_stop_it)
{
    begin_with_brief_turns(0);
    meanwhile = hang;
    run_ms(100);
    cr_assert(answered_during_hang >= 10 && answered_during_hang <= 40, "%llu",
              (unsigned long long)answered_during_hang);
    end();
}
