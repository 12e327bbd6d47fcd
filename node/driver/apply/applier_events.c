/* Keeps the ring of events in step with the applied entries (applier.h). `apply` publishes a command's events into the
 * ring, which is NULL if the program has no feed. If an entry is passed without a reliable call of `apply`, the oldest
 * valid cursor must rise, or a consumer would miss events without being told of a gap. */
#include "applier.h"
#include "node/state/feed_ring.h"
#include "wire/posix/min_max.h"

/* Empties the ring if it does not end at `applied`: a snapshot, a rebuild or the cache of sessions has moved that. It
 * is also emptied for as long as the state has diverged, and once after that, because its events may be wrong. */
void dgraft_applier_check_events(struct applier *applier)
{
    struct dgraft_feed_ring *ring = applier->base->options.machine.feed;
    if (ring != NULL && (applier->applied != ring->through || applier->doubts_events)) {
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

/* A stored state may have later commands than its bookmark says. Applied a second time, they may publish other events
 * than on the other members. */
void dgraft_applier_omit_repeated(struct applier *applier, size_t commands)
{
    struct dgraft_feed_ring *ring = applier->base->options.machine.feed;
    const dgraft_index doubted = applier->may_have_applied.index;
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
