/* Snapshots and the dropping of what they hold: what a start finds, and what it refuses. */
#include "snapshot_store.h"

#include <dgraft/inspect.h>

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

Test(snapshots, are_found_by_the_next_start)
{
    struct store store;
    make(&store);
    append(&store, 5, 1);
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 4});
    judge(&store);
    again(&store);
    const struct dgraft_snapshot expected = rig_snapshot_of((struct dgraft_position){4, 1});
    const struct dgraft_snapshot found = found_in(&store).snapshot;
    cr_assert(dgraft_snapshot_equal(&found, &expected));
    cr_assert_eq(found_in(&store).commit, 4u, "what a snapshot holds is committed");
    end(&store);
}

Test(snapshots, end_at_their_size_whatever_the_offset)
{
    struct store store;
    make(&store);
    append(&store, 5, 1);
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 4});
    const uint64_t size = dgraft_storage_snapshot(store.storage).size;
    const uint64_t offsets[] = {size, size + 1, UINT64_MAX - 4095, UINT64_MAX};
    for (size_t i = 0; i < sizeof offsets / sizeof offsets[0]; i++) {
        uint8_t bytes[16];
        size_t got = 1;
        cr_assert_eq(dgraft_storage_snapshot_read(store.storage, offsets[i], bytes, sizeof bytes, &got, NULL),
                     DGRAFT_OK);
        cr_assert_eq(got, 0);
    }
    end(&store);
}

Test(snapshots, replace_older_ones)
{
    struct store store;
    make(&store);
    append(&store, 5, 1);
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 4});
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 6});
    int files = 0;
    struct dgraft_fs *fs = memory_fs_seam(store.memory);
    cr_assert_lt(fs->ops->open(fs, "node/snapshot-0000000000000004-0000000000000001", DGRAFT_FS_READ), 0);
    files = fs->ops->open(fs, "node/snapshot-0000000000000006-0000000000000001", DGRAFT_FS_READ);
    cr_assert_geq(files, 0);
    (void)fs->ops->close(fs, files);
    again(&store);
    end(&store);
}

Test(snapshots, of_one_position_do_not_take_each_others_name)
{
    struct store store;
    struct dgraft_why why = {.text = "-"};
    uint8_t bytes[RIG_SNAPSHOT_BYTES] = {1};
    const struct dgraft_position position = {3, 1};
    const struct dgraft_snapshot other = {position, sizeof bytes, dgraft_snapshot_digest(bytes, sizeof bytes)};
    bool done = false;
    make(&store);
    append(&store, 3, 1);
    cr_assert_eq(rig_write_snapshot(store.storage, DGRAFT_SNAPSHOT_RECEIVED, position, RIG_SNAPSHOT_BYTES), DGRAFT_OK);
    cr_assert_eq(dgraft_storage_snapshot_begin(store.storage, DGRAFT_SNAPSHOT_RECEIVED, &other, sizeof bytes, &why),
                 DGRAFT_OK);
    cr_assert_eq(dgraft_storage_snapshot_write(store.storage, DGRAFT_SNAPSHOT_RECEIVED, 0, bytes, sizeof bytes, &why),
                 DGRAFT_OK);
    cr_assert_eq(dgraft_storage_snapshot_check(store.storage, DGRAFT_SNAPSHOT_RECEIVED, &done, &why), DGRAFT_OK);
    cr_assert(done);
    cr_assert_eq(dgraft_storage_snapshot_publish(store.storage, DGRAFT_SNAPSHOT_RECEIVED, &why), DGRAFT_OK);
    dgraft_storage_snapshot_adopt(store.storage, DGRAFT_SNAPSHOT_RECEIVED);
    done = false;
    cr_expect_eq(dgraft_storage_snapshot_prove(store.storage, &done, &why), DGRAFT_OK, "%s", why.text);
    cr_expect(done);
    end(&store);
}

