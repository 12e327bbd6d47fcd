/* A random run of a cluster whose state machines are often slow: the other nodes, and brief turns of the same node, go
 * on while one applies commands. Nothing that Raft promises may suffer, and the program's functions are never called
 * beside its machine. */
#include "node/driver/driver_top.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#define PROPOSALS   4000u
#define READS       1000u
#define STEPS       1500u /* of a millisecond, and many more while machines are slow */
#define DEPTH_MAX   2u    /* how many machines may be slow at once */
#define LARGE_BYTES 3000u
#define SETTLE_MS   8000u

struct command {
    struct dgraft_proposal proposal;
    struct iovec piece;
    struct rig_node *node;
    uint8_t bytes[LARGE_BYTES];
    int answered;
    int released;
};

struct question {
    struct dgraft_read read;
    struct rig_node *node;
    uint64_t committed; /* so many commands were known to be committed when it was asked */
};

static struct rig_cluster cluster;
static uint64_t dice;
static uint32_t depth;
static bool applying[RIG_NODES + 1];    /* by id: its machine has the commands, and others may run turns */
static bool lingers[RIG_NODES + 1];     /* by id: time passes inside its `apply` */
static uint64_t chains[PROPOSALS + 11]; /* the state after so many commands, as the first machine had it */
static struct command commands[PROPOSALS + 10];
static struct question questions[READS];
static uint32_t proposed;
static uint32_t asked;
static uint32_t unanswered;      /* proposals and reads */
static dgraft_node_id guess = 1; /* who leads, as the last answer said */
static uint64_t committed;       /* the most commands that a machine had applied when one was answered */
static uint64_t brief_turns;

static uint64_t draw(uint64_t below)
{
    dice = dice * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (dice >> 33) % below;
}

static void on_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    struct command *command = context;
    const uint64_t count = command->node->machine.count;
    cr_assert_not(applying[command->node->id]);
    cr_assert_eq(++command->answered, 1);
    unanswered--;
    guess = answer->leader != 0 ? answer->leader : guess;
    if (answer->fate == DGRAFT_PROPOSAL_COMMITTED && count > committed) {
        committed = count;
    }
}

static void on_released(void *context)
{
    struct command *command = context;
    cr_assert_not(applying[command->node->id]);
    cr_assert_eq(++command->released, 1);
    memset(command->bytes, 0xdd, sizeof command->bytes);
}

static void on_ready(void *context, enum dgraft_status status, dgraft_node_id leader)
{
    const struct question *question = context;
    (void)leader;
    cr_assert_not(applying[question->node->id]);
    cr_assert(status != DGRAFT_OK || question->node->machine.count >= question->committed, "an old state was read");
    unanswered--;
}

static void on_notice(void *context, const struct dgraft_action_notice *notice)
{
    const bool *runs = context;
    (void)notice;
    cr_assert_not(*runs);
}

static void on_line(void *context, enum dgraft_log_level level, const char *text)
{
    const bool *runs = context;
    (void)level;
    cr_assert_not(*runs, "%s", text);
}

static void propose(struct rig_node *node)
{
    struct command *command = &commands[proposed];
    *command = (struct command){.node = node};
    dgraft_put_u64(command->bytes, ++proposed);
    command->piece = (struct iovec){command->bytes, draw(5) == 0 ? LARGE_BYTES : 8 + draw(100)};
    command->proposal = (struct dgraft_proposal){.pieces = &command->piece,
                                                 .piece_count = 1,
                                                 .context = command,
                                                 .answered = on_answered,
                                                 .released = on_released};
    cr_assert_eq(dgraft_driver_propose(node->driver, &command->proposal), DGRAFT_OK);
    unanswered++;
}

static void ask(struct rig_node *node)
{
    struct question *question = &questions[asked++];
    *question =
        (struct question){.read = {.context = question, .ready = on_ready}, .node = node, .committed = committed};
    cr_assert_eq(dgraft_driver_read(node->driver, &question->read), DGRAFT_OK);
    unanswered++;
}

