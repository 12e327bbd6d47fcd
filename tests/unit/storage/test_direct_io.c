/* When the log bypasses the page cache, and that its files are the same either way. */
#include "storage_rig.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SEGMENT_BYTES = 4 * 1024 * 1024, HEAVY_BYTES = SEGMENT_BYTES / 1024, FILES_MAX = 64 };

/* Storage in memory, on a device that demands aligned writes in direct mode. */
static struct device {
    struct dgraft_fs_ops ops;
    const struct dgraft_fs_ops *plain;
    struct memory_fs *memory;
    struct dgraft_storage *storage;
    struct rig_log log;
    size_t block_bytes;
    int error; /* of direct writes */
    bool direct[FILES_MAX];
    uint64_t direct_writes;
    void *buffer; /* of the newest direct write */
    uint64_t end; /* of the newest write */
} device;

static int set_access(struct dgraft_fs *fs, int file, enum dgraft_fs_access access)
{
    (void)fs;
    cr_assert_lt(file, FILES_MAX);
    device.direct[file] = access == DGRAFT_FS_DIRECT;
    return 0;
}

static int close_file(struct dgraft_fs *fs, int file)
{
    (void)set_access(fs, file, DGRAFT_FS_CACHED);
    return device.plain->close(fs, file);
}

static ssize_t write_file(struct dgraft_fs *fs, int file, const struct iovec *pieces, int count, uint64_t offset)
{
    if (device.direct[file]) {
        if (count != 1 || (pieces->iov_len | offset) % device.block_bytes != 0 ||
            (uintptr_t)pieces->iov_base % DGRAFT_FS_DIRECT_BYTES != 0) {
            return -EINVAL;
        }
        if (device.error != 0) {
            return device.error;
        }
        device.direct_writes++;
        device.buffer = pieces->iov_base;
    }
    const ssize_t written = device.plain->pwritev(fs, file, pieces, count, offset);
    device.end = offset + (uint64_t)written;
    return written;
}

static void open_storage(void)
{
    const struct dgraft_storage_options options = {.segment_bytes = SEGMENT_BYTES};
    cr_assert_eq(dgraft_storage_open(memory_fs_seam(device.memory), "node", &options, &device.storage, NULL),
                 DGRAFT_OK);
}

/* block_bytes 0: the device has no direct mode. */
static void make(size_t block_bytes)
{
    device = (struct device){.memory = memory_fs_new(), .block_bytes = block_bytes};
    struct dgraft_fs *fs = memory_fs_seam(device.memory);
    cr_assert_eq(rig_format(fs, &device.log, NULL), DGRAFT_OK);
    device.plain = fs->ops;
    device.ops = *fs->ops;
    device.ops.pwritev = write_file;
    device.ops.close = close_file;
    device.ops.set_access = block_bytes != 0 ? set_access : NULL;
    fs->ops = &device.ops;
    open_storage();
}

static void end(void)
{
    dgraft_storage_abandon(device.storage);
    memory_fs_free(device.memory);
}

static enum dgraft_status try_append(uint32_t count, uint32_t bytes)
{
    const struct rig_write write = {
        .log = true, .keep = device.log.last, .count = count, .entry_term = 1, .payload_bytes = bytes};
    const enum dgraft_status status = rig_do(device.storage, &device.log, &write);
    if (status == DGRAFT_OK) {
        rig_apply(&device.log, &write);
    }
    return status;
}

/* Appends one entry, and returns whether it bypassed the cache. */
static bool append(uint32_t bytes)
{
    const uint64_t before = device.direct_writes;
    cr_assert_eq(try_append(1, bytes), DGRAFT_OK);
    return device.direct_writes > before;
}

static uint64_t segments(void)
{
    struct dgraft_storage_stats stats;
    dgraft_storage_stats(device.storage, &stats);
    return stats.segments;
}

/* Appends entries of this size until one begins a segment. Returns whether that one bypassed the cache. */
static bool roll(uint32_t bytes)
{
    const uint64_t before = segments();
    bool direct = false;
    while (segments() == before) {
        direct = append(bytes);
    }
    return direct;
}

/* Reads the whole log, which checks every record. */
static void judge(void)
{
    static uint8_t bytes[3 * SEGMENT_BYTES];
    uint32_t count = 0;
    size_t used = 0;
    dgraft_index next = 1;
    for (; next <= device.log.last; next += count) {
        cr_assert_eq(dgraft_storage_read(device.storage, next, UINT64_MAX, bytes, sizeof bytes, &count, &used, NULL),
                     DGRAFT_OK);
    }
    cr_assert_eq(next, device.log.last + 1);
}

/* Writes batches that end at all places around the end of a block, of the buffer and of a segment. Returns a hash of
 * the files. */
