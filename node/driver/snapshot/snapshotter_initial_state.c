/* Protects data that a stored state may have had before its first start, and that no snapshot has yet.
 *
 * An only member saves its state when it founds a cluster, and its log begins after that. But the save may have failed,
 * and version 0.3.0 made none. Then the log begins at entry 1, and yet is not the whole history. unsaved.mark says so:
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

static void mark_initial_state(struct base *base, enum initial_state initial_state)
{
    struct dgraft_why why;
    base->initial_state = initial_state;
    if (dgraft_initial_state_mark(base->options.fs, base->path, initial_state, &why) != DGRAFT_OK) {
        dgraft_base_log(base, DGRAFT_LOG_WARNING, "%s", why.text);
    }
}

static bool needs_initial_state(const struct snapshotter *snapshotter, const struct dgraft_found *found)
{
    const struct base *base = snapshotter->base;
    const struct dgraft_machine_extension *extension = base->options.machine.extension;
    if (!dgraft_base_is_starting(base) || extension == NULL || !extension->may_predate_log) {
        return false;
    }
    if (found->snapshot.position.index != 0) {
        return false; /* the snapshot has any earlier data */
    }
    return base->initial_state == INITIAL_STATE_UNKNOWN && !snapshotter->applier->state_lost;
}

/* Decides whether the state had data before the log. The first row that fits counts.
 *
 *   there are other members                  EMPTY if `is_empty` has vouched for the state; otherwise undecided
 *   the state is rebuilt from the log        EMPTY, with a warning: any earlier data is gone already
 *   `is_empty` has vouched for the state     EMPTY, which the applier marks later
 *   otherwise                                UNSAVED
 *
 * A start without a bookmark has asked `is_empty`, or cleared the state. If the initial state cannot be marked, the
 * next start assumes data, unless the state is lost by then. */
void dgraft_snapshotter_mark_initial_state(struct snapshotter *snapshotter, const struct dgraft_found *found)
{
    struct base *base = snapshotter->base;
    struct applier *applier = snapshotter->applier;
    const struct dgraft_machine_extension *extension = base->options.machine.extension;
    if (!needs_initial_state(snapshotter, found)) {
        return;
    }

    const bool has_bookmark = applier->bookmark.position.index != 0;
    const bool has_command = dgraft_log_has_command(snapshotter->log, found);
    const bool is_vouched_for = extension->is_empty != NULL && (!has_bookmark || !has_command);
    const bool is_rebuilt_from_log = !has_bookmark && (has_command || applier->stored.unconfirmed);
    if (!is_alone(snapshotter, found)) {
        if (is_vouched_for) {
            mark_initial_state(base, INITIAL_STATE_EMPTY);
        }
    } else if (is_rebuilt_from_log) {
        dgraft_base_log(base, DGRAFT_LOG_WARNING,
                        "the state is built from the log alone, and so lacks any data from before its first start");
        mark_initial_state(base, INITIAL_STATE_EMPTY);
    } else if (is_vouched_for) {
        base->initial_state = INITIAL_STATE_EMPTY;
        dgraft_applier_defer_empty_marker(applier);
    } else {
        mark_initial_state(base, INITIAL_STATE_UNSAVED);
    }
}

bool dgraft_initial_snapshot_is_missing(const struct snapshotter *snapshotter)
{
    return snapshotter->base->initial_state == INITIAL_STATE_UNSAVED &&
           dgraft_storage_snapshot(snapshotter->log->storage).position.index == 0;
}

/* After one attempt, snapshotter_retry.c decides. */
bool dgraft_initial_snapshot_is_due(const struct snapshotter *snapshotter)
{
    return snapshotter->base->initial_state == INITIAL_STATE_UNSAVED && snapshotter->making.begun_index == 0 &&
           dgraft_machine_saves(&snapshotter->base->options.machine);
}

/* This costs only a snapshot's transfer, so it needs no mark: it also helps a cluster of 0.3.0 that began with data,
 * once its members have saved. */
dgraft_index dgraft_initial_snapshot_tail_begins(const struct snapshotter *snapshotter)
{
    const struct dgraft_state_machine *machine = &snapshotter->base->options.machine;
    const enum initial_state initial_state = snapshotter->base->initial_state;
    if (initial_state == INITIAL_STATE_UNSAVED) {
        return 1; /* the log is not the whole history, so a new member needs the snapshot */
    }
    if (!dgraft_machine_starts_quickly(machine) || initial_state == INITIAL_STATE_EMPTY) {
        return 0; /* the state began empty, or is assumed to have */
    }
    const bool may_have_had_data = machine->extension->is_empty == NULL || machine->extension->may_predate_log;
    return may_have_had_data ? 1 : 0;
}

/* The storage drops only whole segments, so a start finds entry 1 again. */
bool dgraft_snapshotter_first_event(const struct snapshotter *snapshotter, const struct dgraft_found *found,
                                    struct dgraft_event *event)
{
    *event = (struct dgraft_event){.kind = DGRAFT_EVENT_SNAPSHOT};
    event->u.snapshot.snapshot = found->snapshot;
    event->u.snapshot.tail_begins = dgraft_initial_snapshot_tail_begins(snapshotter);
    return event->u.snapshot.tail_begins > found->compacted.index && found->snapshot.position.index != 0 &&
           found->damage_count == 0;
}
