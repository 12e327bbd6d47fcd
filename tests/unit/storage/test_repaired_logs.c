/* Logs that were damaged or repaired, and whose beginning a snapshot holds: what is dropped, and what a start finds. */
#include "snapshot_store.h"

static void repair(struct store *store, dgraft_index first, dgraft_index last)
{
    run(store, (struct rig_write){.operation = RIG_REPAIR, .keep = first - 1, .count = (uint32_t)(last - first + 1)});
}

/* Entry 3 is repaired, and is then in the newest segment, after those of later entries. */
Test(dropping, keeps_the_segments_of_entries_after_a_repaired_one)
{
    struct store store;
    make(&store);
    for (int i = 0; i < 30; i++) {
        append(&store, 1, 1);
    }
    dgraft_storage_abandon(store.storage);
    damage_entry(&store, 3);
    start(&store);
    repair(&store, 3, 3);
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 31});
    run(&store, (struct rig_write){.operation = RIG_FORGET, .keep = 2});
    const char *differs = rig_differs_beside_damage(store.storage, store.log);
    cr_assert_null(differs, "%s", differs);
    end(&store);
}

/* Entries 1 to 9 are lost with their segments, and repaired. Then a leader replaces them by entries of term 2, which
 * a snapshot holds up to 5. A start begins with that snapshot, and reads the repairs of the replaced entries first. */
static void replace_repaired_entries(dgraft_term old_term)
{
    struct store store;
    make(&store);
    struct dgraft_fs *fs = memory_fs_seam(store.memory);
    run(&store, (struct rig_write){.state = true, .term = 4});
    append(&store, 8, old_term);
    append(&store, 2, old_term);
    cr_assert_eq(dgraft_storage_close(store.storage, NULL), DGRAFT_OK);
    cr_assert_eq(fs->ops->unlink(fs, "node/log-0000000000000001"), 0);
    cr_assert_eq(fs->ops->unlink(fs, "node/log-0000000000000002"), 0);
    start(&store);
    cr_assert_eq(found_in(&store).damage[0].last, 9u);
    repair(&store, 1, 4);
    repair(&store, 5, 5);
    repair(&store, 6, 9);
    run(&store, (struct rig_write){.log = true, .keep = 1, .count = 6, .entry_term = 2, .payload_bytes = 10});
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 5});
    store.log->begin = 5;
    again(&store);
    end(&store);
}

Test(a_log, may_hold_replaced_entries_of_an_older_term_than_its_snapshot)
{
    replace_repaired_entries(1);
}

Test(a_log, may_hold_replaced_entries_of_a_newer_term_than_its_snapshot)
{
    replace_repaired_entries(3);
}

/* One batch repairs entries 1 to 9, whose segments were lost. Then a snapshot holds them up to 5. */
Test(a_log, begins_no_earlier_because_a_repair_does)
{
    struct store store;
    make(&store);
    append(&store, 8, 1);
    append(&store, 4, 1);
    dgraft_storage_abandon(store.storage);
    start(&store);
    dgraft_storage_abandon(store.storage);
    struct dgraft_fs *fs = memory_fs_seam(store.memory);
    cr_assert_eq(fs->ops->unlink(fs, "node/log-0000000000000001"), 0);
    cr_assert_eq(fs->ops->unlink(fs, "node/log-0000000000000002"), 0);
    start(&store);
    repair(&store, 1, 9);
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 5});
    store.log->begin = 5;
    again(&store);
    const struct dgraft_found found = found_in(&store);
    cr_assert_eq(found.compacted.index, 5u);
    cr_assert_eq(found.runs[0].first, 6u);
    end(&store);
}

static void damage_header_of_term_2(void *context, const char *path, const struct dgraft_batch *batch)
{
    uint64_t size = 0;
    if (batch->first == 4 && batch->count == 2) {
        memory_fs_bytes(context, path, &size)[batch->offset + 40] ^= 1;
    }
}

/* Leaders of terms 2 and 3 have both replaced entry 5, where the snapshot ends. The header of the first of those
 * batches is lost, so the next one seems to contradict the snapshot. */