static uint64_t write_history(void)
{
    (void)roll(900000);
    for (uint32_t i = 0; i < 600; i++) {
        (void)append(8 * (i % 7) + (i % 50 == 0 ? 70000 : 3904));
    }
    for (uint32_t i = 0; i < 6; i++) {
        (void)append(2 * 1024 * 1024 - 4096 - 168 + 8 * i);
    }
    (void)append(SEGMENT_BYTES - 4096 - 168);
    (void)append(2 * SEGMENT_BYTES);
    (void)append(5000);
    const uint64_t hash = memory_fs_hash(device.memory);
    judge();
    dgraft_storage_abandon(device.storage);
    open_storage();
    judge();
    return hash;
}

Test(direct_writes, leave_the_same_files_as_cached_ones)
{
    make(0);
    const uint64_t cached = write_history();
    end();
    make(DGRAFT_FS_DIRECT_BYTES);
    cr_assert_eq(write_history(), cached);
    cr_assert_gt(device.direct_writes, 609u);
    end();
    make(4 * DGRAFT_FS_DIRECT_BYTES); /* refuses nearly all of them */
    cr_assert_eq(write_history(), cached);
    cr_assert_lt(device.direct_writes, 20u);
    end();
}

Test(direct_writes, begin_with_a_segment_under_heavy_load_and_end_when_the_log_is_idle)
{
    make(DGRAFT_FS_DIRECT_BYTES);
    cr_assert(roll(900000));
    cr_assert(append(10));
    cr_assert_not(roll(HEAVY_BYTES - 200));
    cr_assert_not(append(100000));
    cr_assert(roll(100000));
    cr_assert_eq(try_append(0, 0), DGRAFT_OK);
    cr_assert_not(append(100000));
    judge();
    end();
}

static unsigned allocations;

static int allocate(struct dgraft_fs *fs, int file, uint64_t size)
{
    return allocations++ == 0 ? -EOPNOTSUPP : device.plain->truncate(fs, file, size);
}

Test(direct_writes, go_to_segments_that_are_only_allocated_or_else_filled)
{
    make(DGRAFT_FS_DIRECT_BYTES);
    device.ops.allocate = allocate;
    (void)append(100);
    cr_assert_eq(allocations, 1);
    for (const uint64_t begun = segments(); segments() < begun + 3;) {
        (void)append(SEGMENT_BYTES / 8);
    }
    cr_assert_eq(allocations, 4);
    dgraft_storage_abandon(device.storage);
    open_storage();
    struct dgraft_found found;
    dgraft_storage_found(device.storage, &found);
    cr_assert(found.last.index == device.log.last && found.damage_count == 0);
    end();
}

Test(direct_writes, of_small_batches_take_no_stretch_of_zeros_along)
{
    make(DGRAFT_FS_DIRECT_BYTES);
    cr_assert(roll(900000));
    for (unsigned batches = 0; batches < 40; batches++) {
        const uint64_t before = device.end;
        cr_assert(append(3000));
        cr_assert_leq(device.end, before + DGRAFT_FS_DIRECT_BYTES);
    }
    end();
}

Test(direct_writes, pause_while_the_log_is_being_read)
{
    make(DGRAFT_FS_DIRECT_BYTES);
    cr_assert(roll(900000));
    judge();
    cr_assert_not(roll(900000));
    cr_assert(roll(900000));
    end();
}

Test(direct_writes, that_fail_halt_the_storage_and_lose_nothing_earlier)
{
    make(DGRAFT_FS_DIRECT_BYTES);
    cr_assert(roll(900000));
    device.error = -EIO;
    cr_assert_eq(try_append(1, 10), DGRAFT_STATUS_POISONED);
    device.error = 0;
    dgraft_storage_abandon(device.storage);
    open_storage();
    judge();
    end();
}

Test(cached_writes, fill_a_block_that_they_begin_so_that_it_need_not_be_read)
{
    make(0);
    (void)roll(900000);
    for (unsigned batches = 0; batches < 20; batches++) {
        (void)append(9000);
        cr_assert_eq(device.end % DGRAFT_FS_DIRECT_BYTES, 0);
    }
    end();
}

#ifndef PLAIN_CHECK /* that runner is for qemu-user, which ignores MADV_DONTFORK */
Test(direct_writes, have_a_buffer_that_no_child_inherits)
{
    int status = 0;
    unsigned char resident = 0;
    make(DGRAFT_FS_DIRECT_BYTES);
    (void)roll(16 * HEAVY_BYTES);
    cr_assert(roll(16 * HEAVY_BYTES));
    cr_assert_eq(mincore(device.buffer, 1, &resident), 0);
    const pid_t child = fork();
    if (child == 0) {
        _exit(mincore(device.buffer, 1, &resident) != 0 && errno == ENOMEM ? 0 : 1);
    }
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert_eq(status, 0);
    end();
}
#endif
