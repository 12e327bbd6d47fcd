/* Backpressure by a follower whose state machine is slow. The follower takes the entries that the machine can apply
 * within LAG_NS, and treats further ones as lost. If a majority needs it, the leader commits no faster than it applies,
 * and no successor begins with a backlog of minutes. A backlog can still be longer: the machine has become slower, or
 * the follower was not needed. Its log then grows half as fast as it applies, so commands go on while it catches up.
 *
 * Entries that are committed without this node are always taken: their copies are worth more than the time. But they
 * count as growth, or two slow followers would take turns, and the leader would commit at the sum of their speeds. A
 * machine does not count as slow while it saves, loads or rebuilds its state, or lacks disk space for it.
 *
 * The speed is measured in watches. Each covers the entries that were waiting when it began. */
#include "applier.h"
#include "wire/posix/min_max.h"
#include "wire/posix/plural.h"

/* How long the machine may need for its backlog. More would absorb longer bursts, but if this node became the leader,
 * its clients would wait that long. */
#define LAG_NS NS_PER_S

/* How long its speed is watched at least; also the time between two steps by which the log grows while it lags. It is
 * a small part of LAG_NS, so the limit follows a change of speed in time, yet averages over many quick calls. */
#define WATCH_NS (50 * NS_PER_MS)

/* A durable machine pays mostly for each call, so smaller batches would only slow it down further. It may always
 * have so many batches waiting, which keeps them full. */
#define DURABLE_BATCHES 4u

/* Begins a watch. `cost_ns` is the time for an entry that was last measured; 0: the machine has kept up. */
static void begin_watch(struct applier *applier, dgraft_time_ns cost_ns)
{
    struct apply_backpressure *backpressure = &applier->backpressure;
    backpressure->from = applier->applied;
    backpressure->to = applier->apply_limit;
    backpressure->at_ns = applier->base->now_ns;
    backpressure->cost_ns = cost_ns;
}

void dgraft_applier_restart_watch(struct applier *applier)
{
    begin_watch(applier, applier->backpressure.cost_ns);
}

/* Returns how long the machine needs for an entry at least; 0 if it keeps up. A watch that has not ended counts, too,
 * as if the call under way were about to return: a quick leader commits thousands of entries within WATCH_NS. */
static dgraft_time_ns watch_cost_ns(struct applier *applier)
{
    const struct apply_backpressure *backpressure = &applier->backpressure;
    if (applier->in_snapshot_call || dgraft_applier_rebuilds(applier) || dgraft_applier_has_unstored_batch(applier)) {
        begin_watch(applier, backpressure->cost_ns); /* this delay says nothing about its speed */
        return 0;
    }
    if (applier->applied >= backpressure->to) {
        /* The machine has kept up. But a watch without entries has shown nothing, so the old cost stays then. */
        begin_watch(applier, backpressure->from < backpressure->to ? 0 : backpressure->cost_ns);
        return backpressure->cost_ns;
    }

    const dgraft_time_ns took_ns = applier->base->now_ns - backpressure->at_ns;
    const uint64_t done = applier->applied - backpressure->from;
    const dgraft_time_ns cost_ns = took_ns / dgraft_max(done, applier->batch_max);
    if (took_ns >= WATCH_NS && done > 0) { /* during one long call the watch goes on, and its cost keeps rising */
        begin_watch(applier, cost_ns);
    }
    return dgraft_max(cost_ns, backpressure->cost_ns);
}

/* Returns the last entry that the machine can apply in time. */
static dgraft_index last_in_reach(struct applier *applier)
{
    const dgraft_time_ns cost_ns = watch_cost_ns(applier);
    if (cost_ns == 0) {
        return UINT64_MAX;
    }
    const bool durable = applier->base->options.machine.apply_durably != NULL;
    const uint64_t min_entries = durable ? (uint64_t)DURABLE_BATCHES * applier->batch_max : 0;
    return applier->applied + dgraft_max(LAG_NS / cost_ns, min_entries);
}

/* Lets the log end at `limit`, and measures the next step from there, or from its end if it is longer already. */
static void set_limit(struct applier *applier, dgraft_index limit)
{
    struct apply_backpressure *backpressure = &applier->backpressure;
    const dgraft_index last = applier->log->cache.end - 1;
    backpressure->limit = limit;
    backpressure->step_from = dgraft_max(limit, last);
    backpressure->step_applied = applier->applied;
    backpressure->step_at_ns = applier->base->now_ns + WATCH_NS;
}

/* Raises the limit to `in_reach`, or by half of what was applied if that is more. A machine that has applied nothing
 * for LAG_NS longer than its entries take gets one entry a step: it slows the others down, but does not stop them. */
static void raise_limit(struct applier *applier, dgraft_index in_reach)
{
    const struct apply_backpressure *backpressure = &applier->backpressure;
    const dgraft_time_ns now_ns = applier->base->now_ns;
    const bool stands_still = now_ns - backpressure->at_ns >= LAG_NS + backpressure->cost_ns;
    const dgraft_index stepped =
        backpressure->step_from + (stands_still ? 1 : (applier->applied - backpressure->step_applied) / 2);
    const dgraft_index limit = dgraft_max(in_reach, stepped);

    /* A step that would add nothing is not taken, so that the applied entries count towards the next one. */
    if (limit > backpressure->step_from && now_ns >= backpressure->step_at_ns) {
        set_limit(applier, limit);
    }
}

uint32_t dgraft_applier_entries_to_take(struct applier *applier, const struct dgraft_append *append)
{
    const struct base *base = applier->base;
    struct apply_backpressure *backpressure = &applier->backpressure;
    const dgraft_index in_reach = last_in_reach(applier);
    if (append->prev.index + append->count <= in_reach) {
        set_limit(applier, 0); /* no limit is needed; a later one counts from the log's end */
        return append->count;
    }

    raise_limit(applier, in_reach);
    const dgraft_index last = dgraft_max(backpressure->limit, append->commit); /* committed ones are always taken */
    const uint64_t allowed = last > append->prev.index ? last - append->prev.index : 0;
    if (allowed >= append->count) {
        return append->count;
    }
    if (append->membership_count > 0) {
        return append->count; /* the core ignores an append that lacks the entry of one of its memberships */
    }

    if (base->now_ns >= backpressure->log_at_ns) {
        backpressure->log_at_ns = base->now_ns + APPLY_WARN_EVERY_NS;
        dgraft_base_log(applier->base, DGRAFT_LOG_WARNING,
                        "the state machine has %llu %s to apply: this node takes new ones only as fast as it applies",
                        (unsigned long long)(applier->apply_limit - applier->applied),
                        plural(applier->apply_limit - applier->applied, "entry", "entries"));
    }
    return (uint32_t)allowed;
}
