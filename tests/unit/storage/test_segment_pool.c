/* Segments prepared ahead: what counts as one, what becomes of what is left over, and that none is read. */
#include "storage/storage_private.h"
#include "storage_rig.h"

#include <criterion/criterion.h>
#include <dgraft/inspect.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SEGMENT_BYTES = 2500 * 1024 }; /* three slices */

static struct memory_fs *memory;
static struct rig_log *wanted;
static struct dgraft_storage *storage;
static struct dgraft_why why;

static void open_storage(uint32_t spares, uint64_t segment_bytes)
{
    const struct dgraft_storage_options options = {.segment_bytes = segment_bytes, .runs_max = 8, .spares = spares};
    const enum dgraft_status status = dgraft_storage_open(memory_fs_seam(memory), "node", &options, &storage, &why);
    cr_assert_eq(status, DGRAFT_OK, "%s", why.text);
}

static void setup(void)
{
    memory = memory_fs_new();
    wanted = calloc(1, sizeof *wanted);
    storage = NULL;
    cr_assert_eq(rig_format(memory_fs_seam(memory), wanted, &why), DGRAFT_OK, "%s", why.text);
}

static void teardown(void)
{
    dgraft_storage_abandon(storage);
    memory_fs_free(memory);
    free(wanted);
}

TestSuite(pool, .init = setup, .fini = teardown);

static bool there(const char *path)
{
    uint64_t size;
    return memory_fs_bytes(memory, path, &size) != NULL;
}

static struct dgraft_storage_stats stats_now(void)
{
    struct dgraft_storage_stats stats;
    dgraft_storage_stats(storage, &stats);
    return stats;
}

/* Returns how many steps it took. */
static unsigned fill(void)
{
    unsigned steps = 1;
    while (dgraft_storage_fill(storage)) {
        steps++;
    }
    return steps;
}

static void write_entries(uint32_t count, uint32_t payload_bytes)
{
    const struct rig_write write = {
        .log = true, .keep = wanted->last, .count = count, .entry_term = 1, .payload_bytes = payload_bytes};
    cr_assert_eq(rig_do(storage, wanted, &write), DGRAFT_OK);
    rig_apply(wanted, &write);
}

/* Writes more than fits into what is left of a small segment. */
static void begin_segment(uint32_t payload_bytes)
{
    write_entries(1, payload_bytes);
}

static bool all(void *context, size_t which)
{
    (void)context;
    (void)which;
    return true;
}

Test(pool, fills_slice_by_slice_and_names_what_is_durable)
{
    open_storage(1, SEGMENT_BYTES);
    cr_assert(dgraft_storage_wants_fill(storage));
    cr_assert(dgraft_storage_fill(storage));
    cr_assert(there("node/spare.new"));
    cr_assert(dgraft_storage_fill(storage));
    cr_assert_not(there("node/spare.0000000000000001"));
    cr_assert_eq(stats_now().spares, 0);
    cr_assert_not(dgraft_storage_fill(storage), "the third slice is the last");
    cr_assert(there("node/spare.0000000000000001"));
    cr_assert_not(there("node/spare.new"));
    cr_assert_eq(stats_now().spares, 1);
    cr_assert_not(dgraft_storage_wants_fill(storage));
    /* All of it was synced before the name was given: only names are uncertain. */
    cr_assert_eq(memory_fs_uncertain(memory), 2);
}

Test(pool, the_next_segment_is_taken_from_it_and_not_made)
{
    open_storage(2, 16384);
    (void)fill();
    cr_assert(dgraft_storage_wants_spare(storage));
    const uint64_t before = stats_now().bytes_written;
    dgraft_storage_spare(storage);
    cr_assert_not(dgraft_storage_wants_spare(storage));
    cr_assert_eq(stats_now().bytes_written, before + 8192, "only the placeholder and the first batch's place");
    cr_assert_eq(stats_now().spares, 1);
    cr_assert(there("node/log-0000000000000002"));
    begin_segment(100);
    cr_assert(dgraft_storage_wants_spare(storage));
    cr_assert(dgraft_storage_wants_fill(storage));
    cr_assert_eq(stats_now().spares_late, 0);
    const char *differs = rig_differs(storage, wanted);
    cr_assert_null(differs, "%s", differs);
}

