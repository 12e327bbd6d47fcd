/* Does the work on snapshot files, one bounded job at a time, on the thread that calls it. */
#include "backup_file.h"
#include "session_cache.h"
#include "snapshotter_parts.h"

static enum dgraft_status write_chunk(struct snapshotter *snapshotter)
{
    const struct queued_chunk *chunk = &snapshotter->receiving.queue[snapshotter->receiving.queue_first];
    enum dgraft_status status = DGRAFT_OK;
    if (chunk->offset == 0) {
        status = dgraft_storage_snapshot_begin(snapshotter->log->storage, DGRAFT_SNAPSHOT_RECEIVED, &chunk->snapshot,
                                               chunk->size, &snapshotter->job.why);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_storage_snapshot_write(snapshotter->log->storage, DGRAFT_SNAPSHOT_RECEIVED, chunk->offset,
                                               chunk->bytes, chunk->size, &snapshotter->job.why);
    }
    return status;
}

static enum dgraft_status write_made(struct snapshotter *snapshotter)
{
    struct snapshot_making *making = &snapshotter->making;
    const size_t left = making->made.size - making->made_written;
    const size_t size = left < SNAPSHOT_SLICE_BYTES ? left : SNAPSHOT_SLICE_BYTES;
    enum dgraft_status status =
        dgraft_storage_snapshot_write(snapshotter->log->storage, DGRAFT_SNAPSHOT_OWN, making->written,
                                      making->made.bytes + making->made_written, size, &snapshotter->job.why);
    making->written += status == DGRAFT_OK ? size : 0;
    making->made_written += status == DGRAFT_OK ? size : 0;
    return status;
}

static enum dgraft_status load(struct snapshotter *snapshotter)
{
    struct snapshot_loader *loader = &snapshotter->receiving.loader;
    return dgraft_storage_snapshot_reread(snapshotter->log->storage, DGRAFT_SNAPSHOT_RECEIVED, loader->at,
                                          loader->bytes, loader->size, &snapshotter->job.why);
}

static enum dgraft_status save_fingerprint(struct snapshotter *snapshotter)
{
    const struct dgraft_driver_options *options = &snapshotter->base->options;
    return dgraft_fingerprint_save(options->fs, options->directory, snapshotter->applier->disk_id,
                                   snapshotter->job.fingerprint, &snapshotter->job.why);
}

static enum dgraft_status publish(struct snapshotter *snapshotter, enum dgraft_snapshot_draft which)
{
    const struct dgraft_driver_options *options = &snapshotter->base->options;
    struct snapshot_job *job = &snapshotter->job;
    const uint64_t disk_id = snapshotter->applier->disk_id;
    enum dgraft_status status = save_fingerprint(snapshotter);
    if (status == DGRAFT_OK) {
        status = dgraft_members_sum_save(options->fs, options->directory, disk_id, job->members_sum, &job->why);
    }
    if (status == DGRAFT_OK && has_extras(&job->aside)) {
        status = dgraft_extras_write(options->fs, options->directory, disk_id, &job->aside, &job->why);
    }
    return status == DGRAFT_OK ? dgraft_storage_snapshot_publish(snapshotter->log->storage, which, &job->why) : status;
}

static enum dgraft_status publish_own(struct snapshotter *snapshotter)
{
    const enum dgraft_status status = publish(snapshotter, DGRAFT_SNAPSHOT_OWN);
    const bool sets_aside = status == DGRAFT_OK && snapshotter->job.sets_aside;
    snapshotter->job.set_aside_as = sets_aside ? dgraft_backup_file_set_aside(snapshotter->log->storage) : NULL;
    return status;
}

static enum dgraft_status save_suspects(struct snapshotter *snapshotter)
{
    const struct dgraft_driver_options *options = &snapshotter->base->options;
    return dgraft_suspects_write(options->fs, options->directory, snapshotter->applier->disk_id,
                                 &snapshotter->job.suspects, &snapshotter->job.why);
}

static enum dgraft_status do_job(struct snapshotter *snapshotter)
{
    struct snapshot_job *job = &snapshotter->job;
    struct dgraft_storage *storage = snapshotter->log->storage;
    job->done = false;
    switch (job->kind) {
    case FILE_NONE:
    case FILE_AWAIT:
        break;
    case FILE_BEGIN:
        return dgraft_storage_snapshot_begin(storage, DGRAFT_SNAPSHOT_OWN, &snapshotter->making.snapshot,
                                             SNAPSHOT_SLICE_BYTES, &job->why);
    case FILE_WRITE:
        return write_made(snapshotter);
    case FILE_SEAL:
        return dgraft_storage_snapshot_seal(storage, DGRAFT_SNAPSHOT_OWN, &snapshotter->making.snapshot, &job->why);
    case FILE_CHECK:
        return dgraft_storage_snapshot_check(storage, DGRAFT_SNAPSHOT_OWN, &job->done, &job->why);
    case FILE_PUBLISH:
        return publish_own(snapshotter);
    case FILE_SUSPECT:
        return save_suspects(snapshotter);
    case FILE_WRITE_CHUNK:
        return write_chunk(snapshotter);
    case FILE_RECHECK:
        return dgraft_storage_snapshot_check(storage, DGRAFT_SNAPSHOT_RECEIVED, &job->done, &job->why);
    case FILE_LOAD:
        return load(snapshotter);
    case FILE_TAKE:
        return publish(snapshotter, DGRAFT_SNAPSHOT_RECEIVED);
    case FILE_VERIFY:
        return dgraft_storage_snapshot_prove(storage, &job->done, &job->why);
    case FILE_SCRUB:
        return dgraft_storage_scrub(storage, &job->why);
    case FILE_MARK:
        return save_fingerprint(snapshotter);
    case FILE_CACHE:
        dgraft_session_cache_write(snapshotter->base->options.fs, snapshotter->base->options.directory,
                                   (struct iovec){snapshotter->cache.writer.bytes, snapshotter->cache.writer.size});
        break;
    case FILE_DISCARD:
        dgraft_backup_file_discard(storage);
        break;
    case FILE_HISTORY:
        dgraft_kept_tend(storage, &snapshotter->history.limits, &snapshotter->history.report);
        break;
    case FILE_DROP:
        dgraft_backup_file_close(storage, atomic_exchange(&snapshotter->backups.closing, -1));
        job->done = !dgraft_storage_drop(storage);
        break;
    }
    return DGRAFT_OK;
}

bool dgraft_snapshotter_do_job(struct snapshotter *snapshotter)
{
    struct snapshot_job *job = &snapshotter->job;
    int ready = FILE_READY;
    if (!atomic_compare_exchange_strong(&job->state, &ready, FILE_WORKING)) {
        return false;
    }
    atomic_store(&job->since_ns, dgraft_base_clock_ns(snapshotter->base));
    job->status = do_job(snapshotter);
    atomic_store(&job->since_ns, 0);
    /* Sequentially consistent, like the end of a write. */
    atomic_store(&job->state, FILE_DONE);
    return true;
}
