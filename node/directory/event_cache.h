/* The file `events.cache`: the events that a member had when it closed cleanly, so that a restart gives consumers no
 * gap. A start may always do without it. It says something only about the very next start, so reading deletes it. */
#ifndef DGRAFT_NODE_EVENT_CACHE_H
#define DGRAFT_NODE_EVENT_CACHE_H

#include "node/state/feed_ring.h"

#include <dgraft/fs.h>

/* Where the member stood when it closed. The ring's `through` is the last entry that it had applied. */
struct event_cache_label {
    uint64_t cluster;
    uint64_t disk_id;
    dgraft_term term;  /* of that entry */
    dgraft_index last; /* of the log */
};

/* Writes the file without a sync. A failure leaves no file. */
void dgraft_event_cache_write(struct dgraft_fs *fs, const char *directory, const struct event_cache_label *label,
                              const struct dgraft_feed_ring *ring);

struct event_cache_source {
    bool (*read)(void *context, void *bytes, size_t size, uint64_t offset);
    void *context;
    uint64_t size;
};

/* Both fill an empty ring, as far as its `bytes_max` allows, and leave it empty if they return false. The second
 * deletes the file durably, and returns false if it is missing, invalid, or cannot be deleted. */
bool dgraft_event_cache_decode(const struct event_cache_source *source, struct event_cache_label *label,
                               struct dgraft_feed_ring *ring);
bool dgraft_event_cache_take(struct dgraft_fs *fs, const char *directory, struct event_cache_label *label,
                             struct dgraft_feed_ring *ring);

#endif