Test(pool, serves_a_write_that_finds_no_next_segment)
{
    open_storage(1, 16384);
    (void)fill();
    begin_segment(100);
    cr_assert_eq(stats_now().spares, 0);
    cr_assert_eq(stats_now().spares_late, 1);
    cr_assert_not(there("node/spare.0000000000000001"));
    dgraft_storage_abandon(storage);
    open_storage(1, 16384);
    const char *differs = rig_differs(storage, wanted);
    cr_assert_null(differs, "%s", differs);
}

Test(pool, a_full_disk_is_known_before_a_write_needs_it_and_asked_again)
{
    open_storage(0, 16384);
    memory_fs_free_space(memory, 0);
    dgraft_storage_spare(storage);
    cr_assert(dgraft_storage_lacks_room(storage));
    cr_assert_not(there("node/log-0000000000000002"));
    memory_fs_free_space(memory, UINT64_MAX);
    cr_assert(dgraft_storage_lacks_room(storage), "nobody has asked again");
    dgraft_storage_spare(storage);
    cr_assert_not(dgraft_storage_lacks_room(storage));
    begin_segment(100);
    cr_assert_eq(stats_now().spares_late, 0);
    const char *differs = rig_differs(storage, wanted);
    cr_assert_null(differs, "%s", differs);
}

Test(pool, is_not_used_for_a_batch_larger_than_its_segments)
{
    open_storage(1, 8192);
    (void)fill();
    begin_segment(3000); /* and the header: more than a block */
    begin_segment(4000);
    const struct rig_write large = {
        .log = true, .keep = wanted->last, .count = 6, .entry_term = 1, .payload_bytes = 3000};
    (void)fill();
    const uint64_t spares = stats_now().spares;
    cr_assert_eq(rig_do(storage, wanted, &large), DGRAFT_OK);
    rig_apply(wanted, &large);
    cr_assert_eq(stats_now().spares, spares);
    const char *differs = rig_differs(storage, wanted);
    cr_assert_null(differs, "%s", differs);
}

/* A batch that is larger than a segment meets a full disk. Returns whether it could be written after the storage was
 * opened again, which is possible in any case. */
