/* Backpressure by a follower whose state machine is slow. If the machine needs more than LAG_NS for what is committed,
 * the follower takes new entries only as fast as it applies them, and treats the others as lost. If a majority needs
 * it, the leader commits no faster than that, and no successor begins with a backlog of minutes. Entries that are
 * committed without this node are always taken: their copies are worth more than the time. Nor does
 * a machine count as slow while it saves, loads or rebuilds its state: that pause ends by itself. */
#include "applier.h"

/* How long the machine may need for its backlog. */
#define LAG_NS UINT64_C(1000000000)

/* How long its speed is watched at least; also the time between two appends with new entries while it lags. */
#define WATCH_NS UINT64_C(50000000)

#define LOG_EVERY_NS UINT64_C(10000000000)

static void begin_watch(struct applier *applier)
{
    struct apply_backpressure *backpressure = &applier->backpressure;
    backpressure->from = applier->applied;
    backpressure->to = applier->to;
    backpressure->at_ns = applier->base->now_ns;
}

/* Finds out whether the machine needs too long. */
static bool lags(struct applier *applier)
{
    struct apply_backpressure *backpressure = &applier->backpressure;
    const dgraft_time_ns took_ns = applier->base->now_ns - backpressure->at_ns;
    const uint64_t done = applier->applied - backpressure->from;
    if (applier->applied >= backpressure->to) {
        backpressure->lags = false;
        begin_watch(applier);
    } else if (took_ns >= LAG_NS || (took_ns >= WATCH_NS && done > 0)) {
        const uint64_t waiting = applier->to - applier->applied;
        backpressure->lags = done == 0 || waiting > LAG_NS / (took_ns / done + 1);
        begin_watch(applier);
    }
    return backpressure->lags;
}

uint32_t dgraft_applier_entries_to_take(struct applier *applier, const struct dgraft_append *append)
{
    const struct base *base = applier->base;
    struct apply_backpressure *backpressure = &applier->backpressure;
    const bool committed = append->prev.index + append->count <= append->commit;
    if (committed || append->membership_count > 0 || applier->in_snapshot_call || dgraft_applier_rebuilds(applier) ||
        !lags(applier)) {
        return append->count;
    }
    if (base->now_ns >= backpressure->log_at_ns) {
        backpressure->log_at_ns = base->now_ns + LOG_EVERY_NS;
        dgraft_base_log(
            applier->base, DGRAFT_LOG_WARNING,
            "the state machine has %llu entries to apply: this node takes new ones only as fast as it applies",
            (unsigned long long)(applier->to - applier->applied));
    }
    if (base->now_ns < backpressure->take_at_ns) {
        return 0;
    }
    /* At least one: a machine that stands still slows the others down, but does not stop them. */
    const uint64_t room = applier->applied > backpressure->taken ? applier->applied - backpressure->taken : 1;
    backpressure->taken = applier->applied;
    backpressure->take_at_ns = base->now_ns + WATCH_NS;
    return room < append->count ? (uint32_t)room : append->count;
}
