/* State machines that are durable by themselves, in some runs and on some nodes. Each has its state and its bookmark
 * back when it starts, or those of some transactions earlier. If the node's directory was replaced by another or an
 * older one, or lost its end, the state machine's data may be refused; then the operator moves it away. Random numbers
 * come from a stream of their own. */
#include "tests/protocol/sim/sim_run.h"
#include "wire/posix/min_max.h"

#define DURABLE_SEED UINT64_C(0x6475726162696c65)

/* One in this many transactions is remembered, as the contents of an older copy. */
#define OLDER_EVERY 8u

void sim_durable_draw(struct sim_run *run)
{
    run->durable_random.state = run->options.seed ^ DURABLE_SEED;
    run->plan.durable =
        sim_random_chance(&run->durable_random, SIM_PERCENT(30)) ? sim_random_next(&run->durable_random) : 0;
}

static bool is_durable(const struct sim_node *node)
{
    return (node->run->plan.durable >> node->id & 1u) != 0;
}

static void apply_durably(void *context, const struct dgraft_applied *entries, size_t count,
                          const struct dgraft_bookmark *bookmark)
{
    struct sim_node *node = context;
    if (!sim_replica_apply(node, entries, count)) {
        sim_node_apply(node, entries, count);
    }
    if (node->dying || node->state_lost) {
        return; /* within the transaction */
    }
    node->stored = (struct sim_stored){.machine = node->machine, .bookmark = *bookmark};
    if (++node->transactions % OLDER_EVERY == 0) {
        node->stored_before = node->stored;
    }
}

void sim_durable_options(struct sim_node *node, struct dgraft_driver_options *options)
{
    if (!is_durable(node)) {
        return;
    }
    if (node->incarnation > 1 && sim_random_chance(&node->run->durable_random, SIM_PERCENT(20))) {
        node->stored = node->stored_before;
    }
    node->machine = node->stored.machine;
    options->machine.apply = NULL;
    options->machine.apply_durably = apply_durably;
    options->machine.bookmark = node->stored.bookmark;
}

void sim_durable_opened(struct sim_node *node)
{
    if (node->stored.bookmark.position.index != 0 && node->heard_count == 0) { /* it took no snapshot's state */
        node->run->counts.of[SIM_COUNT_DATA_KEPT]++;
        sim_node_hear(node, &(struct sim_heard){.kind = SIM_HEARD_RESTORED, .machine = node->machine});
    }
    node->stored_elsewhere = false;
}

bool sim_durable_refused(struct sim_node *node, enum dgraft_status status)
{
    if (status != DGRAFT_STATUS_FOREIGN || !node->stored_elsewhere) {
        return false;
    }
    node->run->counts.of[SIM_COUNT_DATA_REFUSED]++;
    node->stored = node->stored_before = (struct sim_stored){.bookmark.cluster = 0};
    return true;
}

dgraft_index sim_durable_applied(const struct sim_node *node, const struct dgraft_driver_status *status)
{
    const dgraft_index stored = node->stored.bookmark.position.index;
    return dgraft_max(stored, status->core.applied);
}
