/* The pool: segments that are prepared ahead of their use, as files `spare.<number>` that are complete and synced.
 *
 * A segment is filled with zeros under the name `spare.new`, in slices, and renamed when it is durable. Or it is one
 * that the log no longer needs, with its old batches. The name shows that the file is complete, so nobody needs to read
 * it. To use a segment, the log renames it. The pool is not part of the log, whatever its files contain.
 *
 * A file gets a placeholder header before it gets a segment's name, so no segment has old batches without a
 * header. Files `spare-<number>` are spares of versions 0.1.0 and 0.1.1, and are renamed.
 *
 * One thread may fill segments, and one may add used ones, while others take them. */
#ifndef DGRAFT_SEGMENT_POOL_H
#define DGRAFT_SEGMENT_POOL_H

#include "disk_format.h"
#include "full_io.h"

#include <dgraft/storage.h>

#include <pthread.h>

struct dgraft_pool {
    struct dgraft_disk *disk;
    uint64_t segment_bytes;
    uint32_t wanted;
    pthread_mutex_t lock; /* protects the next three fields */
    uint64_t *numbers;    /* of the segments that are ready; memory for `capacity` */
    _Atomic size_t count;
    size_t capacity;

    pthread_mutex_t drafting; /* held while `spare.new` is used; protects the next four fields */
    uint64_t next_number;
    atomic_bool left_over; /* an earlier process left a `spare.new` */
    int draft;             /* the file being filled; -1: none */
    uint64_t filled;
    atomic_bool given_up; /* an attempt failed: the next one begins with the log's next segment */
};

/* Lists the segments that are ready, without reading them, and renames those of earlier versions. Returns 0 or a
 * negative errno. */
DGRAFT_MUST_USE int dgraft_pool_open(struct dgraft_pool *pool, struct dgraft_disk *disk, uint64_t segment_bytes,
                                     uint32_t wanted);

/* Closes the pool. Segments that are ready stay for the next process. */
void dgraft_pool_close(struct dgraft_pool *pool);

/* Works towards `wanted` prepared segments: removes one that is too many, or writes and syncs one slice. Returns
 * whether there is more to do. It begins no segment that would leave less space than another one and `reserve`. */
bool dgraft_pool_fill(struct dgraft_pool *pool, uint64_t reserve);

/* Takes the segment `name` from the log, durably, unless somebody else reads the file or `most` segments are ready.
 * Returns 1 if it is done, 0 if nothing changed, or a negative errno. */
DGRAFT_MUST_USE int dgraft_pool_reuse(struct dgraft_pool *pool, const char *name, size_t most);

/* Returns whether dgraft_pool_fill has work to do. */
bool dgraft_pool_lacks(const struct dgraft_pool *pool);

/* Returns how many segments are ready. */
size_t dgraft_pool_count(const struct dgraft_pool *pool);

/* Removes all prepared segments, because a snapshot or a batch that is larger than a segment may need their space. No
 * thread may fill the pool meanwhile or afterwards. */
void dgraft_pool_empty(struct dgraft_pool *pool);

/* Checks, after that, whether the disk has space for a segment of `bytes`, by writing and removing such a file. Returns 0
 * or a negative errno. */
DGRAFT_MUST_USE int dgraft_pool_probe(struct dgraft_pool *pool, uint64_t bytes);

/* Writes this placeholder to a prepared segment, and gives it the name of the placeholder's sequence, which is not
 * durable yet. If none is ready, removes the one that is being filled. Returns the file, open for writing; -ENOENT if
 * none is ready, or another negative errno. */
DGRAFT_MUST_USE int dgraft_pool_take(struct dgraft_pool *pool, const struct dgraft_segment_header *placeholder);

/* Recycles an unused segment of this name. After a failure it keeps the name. */
void dgraft_pool_return(struct dgraft_pool *pool, const char *name);

#endif
