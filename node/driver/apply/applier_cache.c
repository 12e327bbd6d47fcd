/* Renews the cache of the sessions as the log grows, and begins a start with it (session_cache.h). */
#include "applier.h"
#include "node/directory/session_cache.h"

/* It is renewed after this much log, or a segment if that is less, and takes at most one part in so many of all writes. */
#define RENEW_BYTES (UINT64_C(2) << 20)
#define WRITE_SHARE 8u

static bool is_outdated(const struct applier *applier)
{
    const struct dgraft_storage *storage = applier->log->storage;
    const uint64_t segment_bytes = applier->base->options.storage.segment_bytes;
    const uint64_t bytes = dgraft_storage_bytes_after(storage, applier->cache.index) -
                           dgraft_storage_bytes_after(storage, applier->applied);
    return bytes >= (segment_bytes != 0 && segment_bytes < RENEW_BYTES ? segment_bytes : RENEW_BYTES) &&
           bytes >= WRITE_SHARE * applier->cache.writer.size;
}

/* Encodes the cache for a job, if it is due. Returns whether it has. */
static bool prepare_cache(struct applier *applier)
{
    const struct peers_members *members = &applier->peers->members;
    struct dgraft_snapshot_writer *writer = &applier->cache.writer;
    if (!dgraft_machine_starts_quickly(&applier->base->options.machine) || dgraft_applier_rebuilds(applier) ||
        dgraft_applier_has_unstored_batch(applier) || applier->applied != applier->bookmark.position.index ||
        applier->applied <= applier->cache.index || !dgraft_sessions_have_slot(&applier->sessions) ||
        !is_outdated(applier)) {
        return false;
    }

    const struct session_cache view = {
        applier->disk_id,
        applier->bookmark.position,
        {.members_index = members->applied_index, .members = members->applied, .sessions = applier->sessions}};
    applier->cache.index = applier->applied;
    writer->size = 0;
    writer->failed = false;
    return dgraft_session_cache_encode(&view, writer);
}

static void write_cache(void *owner, struct job_result *result)
{
    const struct applier *applier = owner;
    const struct dgraft_driver_options *options = &applier->base->options;
    (void)result;
    dgraft_session_cache_write(options->fs, applier->base->path,
                               (struct iovec){applier->cache.writer.bytes, applier->cache.writer.size});
}

bool dgraft_applier_plan_cache(struct applier *applier, struct jobs *jobs)
{
    static const struct job_kind cache_job = {.work = write_cache};
    if (!prepare_cache(applier)) {
        return false;
    }
    dgraft_jobs_plan(jobs, &cache_job, applier);
    return true;
}

static bool is_usable(struct applier *applier, const struct session_cache *cache)
{
    const struct sessions *sessions = &cache->state.sessions;
    const dgraft_index index = cache->position.index;
    struct dgraft_record record;
    struct dgraft_why why;
    return cache->disk_id == applier->disk_id && index > applier->applied &&
           dgraft_applier_has_applied(applier, index) &&
           dgraft_machine_understands(&applier->base->options.machine, dgraft_sessions_version(sessions), &why) &&
           dgraft_log_read_header(applier->log, index, &record, &why) == DGRAFT_OK &&
           record.entry.term == cache->position.term && record.log_time_ns == sessions->log_time_ns;
}

void dgraft_applier_load_cache(struct applier *applier)
{
    const struct dgraft_driver_options *options = &applier->base->options;
    struct session_cache cache;
    if (!dgraft_machine_starts_quickly(&options->machine) ||
        !dgraft_session_cache_read(options->fs, applier->base->path, &cache)) {
        return;
    }
    struct snapshot_loader loader = {.snapshot.position = cache.position, .state = cache.state};
    if (is_usable(applier, &cache) && dgraft_applier_restore(applier, &loader) == LOADER_DONE) {
        applier->cache.index = cache.position.index;
    }
    dgraft_loader_end(&loader);
}
