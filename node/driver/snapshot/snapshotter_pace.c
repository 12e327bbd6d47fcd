/* Measures whether this node gets nearer to a shorter log: by making its snapshot, by removing the old files, or by
 * sending the last snapshot to followers for which the next one waits. health_tracker_snapshot.c acts on that. */
#include "snapshotter_parts.h"

void dgraft_pace_note_begun(struct snapshotter *snapshotter)
{
    snapshotter->pace = (struct snapshot_pace){.advanced_at_ns = snapshotter->base->now_ns};
}

static dgraft_time_ns longest_pause_ns(const struct snapshotter *snapshotter)
{
    const struct snapshot_pace *pace = &snapshotter->pace;
    if (snapshotter->making.next == MAKE_NONE) {
        return 0;
    }
    return dgraft_max(pace->longest_pause_ns, snapshotter->base->now_ns - pace->advanced_at_ns);
}

void dgraft_pace_note_advance(struct snapshotter *snapshotter)
{
    snapshotter->pace = (struct snapshot_pace){.advanced_at_ns = snapshotter->base->now_ns,
                                               .longest_pause_ns = longest_pause_ns(snapshotter)};
}

/* Jobs run one at a time, so a step that waits for its turn gets nearer with any of them. A draft that waits for the
 * program does not. */
void dgraft_pace_note_job(struct snapshotter *snapshotter)
{
    const enum make_step next = snapshotter->making.next;
    if ((next != MAKE_NONE && next != MAKE_AWAIT) || dgraft_snapshotter_has_old_files(snapshotter)) {
        dgraft_pace_note_advance(snapshotter);
    }
}

static bool saves_for_backup(const struct snapshotter *snapshotter)
{
    const bool is_saving = snapshotter->making.next != MAKE_NONE || snapshotter->applier->in_snapshot_call;
    return snapshotter->backups.streamed != NULL || (is_saving && snapshotter->making.purpose == PURPOSE_BACKUP);
}

static dgraft_time_ns find_last_progress(const struct snapshotter *snapshotter)
{
    const struct snapshot_bound *bound = &snapshotter->bound;
    if (snapshotter->base->health.save_failed || saves_for_backup(snapshotter)) {
        return 0; /* attempts after a failure could go on for ever, and a backup frees nothing */
    }
    if (snapshotter->applier->in_snapshot_call) {
        return snapshotter->applier->watchdog.progress_at_ns;
    }
    if (bound->wait.has_begun) {
        return dgraft_max(snapshotter->pace.advanced_at_ns, bound->wait.progress_at_ns);
    }
    if (bound->is_due) { /* it may have to wait for the job that is running */
        return dgraft_max(snapshotter->pace.advanced_at_ns, snapshotter->log->bound.reached_at_ns);
    }
    return snapshotter->pace.advanced_at_ns;
}

struct snapshot_pace dgraft_pace_measure(const struct snapshotter *snapshotter)
{
    return (struct snapshot_pace){.advanced_at_ns = find_last_progress(snapshotter),
                                  .longest_pause_ns = longest_pause_ns(snapshotter)};
}
