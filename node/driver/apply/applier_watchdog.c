/* The apply watchdog: hands over the leadership while the state machine hangs. A node whose machine does not return
 * from a call keeps its place in the cluster (driver_turn.c), but as the leader it answers nobody. If a call takes
 * longer than write_stall_ns, the leader therefore asks one voter after the other to take over, until one does or the
 * call ends.
 *
 * If all machines are slow, another leader is no better, and each change of leaders delays the clients. So a node whose
 * machine has taken half as long refuses: it is most likely applying the same command. It still refuses for a while
 * after the call, because the next one may be just as slow.
 *
 * Saving a large state takes long without being stuck, so a leader counts from the last bytes that were saved.
 *
 * With a loop of its own, the program may be late to begin a call. That wait is watched like a call, and the call's own
 * time begins after it. */
#include "applier.h"
#include "wire/posix/min_max.h"

/* A save advances if it has written bytes within this time. Clients repeat their requests more often. */
#define ADVANCES_NS (2 * NS_PER_S)

/* Notes the waits for the program's thread that have ended since this was last called. */
static void note_dispatches(struct applier *applier)
{
    struct base *base = applier->base;
    struct apply_watchdog *watchdog = &applier->watchdog;
    const dgraft_time_ns late_ns = dgraft_machine_waited_ns(&base->options.machine) - watchdog->waited_ns;
    if (late_ns == 0) {
        return;
    }

    watchdog->waited_ns += late_ns;
    watchdog->since_ns = 0; /* the call's own time begins now */

    /* The same threshold as for the warning about a slow `apply` (applier_batch.c). */
    if (late_ns > base->options.core.election_timeout_ns / 2 && base->now_ns >= watchdog->warn_at_ns) {
        watchdog->warn_at_ns = base->now_ns + APPLY_WARN_EVERY_NS;
        dgraft_base_log(base, DGRAFT_LOG_WARNING,
                        "the program did not call dgraft_replica_dispatch for %llu ms, while work was waiting",
                        (unsigned long long)(late_ns / NS_PER_MS));
    }
}

/* The metric includes the wait under way, so that it names a loop that never dispatches again. */
static void count_waits(struct applier *applier, dgraft_time_ns waiting_ns)
{
    _Atomic uint64_t *counted_ns = &applier->base->metrics.callbacks_ns[CALLBACK_DISPATCH];
    const uint64_t before_ns = atomic_load_explicit(counted_ns, memory_order_relaxed);
    dgraft_counter_add(counted_ns, dgraft_sub_or_zero(applier->watchdog.waited_ns + waiting_ns, before_ns));
}

void dgraft_applier_time_snapshot_call(struct applier *applier, dgraft_time_ns until_ns)
{
    /* Each part of the call is counted once. A brief turn may give an older time than the last one that was counted. */
    if (applier->snapshot_call_ns != 0 && until_ns > applier->snapshot_call_ns) {
        dgraft_metrics_time_callback(&applier->base->metrics, CALLBACK_SAVE, until_ns - applier->snapshot_call_ns);
        applier->snapshot_call_ns = until_ns;
    }
}

static bool hears_voter(const struct applier *applier)
{
    struct dgraft_core_status core;
    bool heard = false;
    dgraft_core_status(applier->base->core, &core);
    for (uint32_t i = 0; i < core.peer_count; i++) {
        heard = heard || (core.peers[i].voter && core.peers[i].recent);
    }
    return heard;
}

/* Makes the event that hands the leadership over to any voter. Returns false if none could take it. */
static bool ask_voters(struct applier *applier, dgraft_time_ns took_ns, struct dgraft_event *event)
{
    struct apply_watchdog *watchdog = &applier->watchdog;
    if (!hears_voter(applier)) {
        return false;
    }
    if (watchdog->ask_at_ns == 0) { /* logged once for each call */
        const bool is_late = dgraft_machine_awaits_dispatch(&applier->base->options.machine);
        dgraft_base_log(applier->base, DGRAFT_LOG_WARNING, "%s for %llu ms: another node is to lead",
                        is_late ? "the program has not called dgraft_replica_dispatch"
                                : "a function of the program has not returned",
                        (unsigned long long)(took_ns / NS_PER_MS));
    }

    /* By then this transfer has succeeded, or the core has given it up. */
    watchdog->ask_at_ns = applier->base->now_ns + 2 * applier->base->options.core.election_timeout_ns;
    *event = (struct dgraft_event){.kind = DGRAFT_EVENT_TRANSFER};
    event->u.transfer = (struct dgraft_event_transfer){.id = dgraft_base_next_id(applier->base)};
    return true;
}

bool dgraft_applier_watchdog_event(struct applier *applier, struct dgraft_event *event)
{
    const struct base *base = applier->base;
    struct apply_watchdog *watchdog = &applier->watchdog;
    const dgraft_time_ns limit_ns = base->options.core.write_stall_ns;
    note_dispatches(applier);

    /* The first turn beside a call starts both clocks. Bytes that `snapshot` has written restart one of them. */
    if (atomic_exchange_explicit(&watchdog->progressed, false, memory_order_relaxed) || watchdog->since_ns == 0) {
        watchdog->progress_at_ns = base->now_ns;
    }
    if (watchdog->since_ns == 0) {
        watchdog->since_ns = base->now_ns;
    }

    const dgraft_time_ns took_ns = base->now_ns - watchdog->since_ns;
    if (dgraft_machine_awaits_dispatch(&base->options.machine)) {
        count_waits(applier, took_ns); /* the call has not begun, so the program's loop is to blame for this time */
    } else {
        count_waits(applier, 0);
        dgraft_applier_time_snapshot_call(applier, base->now_ns - watchdog->waited_ns); /* it may last for minutes */
    }

    if (limit_ns == 0 || took_ns < limit_ns / 2) {
        return false; /* the watchdog is off, or the call is not slow yet */
    }

    /* This node would be no better as a leader than one that hangs, probably in the same command. */
    watchdog->refuses_until_ns = base->now_ns + limit_ns / 2;

    const bool hangs = base->now_ns - watchdog->progress_at_ns >= limit_ns;
    if (!base->leads || !hangs) {
        return false;
    }
    if (base->now_ns < watchdog->ask_at_ns) {
        return false; /* the last transfer may still be under way */
    }
    return ask_voters(applier, took_ns, event);
}

void dgraft_applier_note_progress(struct applier *applier)
{
    atomic_store_explicit(&applier->watchdog.progressed, true, memory_order_relaxed);
}

bool dgraft_applier_save_advances(const struct applier *applier)
{
    return applier->in_snapshot_call && applier->base->now_ns - applier->watchdog.progress_at_ns < ADVANCES_NS;
}

dgraft_time_ns dgraft_applier_called_at_ns(const struct applier *applier)
{
    /* A wait for the program's thread has ended that no turn has noted yet, so `since_ns` is still that of the wait. */
    const bool has_just_begun =
        dgraft_machine_waited_ns(&applier->base->options.machine) != applier->watchdog.waited_ns;
    return has_just_begun ? 0 : applier->watchdog.since_ns;
}

void dgraft_applier_machine_returned(struct applier *applier)
{
    note_dispatches(applier);
    count_waits(applier, 0);
    applier->watchdog.since_ns = 0;
    applier->watchdog.ask_at_ns = 0;
}

bool dgraft_applier_refuses_to_lead(const struct applier *applier)
{
    return applier->base->now_ns < applier->watchdog.refuses_until_ns;
}
