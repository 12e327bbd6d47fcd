/* Any bytes as the store in a snapshot's file, after a byte that says whether the digest is wrong. If raftd can load the
 * store, kv_scan finds the same pairs; with a wrong digest, it fails. */
#include "node/state/snapshot_state.h"
#include "tests/fuzz/support/input_reader.h"
#include "tests/unit/storage/memory_fs.h"
#include "tools/common/kv/kv_scan.h"
#include "tools/common/kv/kv_snapshot.h"

static void check_outcome(void *context, struct dgraft_position position, enum kv_outcome outcome)
{
    (void)context;
    require(position.index == 3 && (outcome == KV_CONDITION_HELD || outcome == KV_CONDITION_FAILED));
}

static void remove_pair(void *items, const struct kv_pair *pair)
{
    struct kv_pair loaded;
    if (kv_items_find(items, pair->key, pair->key_bytes, &loaded)) {
        require(loaded.value_bytes == pair->value_bytes && memcmp(loaded.value, pair->value, pair->value_bytes) == 0);
        kv_items_delete(items, pair->key, pair->key_bytes);
    }
}

static struct dgraft_snapshot write_file(struct memory_fs *disk, uint8_t answer, struct input store)
{
    static const struct dgraft_members members = {
        .count = 1, .items = {{.id = 1, .roles = DGRAFT_MEMBER_VOTER, .address = "node:1"}}};
    const struct dgraft_session_head head = {2, 1};
    struct dgraft_snapshot_writer writer = {.size = 0};
    struct sessions sessions = {.count = 0};
    require(dgraft_sessions_reserve(&sessions));
    dgraft_sessions_open(&sessions, 2, 1000000000);
    (void)dgraft_sessions_take(&sessions, &head, (struct dgraft_position){3, 1}, NULL);
    dgraft_sessions_remember(&sessions, &head, &(struct dgraft_remembered){.size = 1, .bytes = {answer}});
    require(dgraft_snapshot_state_begin(&writer, 1, &members, &sessions) &&
            dgraft_snapshot_write(&writer, store.at, store.left));
    const struct dgraft_snapshot snapshot = {{3, 1}, writer.size, dgraft_snapshot_digest(writer.bytes, writer.size)};
    uint8_t *file = calloc(1, SNAPSHOT_FILE_HEADER_BYTES + writer.size);
    require(file != NULL);
    memcpy(file + SNAPSHOT_FILE_HEADER_BYTES, writer.bytes, writer.size);
    memory_fs_put(disk, "node", "node/snapshot", file, SNAPSHOT_FILE_HEADER_BYTES + writer.size);
    free(file);
    free(writer.bytes);
    dgraft_sessions_free(&sessions);
    return snapshot;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct input input = {data, size};
    const uint8_t flags = input_byte(&input);
    struct memory_fs *disk = memory_fs_new();
    struct dgraft_snapshot snapshot = write_file(disk, flags / 2, input);
    struct kv *store = kv_new();
    void *loading = kv_load_begin(store, input.left);
    const bool read = kv_load_piece(store, loading, input.at, input.left);
    const bool loaded = kv_load_take(store, loading) && read;
    const struct kv_scan_visitor visitor = {.context = store->items, .outcome = check_outcome, .pair = remove_pair};
    snapshot.digest ^= flags & 1U;
    const uint32_t version = kv_scan(memory_fs_seam(disk), "node/snapshot", &snapshot, &visitor);
    require((flags & 1) != 0 ? version == 0 : !loaded || (version == 1 && kv_items_count(store->items) == 0));
    kv_free(store);
    memory_fs_free(disk);
    return 0;
}
