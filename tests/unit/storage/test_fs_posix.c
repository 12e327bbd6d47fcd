/* The operating system's files, in a directory that is held open. */
#include "tests/support/temp_directory.h"

#include <dgraft/fs.h>

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

static char top_directory[] = "/tmp/dgraft-fs-XXXXXX";
static char held[32];
static int holder;
static struct dgraft_fs *fs;

static void setup(void)
{
    fs = dgraft_fs_posix();
    temp_directory_make(top_directory);
    holder = fs->ops->hold(fs, top_directory, held, sizeof held);
    cr_assert_geq(holder, 0);
}

static void teardown(void)
{
    (void)fs->ops->close(fs, holder);
    temp_directory_remove(top_directory);
}

TestSuite(fs_posix, .init = setup, .fini = teardown);

Test(fs_posix, syncs_a_held_directory_although_no_file_can_be_opened)
{
    struct rlimit limit;
    cr_assert_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
    const struct rlimit none = {.rlim_cur = 0, .rlim_max = limit.rlim_max};
    cr_assert_eq(setrlimit(RLIMIT_NOFILE, &none), 0);
    const int opened = fs->ops->open(fs, "/dev/null", DGRAFT_FS_READ);
    const int synced = fs->ops->sync_directory(fs, held);
    cr_assert_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
    cr_assert_eq(opened, -EMFILE);
    cr_assert_eq(synced, 0);
}

static int is_b(void *context, const char *name)
{
    (void)context;
    return strcmp(name, "b") == 0 ? 1 : -EINVAL;
}

Test(fs_posix, finds_files_in_a_held_directory)
{
    char a[40];
    char b[40];
    char path[64];
    (void)snprintf(a, sizeof a, "%s/a", held);
    (void)snprintf(b, sizeof b, "%s/b", held);
    (void)snprintf(path, sizeof path, "%s/b", top_directory);
    const int file = fs->ops->open(fs, a, DGRAFT_FS_CREATE);
    cr_assert_geq(file, 0);
    cr_assert_eq(fs->ops->close(fs, file), 0);
    cr_assert_eq(fs->ops->rename(fs, a, b), 0);
    cr_assert_eq(access(path, F_OK), 0);
    cr_assert_eq(fs->ops->list(fs, held, is_b, NULL), 1);
    cr_assert_eq(fs->ops->unlink(fs, b), 0);
    cr_assert_neq(access(path, F_OK), 0);
}

/* As a shell passes it. */
Test(fs_posix, opens_a_file_by_the_number_of_its_descriptor)
{
    char path[32];
    const int file = open("/dev/null", O_RDONLY | O_CLOEXEC);
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", file);
    const int again = fs->ops->open(fs, path, DGRAFT_FS_READ);
    cr_assert_geq(again, 0);
    (void)fs->ops->close(fs, again);
    (void)close(file);
}

/* Nobody writes to it: to wait for that would take for ever. */
Test(fs_posix, refuses_a_pipe_without_waiting)
{
    char path[64];
    (void)snprintf(path, sizeof path, "%s/pipe", top_directory);
    cr_assert_eq(mkfifo(path, 0600), 0);
    cr_assert_eq(fs->ops->open(fs, path, DGRAFT_FS_READ), -ESPIPE);
    cr_assert_eq(fs->ops->open(fs, path, DGRAFT_FS_WRITE), -ESPIPE);
}

Test(fs_posix, tells_the_free_space_in_bytes)
{
    struct statfs facts;
    cr_assert_eq(statfs(top_directory, &facts), 0);
    const int64_t expected = (int64_t)facts.f_bavail * facts.f_bsize;
    const int64_t bytes = fs->ops->free_bytes(fs, holder);
    cr_assert(bytes > expected / 2 && bytes < 2 * expected, "other programs write meanwhile, but not so much");
    cr_assert_eq(fs->ops->free_bytes(fs, -1), -EBADF);
}
