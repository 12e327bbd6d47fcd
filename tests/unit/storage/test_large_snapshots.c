/* Large snapshots on the system's files: they bypass the page cache, and an old one is freed in steps. */
#include "storage_rig.h"
#include "tests/support/temp_directory.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { MIB = 1024 * 1024, CACHED_MIB = 16, WHOLE_MIB = 20, REST_BYTES = 1234 };

static const char first_name[] = "node/snapshot-0000000000000001-0000000000000001";
static char top_directory[] = "/tmp/dgraft-large-XXXXXX";
static struct dgraft_fs_ops ops;
static struct dgraft_fs fs = {&ops};
static struct dgraft_storage *storage;
static struct rig_log rig;
static uint8_t part[MIB];
static bool direct;
static int direct_writes;
static int direct_reads;
static int truncations;
static int freed; /* files that were closed after they had lost their names */
static bool full;

/* Uses direct access where /tmp has it. The counts do not depend on that. */
static int set_access(struct dgraft_fs *self, int file, enum dgraft_fs_access access)
{
    const int result = dgraft_fs_posix()->ops->set_access(self, file, access);
    cr_assert(result == 0 || result == -EOPNOTSUPP || result == -EINVAL);
    direct = access == DGRAFT_FS_DIRECT;
    return 0;
}

static ssize_t write_file(struct dgraft_fs *self, int file, const struct iovec *pieces, int count, uint64_t offset)
{
    const ssize_t result = full ? -ENOSPC : dgraft_fs_posix()->ops->pwritev(self, file, pieces, count, offset);
    direct_writes += direct && result > 0;
    return result;
}

static ssize_t read_file(struct dgraft_fs *self, int file, void *bytes, size_t size, uint64_t offset)
{
    const ssize_t result = dgraft_fs_posix()->ops->pread(self, file, bytes, size, offset);
    direct_reads += direct && result > 0;
    return result;
}

static int truncate_file(struct dgraft_fs *self, int file, uint64_t size)
{
    truncations++;
    return dgraft_fs_posix()->ops->truncate(self, file, size);
}

static int close_file(struct dgraft_fs *self, int file)
{
    freed += ops.deleted(self, file);
    return dgraft_fs_posix()->ops->close(self, file);
}

static void open_storage(void)
{
    struct dgraft_why why = {.text = ""};
    cr_assert_eq(dgraft_storage_open(&fs, "node", NULL, &storage, &why), DGRAFT_OK, "%s", why.text);
}

static void setup(void)
{
    const struct rig_write write = {.log = true, .keep = 1, .count = 1, .entry_term = 1, .payload_bytes = 1};
    ops = *dgraft_fs_posix()->ops;
    ops.set_access = set_access;
    ops.pwritev = write_file;
    ops.pread = read_file;
    ops.truncate = truncate_file;
    ops.close = close_file;
    temp_directory_make(top_directory);
    cr_assert_eq(chdir(top_directory), 0);
    cr_assert_eq(rig_format(&fs, &rig, NULL), DGRAFT_OK);
    open_storage();
    cr_assert_eq(rig_do(storage, &rig, &write), DGRAFT_OK);
}

static void teardown(void)
{
    dgraft_storage_abandon(storage);
    temp_directory_remove(top_directory);
}

TestSuite(large_snapshots, .init = setup, .fini = teardown);

static void write_draft(dgraft_index index, int mib)
{
    struct dgraft_snapshot snapshot = {.position = {index, 1}};
    cr_assert_eq(dgraft_storage_snapshot_begin(storage, DGRAFT_SNAPSHOT_OWN, &snapshot, MIB, NULL), DGRAFT_OK);
    for (int i = 0; i <= mib; i++) {
        memset(part, i + 1, sizeof part);
        cr_assert_eq(dgraft_storage_snapshot_write(storage, DGRAFT_SNAPSHOT_OWN, (uint64_t)i * MIB, part,
                                                   i < mib ? MIB : REST_BYTES, NULL),
                     DGRAFT_OK);
    }
    cr_assert_eq(dgraft_storage_snapshot_seal(storage, DGRAFT_SNAPSHOT_OWN, &snapshot, NULL), DGRAFT_OK);
}

