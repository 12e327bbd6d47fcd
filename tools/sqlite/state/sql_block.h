/* A block is the unit in which the database file is checked and changed. It is independent of SQLite's page size.
 *
 * In this folder, a function that returns an int returns 0 or an errno. EBADMSG means that bytes are damaged. */
#ifndef SQL_BLOCK_H
#define SQL_BLOCK_H

#include "wire/posix/min_max.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SQL_BLOCK_BYTES    4096u
#define SQL_FILE_BYTES_MAX (UINT64_C(64) << 30)

static inline uint32_t sql_block_count(uint64_t size)
{
    return (uint32_t)((size + SQL_BLOCK_BYTES - 1) / SQL_BLOCK_BYTES);
}

static inline uint64_t sql_block_offset(uint32_t block)
{
    return (uint64_t)block * SQL_BLOCK_BYTES;
}

/* Returns how many of `size` bytes at `offset` are in the first block that they touch. */
static inline size_t sql_block_part(uint64_t offset, uint64_t size)
{
    return dgraft_min_size(size, SQL_BLOCK_BYTES - offset % SQL_BLOCK_BYTES);
}

/* Returns the low half of the block's XXH3, exclusive-or that of a block of zeros. So a hole has the checksum 0. */
uint32_t sql_block_checksum(const uint8_t bytes[SQL_BLOCK_BYTES]);

/* Bytes beyond the end of the file are zero. */
int sql_block_read(int file, uint32_t block, uint8_t bytes[SQL_BLOCK_BYTES]);

/* Returns whether an error only means that a file cannot grow now. */
bool sql_is_full(int error);

/* Returns whether an error is that, or a shortage of open files or memory. The same call may succeed later. */
bool sql_may_pass(int error);

int sql_write_at(int file, uint64_t offset, const uint8_t *bytes, size_t size);

#define SQL_ZEROS_BYTES 65536u /* in each write of sql_write_zeros */

int sql_write_zeros(int file, uint64_t begin, uint64_t end);

/* As posix_fallocate. Where that call is refused or unsafe (allocation.h), extends the file with zeros. Returns 0 or an
 * errno. */
int sql_allocate(int file, uint64_t offset, uint64_t size);

/* Replaces a descriptor below 3, which would receive the output of a program that has closed its own. -1 stays. */
int sql_above_stdio(int file);

/* Write and read a little-endian number of `width` bytes, and advance *at. */
void sql_put(uint8_t **at, size_t width, uint64_t number);
uint64_t sql_get(const uint8_t **at, size_t width);

#endif