/* Passes some milliseconds, in which clients ask and the network fails now and then. */
static void pass(uint64_t steps)
{
    depth++;
    for (uint64_t i = 0; i < steps; i++) {
        struct rig_node *node = &cluster.nodes[draw(4) == 0 ? 1 + draw(RIG_NODES) : guess];
        if (proposed < PROPOSALS && draw(3) == 0) {
            propose(node);
        }
        if (asked < READS && draw(5) == 0) {
            ask(node);
        }
        if (draw(200) == 0) {
            cluster.cut = draw(2) == 0 ? 0 : dgraft_node_set_of(node->id);
        }
        brief_turns += applying[1] || applying[2] || applying[3] ? 1 : 0;
        rig_run(&cluster, 1);
    }
    depth--;
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    struct rig_machine *machine = context;
    const dgraft_node_id id = (dgraft_node_id)(machine == &cluster.nodes[1].machine   ? 1
                                               : machine == &cluster.nodes[2].machine ? 2
                                                                                      : 3);
    for (size_t i = 0; i < count; i++) {
        rig_apply(context, &entries[i], 1);
        cr_assert_leq(machine->count, proposed);
        chains[machine->count] = chains[machine->count] == 0 ? machine->chain : chains[machine->count];
        cr_assert_eq(machine->chain, chains[machine->count], "node %u differs at command %llu", id,
                     (unsigned long long)machine->count);
    }
    if (applying[id] && depth <= DEPTH_MAX && draw(12) == 0) {
        const uint64_t before = machine->chain;
        const uint64_t number = dgraft_get_u64(entries[count - 1].payload);
        lingers[id] = true;
        pass(1 + draw(draw(8) == 0 ? 2000 : 60));
        lingers[id] = false;
        cr_assert_eq(machine->chain, before, "one call at a time");
        cr_assert_eq(dgraft_get_u64(entries[count - 1].payload), number, "the payload is valid until it returns");
    }
}

static void leave(void *context)
{
    bool *runs = context;
    cr_assert_not(*runs);
    *runs = true;
}

static void reenter(void *context)
{
    bool *runs = context;
    *runs = false;
}

static void run_with(uint64_t seed)
{
    dice = seed;
    proposed = 0;
    asked = 0;
    committed = 0;
    memset(chains, 0, sizeof chains);
    rig_open(&cluster, RIG_NODES, 100, 20, 1000);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cluster.nodes[id].options.machine.apply = apply;
        cluster.nodes[id].options.listener = (struct dgraft_listener){&applying[id], on_notice};
        cluster.nodes[id].options.sink = (struct dgraft_log_sink){&lingers[id], on_line};
        cluster.nodes[id].options.core.seed = seed + id;
        cluster.nodes[id].options.core.write_stall_ns = 300 * RIG_MS;
        cluster.nodes[id].options.cache_bytes_max = 65536;
        cluster.nodes[id].options.storage.segment_bytes = 65536;
    }
    rig_start_all(&cluster);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        dgraft_driver_set_threads(
            cluster.nodes[id].driver,
            &(struct driver_threads){.leave = leave, .reenter = reenter, .context = &applying[id]});
    }
    pass(STEPS);
    cluster.cut = 0;
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        dgraft_driver_set_threads(cluster.nodes[id].driver, &(struct driver_threads){0});
    }
    rig_run(&cluster, SETTLE_MS);
    const uint64_t before = committed;
    for (int i = 0; i < 10 && committed == before; i++) { /* the leader may just be handing over */
        propose(&cluster.nodes[rig_lead(&cluster)]);
        rig_run(&cluster, 500);
    }
    cr_assert_eq(unanswered, 0u, "seed %llu: %u wait", (unsigned long long)seed, unanswered);
    cr_assert_gt(committed, before, "seed %llu", (unsigned long long)seed);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        cr_assert_eq(cluster.nodes[id].machine.count, committed, "seed %llu, node %u", (unsigned long long)seed, id);
    }
    rig_close(&cluster);
}

Test(driver_apart, keeps_the_promises_of_raft)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        run_with(seed);
    }
    cr_assert_gt(brief_turns, 1000u);
}