static enum dgraft_status check_draft(void)
{
    enum dgraft_status status = DGRAFT_OK;
    for (bool done = false; !done && status == DGRAFT_OK;) {
        status = dgraft_storage_snapshot_check(storage, DGRAFT_SNAPSHOT_OWN, &done, NULL);
    }
    return status;
}

static void make(dgraft_index index, int mib)
{
    write_draft(index, mib);
    cr_assert_eq(check_draft(), DGRAFT_OK);
    cr_assert_eq(dgraft_storage_snapshot_publish(storage, DGRAFT_SNAPSHOT_OWN, NULL), DGRAFT_OK);
    dgraft_storage_snapshot_adopt(storage, DGRAFT_SNAPSHOT_OWN);
}

/* Replaces the first snapshot by a small one, and removes it. */
static void replace(void)
{
    make(2, 0);
    while (dgraft_storage_drop(storage)) {
    }
    cr_assert_neq(access(first_name, F_OK), 0);
}

static void assert_whole(int file)
{
    struct stat facts;
    cr_assert_eq(fstat(file, &facts), 0);
    cr_assert_eq(facts.st_size, 4096 + WHOLE_MIB * MIB + REST_BYTES);
    cr_assert_eq(close(file), 0);
}

Test(large_snapshots, are_removed_although_the_next_one_is_replaced_before_that)
{
    make(1, 0);
    make(2, 0);
    cr_assert_eq(access(first_name, F_OK), 0);
    make(3, 0);
    cr_assert_neq(access(first_name, F_OK), 0);
}

Test(large_snapshots, are_written_and_checked_past_the_cache_and_read_through_it)
{
    uint8_t bytes[2];
    size_t got = 0;
    make(1, WHOLE_MIB);
    cr_assert_eq(direct_writes, WHOLE_MIB - CACHED_MIB);
    cr_assert_eq(direct_reads, WHOLE_MIB - CACHED_MIB);
    cr_assert_eq(dgraft_storage_snapshot_read(storage, 18 * MIB - 1, bytes, 2, &got, NULL), DGRAFT_OK);
    cr_assert(got == 2 && bytes[0] == 18 && bytes[1] == 19);
    dgraft_storage_abandon(storage);
    open_storage();
    cr_assert_eq(dgraft_storage_snapshot(storage).size, (uint64_t)WHOLE_MIB * MIB + REST_BYTES);
}

Test(large_snapshots, are_refused_if_a_byte_past_the_cache_is_wrong)
{
    write_draft(1, WHOLE_MIB);
    const int file = open("node/snapshot.new", O_WRONLY);
    cr_assert_eq(pwrite(file, "x", 1, (off_t)18 * MIB), 1);
    cr_assert_eq(close(file), 0);
    cr_assert_eq(check_draft(), DGRAFT_STATUS_DAMAGED);
}

Test(large_snapshots, are_freed_in_steps_where_leases_show_that_nobody_reads_them)
{
    make(1, WHOLE_MIB);
    const int file = ops.open(&fs, "probe", DGRAFT_FS_CREATE);
    const bool leases = ops.unshared(&fs, file) == 1;
    cr_assert_eq(ops.close(&fs, file), 0);
    replace();
    cr_assert_eq(truncations, leases ? WHOLE_MIB : 0);
}

Test(large_snapshots, are_freed_at_once_when_the_disk_is_full)
{
    const struct rig_write write = {.state = true, .term = 5};
    make(1, WHOLE_MIB);
    make(2, 0);
    (void)dgraft_storage_drop(storage);
    full = true;
    cr_assert_eq(rig_do(storage, &rig, &write), DGRAFT_STATUS_POISONED);
    cr_assert_not(dgraft_storage_drop(storage));
    cr_assert_eq(freed, 1);
}

Test(large_snapshots, stay_whole_for_a_reader)
{
    make(1, WHOLE_MIB);
    const int file = open(first_name, O_RDONLY);
    replace();
    assert_whole(file);
}

Test(large_snapshots, stay_whole_under_another_name)
{
    make(1, WHOLE_MIB);
    cr_assert_eq(link(first_name, "backup"), 0);
    replace();
    assert_whole(open("backup", O_RDONLY));
}