static bool comes_back(uint32_t spares, uint64_t space)
{
    const struct rig_write large = {
        .log = true, .keep = wanted->last, .count = 6, .entry_term = 1, .payload_bytes = 3000};
    const struct dgraft_storage_options options = {.segment_bytes = 8192, .runs_max = 8, .spares = spares};
    open_storage(spares, 8192);
    (void)fill();
    dgraft_storage_spare(storage);
    (void)fill();
    memory_fs_free_space(memory, memory_fs_used(memory) + space);
    cr_assert_eq(rig_do(storage, wanted, &large), DGRAFT_STATUS_POISONED);
    cr_assert(dgraft_storage_ran_full(storage));
    dgraft_storage_spare(storage);
    cr_assert(dgraft_storage_room_again(storage), "what it left takes the space");
    const uint64_t used = memory_fs_used(memory);
    cr_assert_eq(dgraft_storage_reopen(&options, &storage, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_leq(memory_fs_used(memory), used, "each attempt costs space");
    const bool written = rig_do(storage, wanted, &large) == DGRAFT_OK;
    if (written) {
        rig_apply(wanted, &large);
    } else {
        dgraft_storage_spare(storage);
        cr_assert(dgraft_storage_room_again(storage));
        cr_assert_eq(dgraft_storage_reopen(&options, &storage, &why), DGRAFT_OK, "%s", why.text);
    }
    write_entries(1, 100);
    const char *differs = rig_differs(storage, wanted);
    cr_assert_null(differs, "%s", differs);
    return written;
}

Test(pool, a_large_batch_does_not_keep_the_space_that_it_lacked)
{
    cr_assert_not(comes_back(0, 9000));
}

Test(pool, gives_its_space_to_a_large_batch)
{
    cr_assert(comes_back(4, 9000));
}

Test(pool, is_not_read_by_opening)
{
    open_storage(0, 16384);
    dgraft_storage_abandon(storage);
    uint64_t before = memory_fs_calls(memory);
    open_storage(0, 16384);
    const uint64_t without = memory_fs_calls(memory) - before;
    dgraft_storage_abandon(storage);
    open_storage(30, 16384);
    (void)fill();
    cr_assert_eq(stats_now().spares, 30);
    dgraft_storage_abandon(storage);
    before = memory_fs_calls(memory);
    open_storage(30, 16384);
    cr_assert_eq(memory_fs_calls(memory) - before, without);
    cr_assert_eq(stats_now().spares, 30);
    cr_assert_not(dgraft_storage_wants_fill(storage));
}

Test(pool, what_a_spare_holds_is_no_part_of_the_log)
{
    open_storage(1, 16384);
    begin_segment(100);
    dgraft_storage_abandon(storage);
    /* A segment of this very log, of the right size, under a spare's name. */
    uint64_t size;
    const uint8_t *bytes = memory_fs_bytes(memory, "node/log-0000000000000002", &size);
    memory_fs_put(memory, "node", "node/spare.0000000000000007", bytes, size);
    open_storage(1, 16384);
    const char *differs = rig_differs(storage, wanted);
    cr_assert_null(differs, "%s", differs);
}

Test(pool, what_another_process_left_is_used_or_removed)
{
    static const uint8_t bytes[16384];
    memory_fs_put(memory, "node", "node/spare.new", bytes, 700);
    memory_fs_put(memory, "node", "node/spare.0000000000000004", bytes, sizeof bytes);
    memory_fs_put(memory, "node", "node/spare.0000000000000009", bytes, 8192);
    open_storage(2, 16384);
    cr_assert_eq(stats_now().spares, 2);
    (void)fill();
    cr_assert_not(there("node/spare.new"));
    /* The one of another size is found out when it is taken. */
    begin_segment(100);
    cr_assert_not(there("node/spare.0000000000000009"));
    cr_assert_not(there("node/spare.0000000000000004"));
    cr_assert_eq(stats_now().spares, 0);
    (void)fill();
    cr_assert(there("node/spare.0000000000000010"), "numbers are not used again");
    const char *differs = rig_differs(storage, wanted);
    cr_assert_null(differs, "%s", differs);
}

Test(pool, gives_back_what_is_more_than_wanted)
{
    open_storage(5, 16384);
    (void)fill();
    dgraft_storage_abandon(storage);
    open_storage(2, 16384);
    cr_assert(dgraft_storage_wants_fill(storage));
    cr_assert_eq(fill(), 3);
    cr_assert_eq(stats_now().spares, 2);
    cr_assert(there("node/spare.0000000000000002"));
    cr_assert_not(there("node/spare.0000000000000003"));
}

Test(pool, ends_trying_on_a_full_disk_until_the_next_segment_begins)
{
    open_storage(3, 16384);
    dgraft_storage_spare(storage);
    memory_fs_free_space(memory, 16384 * 4 + 9000);
    (void)fill();
    cr_assert_lt(stats_now().spares, 3);
    cr_assert_not(there("node/spare.new"), "what was begun is recycled");
    cr_assert_not(dgraft_storage_wants_fill(storage));
    memory_fs_free_space(memory, UINT64_MAX);
    begin_segment(100);
    dgraft_storage_spare(storage);
    cr_assert(dgraft_storage_wants_fill(storage));
    (void)fill();
    cr_assert_eq(stats_now().spares, 3);
}

Test(pool, a_name_that_was_not_synced_costs_the_spare_and_nothing_else)
{
    open_storage(2, 16384);
    (void)fill();
    dgraft_storage_spare(storage);
    begin_segment(100);
    struct memory_fs *image = memory_fs_crash(memory, all, NULL);
    dgraft_storage_abandon(storage);
    memory_fs_free(memory);
    memory = image;
    open_storage(2, 16384);
    const char *differs = rig_differs(storage, wanted);
    cr_assert_null(differs, "%s", differs);
}

Test(pool, is_counted_by_inspection_and_not_looked_into)
{
    struct dgraft_inspect_summary summary;
    const struct dgraft_inspect_visitor silent = {.context = NULL};
    open_storage(3, 16384);
    (void)fill();
    memory_fs_bytes(memory, "node/spare.0000000000000002", &(uint64_t){0})[5000] = 7;
    cr_assert_eq(dgraft_inspect(memory_fs_seam(memory), "node", &silent, &summary, &why), DGRAFT_OK);
    cr_assert_eq(summary.spares, 3);
    cr_assert_eq(summary.notes, 0);
    cr_assert_eq(summary.damages, 0);
    cr_assert_eq(dgraft_inspect(memory_fs_seam(memory), "node/spare.0000000000000002", &silent, &summary, &why),
                 DGRAFT_OK);
    cr_assert_eq(summary.spares, 1);
    cr_assert_eq(summary.damages, 0);
}

Test(pool, knows_its_names)
{
    static const struct {
        const char *name;
        uint64_t number;
    } names[] = {{"spare-0000000000000001", 1},
                 {"spare-9999999999999999", UINT64_C(9999999999999999)},
                 {"spare.0000000000000007", 7},
                 {"spare.new", UINT64_MAX},
                 {"spare_0000000000000001", 0},
                 {"spare-0000000000000000", 0},
                 {"spare-1", 0},
                 {"spare-00000000000000001", 0},
                 {"spare-000000000000000a", 0},
                 {"spare-", 0},
                 {"Spare-0000000000000001", 0},
                 {"log-0000000000000001", 0},
                 {"", 0}};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        cr_assert_eq(dgraft_spare_number(names[i].name), names[i].number, "%s", names[i].name);
    }
}

/* Writes six entries, which fill most of a segment. */
static void fill_segment(void)
{
    write_entries(6, 1900);
}

/* Fills three segments and drops the first two. */
static void drop_two(void)
{
    for (int i = 0; i < 3; i++) {
        fill_segment();
    }
    const struct rig_write snapshot = {.operation = RIG_SNAPSHOT, .keep = wanted->last - 1};
    const struct rig_write forget = {.operation = RIG_FORGET, .keep = wanted->last - 1};
    cr_assert_eq(rig_do(storage, wanted, &snapshot), DGRAFT_OK);
    rig_apply(wanted, &snapshot);
    cr_assert_eq(rig_do(storage, wanted, &forget), DGRAFT_OK);
    rig_apply(wanted, &forget);
}

static void reopen(void)
{
    dgraft_storage_abandon(storage);
    storage = NULL;
    open_storage(0, 16384);
    const char *differs = rig_differs(storage, wanted);
    cr_assert_null(differs, "%s", differs);
}

Test(pool, keeps_segments_that_the_log_drops_and_the_log_writes_over_them)
{
    open_storage(0, 16384);
    drop_two();
    cr_assert_eq(stats_now().segments_reused, 2);
    cr_assert_eq(stats_now().spares, 2);
    const uint64_t before = stats_now().bytes_written;
    fill_segment();
    fill_segment();
    cr_assert_eq(stats_now().spares, 0);
    cr_assert_lt(stats_now().bytes_written - before, 2 * 26000u, "no segment was filled with zeros");
    reopen();
    begin_segment(100);
    reopen();
}

Test(pool, an_idle_node_removes_the_old_segments_that_it_does_not_need)
{
    open_storage(0, 16384);
    drop_two();
    cr_assert(dgraft_storage_wants_fill(storage));
    (void)fill();
    cr_assert_eq(stats_now().spares, 0);
    reopen();
}

Test(pool, does_not_write_over_a_segment_that_somebody_reads)
{
    static uint8_t bytes[16384];
    static uint8_t again[16384];
    struct dgraft_fs *fs = memory_fs_seam(memory);
    open_storage(0, 16384);
    fill_segment();
    const int file = fs->ops->open(fs, "node/log-0000000000000002", DGRAFT_FS_READ);
    cr_assert_eq(fs->ops->pread(fs, file, bytes, sizeof bytes, 0), (ssize_t)sizeof bytes);
    drop_two();
    fill_segment();
    fill_segment();
    fill_segment();
    cr_assert_eq(fs->ops->pread(fs, file, again, sizeof again, 0), (ssize_t)sizeof again);
    cr_assert_arr_eq(bytes, again, sizeof bytes);
    (void)fs->ops->close(fs, file);
    reopen();
}

/* Writes zeros over the beginning of the newest segment, and returns what a start says. */
static enum dgraft_status lose_beginning(const char *path, size_t size)
{
    const struct dgraft_storage_options options = {.segment_bytes = 16384, .runs_max = 8};
    uint64_t there_are;
    dgraft_storage_abandon(storage);
    storage = NULL;
    memset(memory_fs_bytes(memory, path, &there_are), 0, size);
    return dgraft_storage_open(memory_fs_seam(memory), "node", &options, &storage, &why);
}

Test(pool, old_batches_do_not_make_an_unused_segment_look_lost)
{
    open_storage(0, 16384);
    drop_two();
    dgraft_storage_spare(storage);
    cr_assert(there("node/log-0000000000000005"));
    cr_assert_eq(lose_beginning("node/log-0000000000000005", 1), DGRAFT_OK, "%s", why.text);
    const char *differs = rig_differs(storage, wanted);
    cr_assert_null(differs, "%s", differs);
}

Test(pool, a_used_segment_without_a_header_is_lost_although_old_batches_follow)
{
    for (size_t size = 4096; size <= 8192; size += 4096) { /* the header; the first batch, too */
        teardown();
        setup();
        open_storage(0, 16384);
        drop_two();
        begin_segment(6000);
        begin_segment(100);
        cr_assert(there("node/log-0000000000000005"));
        cr_assert_eq(lose_beginning("node/log-0000000000000005", size), DGRAFT_STATUS_DAMAGED);
    }
}

static struct dgraft_segment_header header_of(const char *path)
{
    struct dgraft_segment_header header;
    uint64_t size;
    const uint8_t *bytes = memory_fs_bytes(memory, path, &size);
    cr_assert_not_null(bytes, "%s", path);
    dgraft_segment_decode(bytes, size, &header);
    return header;
}

static void assert_inspection_finds_nothing(void)
{
    struct dgraft_inspect_summary summary;
    const struct dgraft_inspect_visitor silent = {.context = NULL};
    cr_assert_eq(dgraft_inspect(memory_fs_seam(memory), "node", &silent, &summary, &why), DGRAFT_OK);
    cr_assert_eq(summary.damages + summary.notes + summary.torn_bytes, 0);
}

/* A placeholder is a valid header that announces a batch that is not due yet. */
Test(pool, old_batches_follow_a_placeholder_whatever_a_crash_leaves)
{
    open_storage(0, 16384);
    drop_two();
    cr_assert_not(there("node/spare-0000000000000001"));
    dgraft_storage_spare(storage);
    write_entries(1, 10);
    const uint64_t newest_batch = storage->writer.number;
    cr_assert_eq(memory_fs_uncertain(memory), 0);
    const struct dgraft_segment_header header = header_of("node/log-0000000000000005");
    cr_assert_eq(header.refusal, DGRAFT_ACCEPT);
    cr_assert_eq(header.sequence, 5);
    cr_assert(dgraft_identity_equal(&header.identity, &storage->identity));
    cr_assert_gt(header.first_batch, newest_batch + (1u << 30) / DGRAFT_BATCH_HEADER_BYTES);
}

Test(pool, a_segment_with_a_placeholder_is_used_next)
{
    open_storage(0, 16384);
    drop_two();
    dgraft_storage_spare(storage);
    assert_inspection_finds_nothing();
    reopen();
    fill_segment();
    cr_assert_lt(header_of("node/log-0000000000000005").first_batch, 100);
    reopen();
}

Test(pool, a_placeholder_that_an_earlier_version_skipped_is_no_damage)
{
    static const uint8_t zeros[16384];
    open_storage(0, 16384);
    drop_two();
    dgraft_storage_spare(storage);
    memory_fs_put(memory, "node", "node/log-0000000000000006", zeros, sizeof zeros);
    reopen();
    begin_segment(100);
    reopen();
    struct dgraft_inspect_summary summary;
    const struct dgraft_inspect_visitor silent = {.context = NULL};
    cr_assert_eq(dgraft_inspect(memory_fs_seam(memory), "node", &silent, &summary, &why), DGRAFT_OK);
    cr_assert_eq(summary.damages, 0);
}

Test(pool, a_placeholder_before_new_batches_is_a_lost_header)
{
    const struct dgraft_storage_options options = {.segment_bytes = 16384, .runs_max = 8};
    uint8_t placeholder[DGRAFT_BLOCK_BYTES];
    uint64_t size;
    open_storage(0, 16384);
    drop_two();
    dgraft_storage_spare(storage);
    memcpy(placeholder, memory_fs_bytes(memory, "node/log-0000000000000005", &size), sizeof placeholder);
    begin_segment(6000);
    dgraft_storage_abandon(storage);
    storage = NULL;
    memcpy(memory_fs_bytes(memory, "node/log-0000000000000005", &size), placeholder, sizeof placeholder);
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &options, &storage, &why), DGRAFT_STATUS_DAMAGED);
}