Test(dropping, removes_whole_segments_that_a_snapshot_holds)
{
    struct store store;
    struct dgraft_storage_stats stats;
    uint8_t bytes[4096];
    uint32_t count = 0;
    size_t used = 0;
    make(&store);
    for (int i = 0; i < 12; i++) {
        append(&store, 4, 1);
    }
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 40});
    run(&store, (struct rig_write){.operation = RIG_FORGET, .keep = 30});
    judge(&store);
    dgraft_storage_stats(store.storage, &stats);
    cr_assert_gt(stats.segments_dropped, 1u);
    cr_assert_gt(found_in(&store).compacted.index, 15u);
    cr_assert_leq(found_in(&store).compacted.index, 30u, "never more than was asked for");
    cr_assert_eq(dgraft_storage_read(store.storage, 3, 5, bytes, sizeof bytes, &count, &used, NULL),
                 DGRAFT_STATUS_GONE);
    cr_assert_eq(dgraft_storage_term_at(store.storage, 3), 0u);
    again(&store);
    append(&store, 2, 1);
    again(&store);
    end(&store);
}

Test(dropping, closes_the_segments_that_were_being_read)
{
    static uint8_t bytes[65536];
    struct store store;
    uint32_t count;
    size_t used;
    make(&store);
    for (int i = 0; i < 12; i++) {
        append(&store, 4, 1);
    }
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 30});
    dgraft_storage_abandon(store.storage);
    start(&store);
    cr_assert_eq(dgraft_storage_read(store.storage, 2, 2, bytes, sizeof bytes, &count, &used, NULL), DGRAFT_OK);
    cr_assert(dgraft_storage_scrub_plan(store.storage) && dgraft_storage_scrub(store.storage, NULL) == DGRAFT_OK);
    const int open_files = memory_fs_open_files(store.memory);
    dgraft_storage_forget(store.storage, 30);
    cr_assert_eq(memory_fs_open_files(store.memory), open_files - 2);
    end(&store);
}

Test(dropping, never_passes_the_snapshot)
{
    struct store store;
    make(&store);
    for (int i = 0; i < 12; i++) {
        append(&store, 4, 1);
    }
    dgraft_storage_forget(store.storage, 40);
    cr_assert(!dgraft_storage_drop(store.storage), "there is none");
    judge(&store);
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 14});
    dgraft_storage_forget(store.storage, 40);
    while (dgraft_storage_drop(store.storage)) {
    }
    cr_assert_leq(found_in(&store).compacted.index, 14u);
    store.log->begin = 14;
    again(&store);
    end(&store);
}

Test(dropping, leaves_a_log_that_a_truncation_reaches_back_into)
{
    struct store store;
    make(&store);
    for (int i = 0; i < 4; i++) {
        append(&store, 5, 1); /* up to 21 */
    }
    run(&store,
        (struct rig_write){
            .log = true, .keep = 17, .count = 5, .entry_term = 2, .payload_bytes = 900, .state = true, .term = 2});
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 20});
    run(&store, (struct rig_write){.operation = RIG_FORGET, .keep = 18});
    judge(&store);
    again(&store);
    append(&store, 3, 2);
    again(&store);
    end(&store);
}

Test(dropping, of_everything_leaves_a_log_that_goes_on)
{
    struct store store;
    make(&store);
    for (int i = 0; i < 6; i++) {
        append(&store, 4, 1);
    }
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 25});
    run(&store, (struct rig_write){.operation = RIG_FORGET, .keep = 25});
    judge(&store);
    append(&store, 1, 1);
    again(&store);
    end(&store);
}

Test(installing, makes_the_log_begin_anew)
{
    static const struct rig_write installs[] = {
        {.operation = RIG_INSTALL, .keep = 50, .entry_term = 2}, /* beyond the log */
        {.operation = RIG_INSTALL, .keep = 8, .entry_term = 2},  /* within it, of another term */
    };
    for (size_t i = 0; i < 2; i++) {
        struct store store;
        make(&store);
        run(&store, (struct rig_write){.state = true, .term = 3, .vote = 2});
        append(&store, 12, 1);
        run(&store, installs[i]);
        judge(&store);
        again(&store);
        append(&store, 3, 2);
        judge(&store);
        again(&store);
        cr_assert_eq(found_in(&store).term, 3u, "term and vote are another file's affair");
        cr_assert_eq(found_in(&store).vote, 2u);
        end(&store);
    }
}

