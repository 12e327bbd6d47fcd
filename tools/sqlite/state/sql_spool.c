#include "sql_spool.h"

#include "wire/posix/min_max.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define REFUSED_BLOCKS_MAX 16384u

struct spool_file {
    int descriptor;
    struct sql_map checksums;
    struct sql_map slots; /* for each block that the disk has refused, 1 + its place in `refused` */
    uint8_t **refused;
    uint32_t refused_count;
    uint32_t open_block; /* was written last, and is not in the file yet */
    uint8_t open_bytes[SQL_BLOCK_BYTES];
};

static int open_temporary(const char *directory)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/spool.XXXXXX", directory != NULL ? directory : "/var/tmp");
    const int descriptor = mkostemp(path, O_CLOEXEC);
    if (descriptor >= 0) {
        (void)unlink(path);
    }
    return sql_above_stdio(descriptor);
}

/* Returns the first directory that SQLite itself would use for temporary files; NULL if this user can write to none. */
static const char *find_temporary_directory(void)
{
    const char *const candidates[] = {
        secure_getenv("SQLITE_TMPDIR"), secure_getenv("TMPDIR"), "/var/tmp", "/usr/tmp", "/tmp", "."};
    struct stat found;
    for (size_t i = 0; i < sizeof candidates / sizeof *candidates; i++) {
        const char *path = candidates[i];
        if (path != NULL && stat(path, &found) == 0 && S_ISDIR(found.st_mode) && eaccess(path, W_OK | X_OK) == 0) {
            return path;
        }
    }
    return NULL;
}

static struct spool_file *open_file(const char *directory)
{
    int descriptor = open_temporary(directory);
    if (descriptor < 0 && (errno == EACCES || errno == EROFS)) {
        const char *other = find_temporary_directory();
        errno = EROFS;
        descriptor = other != NULL ? open_temporary(other) : -1;
    }

    struct spool_file *file = descriptor >= 0 ? calloc(1, sizeof *file) : NULL;
    if (file != NULL) {
        file->descriptor = descriptor;
    } else if (descriptor >= 0) {
        (void)close(descriptor);
    }
    return file;
}

/* Returns the memory of a block that the disk has refused; otherwise NULL. */
static uint8_t *find_refused(const struct spool_file *file, uint32_t block)
{
    const uint32_t slot = sql_map_get(&file->slots, block);
    return slot != 0 && file->refused != NULL ? file->refused[slot - 1] : NULL;
}

static int read_block(const struct spool_file *file, uint32_t block, uint8_t bytes[SQL_BLOCK_BYTES])
{
    const uint8_t *in_memory = block == file->open_block ? file->open_bytes : find_refused(file, block);
    if (in_memory != NULL) {
        memcpy(bytes, in_memory, SQL_BLOCK_BYTES);
        return 0;
    }
    const int error = sql_block_read(file->descriptor, block, bytes);
    return error == 0 && sql_block_checksum(bytes) != sql_map_get(&file->checksums, block) ? EBADMSG : error;
}

/* Gives the open block a place in memory, and returns it; NULL if there is no memory. */
static uint8_t *add_refused(struct spool_file *file)
{
    if (file->refused == NULL) {
        file->refused = malloc(REFUSED_BLOCKS_MAX * sizeof *file->refused);
    }
    uint8_t *bytes = file->refused != NULL && file->refused_count < REFUSED_BLOCKS_MAX ? malloc(SQL_BLOCK_BYTES) : NULL;
    if (bytes == NULL || sql_map_set(&file->slots, file->open_block, file->refused_count + 1) != 0) {
        free(bytes);
        return NULL;
    }
    file->refused[file->refused_count++] = bytes;
    return bytes;
}

static int store_open_block(struct spool_file *file)
{
    const uint32_t block = file->open_block;
    uint8_t *in_memory = find_refused(file, block);
    if (in_memory == NULL) {
        const int error = sql_write_at(file->descriptor, sql_block_offset(block), file->open_bytes, SQL_BLOCK_BYTES);
        if (!sql_is_full(error) || (in_memory = add_refused(file)) == NULL) {
            return error != 0 ? error : sql_map_set(&file->checksums, block, sql_block_checksum(file->open_bytes));
        }
    }
    memcpy(in_memory, file->open_bytes, SQL_BLOCK_BYTES);
    return 0;
}

