/* Gives a batch of commands to the state machine, and adapts the size of the next batch to how long that took. */
#include "applier_parts.h"

static void double_batch(struct applier *applier)
{
    applier->batch_max = dgraft_min32(2 * applier->batch_max, APPLY_BATCH_MAX);
}

/* A durable machine pays for a commit in each call, so only the time beyond twice that cost makes a call slow. The cost
 * is that of the quickest call, until it shows to be higher: with one command, or because half as many took as long. */
static void adapt_durable_batch(struct applier *applier, size_t commands, dgraft_time_ns took_ns)
{
    struct apply_cost *cost = &applier->cost;
    if (commands == 1 || took_ns < cost->fixed_ns || (cost->slow_ns != 0 && took_ns > cost->slow_ns / 4 * 3)) {
        cost->fixed_ns = took_ns;
    }
    cost->slow_ns = took_ns > 2 * cost->fixed_ns + dgraft_applier_turn_share_ns(applier) ? took_ns : 0;
    if (cost->slow_ns != 0) {
        applier->batch_max = ((uint32_t)commands + 1) / 2;
    } else if (commands >= applier->batch_max) {
        double_batch(applier);
    }
}

/* Adapts the number of commands per call to how long the state machine took: doubles it after a quick call, and halves
 * it after a slow one. */
static void adapt_batch(struct applier *applier, size_t commands, dgraft_time_ns took_ns)
{
    const struct base *base = applier->base;
    if (base->options.machine.apply_durably != NULL) {
        adapt_durable_batch(applier, commands, took_ns);
    } else if (took_ns > dgraft_applier_turn_share_ns(applier)) {
        applier->batch_max = commands > 1 ? (uint32_t)commands / 2 : 1;
    } else if (took_ns < dgraft_applier_turn_share_ns(applier) / 4 && applier->batch_max < APPLY_BATCH_MAX) {
        double_batch(applier);
    }
    if (took_ns > base->options.core.election_timeout_ns / 2 && base->now_ns >= applier->warn_at_ns) {
        applier->warn_at_ns = base->now_ns + APPLY_WARN_EVERY_NS;
        dgraft_base_log(applier->base, DGRAFT_LOG_WARNING, "the state machine took %llu ms to apply %zu command%s",
                        (unsigned long long)(took_ns / NS_PER_MS), commands, commands == 1 ? "" : "s");
    }
}

void dgraft_applier_set_hook(struct applier *applier, apply_hook *hook, void *context)
{
    applier->hook = hook;
    applier->hook_context = context;
}

/* Calls the state machine. Another thread may run brief turns meanwhile. Returns false if it has rolled back. */
static bool run_machine(struct applier *applier, size_t commands, const struct dgraft_bookmark *bookmark)
{
    const struct dgraft_state_machine *machine = &applier->base->options.machine;
    struct dgraft_bookmark stored = *bookmark;
    if (bookmark->position.index > applier->stored.handed_to) {
        applier->stored.handed_to = bookmark->position.index;
    }
    if (dgraft_forwarder_has_commands(applier->forwarder)) { /* a caller's commands end within `apply` */
        dgraft_base_before_answer(applier->base);
    }

    const bool is_unlocked = dgraft_base_begin_apply(applier->base);
    if (applier->stored.owes_empty_marker && commands > 0) {
        applier->stored.owes_empty_marker = dgraft_initial_state_mark(applier->base->options.fs, applier->base->path,
                                                                      INITIAL_STATE_EMPTY, NULL) != DGRAFT_OK;
    }
    if (applier->hook != NULL) {
        applier->hook(applier->hook_context, applier->batch, commands,
                      machine->apply_durably != NULL ? bookmark : NULL);
    } else if (machine->apply_durably != NULL) {
        machine->apply_durably(machine->context, applier->batch, commands, bookmark);
    } else {
        machine->apply(machine->context, applier->batch, commands);
    }
    if (is_unlocked) {
        dgraft_base_end_apply(applier->base);
        dgraft_applier_resume(applier);
    }
    if (machine->apply_durably != NULL) { /* the smallest command may have taken much of the disk */
        dgraft_base_note_change(applier->base);
    }

    const bool rolled_back = machine->extension != NULL && machine->extension->rolled_back != NULL &&
                             machine->extension->rolled_back(machine->context, &stored, &applier->unstored_batch.why);
    if (!dgraft_applier_notice_loss(applier) && machine->apply_durably != NULL &&
        !dgraft_applier_has_applied(applier, stored.position.index)) {
        applier->bookmark = stored;
    }
    return !rolled_back;
}

static void count_bytes(struct applier *applier, size_t commands)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < commands; i++) {
        bytes += applier->batch[i].payload_bytes;
    }
    dgraft_counter_add(&applier->base->metrics.applied_bytes, bytes);
}

/* A smaller batch may fit where this one has not. */
size_t dgraft_applier_hand_over(struct applier *applier, size_t commands)
{
    const struct dgraft_applied *newest = &applier->batch[commands - 1];
    const struct dgraft_bookmark bookmark = dgraft_applier_bookmark_at(applier, newest->position, newest->log_time_ns);
    const dgraft_time_ns began_ns = dgraft_base_machine_clock_ns(applier->base);
    dgraft_applier_omit_repeated(applier, commands);
    if (!run_machine(applier, commands, &bookmark)) {
        size_t stored = 0;
        while (stored + 1 < commands && dgraft_applier_has_applied(applier, applier->batch[stored].position.index)) {
            stored++;
        }
        applier->batch_max = ((uint32_t)commands + 1) / 2;
        return stored;
    }

    const dgraft_time_ns took_ns = dgraft_base_machine_clock_ns(applier->base) - began_ns;
    const dgraft_time_ns ended_ns = began_ns + took_ns + dgraft_machine_waited_ns(&applier->base->options.machine);
    dgraft_histogram_add(&applier->base->metrics.apply, took_ns, 1);
    dgraft_metrics_time_callback(&applier->base->metrics, CALLBACK_APPLY, took_ns);
    dgraft_metrics_note_applied(&applier->base->metrics, bookmark.position.index,
                                dgraft_max(ended_ns, applier->base->now_ns));
    count_bytes(applier, commands);
    adapt_batch(applier, commands, took_ns);
    return commands;
}

bool dgraft_applier_save_bookmark(struct applier *applier, struct dgraft_position position)
{
    const struct dgraft_bookmark bookmark =
        dgraft_applier_bookmark_at(applier, position, applier->sessions.log_time_ns);
    return applier->base->options.machine.apply_durably == NULL ||
           dgraft_applier_has_applied(applier, position.index) || run_machine(applier, 0, &bookmark);
}