Test(installing, is_finished_by_the_next_start)
{
    struct store store;
    make(&store);
    append(&store, 12, 1);
    const struct dgraft_position position = {8, 2};
    cr_assert_eq(rig_write_snapshot(store.storage, DGRAFT_SNAPSHOT_RECEIVED, position, 700), DGRAFT_OK);
    rig_apply(store.log, &(struct rig_write){.operation = RIG_INSTALL, .keep = 8, .entry_term = 2});
    store.log->term = 2; /* that of the snapshot's entry: no vote for another in it */
    store.log->vote = rig_identity.node;
    dgraft_storage_abandon(store.storage);
    start(&store);
    judge(&store);
    again(&store);
    end(&store);
}

Test(installing, without_the_snapshot_is_refused)
{
    struct store store;
    make(&store);
    append(&store, 3, 1);
    const struct dgraft_storage_write anew = {
        .log = true, .restart = 1, .keep = 50, .first = 51, .last = {50, 1}, .commit = 50};
    cr_assert_eq(dgraft_storage_prepare(store.storage, &anew), DGRAFT_STATUS_MISUSE);
    end(&store);
}

Test(receiving, goes_on_after_a_restart_but_for_the_newest_write)
{
    struct store store;
    make(&store);
    append(&store, 3, 1);
    cr_assert_eq(rig_write_snapshot(store.storage, DGRAFT_SNAPSHOT_RECEIVED, (struct dgraft_position){50, 2}, 600),
                 DGRAFT_OK);
    dgraft_storage_abandon(store.storage);
    start(&store);
    const struct dgraft_found found = found_in(&store);
    const struct dgraft_snapshot expected = rig_snapshot_of((struct dgraft_position){50, 2});
    cr_assert(dgraft_snapshot_equal(&found.receiving, &expected));
    cr_assert_eq(found.received_bytes, 300u);
    cr_assert_eq(found.snapshot.position.index, 0u, "a part is no snapshot");
    uint8_t wrong[400] = {0};
    struct dgraft_why why;
    bool done = false;
    cr_assert_eq(dgraft_storage_snapshot_write(store.storage, DGRAFT_SNAPSHOT_RECEIVED, 600, wrong, 100, &why),
                 DGRAFT_STATUS_MISUSE, "a gap");
    cr_assert_eq(dgraft_storage_snapshot_write(store.storage, DGRAFT_SNAPSHOT_RECEIVED, 300, wrong, 400, &why),
                 DGRAFT_OK);
    cr_assert_eq(dgraft_storage_snapshot_check(store.storage, DGRAFT_SNAPSHOT_RECEIVED, &done, &why),
                 DGRAFT_STATUS_DAMAGED, "what is whole is checked");
    cr_assert(!done);
    end(&store);
}

/* Changes a byte of a file of the directory. */
static void flip(struct store *store, const char *path, uint64_t offset)
{
    struct dgraft_fs *fs = memory_fs_seam(store->memory);
    uint8_t byte = 0;
    struct iovec piece = {&byte, 1};
    const int file = fs->ops->open(fs, path, DGRAFT_FS_WRITE);
    cr_assert_geq(file, 0);
    cr_assert_eq(fs->ops->pread(fs, file, &byte, 1, offset), 1);
    byte ^= 4;
    cr_assert_eq(fs->ops->pwritev(fs, file, &piece, 1, offset), 1);
    (void)fs->ops->close(fs, file);
}

