/* A file keeps its old content until the new one is whole. */
#include "tests/support/temp_directory.h"
#include "tools/common/cli/cli_file.h"
#include "wire/posix/draft_file.h"

#include <criterion/criterion.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

static char folder[] = "/tmp/cli_file.XXXXXX";

/* Takes the place of the C library's function, to count and fail syncs of directories. */
static unsigned directories_synced;
static int sync_error;

int fsync(int file)
{
    struct stat found;
    if (fstat(file, &found) != 0 || !S_ISDIR(found.st_mode)) {
        return fdatasync(file);
    }
    directories_synced++;
    errno = sync_error;
    return sync_error != 0 ? -1 : 0;
}

static void enter(void)
{
    temp_directory_make(folder);
    cr_assert_eq(chdir(folder), 0);
    cr_assert(cli_file_write("file", "old", 3));
}

static void leave(void)
{
    cr_assert_eq(chdir("/"), 0);
    temp_directory_remove(folder);
}

static void expect(const char *path, const char *content)
{
    char text[100] = "";
    const int file = open(path, O_RDONLY);
    cr_assert_geq(read(file, text, sizeof text - 1), 0);
    close(file);
    cr_assert_str_eq(text, content);
}

TestSuite(cli_file, .init = enter, .fini = leave);

/* A limit for the size of files stands for a full disk. */
Test(cli_file, keeps_its_content_if_there_is_no_room_for_the_new_one)
{
    static char large[10000];
    struct rlimit limit = {.rlim_cur = 5000, .rlim_max = RLIM_INFINITY};
    cr_assert_eq(getrlimit(RLIMIT_FSIZE, &limit), 0);
    const rlim_t before = limit.rlim_cur;
    limit.rlim_cur = 5000;
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &limit), 0);
    cr_assert_not(cli_file_write("file", large, sizeof large));
    cr_assert_eq(errno, EFBIG);
    const int held = open("file", O_RDONLY); /* such a file is written in place */
    cr_assert_not(cli_file_write("file", large, sizeof large));
    close(held);
    limit.rlim_cur = before;
    cr_assert_eq(setrlimit(RLIMIT_FSIZE, &limit), 0);
    expect("file", "old");
    cr_assert_eq(unlink("file"), 0);
    cr_assert_eq(system("test -z \"$(ls -A)\""), 0, "a temporary file was left");
}

Test(cli_file, keeps_mode_and_links)
{
    struct stat found;
    cr_assert_eq(chmod("file", 0640), 0);
    cr_assert_eq(symlink("file", "link"), 0);
    cr_assert(cli_file_write("link", "new", 3));
    expect("file", "new");
    cr_assert_eq(stat("file", &found), 0);
    cr_assert_eq(found.st_mode & 07777, 0640);
    cr_assert_eq(lstat("link", &found), 0);
    cr_assert(S_ISLNK(found.st_mode));
    cr_assert_eq(symlink("later", "dangling"), 0);
    cr_assert(cli_file_write("dangling", "new", 3));
    expect("later", "new");
}

/* The owner is kept if the caller may set it, and the group and mode in any case. */
Test(cli_file, a_temporary_file_is_for_the_readers_of_the_old_one)
{
    struct stat old;
    struct stat found;
    cr_assert_eq(chmod("file", 0640), 0);
    if (geteuid() == 0) {
        cr_assert_eq(chown("file", 65534, 65534), 0);
    }
    cr_assert_eq(stat("file", &old), 0);
    const int file = cli_part_open("file");
    cr_assert(cli_part_match(file, "file"));
    cr_assert_eq(fstat(file, &found), 0);
    cr_assert_eq(found.st_mode, old.st_mode);
    cr_assert_eq(found.st_uid, old.st_uid);
    cr_assert_eq(found.st_gid, old.st_gid);
    cr_assert(cli_part_match(file, "new"));
    cli_part_drop();
    close(file);
}

