/* Reads the store in a snapshot's file pair by pair (kv_scan.h). kv_snapshot.h describes the format. */
#include "kv_scan.h"

#include "kv_snapshot.h"
#include "node/state/snapshot_state.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

enum { KEYS_AT = 48, SIZES_BYTES = 8, PIECE_BYTES = KV_KEY_BYTES_MAX + KV_VALUE_BYTES_MAX };

struct scan {
    struct dgraft_fs *fs;
    int file;
    const struct dgraft_snapshot *snapshot;
    const struct kv_scan_visitor *visitor;
    XXH3_state_t *digest;
    uint64_t offset; /* of the next read */
    uint8_t *bytes;
    size_t capacity;
    size_t begin; /* of the bytes that were read, but not taken */
    size_t end;
};

/* Returns a view of the next bytes; NULL if there are not as many, or they do not fit the buffer. */
static const uint8_t *take_bytes(struct scan *scan, uint64_t size)
{
    const size_t held = scan->end - scan->begin;
    if (size > held) {
        const uint64_t left = scan->snapshot->size - scan->offset;
        const size_t more = dgraft_min_size(left, scan->capacity - held);
        memmove(scan->bytes, scan->bytes + scan->begin, held);
        if (size > held + more ||
            !dgraft_snapshot_contents_read(scan->fs, scan->file, scan->offset, scan->bytes + held, more)) {
            return NULL;
        }
        (void)XXH3_64bits_update(scan->digest, scan->bytes + held, more);
        scan->offset += more;
        scan->begin = 0;
        scan->end = held + more;
    }

    scan->begin += (size_t)size;
    return scan->bytes + scan->begin - size;
}

/* Returns the version of the commands, or 0. */
static uint32_t visit_outcomes(struct scan *scan, size_t front_bytes)
{
    struct snapshot_state state;
    const uint8_t *front = take_bytes(scan, front_bytes);
    if (front == NULL || dgraft_snapshot_state_decode(front, front_bytes, scan->snapshot->size,
                                                      scan->snapshot->position.index, &state) != DGRAFT_ACCEPT) {
        return 0;
    }

    for (uint32_t i = 0; i < state.sessions.count * SESSION_WINDOW; i++) {
        const struct session_done *done = &state.sessions.items[i / SESSION_WINDOW]->done[i % SESSION_WINDOW];
        const uint8_t *answer = done->answer.bytes;
        if (done->position.index != 0 && done->answer.size == 1 &&
            (*answer == KV_CONDITION_HELD || *answer == KV_CONDITION_FAILED)) {
            scan->visitor->outcome(scan->visitor->context, done->position, (enum kv_outcome)answer[0]);
        }
    }

    const uint32_t version = dgraft_sessions_version(&state.sessions);
    dgraft_sessions_free(&state.sessions);
    return version;
}

static bool visit_pairs(struct scan *scan)
{
    const uint8_t *head = take_bytes(scan, KV_SNAPSHOT_HEAD_BYTES);
    if (head == NULL || dgraft_get_u32(head) != KV_SNAPSHOT_MAGIC || dgraft_get_u32(head + 4) != 0) {
        return false;
    }

    for (uint64_t keys = dgraft_get_u64(head + KEYS_AT); keys > 0; keys--) {
        const uint8_t *sizes = take_bytes(scan, SIZES_BYTES);
        if (sizes == NULL) {
            return false;
        }
        struct kv_pair pair = {.key_bytes = dgraft_get_u32(sizes), .value_bytes = dgraft_get_u32(sizes + 4)};
        pair.key = take_bytes(scan, (uint64_t)pair.key_bytes + pair.value_bytes);
        if (pair.key == NULL) {
            return false;
        }
        pair.value = pair.key + pair.key_bytes;
        scan->visitor->pair(scan->visitor->context, &pair);
    }
    return true;
}

static bool check_digest(struct scan *scan)
{
    do {
        scan->begin = scan->end;
    } while (take_bytes(scan, 1) != NULL);
    return XXH3_64bits_digest(scan->digest) == scan->snapshot->digest;
}

uint32_t kv_scan(struct dgraft_fs *fs, const char *path, const struct dgraft_snapshot *snapshot,
                 const struct kv_scan_visitor *visitor)
{
    struct scan scan = {
        .fs = fs, .file = fs->ops->open(fs, path, DGRAFT_FS_READ), .snapshot = snapshot, .visitor = visitor};
    uint32_t version = 0;
    if (scan.file < 0) {
        return 0;
    }

    const uint64_t front = dgraft_snapshot_front_find(fs, scan.file).bytes;
    if (front > 0 && front <= snapshot->size && front <= SNAPSHOT_STATE_FRONT_MAX + SESSIONS_ENCODED_MAX) {
        scan.capacity = dgraft_min_size(front + PIECE_BYTES, snapshot->size);
        scan.bytes = calloc(1, scan.capacity);
        scan.digest = XXH3_createState();
    }
    if (scan.bytes != NULL && scan.digest != NULL && XXH3_64bits_reset(scan.digest) == XXH_OK) {
        version = visit_outcomes(&scan, (size_t)front);
        if (version != 0 && (!visit_pairs(&scan) || !check_digest(&scan))) {
            version = 0;
        }
    }

    (void)XXH3_freeState(scan.digest);
    free(scan.bytes);
    (void)fs->ops->close(fs, scan.file);
    return version;
}
