/* Writes and reads that bypass the page cache.
 *
 * Gigabytes that are written and hardly ever read push everything else out of the page cache, and each write then has
 * to find new pages first. Direct I/O needs none, but it transfers only whole blocks from aligned memory. So the bytes
 * are copied to a buffer, which keeps the last, incomplete block for the next write. The file gets the same bytes
 * either way, and must be synced in the same way. */
#ifndef DGRAFT_DIRECT_IO_H
#define DGRAFT_DIRECT_IO_H

#include "full_io.h"

/* The largest buffer has the size of a huge page, which is contiguous in physical memory. */
#define DGRAFT_DIRECT_BYTES_MAX ((size_t)2 * 1024 * 1024)

/* A file in direct mode; all zero: none. */
struct dgraft_direct {
    uint8_t *bytes;
    size_t capacity;
    int file;
};

static inline bool dgraft_direct_active(const struct dgraft_direct *direct)
{
    return direct->bytes != NULL;
}

/* Puts a file into direct mode, with a buffer of `bytes`, or of DGRAFT_DIRECT_BYTES_MAX if that is less. If `direct`
 * is active, its previous file must be closed, and its buffer is reused. Stays inactive if the file system does not
 * support direct I/O, or if there is no memory. */
void dgraft_direct_begin(struct dgraft_direct *direct, struct dgraft_disk *disk, int file, uint64_t bytes);

/* Returns the file to the page cache, and frees the buffer. Does nothing if it is inactive. */
void dgraft_direct_end(struct dgraft_direct *direct, struct dgraft_disk *disk);

/* Writes pieces, and zeros after them up to `end`, a multiple of the block size. `offset` is such a multiple, too, or
 * where the pieces of the last call ended. If direct mode is inactive, or the file system refuses the write, it ends
 * direct mode and returns -EINVAL: the caller must then write in the ordinary way. Otherwise returns 0 or another
 * negative errno. */
int dgraft_direct_write(struct dgraft_direct *direct, struct dgraft_disk *disk, const struct iovec *pieces,
                        size_t piece_count, uint64_t offset, uint64_t end);

/* Reads whole blocks into direct->bytes, at most its capacity. Returns how many bytes, or a negative errno as
 * dgraft_direct_write does. */
int64_t dgraft_direct_read(struct dgraft_direct *direct, struct dgraft_disk *disk, size_t size, uint64_t offset);

#endif
