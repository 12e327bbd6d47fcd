/* Gives a complete snapshot its name. The marker files come first, because they hold what the snapshot lacks and the log
 * is about to lose. */
#include "snapshotter_parts.h"

static enum dgraft_status save_fingerprint(const struct snapshotter *snapshotter, struct dgraft_why *why)
{
    const struct dgraft_driver_options *options = &snapshotter->base->options;
    return dgraft_marker_save_hash(options->fs, snapshotter->base->path, MARKER_CLUSTER, snapshotter->applier->disk_id,
                                   snapshotter->markers.fingerprint, why);
}

void dgraft_snapshotter_prepare_publish(struct snapshotter *snapshotter, const struct snapshot_extras *extras,
                                        uint64_t members_checksum)
{
    const bool starts_quickly = dgraft_machine_starts_quickly(&snapshotter->base->options.machine);
    snapshotter->markers = (struct snapshot_markers){.extras = *extras,
                                                     .fingerprint = dgraft_peers_fingerprint(snapshotter->peers),
                                                     .members_checksum = starts_quickly ? members_checksum : 0};
}

enum dgraft_status dgraft_snapshotter_publish(struct snapshotter *snapshotter, enum dgraft_snapshot_draft which,
                                              struct dgraft_why *why)
{
    const struct dgraft_driver_options *options = &snapshotter->base->options;
    const struct snapshot_markers *markers = &snapshotter->markers;
    const uint64_t disk_id = snapshotter->applier->disk_id;
    enum dgraft_status status = save_fingerprint(snapshotter, why);
    if (status == DGRAFT_OK) {
        status = dgraft_marker_save_hash(options->fs, snapshotter->base->path, MARKER_MEMBERS, disk_id,
                                         markers->members_checksum, why);
    }
    if (status == DGRAFT_OK && has_extras(&markers->extras)) {
        status = dgraft_extras_write(options->fs, snapshotter->base->path, disk_id, &markers->extras, why);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_quarantine_mark_draft(snapshotter->quarantine, why);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_storage_snapshot_publish(snapshotter->log->storage, which, why);
    }
    if (status == DGRAFT_OK) {
        dgraft_quarantine_set_aside(snapshotter->quarantine);
    }
    return status;
}

void dgraft_snapshotter_adopt(struct snapshotter *snapshotter, enum dgraft_snapshot_draft which)
{
    const dgraft_index replaced = dgraft_quarantine_newest(snapshotter->quarantine);
    dgraft_storage_snapshot_adopt(snapshotter->log->storage, which);
    dgraft_compactor_want_drop(snapshotter->compactor);
    if (which == DGRAFT_SNAPSHOT_OWN || dgraft_quarantine_newest(snapshotter->quarantine) > replaced) {
        dgraft_quarantine_end_publish(snapshotter->quarantine, replaced);
        dgraft_retry_note_stored(snapshotter);
        dgraft_restarts_note_snapshot(snapshotter);
        dgraft_snapshotter_reset_verify(snapshotter);
    }
}

static void write_fingerprint(void *owner, struct job_result *result)
{
    result->status = save_fingerprint(owner, &result->why);
}

/* If the job fails, the next snapshot tries again. */
bool dgraft_snapshotter_plan_fingerprint(struct snapshotter *snapshotter)
{
    static const struct job_kind fingerprint_job = {.work = write_fingerprint};
    const uint64_t fingerprint = dgraft_peers_fingerprint(snapshotter->peers);
    if (snapshotter->marked == fingerprint || snapshotter->stats.installed == 0) {
        return false;
    }
    snapshotter->marked = fingerprint;
    snapshotter->markers = (struct snapshot_markers){.fingerprint = fingerprint};
    dgraft_jobs_plan(snapshotter->jobs, &fingerprint_job, snapshotter);
    return true;
}
