/* Keeps the ring of events in step with the applied entries (applier.h). `apply` publishes a command's events into the
 * ring, which is NULL if the program has no feed. If an entry is passed without a reliable call of `apply`, the oldest
 * valid cursor must rise, or a consumer would miss events without being told of a gap.
 *
 * A start replays only the entries after its snapshot or bookmark. A clean close therefore leaves the ring in a file,
 * which supplies the earlier events. */
#include "applier.h"
#include "node/directory/event_cache.h"
#include "wire/posix/min_max.h"

static bool trusts_state(const struct applier *applier)
{
    const bool distrusts = atomic_load_explicit(&applier->base->health.distrusts_state, memory_order_relaxed);
    return !distrusts && !applier->doubts_events && !applier->state_lost && !dgraft_applier_rebuilds(applier);
}

/* Until this process has reached the last one's position, the ring's floor may still rise. */
static void adopt_inherited(struct applier *applier, struct dgraft_feed_ring *ring)
{
    struct dgraft_feed_ring *inherited = &applier->inherited.events;
    if (!trusts_state(applier)) {
        dgraft_feed_ring_reset(inherited, 0);
    } else if (applier->applied >= inherited->through) {
        dgraft_feed_ring_prepend(ring, inherited);
    }
}

/* Empties the ring if it does not end at `applied`: a snapshot, a rebuild or the cache of sessions has moved that. It
 * is also emptied for as long as the state has diverged, and once after that, because its events may be wrong. */
void dgraft_applier_check_events(struct applier *applier)
{
    struct dgraft_feed_ring *ring = applier->base->options.machine.feed;
    if (ring != NULL && applier->applied != ring->through) {
        dgraft_feed_ring_reset(ring, applier->applied);
    }
    if (ring != NULL && applier->inherited.events.through != 0) {
        adopt_inherited(applier, ring);
    }
    if (ring != NULL && applier->doubts_events) {
        dgraft_feed_ring_reset(ring, applier->applied);
        applier->doubts_events = applier->checkpoints.diverged_from != 0;
    }
}

void dgraft_applier_begin_events(struct applier *applier)
{
    struct dgraft_feed_ring *ring = applier->base->options.machine.feed;
    dgraft_applier_check_events(applier);

    /* The commands up to a stored state's bookmark are skipped, so they publish nothing. */
    if (ring != NULL && dgraft_applier_machine_ahead(applier)) {
        dgraft_feed_ring_omit(ring, applier->bookmark.position.index);
    }
}

/* Returns the last entry that a stored state may have had before the start. */
static dgraft_index last_doubted(const struct applier *applier)
{
    return applier->inherited.applied != 0 ? applier->inherited.applied : applier->may_have_applied.index;
}

/* A stored state may have later commands than its bookmark says. Applied a second time, they may publish other events
 * than on the other members. */
void dgraft_applier_omit_repeated(struct applier *applier, size_t commands)
{
    struct dgraft_feed_ring *ring = applier->base->options.machine.feed;
    const dgraft_index doubted = last_doubted(applier);
    if (ring != NULL && applier->batch[0].position.index <= doubted && dgraft_applier_may_be_ahead(applier)) {
        dgraft_feed_ring_omit(ring, dgraft_min(applier->batch[commands - 1].position.index, doubted));
    }
}

void dgraft_applier_end_events(struct applier *applier)
{
    struct dgraft_feed_ring *ring = applier->base->options.machine.feed;
    if (ring == NULL) {
        return;
    }

    if (ring->too_large != 0 && applier->base->now_ns >= applier->events_warn_at_ns) {
        applier->events_warn_at_ns = applier->base->now_ns + APPLY_WARN_EVERY_NS;
        dgraft_base_log(applier->base, DGRAFT_LOG_ERROR,
                        "entry %llu has published too much, so the feed has a gap: a topic may have %u bytes, and the "
                        "events of one command %u",
                        (unsigned long long)ring->too_large, DGRAFT_FEED_TOPIC_BYTES_MAX,
                        DGRAFT_FEED_COMMAND_BYTES_MAX);
        ring->too_large = 0;
    }
    if (applier->applied >= ring->through) { /* otherwise the state was lost, and the check below empties the ring */
        dgraft_feed_ring_settle(ring, applier->applied);
    }
    dgraft_applier_check_events(applier);
}

static struct event_cache_label label_at(const struct applier *applier, dgraft_index applied)
{
    return (struct event_cache_label){.cluster = applier->base->identity.cluster,
                                      .disk_id = applier->base->identity.store,
                                      .term = dgraft_log_term_at(applier->log, applied),
                                      .last = applier->log->cache.end - 1};
}

void dgraft_applier_load_events(struct applier *applier)
{
    const struct dgraft_feed_ring *ring = applier->base->options.machine.feed;
    struct dgraft_feed_ring *events = &applier->inherited.events;
    struct event_cache_label found;
    events->bytes_max = ring != NULL ? ring->bytes_max : 0;
    if (!dgraft_event_cache_take(applier->base->options.fs, applier->base->path, &found, events)) {
        return;
    }

    /* A release that does not know the file may have run since. The log has then grown. */
    const struct event_cache_label own = label_at(applier, events->through);
    const bool is_own = found.cluster == own.cluster && found.disk_id == own.disk_id;
    if (is_own && found.term == own.term && found.last == own.last) {
        applier->inherited.applied = events->through;
    } else {
        dgraft_feed_ring_reset(events, 0);
    }
}

void dgraft_applier_save_events(struct applier *applier)
{
    const struct dgraft_feed_ring *ring = applier->base->options.machine.feed;
    dgraft_applier_check_events(applier);
    if (ring == NULL || !trusts_state(applier) || applier->base->health.halted) {
        return;
    }

    if (applier->inherited.events.through != 0) {
        ring = &applier->inherited.events; /* this process has not come as far as the last one */
    } else if (applier->applied < last_doubted(applier) && dgraft_applier_may_be_ahead(applier)) {
        return; /* nobody knows how far the stored state is */
    }

    const struct event_cache_label label = label_at(applier, ring->through);
    if (ring->floor < ring->through && label.term != 0) {
        dgraft_event_cache_write(applier->base->options.fs, applier->base->path, &label, ring);
    }
}