Test(pool, renames_the_spares_of_earlier_versions_and_keeps_its_own)
{
    static const uint8_t bytes[16384] = {[9000] = 1};
    memory_fs_put(memory, "node", "node/spare-0000000000000001", bytes, sizeof bytes);
    memory_fs_put(memory, "node", "node/spare-0000000000000002", bytes, sizeof bytes);
    memory_fs_put(memory, "node", "node/spare.0000000000000002", bytes, sizeof bytes);
    open_storage(3, 16384);
    cr_assert_not(there("node/spare-0000000000000001"));
    cr_assert_not(there("node/spare-0000000000000002"));
    cr_assert_eq(memory_fs_uncertain(memory), 0);
    const uint64_t before = stats_now().bytes_written;
    for (uint64_t left = 3; left > 0; left--) {
        cr_assert_eq(stats_now().spares, left);
        fill_segment();
    }
    cr_assert_lt(stats_now().bytes_written - before, 3 * 26000u, "no segment was filled with zeros");
    reopen();
}

Test(pool, an_old_segment_is_inspected_as_a_spare)
{
    struct dgraft_inspect_summary summary;
    const struct dgraft_inspect_visitor silent = {.context = NULL};
    open_storage(0, 16384);
    drop_two();
    cr_assert_eq(dgraft_inspect(memory_fs_seam(memory), "node/spare.0000000000000002", &silent, &summary, &why),
                 DGRAFT_OK);
    cr_assert_eq(summary.spares, 1);
}

