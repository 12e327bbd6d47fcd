/* Renews the cache of the sessions as the log grows, and begins a start with it (session_cache.h).
 *
 * A machine that stores its own state needs no commands up to its bookmark after a start. But the node would still read
 * the log from its snapshot on, to find the sessions and the members. The cache holds those for a later entry. */
#include "applier.h"
#include "node/directory/session_cache.h"

/* It is renewed after this much log, or a segment if that is less. Less would shorten a start, but cost more writes. */
#define RENEW_BYTES (UINT64_C(2) << 20)

/* The log must also have grown by so many times the cache's size, so that a large session table adds little to the
 * disk's load. */
#define WRITE_SHARE 8u

/* Returns whether enough of the log was applied since the last cache to justify a new one. */
static bool is_outdated(const struct applier *applier)
{
    const struct dgraft_storage *storage = applier->log->storage;
    const uint64_t segment_bytes = applier->base->options.storage.segment_bytes;
    const uint64_t bytes = dgraft_storage_bytes_after(storage, applier->cache.index) -
                           dgraft_storage_bytes_after(storage, applier->applied);
    const bool has_small_segments = segment_bytes != 0 && segment_bytes < RENEW_BYTES; /* 0: the default size */
    const uint64_t renew_bytes = has_small_segments ? segment_bytes : RENEW_BYTES;
    return bytes >= renew_bytes && bytes >= WRITE_SHARE * applier->cache.writer.size;
}

static bool is_renewal_due(const struct applier *applier)
{
    if (!dgraft_machine_starts_quickly(&applier->base->options.machine)) {
        return false; /* only a machine that can skip the snapshot at a start uses the cache */
    }
    if (dgraft_applier_rebuilds(applier) || dgraft_applier_has_unstored_batch(applier)) {
        return false; /* the stored state is being replaced, or is behind the sessions */
    }
    if (applier->applied != applier->bookmark.position.index) {
        return false; /* the cache is labelled with the bookmark's position, so the sessions must be at that entry */
    }
    if (applier->applied <= applier->cache.index) {
        return false;
    }
    if (!dgraft_sessions_have_slot(&applier->sessions)) {
        return false; /* the encoding of a full table has no place for the removed members */
    }
    return is_outdated(applier);
}

/* Encodes the cache for a job, if it is due. Returns whether it has. */
static bool prepare_cache(struct applier *applier)
{
    const struct peers_members *members = &applier->peers->members;
    struct dgraft_snapshot_writer *writer = &applier->cache.writer;
    if (!is_renewal_due(applier)) {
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

/* Runs as a job. A failure is ignored: without the cache, a start only takes longer. */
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

    if (cache->disk_id != applier->disk_id) {
        return false; /* it was written for another directory */
    }
    if (index <= applier->applied) {
        return false; /* the snapshot is at least as new */
    }
    if (!dgraft_applier_has_applied(applier, index)) {
        return false; /* the start would skip commands that the stored state lacks */
    }
    if (!dgraft_machine_understands(&applier->base->options.machine, dgraft_sessions_version(sessions), &why)) {
        return false; /* the replay must reach the entry that raised the version, and stop there */
    }

    /* The log must have the very entry after which the cache was made. */
    if (dgraft_log_read_header(applier->log, index, &record, &why) != DGRAFT_OK) {
        return false;
    }
    return record.entry.term == cache->position.term && record.log_time_ns == sessions->log_time_ns;
}

void dgraft_applier_load_cache(struct applier *applier)
{
    const struct dgraft_driver_options *options = &applier->base->options;
    struct session_cache cache;
    if (!dgraft_machine_starts_quickly(&options->machine) ||
        !dgraft_session_cache_read(options->fs, applier->base->path, &cache)) {
        return;
    }

    /* The cache is restored as a snapshot that has no state for the machine, so nothing can fail to load. */
    struct snapshot_loader loader = {.snapshot.position = cache.position, .state = cache.state};
    if (is_usable(applier, &cache) && dgraft_applier_restore(applier, &loader) == LOADER_DONE) {
        applier->cache.index = cache.position.index;
    }
    dgraft_loader_end(&loader);
}