/* The bytes are within one block. */
static int write_to_file(struct spool_file *file, uint64_t offset, const uint8_t *bytes, size_t size)
{
    const uint32_t block = (uint32_t)(offset / SQL_BLOCK_BYTES);
    if (block != file->open_block) {
        uint8_t next[SQL_BLOCK_BYTES] = {0};
        int error = size < SQL_BLOCK_BYTES ? read_block(file, block, next) : 0;
        if (error != 0 || (error = store_open_block(file)) != 0) {
            return error;
        }
        memcpy(file->open_bytes, next, sizeof next);
        file->open_block = block;
    }

    memcpy(file->open_bytes + offset % SQL_BLOCK_BYTES, bytes, size);
    return 0;
}

static bool grow_memory(struct sql_spool *spool, uint64_t size)
{
    if (dgraft_min(size, SQL_SPOOL_MEMORY_BYTES) > spool->memory_bytes) {
        const size_t bytes = dgraft_min_size(2 * size + 2 * SQL_BLOCK_BYTES, SQL_SPOOL_MEMORY_BYTES);
        uint8_t *memory = realloc(spool->memory, bytes);
        if (memory == NULL) {
            return false;
        }
        spool->memory = memory;
        spool->memory_bytes = bytes;
    }
    return true;
}

int sql_spool_write(struct sql_spool *spool, uint64_t offset, const uint8_t *bytes, size_t size)
{
    if (!grow_memory(spool, offset + size)) {
        return ENOMEM;
    }
    if (spool->size < dgraft_min(offset, SQL_SPOOL_MEMORY_BYTES)) {
        memset(spool->memory + spool->size, 0,
               dgraft_sub_or_zero_size(dgraft_min(offset, SQL_SPOOL_MEMORY_BYTES), spool->size));
    }

    for (size_t part; size > 0; offset += part, bytes += part, size -= part) {
        part = sql_block_part(offset, size);
        if (offset < SQL_SPOOL_MEMORY_BYTES) {
            memcpy(spool->memory + offset, bytes, part);
            continue;
        }
        if (spool->file == NULL && (spool->file = open_file(spool->directory)) == NULL) {
            return errno;
        }
        const int error = write_to_file(spool->file, offset - SQL_SPOOL_MEMORY_BYTES, bytes, part);
        if (error != 0) {
            return error;
        }
    }

    spool->size = dgraft_max(spool->size, offset);
    return 0;
}

int sql_spool_read(const struct sql_spool *spool, uint64_t offset, uint8_t *bytes, size_t size)
{
    for (size_t part; size > 0; offset += part, bytes += part, size -= part) {
        uint8_t block[SQL_BLOCK_BYTES];
        part = sql_block_part(offset, size);
        if (offset < SQL_SPOOL_MEMORY_BYTES) {
            memcpy(bytes, spool->memory + offset, part);
            continue;
        }
        const int error =
            read_block(spool->file, (uint32_t)((offset - SQL_SPOOL_MEMORY_BYTES) / SQL_BLOCK_BYTES), block);
        if (error != 0) {
            return error;
        }
        memcpy(bytes, block + offset % SQL_BLOCK_BYTES, part);
    }
    return 0;
}

void sql_spool_clear(struct sql_spool *spool)
{
    if (spool->file != NULL) {
        (void)close(spool->file->descriptor);
        sql_map_clear(&spool->file->checksums);
        sql_map_clear(&spool->file->slots);
        while (spool->file->refused_count > 0) {
            free(spool->file->refused[--spool->file->refused_count]);
        }
        free((void *)spool->file->refused);
    }

    free(spool->file);
    free(spool->memory);
    *spool = (struct sql_spool){.directory = spool->directory};
}
