/* The space that the log takes, compared with the sizes of its files. */
#include "snapshot_store.h"
#include "storage/names/file_names.h"
#include "storage/room/log_space.h"

static uint64_t add_up_segments(const struct store *store)
{
    uint64_t total = 0;
    for (uint64_t sequence = 1; sequence < 100; sequence++) {
        char path[MEMORY_PATH_BYTES];
        uint64_t size = 0;
        (void)snprintf(path, sizeof path, "node/" DGRAFT_SEGMENT_FORMAT, sequence);
        total += memory_fs_bytes(store->memory, path, &size) != NULL ? size : 0;
    }
    return total;
}

/* Compacts the log up to an index, which must free what was foretold. Returns how much that is. */
static uint64_t compact(struct store *store, dgraft_index index)
{
    const uint64_t foretold = dgraft_log_space_after(store->storage, index) - dgraft_log_space_begin(store->storage);
    const uint64_t before = add_up_segments(store);
    run(store, (struct rig_write){.operation = RIG_FORGET, .keep = index});
    cr_assert_eq(before - add_up_segments(store), foretold, "up to %llu", (unsigned long long)index);
    return foretold;
}

static void compact_in_steps(struct store *store)
{
    uint64_t freed = 0;
    run(store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = store->log->last});
    for (dgraft_index index = 1; index <= store->log->last; index++) {
        freed += compact(store, index);
    }
    cr_assert_gt(freed, 0u);
}

static void append_batches(struct store *store)
{
    for (uint32_t i = 0; i < 20; i++) {
        append(store, 1 + i % 7 * 3, 1);
    }
}

Test(log_space, counts_whole_files_of_any_size_also_after_a_start)
{
    struct store store;
    make(&store);
    append_batches(&store);
    again(&store);
    append_batches(&store);
    compact_in_steps(&store);
    end(&store);
}

Test(log_space, knows_that_a_repaired_entry_is_in_a_newer_segment_than_the_next)
{
    struct store store;
    make(&store);
    for (int i = 0; i < 30; i++) {
        append(&store, 1, 1);
    }
    dgraft_storage_abandon(store.storage);
    damage_entry(&store, 3);
    start(&store);
    run(&store, (struct rig_write){.operation = RIG_REPAIR, .keep = 2, .count = 1});
    compact_in_steps(&store);
    end(&store);
}

Test(log_space, a_received_draft_that_has_yielded_is_not_published)
{
    struct store store;
    struct dgraft_why why;
    make(&store);
    cr_assert_eq(
        rig_write_snapshot(store.storage, DGRAFT_SNAPSHOT_RECEIVED, (struct dgraft_position){9, 1}, RIG_CHUNK_BYTES),
        DGRAFT_OK);
    cr_assert(dgraft_log_space_yield_to(store.storage, DGRAFT_SNAPSHOT_OWN));
    cr_assert_eq(dgraft_storage_snapshot_publish(store.storage, DGRAFT_SNAPSHOT_RECEIVED, &why), DGRAFT_STATUS_MISUSE);
    end(&store);
}