/* In the kernel's format: the owner, a named user, the group, the mask, and others. Without the list, the group could read. */
Test(cli_file, keeps_an_access_control_list)
{
    const uint32_t user = geteuid();
    const uint32_t list[] = {2,          0x60001, UINT32_MAX, 0x40002, user,      0x4,
                             UINT32_MAX, 0x40010, UINT32_MAX, 0x20,    UINT32_MAX};
    uint32_t bytes[sizeof list / sizeof *list];
    uint32_t found[sizeof list / sizeof *list];
    for (size_t i = 0; i < sizeof list / sizeof *list; i++) {
        bytes[i] = htole32(list[i]);
    }
    if (setxattr("file", "system.posix_acl_access", bytes, sizeof bytes, 0) != 0) {
        cr_assert_eq(errno, ENOTSUP);
        cr_skip_test("this file system has no access control lists");
    }
    cr_assert(cli_file_write("file", "new", 3));
    cr_assert_eq(getxattr("file", "system.posix_acl_access", found, sizeof found), (ssize_t)sizeof found);
    cr_assert_arr_eq(found, bytes, sizeof bytes);
}

Test(cli_file, writes_directly_what_cannot_be_replaced)
{
    char text[4] = "";
    struct stat found;
    cr_assert_eq(mkfifo("pipe", 0600), 0);
    const int pipe = open("pipe", O_RDONLY | O_NONBLOCK);
    cr_assert(cli_file_write("pipe", "new", 3));
    cr_assert_eq(read(pipe, text, 3), 3);
    cr_assert_str_eq(text, "new");
    close(pipe);
    cr_assert_eq(stat("pipe", &found), 0);
    cr_assert(S_ISFIFO(found.st_mode));
    /* Like /dev/stdout that was redirected to a file: who has it open continues to write there. */
    char path[40];
    const int file = open("file", O_WRONLY);
    (void)snprintf(path, sizeof path, "/dev/fd/%d", file);
    cr_assert(cli_file_write(path, "new", 3));
    cr_assert_eq(pwrite(file, "newer", 5, 0), 5);
    close(file);
    expect("file", "newer");
}

/* The mode belongs to the pipe, so another process that shares it may have set it. */
Test(cli_file, is_printed_whole_to_a_pipe_that_does_not_block)
{
    enum { FILE_BYTES = 4 * 1024 * 1024 };
    char piece[512];
    int ends[2];
    int status;
    ssize_t received = 0;
    cr_assert_eq(truncate("file", FILE_BYTES), 0);
    cr_assert_eq(pipe(ends), 0);
    cr_assert_eq(fcntl(ends[1], F_SETFL, O_NONBLOCK), 0);
    const pid_t child = fork();
    if (child == 0) {
        _exit(dup2(ends[1], STDOUT_FILENO) >= 0 && cli_file_print(open("file", O_RDONLY)) ? 0 : 1);
    }
    close(ends[1]);
    for (ssize_t got; (got = read(ends[0], piece, sizeof piece)) > 0;) {
        received += got;
    }
    close(ends[0]);
    cr_assert_eq(waitpid(child, &status, 0), child);
    cr_assert_eq(received, FILE_BYTES);
    cr_assert_eq(status, 0);
}

/* Otherwise the new file could be missing after a power failure. */
Test(cli_file, is_there_for_good_when_its_directory_was_synced)
{
    directories_synced = 0;
    cr_assert(cli_file_write("file", "new", 3));
    cr_assert_eq(directories_synced, 1);
    sync_error = EINVAL; /* a file system that cannot sync directories */
    cr_assert(cli_file_write("file", "newer", 5));
    sync_error = EIO;
    cr_assert_not(cli_file_write("file", "newest", 6));
    cr_assert_eq(errno, EIO);
    const int file = cli_part_open("file");
    cr_assert_eq(dgraft_draft_publish(file, cli_part_name(), "file"), DRAFT_NOT_DURABLE);
    cr_assert_eq(errno, EIO);
    close(file);
}
