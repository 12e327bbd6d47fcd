/* Replaces files (cli_file.h). */
#include "cli_file.h"

#include "wire/posix/allocation.h"
#include "wire/posix/draft_file.h"
#include "wire/posix/file_errors.h"
#include "wire/posix/write_all.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define DESCRIPTORS 64 /* more than a shell passes on */

static char part[PATH_MAX];

static void remove_part_and_end(int signal_number)
{
    (void)unlink(part);
    (void)raise(signal_number); /* SA_RESETHAND: it ends the process when this function returns */
    if (getpid() == 1) {
        _exit(128 + signal_number); /* a container's first process would ignore it */
    }
}

int cli_part_open(const char *target)
{
    static const int ending[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM};
    const struct sigaction action = {.sa_handler = remove_part_and_end, .sa_flags = (int)SA_RESETHAND};
    for (size_t i = 0; i < sizeof ending / sizeof ending[0]; i++) {
        struct sigaction old;
        if (sigaction(ending[i], NULL, &old) == 0 && old.sa_handler != SIG_IGN) {
            (void)sigaction(ending[i], &action, NULL);
        }
    }
    (void)signal(SIGXFSZ, SIG_IGN); /* a write beyond `ulimit -f` fails instead */
    return dgraft_draft_open(target, part);
}

const char *cli_part_name(void)
{
    return part;
}

bool cli_part_match(int file, const char *target)
{
    return dgraft_draft_copy_access(file, target) || errno == ENOENT;
}

void cli_part_drop(void)
{
    const int error = errno;
    (void)unlink(part);
    errno = error;
}

bool cli_file_print(int file)
{
    static uint8_t piece[65536];
    ssize_t size = 0;
    for (off_t offset = 0; (size = pread(file, piece, sizeof piece, offset)) > 0; offset += size) {
        if (!dgraft_write_all(STDOUT_FILENO, piece, (size_t)size)) {
            return false;
        }
    }
    return size == 0 && (fsync(STDOUT_FILENO) == 0 || errno == EINVAL || errno == EROFS);
}

/* Allocates first, so that a full disk leaves the old content. */
static bool overwrite(int file, off_t old_size, const void *bytes, size_t size)
{
    const int error = size > 0 && dgraft_allocation_check(file) == 0 ? posix_fallocate(file, 0, (off_t)size) : 0;
    if (file_error_status(error) == DGRAFT_STATUS_FULL) {
        (void)!ftruncate(file, old_size);
        errno = error;
        return false;
    }
    return dgraft_write_all(file, bytes, size) && ftruncate(file, (off_t)size) == 0 &&
           (fsync(file) == 0 || errno == EINVAL);
}

static bool write_directly(const char *path, const void *bytes, size_t size)
{
    struct stat old;
    const int file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0666);
    const bool written =
        file >= 0 && fstat(file, &old) == 0 &&
        (S_ISREG(old.st_mode) ? overwrite(file, old.st_size, bytes, size) : dgraft_write_all(file, bytes, size));
    const int error = errno;
    const bool closed = file >= 0 && close(file) == 0;
    if (!written) {
        errno = error;
    }
    return written && closed;
}

static bool is_open_here(const struct stat *file)
{
    struct stat other;
    bool found = false;
    for (int i = 0; i < DESCRIPTORS && !found; i++) {
        found = fstat(i, &other) == 0 && other.st_dev == file->st_dev && other.st_ino == file->st_ino;
    }
    return found;
}

/* Finds the file to replace, and its owner and mode. Returns false if the path must be written directly. */
static bool find_target(const char *path, char target[PATH_MAX], struct stat *found)
{
    struct stat link;
    if (stat(path, found) == 0) {
        return S_ISREG(found->st_mode) && !is_open_here(found) && access(path, W_OK) == 0 &&
               realpath(path, target) != NULL;
    }
    if (errno != ENOENT || lstat(path, &link) == 0) { /* a link to a file that does not exist yet */
        return false;
    }

    const mode_t mask = umask(0);
    (void)umask(mask);
    *found = (struct stat){.st_mode = 0666 & ~mask, .st_uid = geteuid(), .st_gid = (gid_t)-1};
    return snprintf(target, PATH_MAX, "%s", path) < PATH_MAX;
}

bool cli_file_write(const char *path, const void *bytes, size_t size)
{
    char target[PATH_MAX];
    struct stat found;
    if (!find_target(path, target, &found)) {
        return write_directly(path, bytes, size);
    }

    const int file = cli_part_open(target);
    if (file < 0) {
        return errno != ENOSPC && errno != EDQUOT && write_directly(path, bytes, size);
    }

    const bool replaceable = dgraft_draft_set_access(file, target, found.st_uid, found.st_gid, found.st_mode & 07777);
    const bool written = replaceable && dgraft_write_all(file, bytes, size);
    const enum draft_end end = written ? dgraft_draft_publish(file, part, target) : DRAFT_NOT_SYNCED;
    const int error = errno;
    (void)close(file);
    errno = error;
    if (end == DRAFT_PUBLISHED || end == DRAFT_NOT_DURABLE) {
        return end == DRAFT_PUBLISHED;
    }

    cli_part_drop();

    /* No file takes the place of a mount point, which a single file may be in a container. */
    return (!replaceable || end == DRAFT_NOT_RENAMED) && write_directly(path, bytes, size);
}
