/* The key-value store's part of a snapshot, of any bytes: in pieces of a size that the first byte says, and at once.
 * Both say the same; what is refused changes nothing, what is accepted is written again as long as it was, but for the
 * records that loading skips, and gives the same store, and that goes on.
 */
#include "node/state/snapshot_state.h"
#include "tools/common/kv/kv_command.h"
#include "tools/common/kv/kv_snapshot.h"
#include "tools/common/kv/kv_store.h"

#include <dgraft/record.h>

#include <stdlib.h>
#include <string.h>

static void require(bool holds)
{
    if (!holds) {
        abort();
    }
}

static bool load(const struct dgraft_state_machine *machine, const uint8_t *bytes, size_t size, size_t piece)
{
    void *loading = machine->stream->load_begin(machine->context, size);
    require(loading != NULL);
    for (size_t at = 0; at < size; at += piece) {
        const size_t part = size - at < piece ? size - at : piece;
        uint8_t *copy = malloc(part); /* of its own, so that reading on is noticed */
        require(copy != NULL);
        memcpy(copy, bytes + at, part);
        const bool good = machine->stream->load_piece(machine->context, loading, copy, part);
        free(copy);
        if (!good) {
            machine->stream->load_drop(machine->context, loading);
            return false;
        }
    }
    return machine->stream->load_take(machine->context, loading);
}

static void save(const struct dgraft_state_machine *machine, struct dgraft_snapshot_writer *writer)
{
    void *saving = machine->stream->save_begin(machine->context);
    require(saving != NULL);
    while (machine->stream->save_piece(machine->context, saving, writer) == DGRAFT_SAVE_MORE) {
    }
    machine->stream->save_end(machine->context, saving);
}

static void put(struct kv *kv, uint64_t index)
{
    uint8_t bytes[KV_ENTRY_HEAD_BYTES + KV_KEY_HEAD_BYTES + 2] = {0};
    bytes[KV_ENTRY_HEAD_BYTES] = 1;
    const struct dgraft_applied entry = {
        .position = {.index = index, .term = 1}, .tag = KV_PUT, .payload = bytes, .payload_bytes = sizeof bytes};
    kv_apply(kv, &entry, 1);
}

static void expect_equal(const struct kv *a, const struct kv *b)
{
    struct kv_stats left;
    struct kv_stats right;
    kv_stats(a, &left);
    kv_stats(b, &right);
    require(kv_hash(a) == kv_hash(b) && memcmp(&left, &right, sizeof left) == 0);
}

/* Returns the size of a snapshot up to the records that loading skips. */
static size_t without_records(const uint8_t *bytes, size_t size)
{
    return size - KV_SNAPSHOT_CLIENT_BYTES * dgraft_get_u64(bytes + 56);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kv *kv = kv_new();
    struct kv *again = kv_new();
    require(kv != NULL && again != NULL);
    const struct dgraft_state_machine machine = kv_machine(kv);
    const struct dgraft_state_machine second = kv_machine(again);
    put(kv, 7);
    put(again, 7);
    const size_t piece = size > 0 ? 1 + (size_t)data[0] : 1;
    const uint8_t *bytes = size > 0 ? data + 1 : data;
    size -= size > 0 ? 1 : 0;
    const bool good = load(&machine, bytes, size, piece);
    require(load(&second, bytes, size, size + 1) == good);
    expect_equal(kv, again);
    if (good) {
        struct dgraft_snapshot_writer writer = {.bytes = NULL};
        save(&machine, &writer);
        require(!writer.failed && without_records(writer.bytes, writer.size) == without_records(bytes, size));
        require(load(&second, writer.bytes, writer.size, writer.size));
        expect_equal(kv, again);
        free(writer.bytes);
    }
    put(kv, 8);
    put(again, 8);
    expect_equal(kv, again);
    kv_free(kv);
    kv_free(again);
    return 0;
}
