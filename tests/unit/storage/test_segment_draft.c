/* The zeros of a segment that is filled as the log grows, when the load changes. */
#include "storage_rig.h"

#include <criterion/criterion.h>
#include <stdlib.h>

enum { SEGMENT_BYTES = 2500 * 1024 };

static struct memory_fs *memory;
static struct rig_log *wanted;
static struct dgraft_storage *storage;

static bool has_draft(void)
{
    uint64_t size;
    return memory_fs_bytes(memory, "node/spare.new", &size) != NULL;
}

static struct dgraft_storage_stats stats_now(void)
{
    struct dgraft_storage_stats stats;
    dgraft_storage_stats(storage, &stats);
    return stats;
}

static int allocate_by_truncating(struct dgraft_fs *fs, int file, uint64_t size)
{
    return fs->ops->truncate(fs, file, size);
}

/* Writes a batch, and returns how many bytes the background thread's work for it has written. */
static uint64_t zeros_after(uint32_t payload_bytes)
{
    const struct rig_write write = {
        .log = true, .keep = wanted->last, .count = 1, .entry_term = 1, .payload_bytes = payload_bytes};
    cr_assert_eq(rig_do(storage, wanted, &write), DGRAFT_OK);
    rig_apply(wanted, &write);
    const uint64_t before = stats_now().bytes_written;
    if (dgraft_storage_wants_spare(storage)) {
        dgraft_storage_spare(storage);
    }
    return stats_now().bytes_written - before;
}

/* Writes small batches to a disk that can allocate, until the zeros have begun. */
static void setup(void)
{
    static struct dgraft_fs_ops ops;
    const struct dgraft_storage_options options = {.segment_bytes = SEGMENT_BYTES, .runs_max = 8};
    struct dgraft_why why;
    memory = memory_fs_new();
    wanted = calloc(1, sizeof *wanted);
    cr_assert_eq(rig_format(memory_fs_seam(memory), wanted, &why), DGRAFT_OK, "%s", why.text);
    ops = *memory_fs_seam(memory)->ops;
    ops.allocate = allocate_by_truncating;
    memory_fs_seam(memory)->ops = &ops;
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(memory), "node", &options, &storage, &why), DGRAFT_OK, "%s",
                 why.text);
    while (!has_draft()) {
        (void)zeros_after(2000);
    }
}

static void teardown(void)
{
    dgraft_storage_abandon(storage);
    memory_fs_free(memory);
    free(wanted);
}

TestSuite(drafts, .init = setup, .fini = teardown);

Test(drafts, heavy_load_after_a_light_one_brings_no_zeros)
{
    while (stats_now().segments < 3) {
        cr_assert_eq(zeros_after(16000), 0);
    }
    cr_assert_not(has_draft());
    cr_assert_leq(stats_now().spares_late, 1);
}

Test(drafts, small_batches_make_up_for_large_ones_in_slices)
{
    uint64_t zeros = 0;
    (void)zeros_after(1800 * 1024);
    for (unsigned i = 0; i < 40; i++) {
        const uint64_t step = zeros_after(8);
        cr_assert_leq(step, 1024 * 1024);
        zeros += step;
    }
    cr_assert_gt(zeros, 1024 * 1024);
}
