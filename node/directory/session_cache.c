/* Reads and writes `sessions.cache` (session_cache.h). Little-endian.
 *
 *   offset  width  field
 *        0      4  magic "dgsc"
 *        4      4  CRC32C of the rest of the file
 *        8     24  first disk id of the directory; index and term of the entry: u64 each
 *       32      -  the contents of a snapshot without a state, which have a version (snapshot_state.c) */
#include "session_cache.h"

#include "node/state/file_read.h"
#include "storage/names/file_names.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define MAGIC      0x63736764u /* "dgsc" */
#define HEAD_BYTES 32u

bool dgraft_session_cache_encode(const struct session_cache *cache, struct dgraft_snapshot_writer *writer)
{
    const struct snapshot_state *state = &cache->state;
    uint8_t head[HEAD_BYTES] = {0};
    dgraft_put_u32(head, MAGIC);
    dgraft_put_u64(head + 8, cache->disk_id);
    dgraft_put_u64(head + 16, cache->position.index);
    dgraft_put_u64(head + 24, cache->position.term);
    if (!dgraft_snapshot_write(writer, head, sizeof head) ||
        !dgraft_snapshot_state_begin(writer, state->members_index, &state->members, &state->sessions)) {
        return false;
    }

    dgraft_put_u32(writer->bytes + 4, dgraft_crc32c(0, writer->bytes + 8, writer->size - 8));
    return true;
}

bool dgraft_session_cache_decode(const uint8_t *bytes, size_t size, struct session_cache *cache)
{
    if (size < HEAD_BYTES || dgraft_get_u32(bytes) != MAGIC ||
        dgraft_get_u32(bytes + 4) != dgraft_crc32c(0, bytes + 8, size - 8)) {
        return false;
    }
    cache->disk_id = dgraft_get_u64(bytes + 8);
    cache->position = (struct dgraft_position){dgraft_get_u64(bytes + 16), dgraft_get_u64(bytes + 24)};
    return dgraft_snapshot_state_decode(bytes + HEAD_BYTES, size - HEAD_BYTES, size - HEAD_BYTES, cache->position.index,
                                        &cache->state) == DGRAFT_ACCEPT;
}

bool dgraft_session_cache_read(struct dgraft_fs *fs, const char *directory, struct session_cache *cache)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/" DGRAFT_SESSIONS_FILE, directory);
    const int file = fs->ops->open(fs, path, DGRAFT_FS_READ);
    if (file < 0) {
        return false;
    }

    const int64_t size = fs->ops->size(fs, file);
    const bool is_possible = size > 0 && (uint64_t)size <= HEAD_BYTES + SNAPSHOT_STATE_FRONT_MAX + SESSIONS_ENCODED_MAX;
    uint8_t *bytes = is_possible ? malloc((size_t)size) : NULL;
    const bool intact = bytes != NULL && dgraft_file_read_at(fs, file, bytes, (size_t)size, 0) == size &&
                        dgraft_session_cache_decode(bytes, (size_t)size, cache);
    free(bytes);
    (void)fs->ops->close(fs, file);
    return intact;
}

void dgraft_session_cache_write(struct dgraft_fs *fs, const char *directory, struct iovec bytes)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/" DGRAFT_SESSIONS_FILE, directory);
    (void)fs->ops->unlink(fs, path);
    const int file = fs->ops->open(fs, path, DGRAFT_FS_CREATE);
    if (file >= 0) {
        (void)fs->ops->pwritev(fs, file, &bytes, 1, 0);
        (void)fs->ops->close(fs, file);
    }
}
