/* State machines that report their state as lost, in some runs, in the middle of a batch. The state is garbage from then
 * on, so the usual rules notice if it is read, saved, compared or applied to. Random numbers come from a stream of their
 * own. */
#include "sim_calls.h"

#define LOSS_SEED UINT64_C(0x6c6f737374617465)

/* For each start of a node. The pauses between attempts double, and healing has a time limit. */
#define LOSSES_MAX 3u

void sim_loss_draw(struct sim_run *run)
{
    run->loss_random.state = run->options.seed ^ LOSS_SEED;
    run->plan.loses_states = sim_random_chance(&run->loss_random, SIM_PERCENT(20));
}

static void set_lost(struct sim_node *node, bool lost)
{
    struct sim_replica *replica = node->run->calls != NULL ? node->run->calls->replicas[node->id] : NULL;
    node->state_lost = lost;
    if (replica != NULL) {
        atomic_store(&replica->replica.lost, lost);
    }
}

bool sim_loss_strikes(struct sim_node *node)
{
    struct sim_run *run = node->run;
    if (run->plan.loses_states && run->phase == SIM_PHASE_FAULTS && !node->state_lost && node->losses < LOSSES_MAX &&
        sim_random_chance(&run->loss_random, 5000)) {
        sim_trace_line(&run->trace, node->id, "loses its state");
        run->counts.of[SIM_COUNT_STATE_LOST]++;
        node->losses++;
        node->machine.hash++;
        node->stored = node->stored_before = (struct sim_stored){.bookmark.cluster = 0};
        set_lost(node, true);
        sim_node_hear(node, &(struct sim_heard){.kind = SIM_HEARD_LOST});
    }
    return node->state_lost;
}

/* A state without a bookmark counts as lost while the log that would rebuild it needs a repair. */
void sim_loss_opened(struct sim_node *node, const struct dgraft_driver_status *status)
{
    node->losses += status->core.repairing && dgraft_driver_rebuilds(node->driver);
}

/* If the storage is opened again during a rebuild, the core learns that less is applied. */
void sim_loss_turned(struct sim_node *node)
{
    if (node->was_rebuilding) {
        node->check->ghosts[node->id].seen.applied = 0;
    }
    node->was_rebuilding = dgraft_driver_rebuilds(node->driver);
}

void sim_loss_replaced(struct sim_node *node)
{
    set_lost(node, false);
}

static bool is_lost(void *context, struct dgraft_why *why)
{
    const struct sim_node *node = context;
    if (node->state_lost) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "it is damaged");
    }
    return node->state_lost;
}

static bool clear(void *context)
{
    struct sim_node *node = context;
    node->machine = (struct sim_machine){0};
    node->stored = node->stored_before = (struct sim_stored){.bookmark.cluster = 0};
    set_lost(node, false);
    return true;
}

void sim_loss_options(struct sim_node *node, struct dgraft_driver_options *options)
{
    static const struct dgraft_machine_extension extension = {.is_lost = is_lost, .clear = clear};
    node->state_lost = false;
    node->losses = 0;
    if (node->run->plan.loses_states && options->machine.extension == NULL) {
        options->machine.extension = &extension;
    }
}

bool sim_loss_hides_sessions(const struct sim_node *node)
{
    return dgraft_driver_rebuilds(node->driver) || (node->run->plan.loses_states && node->run->plan.durable != 0);
}
