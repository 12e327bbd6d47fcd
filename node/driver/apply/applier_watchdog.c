/* The apply watchdog: hands over the leadership while the state machine hangs. A node whose machine does not return
 * from a call keeps its place in the cluster (driver_turn.c), but as the leader it answers nobody. If a call takes
 * longer than write_stall_ns, the leader therefore asks one voter after the other to take over, until one does or the
 * call ends.
 *
 * If all machines are slow, another leader is no better, and each change of leaders delays the clients. So a node whose
 * machine has taken half as long refuses: it is most likely applying the same command. It still refuses for a while
 * after the call, because the next one may be just as slow.
 *
 * Saving a large state takes long without being stuck, so a leader counts from the last bytes that were saved. */
#include "applier.h"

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

static bool ask_voters(struct applier *applier, dgraft_time_ns took_ns, struct dgraft_event *event)
{
    struct apply_watchdog *watchdog = &applier->watchdog;
    if (!hears_voter(applier)) {
        return false;
    }
    if (watchdog->ask_at_ns == 0) {
        dgraft_base_log(applier->base, DGRAFT_LOG_WARNING,
                        "a function of the program has not returned for %llu ms: another node is to lead",
                        (unsigned long long)(took_ns / NS_PER_MS));
    }

    watchdog->ask_at_ns = applier->base->now_ns +
                          2 * applier->base->options.core.election_timeout_ns; /* the transfer has ended by then */
    *event = (struct dgraft_event){.kind = DGRAFT_EVENT_TRANSFER};
    event->u.transfer = (struct dgraft_event_transfer){.id = dgraft_base_next_id(applier->base)};
    return true;
}

bool dgraft_applier_watchdog_event(struct applier *applier, struct dgraft_event *event)
{
    const struct base *base = applier->base;
    struct apply_watchdog *watchdog = &applier->watchdog;
    const dgraft_time_ns limit_ns = base->options.core.write_stall_ns;
    if (atomic_exchange_explicit(&watchdog->progressed, false, memory_order_relaxed) || watchdog->since_ns == 0) {
        watchdog->progress_at_ns = base->now_ns;
    }
    if (watchdog->since_ns == 0) {
        watchdog->since_ns = base->now_ns;
    }

    const dgraft_time_ns took_ns = base->now_ns - watchdog->since_ns;
    if (limit_ns == 0 || took_ns < limit_ns / 2) {
        return false;
    }

    watchdog->refuses_until_ns = base->now_ns + limit_ns / 2;
    return base->leads && base->now_ns - watchdog->progress_at_ns >= limit_ns && base->now_ns >= watchdog->ask_at_ns &&
           ask_voters(applier, took_ns, event);
}

void dgraft_applier_note_progress(struct applier *applier)
{
    atomic_store_explicit(&applier->watchdog.progressed, true, memory_order_relaxed);
}

void dgraft_applier_machine_returned(struct applier *applier)
{
    applier->watchdog.since_ns = 0;
    applier->watchdog.ask_at_ns = 0;
}

bool dgraft_applier_refuses_to_lead(const struct applier *applier)
{
    return applier->base->now_ns < applier->watchdog.refuses_until_ns;
}
