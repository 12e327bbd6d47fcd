/* Gives a batch of commands to the state machine, and adapts the size of the next batch to how long that took.
 *
 * Large batches spread the cost of a call, but a slow call delays the rest of the turn. A durable machine, which has
 * `apply_durably`, stores each batch in one transaction together with a bookmark: the position of its last entry. */
#include "applier_parts.h"

static void double_batch(struct applier *applier)
{
    applier->batch_max = dgraft_min32(2 * applier->batch_max, APPLY_BATCH_MAX);
}

/* A durable machine pays for a commit in each call, and smaller batches would only add commits. So a call counts as
 * slow only if its commands take longer than the commit itself, by more than the turn's share. */
static void adapt_durable_batch(struct applier *applier, size_t commands, dgraft_time_ns took_ns)
{
    struct apply_cost *cost = &applier->cost;

    /* The commit is taken to cost as much as the quickest call. Two things can show that it costs more: a call with one
     * command, and a halved batch whose time is nearer to the whole batch's than to half of that. */
    const bool is_quickest = took_ns < cost->fixed_ns;
    const bool halving_has_failed = cost->slow_ns != 0 && took_ns > cost->slow_ns / 4 * 3;
    if (commands == 1 || is_quickest || halving_has_failed) {
        cost->fixed_ns = took_ns;
    }

    const bool is_slow = took_ns > 2 * cost->fixed_ns + dgraft_applier_turn_share_ns(applier);
    cost->slow_ns = is_slow ? took_ns : 0;
    if (is_slow) {
        applier->batch_max = ((uint32_t)commands + 1) / 2;
    } else if (commands >= applier->batch_max) { /* only a full batch shows that a larger one may be in time */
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
        double_batch(applier); /* twice this time is still well within the share, so the size does not oscillate */
    }

    /* Without a second thread to send heartbeats, calls that are not much longer would cause elections. */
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

/* Writes the marker which says that the stored state was empty before its first command. That is known only now: until
 * then the program could be restarted with a state that has data. After a failure, the next batch tries again. */
static void write_empty_marker(struct applier *applier)
{
    const enum dgraft_status status =
        dgraft_initial_state_mark(applier->base->options.fs, applier->base->path, INITIAL_STATE_EMPTY, NULL);
    applier->stored.owes_empty_marker = status != DGRAFT_OK;
}

/* Asks the state machine how the call has ended, and notes its new bookmark. Returns false if it has rolled back. */
static bool note_outcome(struct applier *applier, struct dgraft_bookmark stored)
{
    /* After a rollback, the machine lowers `stored` to what it has kept. */
    const struct dgraft_state_machine *machine = &applier->base->options.machine;
    const bool rolled_back = machine->extension != NULL && machine->extension->rolled_back != NULL &&
                             machine->extension->rolled_back(machine->context, &stored, &applier->unstored_batch.why);

    /* The bookmark of a lost state means nothing. And it only rises: a rollback does not undo earlier batches. */
    const bool has_bookmark = !dgraft_applier_notice_loss(applier) && machine->apply_durably != NULL;
    if (has_bookmark && !dgraft_applier_has_applied(applier, stored.position.index)) {
        applier->bookmark = stored;
    }
    return !rolled_back;
}

/* Calls the state machine. Another thread may run brief turns meanwhile. Returns false if it has rolled back. */
static bool run_machine(struct applier *applier, size_t commands, const struct dgraft_bookmark *bookmark)
{
    const struct dgraft_state_machine *machine = &applier->base->options.machine;
    if (bookmark->position.index > applier->stored.handed_to) { /* it may store this even if it reports a failure */
        applier->stored.handed_to = bookmark->position.index;
    }

    /* A command that was submitted here may end within `apply`, and its thread must not find an older status then. */
    if (dgraft_forwarder_has_commands(applier->forwarder)) {
        dgraft_base_before_answer(applier->base);
    }

    const bool is_unlocked = dgraft_base_begin_apply(applier->base);
    if (applier->stored.owes_empty_marker && commands > 0) {
        write_empty_marker(applier);
    }
    if (applier->hook != NULL) { /* the runtime watches the call in this way; the hook makes it */
        applier->hook(applier->hook_context, applier->batch, commands,
                      machine->apply_durably != NULL ? bookmark : NULL);
    } else if (machine->apply_durably != NULL) {
        machine->apply_durably(machine->context, applier->batch, commands, bookmark);
    } else {
        machine->apply(machine->context, applier->batch, commands);
    }
    if (is_unlocked) { /* takes the lock back, and does what the brief turns have left for this thread */
        dgraft_base_end_apply(applier->base);
        dgraft_applier_resume(applier);
    }
    if (machine->apply_durably != NULL) { /* the smallest command may have taken much of the disk */
        dgraft_base_note_change(applier->base);
    }

    return note_outcome(applier, *bookmark);
}

static void count_bytes(struct applier *applier, size_t commands)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < commands; i++) {
        bytes += applier->batch[i].payload_bytes;
    }
    dgraft_counter_add(&applier->base->metrics.applied_bytes, bytes);
}

size_t dgraft_applier_hand_over(struct applier *applier, size_t commands)
{
    const struct dgraft_applied *newest = &applier->batch[commands - 1];
    const struct dgraft_bookmark bookmark = dgraft_applier_bookmark_at(applier, newest->position, newest->log_time_ns);
    const dgraft_time_ns began_ns = dgraft_base_machine_clock_ns(applier->base);
    dgraft_applier_omit_repeated(applier, commands);
    if (!run_machine(applier, commands, &bookmark)) {
        /* The machine may have committed the batch in parts. Its bookmark says how far, but the last part is lost. */
        size_t stored = 0;
        while (stored + 1 < commands && dgraft_applier_has_applied(applier, applier->batch[stored].position.index)) {
            stored++;
        }
        applier->batch_max = ((uint32_t)commands + 1) / 2; /* a smaller batch may fit on the disk */
        return stored;
    }

    /* The machine's clock leaves out the waits for the program's thread, so they are added to get the real time. */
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
    if (applier->base->options.machine.apply_durably == NULL) {
        return true; /* a state in memory has no bookmark */
    }
    if (dgraft_applier_has_applied(applier, position.index)) {
        return true; /* its last batch has stored this position */
    }
    return run_machine(applier, 0, &bookmark); /* an empty batch stores only the bookmark */
}