/* At each sync somebody else prepares the next segment, if it may, and the power fails. */
static struct {
    const struct dgraft_fs_ops *inner;
    bool within;
    unsigned spares;
    unsigned crashes;
} racing;

static bool none(void *context, size_t which)
{
    (void)context;
    (void)which;
    return false;
}

static int racing_sync(struct dgraft_fs *fs, int file)
{
    if (!racing.within) {
        struct dgraft_storage *after = NULL;
        racing.within = true;
        if (pthread_mutex_trylock(&storage->writer.spare_lock) == 0) {
            (void)pthread_mutex_unlock(&storage->writer.spare_lock);
            dgraft_storage_spare(storage);
            racing.spares++;
        }
        struct memory_fs *left = memory_fs_crash(memory, none, NULL);
        cr_assert_eq(dgraft_storage_open(memory_fs_seam(left), "node", NULL, &after, &why), DGRAFT_OK, "%s", why.text);
        dgraft_storage_abandon(after);
        memory_fs_free(left);
        racing.crashes++;
        racing.within = false;
    }
    return racing.inner->sync(fs, file);
}

Test(pool, a_spare_is_not_made_behind_a_segment_without_a_header)
{
    open_storage(0, 8192);
    struct dgraft_fs *fs = memory_fs_seam(memory);
    struct dgraft_fs_ops ops = *fs->ops;
    racing.inner = fs->ops;
    ops.sync = racing_sync;
    fs->ops = &ops;
    for (int i = 0; i < 5; i++) {
        begin_segment(3500);
    }
    fs->ops = racing.inner;
    cr_assert_geq(racing.spares, 5u);
    cr_assert_gt(racing.crashes, racing.spares, "at some syncs it may not");
    const char *differs = rig_differs(storage, wanted);
    cr_assert_null(differs, "%s", differs);
}

