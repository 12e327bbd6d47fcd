/* The file `sessions.cache`: the members and sessions after a recent entry. A start whose state machine has applied that
 * entry begins there, instead of reading the log after the snapshot a second time. Nothing else depends on the file, so
 * it is never synced. */
#ifndef DGRAFT_NODE_SESSION_CACHE_H
#define DGRAFT_NODE_SESSION_CACHE_H

#include "node/state/snapshot_state.h"

struct session_cache {
    uint64_t disk_id;
    struct dgraft_position position;
    struct snapshot_state state;
};

/* Adds the file's bytes to an empty writer. Returns false if there is no memory. */
bool dgraft_session_cache_encode(const struct session_cache *cache, struct dgraft_snapshot_writer *writer);
/* These two return whether the cache is intact. The caller must free its sessions then. */
bool dgraft_session_cache_decode(const uint8_t *bytes, size_t size, struct session_cache *cache);
bool dgraft_session_cache_read(struct dgraft_fs *fs, const char *directory, struct session_cache *cache);
void dgraft_session_cache_write(struct dgraft_fs *fs, const char *directory, struct iovec bytes);

#endif