Test(a_log, may_lose_the_batch_that_replaced_entries_which_its_snapshot_holds)
{
    struct store store;
    struct dgraft_inspect_summary summary;
    make(&store);
    struct dgraft_fs *fs = memory_fs_seam(store.memory);
    const struct dgraft_inspect_visitor visitor = {.context = store.memory, .batch = damage_header_of_term_2};
    run(&store, (struct rig_write){.state = true, .term = 3});
    append(&store, 8, 1);
    append(&store, 2, 1);
    run(&store, (struct rig_write){.log = true, .keep = 3, .count = 2, .entry_term = 2, .payload_bytes = 10});
    run(&store, (struct rig_write){.log = true, .keep = 4, .count = 3, .entry_term = 3, .payload_bytes = 10});
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 5});
    cr_assert_eq(dgraft_storage_close(store.storage, NULL), DGRAFT_OK);
    cr_assert_eq(dgraft_inspect(fs, "node", &visitor, &summary, NULL), DGRAFT_OK);
    cr_assert_eq(fs->ops->unlink(fs, "node/log-0000000000000001"), 0);
    cr_assert_eq(fs->ops->unlink(fs, "node/log-0000000000000002"), 0);
    start(&store);
    store.log->begin = 5;
    const char *differs = rig_differs_beside_damage(store.storage, store.log);
    cr_assert_null(differs, "%s", differs);
    cr_assert_eq(found_in(&store).damage_count, 0u);
    end(&store);
}

/* Only marks are left of the log, so a start writes its own mark without the term of the last entry. That mark begins a
 * segment, after a torn batch. Then all batches before it are lost. */
Test(a_log, may_lose_all_batches_before_a_mark_without_a_term)
{
    struct store store;
    uint64_t size = 0;
    make(&store);
    append(&store, 4, 1);
    for (int i = 0; i < 60; i++) {
        run(&store, (struct rig_write){.log = true, .keep = store.log->last});
    }
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 5});
    run(&store, (struct rig_write){.operation = RIG_FORGET, .keep = 5});
    dgraft_storage_abandon(store.storage);
    cr_assert_null(memory_fs_bytes(store.memory, "node/log-0000000000000002", &size));
    uint8_t *bytes = memory_fs_bytes(store.memory, "node/log-0000000000000003", &size);
    cr_assert_not_null(bytes);
    uint64_t used = size;
    while (bytes[used - 1] == 0) {
        used--;
    }
    bytes[used - 1] ^= 1;
    start(&store);
    dgraft_storage_abandon(store.storage);
    bytes = memory_fs_bytes(store.memory, "node/log-0000000000000003", &size);
    memset(bytes + 4096, 0xa5, size - 4096);
    start(&store);
    const struct dgraft_found found = found_in(&store);
    cr_assert(dgraft_position_equal(found.last, (struct dgraft_position){5, 1}));
    cr_assert_eq(found.damage_count, 0u);
    end(&store);
}

Test(a_log, is_not_read_across_a_damaged_mark)
{
    struct store store;
    struct second second = {"", 0};
    struct dgraft_inspect_summary summary;
    const struct dgraft_inspect_visitor visitor = {.context = &second, .batch = note_second};
    uint64_t size = 0;
    make(&store);
    append(&store, 1, 1);
    run(&store, (struct rig_write){.log = true, .keep = store.log->last});
    append(&store, 1, 1);
    cr_assert_eq(dgraft_storage_close(store.storage, NULL), DGRAFT_OK);
    cr_assert_eq(dgraft_inspect(memory_fs_seam(store.memory), "node", &visitor, &summary, NULL), DGRAFT_OK);
    memory_fs_bytes(store.memory, second.path, &size)[second.offset + 40] ^= 1;
    start(&store);
    cr_assert_eq(found_in(&store).damage_count, 0u);
    const char *differs = rig_differs_beside_damage(store.storage, store.log);
    cr_assert_null(differs, "%s", differs);
    end(&store);
}
