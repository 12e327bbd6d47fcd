/* Protects data that a stored state may have had before its first start, and that no snapshot has yet.
 *
 * An only member saves its state when it founds a cluster, and its log begins after that. But the save may have failed, and
 * version 0.3.0 made none. Then the log begins at entry 1, and yet is not the whole history. unsaved.mark says so:
 *   - the state is saved as soon as possible; until then it is not cleared, and no member is added
 *   - afterwards the core does without entry 1, so that a new member gets the snapshot
 *   - a restore needs a snapshot to begin with */
#include "snapshotter_parts.h"

bool dgraft_first_is_in_doubt(const struct snapshotter *snapshotter, const struct dgraft_found *found)
{
    const struct dgraft_machine_extension *extension = snapshotter->base->options.machine.extension;
    return extension != NULL && extension->may_predate_log && found->snapshot.position.index == 0 &&
           !snapshotter->applier->state_lost && !snapshotter->applier->stored.unconfirmed;
}

/* If the mark cannot be written, the next start comes to the same conclusion, unless the state is lost by then. */
void dgraft_first_mark(struct snapshotter *snapshotter)
{
    struct base *base = snapshotter->base;
    struct dgraft_why why;
    base->has_unlogged_data = true;
    if (dgraft_unsaved_mark(base->options.fs, base->place, &why) != DGRAFT_OK) {
        dgraft_base_log(base, DGRAFT_LOG_WARNING, "%s", why.text);
    }
}

bool dgraft_first_is_missing(const struct snapshotter *snapshotter)
{
    return snapshotter->base->has_unlogged_data &&
           dgraft_storage_snapshot(snapshotter->log->storage).position.index == 0;
}

/* After one attempt, snapshotter_retry.c decides. */
bool dgraft_first_is_due(const struct snapshotter *snapshotter)
{
    return snapshotter->base->has_unlogged_data && snapshotter->making.tried == 0 &&
           dgraft_machine_saves(&snapshotter->base->options.machine);
}

dgraft_index dgraft_first_tail_begins(const struct snapshotter *snapshotter)
{
    return snapshotter->base->has_unlogged_data ? 1 : 0;
}

/* The storage drops only whole segments, so a start finds entry 1 again. */
bool dgraft_snapshotter_first_event(const struct snapshotter *snapshotter, const struct dgraft_found *found,
                                    struct dgraft_event *event)
{
    *event = (struct dgraft_event){.kind = DGRAFT_EVENT_SNAPSHOT};
    event->u.snapshot.snapshot = found->snapshot;
    event->u.snapshot.tail_begins = dgraft_first_tail_begins(snapshotter);
    return event->u.snapshot.tail_begins > found->compacted.index && found->snapshot.position.index != 0 &&
           found->damage_count == 0;
}
