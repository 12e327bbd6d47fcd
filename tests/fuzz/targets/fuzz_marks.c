/* The marks of a directory: what is accepted is printable, and is written again as the same bytes. */
#include "node/directory/apply_marker.h"
#include "node/directory/marker_files.h"
#include "node/replica/base/replica_state.h"

#include <dgraft/record.h>
#include <stdlib.h>
#include <string.h>

static void require(bool holds)
{
    if (!holds) {
        abort();
    }
}

static void decode_marks(const uint8_t *bytes, size_t size)
{
    uint8_t again[DGRAFT_MARKER_BYTES_MAX];
    const struct dgraft_program program = dgraft_program_decode(bytes, size);
    require(dgraft_program_check_name(program.name, NULL) == DGRAFT_OK);
    require(program.marked || program.name[0] == '\0');
    if (program.marked) {
        require(dgraft_program_encode(program.name, again) == size && memcmp(again, bytes, size) == 0);
    }
    const uint64_t disk_id = size >= 16 ? dgraft_get_u64(bytes + 8) : 0;
    for (enum marker_kind kind = 0; kind < MARKER_KINDS; kind++) {
        const struct marker marker = dgraft_marker_decode(kind, disk_id, bytes, size);
        if ((marker.numbers[0] | marker.numbers[1] | marker.numbers[2]) != 0) {
            require(!program.marked && dgraft_marker_encode(&marker, again) == size && memcmp(again, bytes, size) == 0);
        }
    }
}

/* Entries that are named are in the log, are not yet applied, and are named again by the mark that records them. */
static void decode_interruption(const struct apply_marker *mark)
{
    const struct apply_marker_scope scope = {.store = dgraft_get_u64(mark->head + 8), .applied = 10, .last = 200};
    const struct apply_interruption found = dgraft_apply_marker_decode(mark, &scope);
    struct apply_marker again = {.first = 0};
    char text[APPLY_MARKER_TEXT_BYTES];
    if (found.times == 0) {
        require(found.first == 0 && found.last == 0);
        return;
    }
    require(found.first > scope.applied && found.first <= found.last && found.last <= scope.last);
    require(strlen(dgraft_apply_marker_describe(&found, text)) < sizeof text - 1);
    dgraft_apply_marker_encode(scope.store, &found, &again);
    const struct apply_interruption kept = dgraft_apply_marker_decode(&again, &scope);
    require(kept.first == found.first && kept.last == found.last && kept.times == found.times);
}

/* Decodes the bytes as they are, and as the numbers of a mark whose checks are right. */
static void decode_apply_marker(const uint8_t *data, size_t size)
{
    struct apply_marker mark = {.first = 0};
    if (size > 0) {
        memcpy(&mark, data, size < sizeof mark ? size : sizeof mark);
    }
    decode_interruption(&mark);
    const struct apply_interruption recorded = {mark.head[0], mark.head[1], dgraft_get_u32(mark.head + 4)};
    const dgraft_index first = mark.head[2];
    const dgraft_index last = mark.head[3];
    dgraft_apply_marker_encode(1, &recorded, &mark);
    dgraft_apply_marker_begin(&mark, first, last);
    decode_interruption(&mark);
}

/* A bookmark is accepted as it was written, and not with any byte changed. */
static void decode_bookmark(const uint8_t *data)
{
    uint8_t bytes[DGRAFT_REPLICA_BOOKMARK_BYTES];
    struct dgraft_bookmark bookmark;
    (void)dgraft_replica_bookmark_decode(data, &bookmark);
    dgraft_replica_bookmark_encode(&bookmark, bytes);
    require(dgraft_replica_bookmark_decode(bytes, &bookmark));
    bytes[data[0] % sizeof bytes] ^= data[1];
    require(dgraft_replica_bookmark_decode(bytes, &bookmark) == (data[1] == 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    decode_marks(data, size);
    decode_apply_marker(data, size);
    if (size >= DGRAFT_REPLICA_BOOKMARK_BYTES) {
        decode_bookmark(data + size - DGRAFT_REPLICA_BOOKMARK_BYTES);
    }
    if (size >= 8) { /* again with the right checksum, which a fuzzer does not find */
        uint8_t *mended = malloc(size);
        require(mended != NULL);
        memcpy(mended, data, size);
        dgraft_put_u32(mended + 4, dgraft_crc32c(0, mended + 8, size - 8));
        decode_marks(mended, size);
        free(mended);
    }
    return 0;
}