/* The log alone has to do, and does as long as it begins at its beginning. */
Test(snapshots, that_rotted_are_told_and_not_used_wherever_it_is)
{
    for (uint64_t offset = 0; offset < 4096 + 700; offset += offset < 150 || offset > 4090 ? 1 : 97) {
        struct store store;
        struct dgraft_why why = {.text = ""};
        struct dgraft_found found;
        make(&store);
        append(&store, 5, 1);
        run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 4});
        dgraft_storage_abandon(store.storage);
        flip(&store, "node/snapshot-0000000000000004-0000000000000001", offset);
        const enum dgraft_status status =
            dgraft_storage_open(memory_fs_seam(store.memory), "node", &options, &store.storage, &why);
        if (status == DGRAFT_STATUS_TOO_NEW) {
            cr_assert(offset == 4 || offset == 5, "its version");
        } else {
            cr_assert_eq(status, DGRAFT_OK, "offset %u: %s", (unsigned)offset, why.text);
            dgraft_storage_found(store.storage, &found);
            cr_assert_not_null(strstr(found.damage_found, "snapshot-0000000000000004"), "%s", found.damage_found);
            store.log->snapshot = 0;
            const char *differs = rig_differs_beside_damage(store.storage, store.log);
            cr_assert_null(differs, "%s", differs);
            cr_assert_eq(found.damage_count, 0u);
            dgraft_storage_abandon(store.storage);
        }
        memory_fs_free(store.memory);
        free(store.log);
    }
}

/* What the log no longer holds, and the snapshot held, is damaged, up to where the log begins. */
Test(snapshots, that_rotted_leave_damage_where_the_log_was_compacted)
{
    struct store store;
    struct dgraft_why why = {.text = ""};
    struct dgraft_found found;
    make(&store);
    for (int i = 0; i < 12; i++) {
        append(&store, 4, 1);
    }
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 30});
    run(&store, (struct rig_write){.operation = RIG_FORGET, .keep = 30});
    dgraft_storage_found(store.storage, &found);
    const dgraft_index begins = found.compacted.index;
    cr_assert_gt(begins, 0u);
    dgraft_storage_abandon(store.storage);
    flip(&store, "node/snapshot-0000000000000030-0000000000000001", 4096 + 5);
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(dgraft_storage_open(memory_fs_seam(store.memory), "node", &options, &store.storage, &why),
                     DGRAFT_OK, "%s", why.text);
        dgraft_storage_found(store.storage, &found);
        cr_assert_eq(found.damage_count, 1u);
        cr_assert_eq(found.damage[0].first, 1u);
        cr_assert_eq(found.damage[0].last, begins);
        cr_assert_eq(found.snapshot.position.index, 0u);
        store.log->snapshot = 0;
        store.log->begin_least = 0;
        const char *differs = rig_differs_beside_damage(store.storage, store.log);
        cr_assert_null(differs, "%s", differs);
        dgraft_storage_abandon(store.storage);
    }
    memory_fs_free(store.memory);
    free(store.log);
}

Test(snapshots, that_rotted_leave_damage_where_the_log_began_anew)
{
    struct store store;
    struct dgraft_why why = {.text = ""};
    struct dgraft_found found;
    make(&store);
    run(&store, (struct rig_write){.state = true, .term = 3, .vote = 2});
    append(&store, 4, 1);
    run(&store, (struct rig_write){.operation = RIG_INSTALL, .keep = 30, .entry_term = 2});
    append(&store, 3, 2);
    dgraft_storage_abandon(store.storage);
    flip(&store, "node/snapshot-0000000000000030-0000000000000002", 4096 + 5);
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(dgraft_storage_open(memory_fs_seam(store.memory), "node", &options, &store.storage, &why),
                     DGRAFT_OK, "%s", why.text);
        dgraft_storage_found(store.storage, &found);
        cr_assert(found.damage_count == 1 && found.damage[0].first == 1 && found.damage[0].last == 30);
        cr_assert(found.snapshot.position.index == 0 && found.last.index == 33);
        dgraft_storage_abandon(store.storage);
    }
    memory_fs_free(store.memory);
    free(store.log);
}

