/* Decides how much of the log stays before the newest snapshot. A follower that lacks only this tail needs no snapshot. */
#include "snapshotter_parts.h"

/* On a disk that is short, the log before a snapshot takes at most one part in so many of a segment. */
#define SHORT_TAIL_SHARE 8u

static bool space_is_short(const struct snapshotter *snapshotter)
{
    const struct base *base = snapshotter->base;
    if (snapshotter->retry.is_short || base->health.reported_full) {
        return true;
    }
    /* A snapshot that was due for another reason may itself have used up the space. */
    return base->options.fs->ops->free_bytes != NULL &&
           dgraft_storage_free_bytes(snapshotter->log->storage) < 2 * dgraft_base_segment_bytes(base);
}

/* Returns 0 if there is no limit. */
static uint64_t tail_bytes_max(const struct snapshotter *snapshotter)
{
    const uint64_t configured_bytes = snapshotter->base->options.snapshot_tail_bytes;
    uint64_t limit_bytes = snapshotter->bound.tail_bytes_max;
    if (space_is_short(snapshotter)) {
        /* Some entries stay even now. Disks fill together, so a member that has only missed an election may have no room
         * to receive a snapshot. */
        limit_bytes = dgraft_base_segment_bytes(snapshotter->base) / SHORT_TAIL_SHARE;
    }

    if (limit_bytes == 0) {
        return configured_bytes;
    }
    return configured_bytes != 0 ? dgraft_min(configured_bytes, limit_bytes) : limit_bytes;
}

dgraft_index dgraft_snapshotter_tail_begins(const struct snapshotter *snapshotter, dgraft_index last)
{
    if (snapshotter->bound.is_full) {
        return last;
    }
    const uint64_t tail_bytes = tail_bytes_max(snapshotter);
    const uint64_t behind = dgraft_storage_bytes_after(snapshotter->log->storage, last);
    dgraft_index from = dgraft_first_tail_begins(snapshotter);
    dgraft_index to = tail_bytes != 0 ? last : 0;
    while (from < to) { /* finds the first entry after which little enough follows */
        const dgraft_index middle = from + (to - from) / 2;
        if (dgraft_storage_bytes_after(snapshotter->log->storage, middle) - behind > tail_bytes) {
            from = middle + 1;
        } else {
            to = middle;
        }
    }
    return from;
}

bool dgraft_snapshotter_tail_event(const struct snapshotter *snapshotter, struct dgraft_event *event)
{
    struct dgraft_core_status core;
    dgraft_core_status(snapshotter->base->core, &core);
    *event = (struct dgraft_event){.kind = DGRAFT_EVENT_SNAPSHOT};
    event->u.snapshot.snapshot = core.snapshot;
    event->u.snapshot.tail_begins = dgraft_snapshotter_tail_begins(snapshotter, core.snapshot.position.index);
    return core.snapshot.position.index != 0 && event->u.snapshot.tail_begins > core.compacted.index &&
           core.snapshot.position.index <= core.applied && core.damage_count == 0;
}
