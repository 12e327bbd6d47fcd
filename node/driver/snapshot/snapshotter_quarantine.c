/* Keeps a wrong state from spreading through snapshots (docs/decisions/0020-quarantine.md).
 *
 * A snapshot is suspect if it may hold a state that this node knows to be wrong. It is not sent or backed up. A marker
 * file names the entries after which the state was wrong, because a start would find nothing amiss with them.
 *
 * The snapshot that was the newest when the fault became known is kept, with the log after it: from these a corrected
 * program gets the right state. Only when the log grows too long is another one made, and the kept one set aside. */
#include "snapshotter_parts.h"

/* The log is too long at this many times the length at which a snapshot is usually made. */
#define LONG_LOG_TIMES 4u

/* Stands for that length if a program sets no number of bytes. */
#define USUAL_LOG_BYTES (UINT64_C(64) * 1024 * 1024)

#define LOOK_EVERY_NS UINT64_C(100000000)

static dgraft_index newest_index(const struct snapshotter *snapshotter)
{
    return dgraft_storage_snapshot(snapshotter->log->storage).position.index;
}

static dgraft_index wrong_from(const struct snapshotter *snapshotter)
{
    return snapshotter->applier->checkpoints.wrong_from;
}

bool dgraft_quarantine_withholds(const struct snapshotter *snapshotter)
{
    return dgraft_suspects_have(&snapshotter->quarantine.suspects, newest_index(snapshotter)) ||
           (wrong_from(snapshotter) != 0 && newest_index(snapshotter) >= wrong_from(snapshotter));
}

bool dgraft_quarantine_holds(const struct snapshotter *snapshotter)
{
    return wrong_from(snapshotter) != 0 && snapshotter->quarantine.stage <= QUARANTINE_KEEPS;
}

enum dgraft_status dgraft_quarantine_load(struct snapshotter *snapshotter, struct dgraft_why *why)
{
    const struct dgraft_driver_options *options = &snapshotter->base->options;
    struct snapshot_quarantine *quarantine = &snapshotter->quarantine;
    if (options->machine.digest == NULL) { /* no comparison could ever clear the state */
        return DGRAFT_OK;
    }
    const enum dgraft_status status =
        dgraft_suspects_read(options->fs, options->directory, snapshotter->applier->disk_id, &quarantine->marked, why);
    quarantine->suspects = quarantine->marked;
    if (quarantine->suspects.first != 0 && quarantine->suspects.last != 0 &&
        newest_index(snapshotter) <= quarantine->suspects.last) {
        dgraft_applier_distrust(snapshotter->applier, quarantine->suspects.first, quarantine->suspects.last);
    }
    return status;
}

static void add_suspect(struct snapshotter *snapshotter, dgraft_index index)
{
    struct suspect_snapshots *suspects = &snapshotter->quarantine.suspects;
    suspects->first = dgraft_quarantine_withholds(snapshotter) ? newest_index(snapshotter) : wrong_from(snapshotter);
    suspects->last = index > suspects->last ? index : suspects->last;
}

/* Returns whether the log must be compacted. If the disk is getting short, that is as early as usual. */
static bool is_log_too_long(const struct snapshotter *snapshotter)
{
    const struct dgraft_driver_options *options = &snapshotter->base->options;
    struct dgraft_storage *storage = snapshotter->log->storage;
    const struct dgraft_snapshot newest = dgraft_storage_snapshot(storage);
    const uint64_t set = options->snapshot_log_bytes != 0 ? options->snapshot_log_bytes : USUAL_LOG_BYTES;
    const uint64_t usual = set > newest.size ? set : newest.size;
    const uint64_t bytes = dgraft_storage_bytes_after(storage, newest.position.index);
    const uint64_t entries = snapshotter->applier->applied - newest.position.index;
    if (snapshotter->applier->applied <= newest.position.index) {
        return false;
    }
    return snapshotter->base->health.reported_full || bytes / LONG_LOG_TIMES >= usual ||
           (options->snapshot_every != 0 && entries / LONG_LOG_TIMES >= options->snapshot_every) ||
           (bytes >= usual && options->fs->ops->free_bytes != NULL &&
            dgraft_storage_free_bytes(storage) / LONG_LOG_TIMES < usual);
}