Test(a_log, that_begins_after_its_snapshot_lacks_the_entries_between)
{
    struct store store;
    struct dgraft_why why = {.text = ""};
    struct dgraft_inspect_summary summary;
    const struct dgraft_inspect_visitor silent = {.context = NULL};
    make(&store);
    for (int i = 0; i < 12; i++) {
        append(&store, 4, 1);
    }
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 10});
    dgraft_storage_abandon(store.storage);
    struct dgraft_fs *fs = memory_fs_seam(store.memory);
    char path[64];
    for (int i = 1; i <= 4; i++) { /* a person did this */
        snprintf(path, sizeof path, "node/log-%016d", i);
        cr_assert_eq(fs->ops->unlink(fs, path), 0);
    }
    struct dgraft_found found;
    uint8_t bytes[4096];
    uint32_t count;
    size_t used;
    cr_assert_eq(dgraft_storage_open(fs, "node", &options, &store.storage, &why), DGRAFT_OK, "%s", why.text);
    dgraft_storage_found(store.storage, &found);
    cr_assert_not_null(strstr(found.damage_found, "missing"), "%s", found.damage_found);
    cr_assert_eq(found.damage_count, 1u);
    cr_assert_eq(found.damage[0].first, 11u, "the snapshot holds 10");
    cr_assert_eq(dgraft_storage_read(store.storage, 11, 11, bytes, sizeof bytes, &count, &used, &why),
                 DGRAFT_STATUS_DAMAGED);
    store.log->begin = 10; /* a log may begin behind what a snapshot holds */
    const char *differs = rig_differs_beside_damage(store.storage, store.log);
    cr_assert_null(differs, "%s", differs);
    dgraft_storage_abandon(store.storage);
    cr_assert_eq(dgraft_inspect(fs, "node", &silent, &summary, &why), DGRAFT_OK);
    cr_assert_gt(summary.damages, 0u);
    memory_fs_free(store.memory);
    free(store.log);
}

Test(a_log, without_its_beginning_and_a_snapshot_is_damaged_there)
{
    struct store store;
    struct dgraft_why why = {.text = ""};
    struct dgraft_found found;
    make(&store);
    for (int i = 0; i < 12; i++) {
        append(&store, 4, 1);
    }
    dgraft_storage_abandon(store.storage);
    struct dgraft_fs *fs = memory_fs_seam(store.memory);
    cr_assert_eq(fs->ops->unlink(fs, "node/log-0000000000000001"), 0);
    cr_assert_eq(dgraft_storage_open(fs, "node", &options, &store.storage, &why), DGRAFT_OK, "%s", why.text);
    dgraft_storage_found(store.storage, &found);
    cr_assert_eq(found.damage_count, 1u);
    cr_assert_eq(found.damage[0].first, 1u);
    const char *differs = rig_differs_beside_damage(store.storage, store.log);
    cr_assert_null(differs, "%s", differs);
    dgraft_storage_abandon(store.storage);
    memory_fs_free(store.memory);
    free(store.log);
}

Test(inspection, shows_where_the_log_begins)
{
    struct store store;
    struct dgraft_why why = {.text = ""};
    struct dgraft_inspect_summary summary;
    const struct dgraft_inspect_visitor silent = {.context = NULL};
    make(&store);
    for (int i = 0; i < 12; i++) {
        append(&store, 4, 1);
    }
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 40});
    run(&store, (struct rig_write){.operation = RIG_FORGET, .keep = 30});
    cr_assert_eq(dgraft_storage_close(store.storage, NULL), DGRAFT_OK);
    cr_assert_eq(dgraft_inspect(memory_fs_seam(store.memory), "node", &silent, &summary, &why), DGRAFT_OK);
    cr_assert_eq(summary.damages, 0u);
    cr_assert(summary.snapshot.index == 40 && summary.snapshot_bytes == 700);
    cr_assert(summary.first.index > 10 && summary.first.index <= 31);
    cr_assert_eq(summary.last.index, 49u);
    memory_fs_free(store.memory);
    free(store.log);
}

