/* Functions that the files which write, verify and read snapshots share. snapshot_file.c gives an overview. */
#ifndef DGRAFT_SNAPSHOT_PARTS_H
#define DGRAFT_SNAPSHOT_PARTS_H

#include "storage/storage_private.h"

enum { SNAPSHOT_STEP_BYTES = 1024 * 1024 };

static inline enum dgraft_status dgraft_snapshot_io_failed(struct dgraft_storage *storage, const char *verb,
                                                           const char *name, int64_t error, struct dgraft_why *why)
{
    return dgraft_why_running(why, &storage->disk, verb, name, error);
}

/* Adds the next part of a file's snapshot to a hash, at most SNAPSHOT_STEP_BYTES. Returns the size of the part, or a
 * negative errno. */
int64_t dgraft_snapshot_hash_step(struct dgraft_disk *disk, int file, uint64_t offset, uint64_t size, void **hash);

/* Reads a file's header block. Returns the file's size or a negative errno. */
int64_t dgraft_snapshot_read_header(struct dgraft_disk *disk, int file, struct dgraft_snapshot_header *out);

#endif
