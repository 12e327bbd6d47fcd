/* Replaces files (cli_file.h). */
#include "cli_file.h"

#include "write_all.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define DESCRIPTORS 64 /* more than a shell passes on */

static char part[PATH_MAX];

static void remove_part_and_end(int signal_number)
{
    (void)unlink(part);
    (void)raise(signal_number); /* SA_RESETHAND: it ends the process when this function returns */
}

int cli_part_open(const char *target)
{
    static const char suffix[] = ".part";
    static const int ending[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM};
    const struct sigaction action = {.sa_handler = remove_part_and_end, .sa_flags = (int)SA_RESETHAND};
    if ((size_t)snprintf(part, sizeof part, "%s.XXXXXX%s", target, suffix) >= sizeof part) {
        errno = ENAMETOOLONG;
        return -1;
    }
    for (size_t i = 0; i < sizeof ending / sizeof ending[0]; i++) {
        struct sigaction old;
        if (sigaction(ending[i], NULL, &old) == 0 && old.sa_handler != SIG_IGN) {
            (void)sigaction(ending[i], &action, NULL);
        }
    }
    (void)signal(SIGXFSZ, SIG_IGN); /* a write beyond `ulimit -f` fails instead */
    return mkostemps(part, (int)strlen(suffix), O_CLOEXEC);
}

const char *cli_part_name(void)
{
    return part;
}

static bool set_access(int file, uid_t owner, gid_t group, mode_t mode)
{
    return fchown(file, owner, group) == 0 && fchmod(file, mode) == 0;
}

bool cli_part_match(int file, const char *target)
{
    struct stat old;
    if (stat(target, &old) != 0) {
        return errno == ENOENT;
    }
    return set_access(file, old.st_uid, old.st_gid, old.st_mode & 07777) ||
           set_access(file, (uid_t)-1, old.st_gid, old.st_mode & 0777);
}

/* Makes a new name in a directory durable. */
static bool sync_directory_of(const char *path)
{
    char directory[PATH_MAX];
    const char *slash = strrchr(path, '/');
    const size_t size = slash == NULL ? 0 : slash == path ? 1 : (size_t)(slash - path);
    (void)snprintf(directory, sizeof directory, "%.*s", size > 0 ? (int)size : 1, size > 0 ? path : ".");
    const int file = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (file < 0 && errno == EACCES) {
        sync(); /* it may be written to, but not read */
        return true;
    }
    if (file < 0) {
        return false;
    }
    const bool synced = fsync(file) == 0 || errno == EINVAL; /* some file systems cannot sync a directory */
    const int error = errno;
    (void)close(file);
    errno = error;
    return synced;
}

bool cli_part_keep(const char *target)
{
    return rename(part, target) == 0 && sync_directory_of(target);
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

static bool write_directly(const char *path, const void *bytes, size_t size)
{
    const int file = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
    const bool written = file >= 0 && dgraft_write_all(file, bytes, size);
    const int error = errno;
    const bool closed = file >= 0 && close(file) == 0;
    errno = written ? errno : error;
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
    const bool replaceable = set_access(file, found.st_uid, found.st_gid, found.st_mode & 07777);
    const bool written = replaceable && dgraft_write_all(file, bytes, size) && fsync(file) == 0;
    const int error = errno;
    (void)close(file);
    errno = error;
    if (written && rename(part, target) == 0) {
        return sync_directory_of(target);
    }
    cli_part_drop();
    /* No file takes the place of a mount point, which a single file may be in a container. */
    return (!replaceable || written) && write_directly(path, bytes, size);
}