/* Entry 5 is damaged, and 6 to 11 are of term 2. What they follow cannot be told, but that terms never fall. */
Test(a_log, damaged_where_a_snapshot_ends_goes_on_behind_it_unless_its_term_is_older)
{
    static const struct dgraft_position positions[] = {{5, 1}, {5, 2}, {5, 3}};
    static const dgraft_index lasts[] = {11, 11, 5};
    for (int i = 0; i < 3; i++) {
        struct store store;
        make(&store);
        append(&store, 3, 1);
        append(&store, 1, 1);
        append(&store, 6, 2);
        cr_assert_eq(rig_write_snapshot(store.storage, DGRAFT_SNAPSHOT_RECEIVED, positions[i], 700), DGRAFT_OK);
        dgraft_storage_abandon(store.storage);
        damage_entry(&store, 5);
        start(&store);
        const struct dgraft_found found = found_in(&store);
        cr_assert_eq(found.last.index, lasts[i], "%d", i);
        cr_assert_eq(found.damage_count, 0u);
        cr_assert(dgraft_position_equal(found.compacted, positions[i]));
        cr_assert_eq(found.commit, 5u);
        end(&store);
    }
}

static void lose_snapshot(struct store *store)
{
    const struct dgraft_position position = found_in(store).snapshot.position;
    struct dgraft_fs *fs = memory_fs_seam(store->memory);
    char path[96];
    (void)snprintf(path, sizeof path, "node/snapshot-%016llu-%016llu", (unsigned long long)position.index,
                   (unsigned long long)position.term);
    dgraft_storage_abandon(store->storage);
    cr_assert_eq(fs->ops->unlink(fs, path), 0);
    start(store);
}

/* A log that begins behind a snapshot does not know the term of the entry before. The snapshot of a leader that ends
 * there may have another one. */
Test(a_log, of_older_terms_gives_way_to_a_snapshot_that_ends_where_it_begins)
{
    struct store store;
    make(&store);
    for (int i = 0; i < 12; i++) {
        append(&store, 4, 1);
    }
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 24});
    run(&store, (struct rig_write){.operation = RIG_FORGET, .keep = 24});
    const struct dgraft_position there = {found_in(&store).compacted.index, 3};
    cr_assert_gt(there.index, 1u);
    lose_snapshot(&store);
    cr_assert_eq(rig_write_snapshot(store.storage, DGRAFT_SNAPSHOT_RECEIVED, there, 700), DGRAFT_OK);
    dgraft_storage_abandon(store.storage);
    start(&store);
    const struct dgraft_position last = found_in(&store).last;
    cr_assert(dgraft_position_equal(last, there), "(%u, %u)", (unsigned)last.index, (unsigned)last.term);
    end(&store);
}

static void note_cut(void *context, const char *path, const struct dgraft_batch *batch)
{
    uint64_t *offset = context;
    (void)path;
    *offset = batch->refusal == DGRAFT_ACCEPT && batch->keep == 5 && batch->count > 0 ? batch->offset : *offset;
}

/* Entries 10 to 13 of term 1 begin the first segment that is left; behind them the log was cut to 5, and went on in
 * term
 * 2. The header of the batch that cut it is lost, and the next one says that the log ended with 6: a snapshot has that.
 */
