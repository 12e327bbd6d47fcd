/* During which writes a node asks its loop to listen. */
#include "node/driver/private/driver_private.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>

#define QUICK_NS UINT64_C(290000)
#define SLOW_NS  UINT64_C(300000)

static struct rig_cluster cluster;
static struct rig_node *leader;
static dgraft_time_ns write_ns;
static dgraft_time_ns spent_ns;          /* in all writes */
static dgraft_time_ns paused_ns;         /* between them */
static bool has_listened[RIG_NODES + 1]; /* during the last write of new entries */

static dgraft_time_ns look_at_clock(void *context)
{
    const struct rig_node *node = context;
    if (node->driver != NULL && dgraft_log_write_state(&node->driver->log) == WRITE_PERFORMING) {
        spent_ns += write_ns;
        if (node->driver->log.writing.count > 0) {
            has_listened[node->id] = dgraft_driver_listens_while_writing(node->driver);
        }
    }
    return RIG_MS + spent_ns + paused_ns;
}

static void begin(uint32_t count)
{
    rig_open(&cluster, count, 0, 10, 1000);
    for (dgraft_node_id id = 1; id <= count; id++) {
        cluster.nodes[id].options.clock = look_at_clock;
        cluster.nodes[id].options.clock_context = &cluster.nodes[id];
    }
    rig_start_all(&cluster);
    rig_commit(&cluster, 1);
    leader = &cluster.nodes[rig_lead(&cluster)];
}

static void teardown(void)
{
    rig_close(&cluster);
}

TestSuite(listening, .fini = teardown);

static void count_answer(void *context, const struct dgraft_proposal_answer *answer)
{
    cr_assert_eq(answer->fate, DGRAFT_PROPOSAL_COMMITTED);
    ++*(uint32_t *)context;
}

/* Commits so many entries in one write. */
static bool leader_listens(uint32_t entries, dgraft_time_ns took_ns)
{
    static struct iovec piece = {.iov_base = "command", .iov_len = 8};
    struct dgraft_proposal proposals[9];
    uint32_t answers = 0;
    write_ns = took_ns;
    for (uint32_t i = 0; i < entries; i++) {
        proposals[i] =
            (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .context = &answers, .answered = count_answer};
        cr_assert_eq(dgraft_driver_propose(leader->driver, &proposals[i]), DGRAFT_OK);
    }
    rig_run(&cluster, 5);
    cr_assert_eq(answers, entries);
    return has_listened[leader->id];
}

Test(listening, begins_after_two_slow_writes_and_ends_after_a_quick_one)
{
    begin(3);
    for (int i = 0; i < 3; i++) {
        cr_assert_not(leader_listens(1, QUICK_NS));
    }
    cr_assert_not(leader_listens(1, SLOW_NS));
    cr_assert_not(leader_listens(1, SLOW_NS));
    cr_assert(leader_listens(1, SLOW_NS));
    cr_assert(leader_listens(1, QUICK_NS));
    cr_assert_not(leader_listens(1, SLOW_NS));
}

Test(listening, ends_under_heavy_load)
{
    begin(3);
    (void)leader_listens(8, SLOW_NS);
    (void)leader_listens(8, SLOW_NS);
    cr_assert(leader_listens(8, SLOW_NS));
    cr_assert_not(leader_listens(9, SLOW_NS));
    cr_assert_not(leader_listens(1, SLOW_NS));
}

Test(listening, is_not_for_a_command_after_a_pause)
{
    begin(3);
    (void)leader_listens(1, SLOW_NS);
    (void)leader_listens(1, SLOW_NS);
    paused_ns += 2 * SLOW_NS;
    cr_assert(leader_listens(1, SLOW_NS));
    paused_ns += 8 * SLOW_NS;
    cr_assert_not(leader_listens(1, SLOW_NS));
    cr_assert(leader_listens(1, SLOW_NS));
}

Test(listening, is_not_for_followers)
{
    begin(3);
    for (int i = 0; i < 8; i++) {
        (void)leader_listens(1, SLOW_NS);
    }
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cr_assert_eq(has_listened[id], id == leader->id);
    }
}

Test(listening, is_not_for_an_only_member)
{
    begin(1);
    for (int i = 0; i < 4; i++) {
        cr_assert_not(leader_listens(1, SLOW_NS));
    }
}
