/* Measures the space that the log takes. Its segment files count as laid end to end, and a place in the log is an offset
 * into them. So the distance between two offsets includes headers, unused ends and overwritten entries. Offsets hold until
 * the storage is opened again. */
#ifndef DGRAFT_STORAGE_LOG_SPACE_H
#define DGRAFT_STORAGE_LOG_SPACE_H

#include <dgraft/storage.h>

struct dgraft_recovery;

struct segment_offset {
    uint64_t sequence;
    uint64_t begin;
};

struct log_space {
    struct segment_offset *segments; /* ascending; at least one while the storage is open */
    size_t count;
    size_t capacity;
    uint64_t written;  /* the offset of the next batch */
    uint64_t file_end; /* of the newest segment */
};

/* Notes the segments that a start has found or made. Returns false if there is no memory. */
bool dgraft_log_space_load(struct dgraft_storage *storage, const struct dgraft_recovery *recovery);
/* Before a write: reserves memory for the segment that it may begin. Returns false if that fails. */
bool dgraft_log_space_reserve(struct dgraft_storage *storage);
void dgraft_log_space_note_write(struct dgraft_storage *storage);

/* Segments that are being removed do not count. */
uint64_t dgraft_log_space_begin(const struct dgraft_storage *storage);
/* Returns where the log would begin without the entries up to `index`. */
uint64_t dgraft_log_space_after(const struct dgraft_storage *storage, dgraft_index index);
uint64_t dgraft_log_space_end(const struct dgraft_storage *storage);

/* Returns the size of the newest snapshot, the log and its spares. */
uint64_t dgraft_log_space_own(struct dgraft_storage *storage);
/* Returns that plus the free space; 0: the file system does not tell. */
uint64_t dgraft_log_space_available(struct dgraft_storage *storage);
/* Returns the size of the volume; 0: unknown. */
uint64_t dgraft_log_space_volume(struct dgraft_storage *storage);
/* Between jobs: returns the size of a draft, or 0 if its file does not exist. */
uint64_t dgraft_log_space_draft(const struct dgraft_storage *storage, enum dgraft_snapshot_draft draft);
/* Between jobs: returns how much the next function would free for this node's own draft. */
uint64_t dgraft_log_space_yielding(const struct dgraft_storage *storage);
/* Within a job: removes the spares and the other draft, because `draft` lacks room. Returns whether there were any. */
bool dgraft_log_space_yield_to(struct dgraft_storage *storage, enum dgraft_snapshot_draft draft);

#endif