Test(a_log, cut_below_where_it_begins_now_may_lose_the_batch_that_did_it)
{
    struct store store;
    uint64_t offset = 0;
    struct dgraft_inspect_summary summary;
    const struct dgraft_inspect_visitor visitor = {.context = &offset, .batch = note_cut};
    make(&store);
    append(&store, 8, 1);
    append(&store, 4, 1);
    run(&store,
        (struct rig_write){
            .state = true, .term = 2, .log = true, .keep = 5, .count = 1, .entry_term = 2, .payload_bytes = 10});
    for (int i = 0; i < 9; i++) {
        run(&store,
            (struct rig_write){.log = true, .keep = store.log->last, .count = 1, .entry_term = 2, .payload_bytes = 10});
    }
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 12});
    run(&store, (struct rig_write){.operation = RIG_FORGET, .keep = 12});
    again(&store);
    cr_assert_eq(dgraft_storage_close(store.storage, NULL), DGRAFT_OK);
    cr_assert_eq(dgraft_inspect(memory_fs_seam(store.memory), "node", &visitor, &summary, NULL), DGRAFT_OK);
    cr_assert_gt(offset, 4096u, "the batch is there still");
    uint8_t *bytes = NULL;
    for (unsigned sequence = 9; bytes == NULL && sequence > 1; sequence--) {
        char name[64];
        uint64_t size;
        (void)snprintf(name, sizeof name, "node/log-%016u", sequence);
        bytes = memory_fs_bytes(store.memory, name, &size);
        bytes = bytes != NULL && memcmp(bytes + offset, "dgbt", 4) == 0 && bytes[offset + 32] == 5 ? bytes : NULL;
    }
    cr_assert_not_null(bytes);
    bytes[offset + 40] ^= 1;
    start(&store);
    const char *differs = rig_differs_beside_damage(store.storage, store.log);
    cr_assert_null(differs, "%s", differs);
    cr_assert_eq(found_in(&store).damage_count, 0u);
    end(&store);
}

/* What is left of the log begins with a batch that cut it from 9 to 7. Its floor is the end that the log had before. */
Test(a_log, whose_first_batch_that_is_left_had_cut_it_lacks_only_what_was_kept)
{
    struct store store;
    make(&store);
    struct dgraft_fs *fs = memory_fs_seam(store.memory);
    append(&store, 7, 1);
    append(&store, 1, 1);
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 5});
    run(&store,
        (struct rig_write){
            .state = true, .term = 2, .log = true, .keep = 7, .count = 2, .entry_term = 2, .payload_bytes = 900});
    append(&store, 1, 2);
    cr_assert_eq(dgraft_storage_close(store.storage, NULL), DGRAFT_OK);
    cr_assert_eq(fs->ops->unlink(fs, "node/log-0000000000000001"), 0);
    cr_assert_eq(fs->ops->unlink(fs, "node/log-0000000000000002"), 0);
    start(&store);
    const struct dgraft_found found = found_in(&store);
    cr_assert_eq(found.damage_count, 1u);
    cr_assert(found.damage[0].first == 6 && found.damage[0].last == 7);
    store.log->begin = 5;
    store.log->begin_least = 5;
    const char *differs = rig_differs_beside_damage(store.storage, store.log);
    cr_assert_null(differs, "%s", differs);
    end(&store);
}

/* Marks of the floor begin the first segment that is left: of what term the entry before them was, none of them says.
 */
Test(a_log, that_begins_with_marks_may_lose_one_of_them)
{
    struct store store;
    struct second second = {"", 0};
    struct dgraft_inspect_summary summary;
    const struct dgraft_inspect_visitor visitor = {.context = &second, .batch = note_second};
    make(&store);
    append(&store, 4, 1);
    for (int i = 0; i < 100; i++) {
        run(&store, (struct rig_write){.log = true, .keep = store.log->last});
    }
    append(&store, 1, 1);
    run(&store, (struct rig_write){.operation = RIG_SNAPSHOT, .keep = 6});
    run(&store, (struct rig_write){.operation = RIG_FORGET, .keep = 6});
    again(&store);
    cr_assert_eq(dgraft_storage_close(store.storage, NULL), DGRAFT_OK);
    cr_assert_eq(dgraft_inspect(memory_fs_seam(store.memory), "node", &visitor, &summary, NULL), DGRAFT_OK);
    cr_assert_eq(summary.first.index, 6u, "what is left begins behind 5");
    uint64_t size;
    memory_fs_bytes(store.memory, second.path, &size)[second.offset + 40] ^= 1;
    start(&store);
    const char *differs = rig_differs_beside_damage(store.storage, store.log);
    cr_assert_null(differs, "%s", differs);
    cr_assert_eq(found_in(&store).damage_count, 0u);
    end(&store);
}
