/* Renews the cache of the sessions as the log grows, and begins a start with it (session_cache.h). */
#include "session_cache.h"
#include "snapshotter_parts.h"

/* It is renewed after this much log, or a segment if that is less, and takes at most one part in so many of all writes. */
#define RENEW_BYTES (UINT64_C(2) << 20)
#define WRITE_SHARE 8u

static bool is_outdated(const struct snapshotter *snapshotter)
{
    const struct dgraft_storage *storage = snapshotter->log->storage;
    const uint64_t segment_bytes = snapshotter->base->options.storage.segment_bytes;
    const uint64_t bytes = dgraft_storage_bytes_after(storage, snapshotter->cache.index) -
                           dgraft_storage_bytes_after(storage, snapshotter->applier->applied);
    return bytes >= (segment_bytes != 0 && segment_bytes < RENEW_BYTES ? segment_bytes : RENEW_BYTES) &&
           bytes >= WRITE_SHARE * snapshotter->cache.writer.size;
}

bool dgraft_snapshotter_prepare_cache(struct snapshotter *snapshotter)
{
    const struct applier *applier = snapshotter->applier;
    const struct peers_members *members = &snapshotter->peers->members;
    struct dgraft_snapshot_writer *writer = &snapshotter->cache.writer;
    if (!dgraft_machine_starts_quickly(&snapshotter->base->options.machine) || dgraft_applier_rebuilds(applier) ||
        applier->applied != applier->bookmark.position.index || applier->applied <= snapshotter->cache.index ||
        !dgraft_sessions_have_room(&applier->sessions) || !is_outdated(snapshotter)) {
        return false;
    }
    const struct session_cache view = {
        applier->disk_id,
        applier->bookmark.position,
        {.members_index = members->applied_index, .members = members->applied, .sessions = applier->sessions}};
    snapshotter->cache.index = applier->applied;
    writer->size = 0;
    writer->failed = false;
    return dgraft_session_cache_encode(&view, writer);
}

static bool is_usable(struct snapshotter *snapshotter, const struct session_cache *cache)
{
    const struct applier *applier = snapshotter->applier;
    const struct sessions *sessions = &cache->state.sessions;
    const dgraft_index index = cache->position.index;
    struct dgraft_record record;
    struct dgraft_why why;
    return cache->disk_id == applier->disk_id && index > applier->applied &&
           dgraft_applier_has_applied(applier, index) &&
           dgraft_machine_understands(&snapshotter->base->options.machine, dgraft_sessions_version(sessions), &why) &&
           dgraft_log_read_header(snapshotter->log, index, &record, &why) == DGRAFT_OK &&
           record.entry.term == cache->position.term && record.log_time_ns == sessions->log_time_ns;
}

void dgraft_snapshotter_load_cache(struct snapshotter *snapshotter)
{
    const struct dgraft_driver_options *options = &snapshotter->base->options;
    struct session_cache cache;
    if (!dgraft_machine_starts_quickly(&options->machine) ||
        !dgraft_session_cache_read(options->fs, options->directory, &cache)) {
        return;
    }
    struct snapshot_loader loader = {.snapshot.position = cache.position, .state = cache.state};
    if (is_usable(snapshotter, &cache) && dgraft_applier_restore(snapshotter->applier, &loader) == LOADER_DONE) {
        snapshotter->cache.index = cache.position.index;
    }
    dgraft_loader_end(&loader);
}
