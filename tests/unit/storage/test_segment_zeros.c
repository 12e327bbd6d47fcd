/* Which zeros a log writes: none for a new segment, and a few with some small batches. */
#include "storage/room/segment_growth.h"
#include "storage/storage_private.h"
#include "storage_rig.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#define KIB UINT64_C(1024)

#define SEGMENT_BYTES (2500 * KIB)
#define STRETCH_BYTES (64 * KIB)

static struct memory_fs *memory;
static struct dgraft_fs_ops ops;
static struct rig_log *wanted;
static struct dgraft_storage *storage;
static struct dgraft_why why;

static int allocate_by_truncating(struct dgraft_fs *fs, int file, uint64_t size)
{
    return fs->ops->truncate(fs, file, size);
}

static void setup(void)
{
    memory = memory_fs_new();
    wanted = calloc(1, sizeof *wanted);
    cr_assert_eq(rig_format(memory_fs_seam(memory), wanted, &why), DGRAFT_OK, "%s", why.text);
    ops = *memory_fs_seam(memory)->ops;
    ops.allocate = allocate_by_truncating;
    memory_fs_seam(memory)->ops = &ops;
}

static void teardown(void)
{
    dgraft_storage_abandon(storage);
    memory_fs_free(memory);
    free(wanted);
}

TestSuite(zeros, .init = setup, .fini = teardown);

static void open_storage(struct dgraft_storage_options options, enum segment_sizing sizing)
{
    cr_assert_eq(dgraft_storage_open_sized(memory_fs_seam(memory), "node", &options, sizing, &storage, &why), DGRAFT_OK,
                 "%s", why.text);
}

static struct dgraft_storage_stats stats_now(void)
{
    struct dgraft_storage_stats stats;
    dgraft_storage_stats(storage, &stats);
    return stats;
}

static bool has_draft(void)
{
    uint64_t size;
    return memory_fs_bytes(memory, "node/spare.new", &size) != NULL;
}

/* Writes a batch, and does the background thread's work. Returns how many bytes that has written besides the payload. */
static uint64_t overhead_of_batch(uint32_t payload_bytes)
{
    const struct rig_write write = {
        .log = true, .keep = wanted->last, .count = 1, .entry_term = 1, .payload_bytes = payload_bytes};
    const uint64_t before = stats_now().bytes_written;
    cr_assert_eq(rig_do(storage, wanted, &write), DGRAFT_OK);
    rig_apply(wanted, &write);
    if (dgraft_storage_wants_spare(storage)) {
        dgraft_storage_spare(storage);
    }
    return stats_now().bytes_written - before - payload_bytes;
}

static void expect_log_after_a_crash(void)
{
    dgraft_storage_abandon(storage);
    open_storage((struct dgraft_storage_options){.segment_bytes = SEGMENT_BYTES}, SEGMENTS_FIXED);
    cr_assert_null(rig_log_differs(storage, wanted));
}

Test(zeros, of_a_growing_log_come_in_stretches)
{
    open_storage((struct dgraft_storage_options){0}, SEGMENTS_GROWING);
    while (storage->writer.file_bytes < 8192 * KIB) {
        cr_assert_leq(overhead_of_batch(2000), STRETCH_BYTES + 5 * KIB);
    }
    cr_assert_leq(stats_now().spares_late, 1);
    expect_log_after_a_crash();
}

Test(zeros, precede_small_batches_and_are_written_once)
{
    uint64_t stretches = 0;
    open_storage((struct dgraft_storage_options){.segment_bytes = SEGMENT_BYTES}, SEGMENTS_FIXED);
    (void)overhead_of_batch(8);
    while (storage->writer.offset < 10 * STRETCH_BYTES + 4 * KIB) {
        const uint64_t overhead = overhead_of_batch(1000);
        stretches += overhead > STRETCH_BYTES - 2 * KIB;
        cr_assert(overhead < 5 * KIB || overhead > STRETCH_BYTES - 2 * KIB);
    }
    cr_assert_eq(stretches, 10);
    expect_log_after_a_crash();
}

Test(zeros, fill_the_first_stretch_of_a_segment)
{
    open_storage((struct dgraft_storage_options){.segment_bytes = SEGMENT_BYTES}, SEGMENTS_FIXED);
    cr_assert_gt(overhead_of_batch(8), STRETCH_BYTES - KIB);
}

Test(zeros, after_large_batches_end_with_their_block)
{
    open_storage((struct dgraft_storage_options){.segment_bytes = SEGMENT_BYTES}, SEGMENTS_FIXED);
    while (stats_now().segments < 3) {
        cr_assert_leq(overhead_of_batch(9000), 9 * KIB); /* with a segment's header */
    }
    cr_assert_leq(stats_now().spares_late, 1);
}

Test(zeros, take_at_most_a_quarter_of_a_small_segment)
{
    open_storage((struct dgraft_storage_options){.segment_bytes = 64 * KIB}, SEGMENTS_FIXED);
    while (stats_now().segments < 4) {
        cr_assert_leq(overhead_of_batch(500), 17 * KIB);
    }
}

Test(zeros, of_an_unfinished_spare_are_not_completed_under_load)
{
    open_storage((struct dgraft_storage_options){.segment_bytes = SEGMENT_BYTES, .spares = 1}, SEGMENTS_FIXED);
    cr_assert(dgraft_storage_fill(storage) && has_draft());
    cr_assert_leq(overhead_of_batch(8), STRETCH_BYTES + KIB);
    cr_assert_not(has_draft());
    cr_assert(dgraft_storage_wants_fill(storage));
}

Test(zeros, are_written_for_a_whole_segment_if_the_disk_cannot_allocate)
{
    ops.allocate = NULL;
    open_storage((struct dgraft_storage_options){.segment_bytes = SEGMENT_BYTES}, SEGMENTS_FIXED);
    cr_assert_gt(overhead_of_batch(8), 2 * SEGMENT_BYTES, "for this segment and the next");
    expect_log_after_a_crash();
}
