/* Temporary bytes. The first 2 MiB are in memory, and the rest in a file without a name. That file's blocks have
 * checksums, because damage there would otherwise be committed. Up to 64 MiB that the disk has no room for stay in
 * memory, too. Set `directory` in a zeroed struct to begin. */
#ifndef SQL_SPOOL_H
#define SQL_SPOOL_H

#include "sql_map.h"

#define SQL_SPOOL_MEMORY_BYTES ((size_t)2 << 20)

struct sql_spool {
    const char *directory; /* for the file, retained; SQLite's temporary one if this user cannot write there */
    uint64_t size;
    uint8_t *memory;
    size_t memory_bytes;
    struct spool_file *file;
};

/* EROFS: this user can write to neither directory. */
int sql_spool_write(struct sql_spool *spool, uint64_t offset, const uint8_t *bytes, size_t size);

/* The bytes must be within the spool's size. */
int sql_spool_read(const struct sql_spool *spool, uint64_t offset, uint8_t *bytes, size_t size);

void sql_spool_clear(struct sql_spool *spool);

#endif
