/* Protects data that a stored state may have had before its first start, and that no snapshot has yet.
 *
 * An only member saves its state when it founds a cluster, and its log begins after that. But the save may have failed, and
 * version 0.3.0 made none. Then the log begins at entry 1, and yet is not the whole history. unsaved.mark says so:
 *   - the state is saved as soon as possible; until then it is not cleared, and no member is added
 *   - afterwards entry 1 is compacted, so that a new member gets the snapshot
 *   - a restore needs a snapshot to begin with
 * empty.mark says the opposite. A directory with neither is older than both, or its program has no `is_empty`. */
#include "snapshotter_parts.h"

/* Only a member that is alone can be protected: any others have been filled from the log already. */
static bool is_alone(const struct snapshotter *snapshotter, const struct dgraft_found *found)
{
    const struct dgraft_members *members = &snapshotter->peers->members.now;
    return members->count == 1 && members->items[0].id == found->identity.node;
}

/* Returns whether the state is about to be built from the log alone. It must not be saved for that reason: if it only
 * stands in for one on a missing volume, its snapshot would replace the real one. */
static bool is_built_from_log(const struct snapshotter *snapshotter, const struct dgraft_found *found)
{
    const struct applier *applier = snapshotter->applier;
    return applier->bookmark.position.index == 0 && is_alone(snapshotter, found) &&
           (applier->stored.unconfirmed || dgraft_log_has_command(snapshotter->log, found));
}

/* Version 0.3.0 did not stamp a stand-in, so any state that this version finds may be one. The real state can go on until
 * this version finds a snapshot, or rebuilds the state, so it is no newer than the log is then. If the mark cannot be
 * written, every state may be the real one. */
static void note_found(const struct snapshotter *snapshotter, const struct dgraft_found *found)
{
    struct base *base = snapshotter->base;
    if (base->assumed.found_at == 0 && base->beginning != BEGINNING_EMPTY &&
        snapshotter->peers->admission.origin == 0 && is_alone(snapshotter, found)) {
        base->assumed.found_at = found->last.index;
        (void)!dgraft_assumption_write(base->options.fs, base->place, snapshotter->applier->disk_id, base->assumed,
                                       NULL);
    }
}

static enum dgraft_status note_assumption(const struct snapshotter *snapshotter, const struct dgraft_found *found,
                                          struct dgraft_why *why)
{
    struct base *base = snapshotter->base;
    struct applier *applier = snapshotter->applier;
    dgraft_base_log(base, DGRAFT_LOG_WARNING,
                    "the state is built from the log alone, and so counts as having begun empty. If the real one is "
                    "only missing, and had data before its first start, stop this member and put it back");
    if (base->options.machine.bookmark.position.index != 0) {
        note_found(snapshotter, found);
        return DGRAFT_OK;
    }
    applier->stored.assumed_to = UINT64_MAX;
    base->assumed.missed_at = found->last.index;
    return dgraft_assumption_write(base->options.fs, base->place, applier->disk_id, base->assumed, why);
}

static enum state_beginning find_beginning(const struct snapshotter *snapshotter, const struct dgraft_found *found)
{
    const struct applier *applier = snapshotter->applier;
    if (is_built_from_log(snapshotter, found) ||
        (snapshotter->base->options.machine.extension->is_empty != NULL &&
         (applier->bookmark.position.index == 0 || !dgraft_log_has_command(snapshotter->log, found)))) {
        return BEGINNING_EMPTY;
    }
    return is_alone(snapshotter, found) && !applier->stored.unconfirmed ? BEGINNING_UNSAVED : BEGINNING_UNKNOWN;
}

/* A start without a bookmark has asked `is_empty`, or cleared the state. If the beginning cannot be marked, the next
 * start assumes data, unless the state is lost by then. */
enum dgraft_status dgraft_snapshotter_mark_beginning(struct snapshotter *snapshotter, const struct dgraft_found *found,
                                                     struct dgraft_why *why)
{
    struct base *base = snapshotter->base;
    const struct dgraft_machine_extension *extension = base->options.machine.extension;
    struct dgraft_why unmarked;
    if (base->turns != 0 || extension == NULL || !extension->may_predate_log) {
        return DGRAFT_OK;
    }
    if (found->snapshot.position.index != 0) {
        note_found(snapshotter, found);
        return DGRAFT_OK;
    }
    if (base->beginning != BEGINNING_UNKNOWN || snapshotter->applier->state_lost) {
        return DGRAFT_OK;
    }
    if (is_built_from_log(snapshotter, found) && note_assumption(snapshotter, found, why) != DGRAFT_OK) {
        return why->code;
    }
    base->beginning = find_beginning(snapshotter, found);
    if (base->beginning == BEGINNING_EMPTY && is_alone(snapshotter, found) && !is_built_from_log(snapshotter, found)) {
        dgraft_applier_defer_empty_mark(snapshotter->applier);
    } else if (base->beginning != BEGINNING_UNKNOWN &&
               dgraft_beginning_mark(base->options.fs, base->place, base->beginning, &unmarked) != DGRAFT_OK) {
        dgraft_base_log(base, DGRAFT_LOG_WARNING, "%s", unmarked.text);
    }
    return DGRAFT_OK;
}

bool dgraft_first_is_missing(const struct snapshotter *snapshotter)
{
    return snapshotter->base->beginning == BEGINNING_UNSAVED &&
           dgraft_storage_snapshot(snapshotter->log->storage).position.index == 0;
}

/* After one attempt, snapshotter_retry.c decides. */
bool dgraft_first_is_due(const struct snapshotter *snapshotter)
{
    return snapshotter->base->beginning == BEGINNING_UNSAVED && snapshotter->making.tried == 0 &&
           dgraft_machine_saves(&snapshotter->base->options.machine);
}

/* This costs only a snapshot's transfer, so it needs no mark: it also helps a cluster of 0.3.0 that began with data, once
 * its members have saved. */
dgraft_index dgraft_first_tail_begins(const struct snapshotter *snapshotter)
{
    const struct dgraft_state_machine *machine = &snapshotter->base->options.machine;
    const bool cannot_tell = dgraft_machine_starts_quickly(machine) &&
                             snapshotter->base->beginning != BEGINNING_EMPTY &&
                             (machine->extension->is_empty == NULL || machine->extension->may_predate_log);
    return snapshotter->base->beginning == BEGINNING_UNSAVED || cannot_tell ? 1 : 0;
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
