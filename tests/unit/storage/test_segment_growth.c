/* A log that begins with small segments. */
#include "storage/room/segment_growth.h"
#include "storage/storage_private.h"
#include "storage_rig.h"

#include <criterion/criterion.h>
#include <stdlib.h>

#define KIB UINT64_C(1024)
#define MIB (1024 * KIB)

static struct memory_fs *memory;
static struct rig_log *wanted;
static struct dgraft_storage *storage;
static struct dgraft_why why;

static void open_storage(enum segment_sizing sizing)
{
    cr_assert_eq(dgraft_storage_open_sized(memory_fs_seam(memory), "node", NULL, sizing, &storage, &why), DGRAFT_OK,
                 "%s", why.text);
    cr_assert_null(rig_log_differs(storage, wanted));
}

static void setup(void)
{
    memory = memory_fs_new();
    wanted = calloc(1, sizeof *wanted);
    cr_assert_eq(rig_format(memory_fs_seam(memory), wanted, &why), DGRAFT_OK, "%s", why.text);
    open_storage(SEGMENTS_GROWING);
}

static void teardown(void)
{
    dgraft_storage_abandon(storage);
    memory_fs_free(memory);
    free(wanted);
}

TestSuite(growing_logs, .init = setup, .fini = teardown);

/* Also does the work of a node's background thread. */
static enum dgraft_status write_entries(uint32_t count, uint32_t payload_bytes)
{
    const struct rig_write write = {
        .log = true, .keep = wanted->last, .count = count, .entry_term = 1, .payload_bytes = payload_bytes};
    const enum dgraft_status status = rig_do(storage, wanted, &write);
    if (status == DGRAFT_OK) {
        rig_apply(wanted, &write);
    }
    if (dgraft_storage_wants_spare(storage)) {
        dgraft_storage_spare(storage);
    }
    return status;
}

static void crash_and_open(void)
{
    dgraft_storage_abandon(storage);
    open_storage(SEGMENTS_GROWING);
}

Test(growing_logs, reach_whole_segments_in_steps_that_are_prepared_in_time)
{
    static const uint64_t sizes[] = {32 * KIB, 128 * KIB, 512 * KIB, 2 * MIB, 8 * MIB};
    struct dgraft_storage_stats stats;
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        for (const uint64_t before = storage->writer.sequence; storage->writer.sequence == before;) {
            cr_assert_eq(write_entries(1, 2000), DGRAFT_OK);
        }
        cr_assert_eq(storage->writer.file_bytes, sizes[i]);
    }
    dgraft_storage_stats(storage, &stats);
    cr_assert_eq(stats.spares_late, 1u);
    cr_assert(storage->writer.spare_file >= 0 && storage->writer.spare_bytes == 8 * MIB);
    crash_and_open();
    cr_assert_eq(storage->writer.file_bytes, 8 * MIB);
}

Test(growing_logs, do_not_grow_by_crashes_or_restarts)
{
    for (int start = 0; start < 4; start++) {
        cr_assert_eq(write_entries(1, 100), DGRAFT_OK);
        crash_and_open();
        cr_assert_eq(storage->writer.file_bytes, 32 * KIB);
    }
    const uint64_t used = memory_fs_used(memory);
    cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK);
    open_storage(SEGMENTS_GROWING);
    cr_assert_eq(write_entries(1, 100), DGRAFT_OK);
    cr_assert_eq(memory_fs_used(memory), used);
    cr_assert_lt(used, 200 * KIB);
}

Test(growing_logs, resume_when_their_next_segment_fits)
{
    memory_fs_free_space(memory, 100 * KIB);
    while (write_entries(1, 2000) == DGRAFT_OK) {
    }
    cr_assert(dgraft_storage_ran_full(storage) && !dgraft_storage_room_again(storage));
    memory_fs_free_space(memory, MIB);
    dgraft_storage_spare(storage);
    cr_assert(dgraft_storage_room_again(storage));
    cr_assert_eq(dgraft_storage_reopen(NULL, &storage, &why), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(write_entries(1, 2000), DGRAFT_OK);
    cr_assert_not(dgraft_storage_lacks_room(storage));
}

Test(growing_logs, take_a_batch_that_is_larger_than_their_segments_and_open_with_fixed_sizes)
{
    cr_assert_eq(write_entries(1, 100), DGRAFT_OK);
    cr_assert_eq(write_entries(100, 3000), DGRAFT_OK);
    cr_assert_eq(write_entries(1, 100), DGRAFT_OK);
    cr_assert_lt(memory_fs_used(memory), 3 * MIB);
    cr_assert_eq(dgraft_storage_close(storage, &why), DGRAFT_OK);
    open_storage(SEGMENTS_FIXED);
    cr_assert_eq(write_entries(1, 100), DGRAFT_OK);
    cr_assert_eq(storage->writer.spare_bytes, 8 * MIB);
}