static int64_t disk_free_bytes;

static int64_t tell_free_bytes(struct dgraft_fs *fs, int file)
{
    (void)fs;
    (void)file;
    return disk_free_bytes;
}

static void report_free_bytes(int64_t free_bytes)
{
    static struct dgraft_fs_ops ops;
    ops = *memory_fs_seam(memory)->ops;
    ops.free_bytes = tell_free_bytes;
    memory_fs_seam(memory)->ops = &ops;
    disk_free_bytes = free_bytes;
}

Test(pool, leaves_room_for_a_segment_and_a_snapshot)
{
    report_free_bytes(2 * 16384);
    open_storage(1, 16384);
    fill_segment();
    const struct rig_write snapshot = {.operation = RIG_SNAPSHOT, .keep = wanted->last};
    cr_assert_eq(rig_do(storage, wanted, &snapshot), DGRAFT_OK);
    rig_apply(wanted, &snapshot);
    (void)fill();
    cr_assert(stats_now().spares == 0 && !there("node/spare.new") && !dgraft_storage_wants_fill(storage));
    disk_free_bytes += (int64_t)dgraft_storage_snapshot(storage).size;
    fill_segment();
    (void)fill();
    cr_assert_eq(stats_now().spares, 1);
}

/* Drops more than 64 segments from a disk with this much free space. Returns how many of them are kept. */
static uint64_t drop_many(int64_t free_bytes)
{
    report_free_bytes(free_bytes);
    open_storage(0, 16384);
    for (int i = 0; i < 65; i++) {
        write_entries(1, 11000);
    }
    drop_two();
    return stats_now().segments_reused;
}