/* The state is right again. A suspect snapshot is cleared if a majority has confirmed its very state, and is replaced
 * otherwise. */
static void end_quarantine(struct snapshotter *snapshotter)
{
    struct snapshot_quarantine *quarantine = &snapshotter->quarantine;
    quarantine->stage = QUARANTINE_NONE;
    if (!dgraft_quarantine_withholds(snapshotter) || snapshotter->applier->applied == newest_index(snapshotter)) {
        quarantine->suspects =
            snapshotter->making.next == FILE_NONE ? (struct suspect_snapshots){0, 0} : quarantine->suspects;
    } else if (snapshotter->making.next == FILE_NONE &&
               snapshotter->base->now_ns >= snapshotter->making.replace_at_ns) {
        dgraft_snapshotter_want(snapshotter);
    }
}

void dgraft_quarantine_tend(struct snapshotter *snapshotter)
{
    struct snapshot_quarantine *quarantine = &snapshotter->quarantine;
    struct snapshot_making *making = &snapshotter->making;
    if (wrong_from(snapshotter) == 0) {
        if (quarantine->stage != QUARANTINE_NONE || quarantine->suspects.last != 0) {
            end_quarantine(snapshotter);
        }
        return;
    }
    if (dgraft_quarantine_withholds(snapshotter) &&
        !dgraft_suspects_have(&quarantine->suspects, newest_index(snapshotter))) {
        add_suspect(snapshotter, newest_index(snapshotter));
    }
    if (quarantine->stage == QUARANTINE_NONE && snapshotter->applier->checkpoints.load_differs == 0) {
        add_suspect(snapshotter, snapshotter->applier->applied); /* a start finds a wrong load again by itself */
    }
    if (quarantine->stage == QUARANTINE_NONE && dgraft_snapshotter_job_state(snapshotter) == FILE_IDLE) {
        quarantine->stage = QUARANTINE_KEEPS;
        if (making->next != FILE_NONE && making->snapshot.position.index >= wrong_from(snapshotter)) {
            dgraft_snapshotter_drop_made(snapshotter);
        }
    }
    if (quarantine->stage == QUARANTINE_KEEPS && making->next == FILE_NONE &&
        snapshotter->base->now_ns >= quarantine->look_at_ns) {
        quarantine->look_at_ns = snapshotter->base->now_ns + LOOK_EVERY_NS;
        quarantine->stage = making->replace || is_log_too_long(snapshotter) ? QUARANTINE_YIELDS : QUARANTINE_KEEPS;
    }
}

void dgraft_quarantine_begin_save(struct snapshotter *snapshotter)
{
    if (wrong_from(snapshotter) != 0) {
        add_suspect(snapshotter, snapshotter->making.snapshot.position.index);
    }
}

void dgraft_quarantine_end_save(struct snapshotter *snapshotter, dgraft_index replaced)
{
    struct base *base = snapshotter->base;
    if (snapshotter->quarantine.stage != QUARANTINE_YIELDS) {
        return;
    }
    snapshotter->quarantine.stage = QUARANTINE_SAVES;
    if (snapshotter->job.set_aside_as != NULL) {
        dgraft_base_log(
            base, DGRAFT_LOG_ERROR,
            "the snapshot of entry %llu was set aside as %s/%s, because node %u had to save its wrong state "
            "to drop its log. That file is a backup without the later commands%s",
            (unsigned long long)replaced, base->options.directory, snapshotter->job.set_aside_as, base->identity.node,
            replaced >= wrong_from(snapshotter) ? ", and its state may be wrong, too" : "");
    } else {
        dgraft_base_log(base, DGRAFT_LOG_ERROR,
                        "node %u had to save its wrong state to drop its log, and has set no older snapshot aside",
                        base->identity.node);
    }
}