Test(pool, keeps_all_segments_of_a_long_log)
{
    cr_assert_gt(drop_many(100000000), 64);
}

Test(pool, keeps_only_some_segments_of_a_long_log_if_the_disk_is_short)
{
    cr_assert_eq(drop_many(1000000), 64);
}

Test(pool, removes_its_surplus_although_a_program_had_an_old_segment_open)
{
    struct dgraft_fs *fs = memory_fs_seam(memory);
    open_storage(0, 16384);
    fill_segment();
    fill_segment();
    const int reader = fs->ops->open(fs, "node/log-0000000000000002", DGRAFT_FS_READ);
    cr_assert_geq(reader, 0);
    drop_two();
    cr_assert_gt(stats_now().spares, 0);
    (void)fill();
    cr_assert_eq(stats_now().spares, 0);
    cr_assert_eq(fs->ops->close(fs, reader), 0);
}

Test(pool, a_spare_that_a_killed_process_left_gets_a_durable_name_before_it_is_used)
{
    open_storage(0, 16384);
    fill_segment();
    fill_segment();
    memory_fs_power_off_at(memory, memory_fs_calls(memory) + 4); /* create, write, sync; not the directory */
    dgraft_storage_spare(storage);
    memory_fs_power_off_at(memory, 0);
    cr_assert_eq(memory_fs_uncertain(memory), 1u, "only the spare's name");
    reopen(); /* writes the last batch again, to the spare */
    cr_assert_eq(memory_fs_uncertain(memory), 0u);
}
