/* The operating system's files behind the interface of fs.h. */
#include <dgraft/fs.h>

#include "lock_files.h"
#include "storage/names/file_names.h"
#include "wire/posix/allocation.h"
#include "wire/posix/volume_size.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#define HELD_PREFIX "/proc/self/fd/"

_Static_assert(sizeof(off_t) == 8, "offsets beyond 4 GiB would wrap: compile dgraft with -D_FILE_OFFSET_BITS=64");

static int or_errno(int result)
{
    return result < 0 ? -errno : result;
}

/* Finds the directory that a path from posix_hold begins with. Returns its descriptor, and *path becomes the name in
 * it; returns AT_FDCWD for any other path. So the directory is found even after a chroot or without /proc. */
static int find_held(const char **path)
{
    static const char prefix[] = HELD_PREFIX;
    struct stat facts;
    char *end;
    if (strncmp(*path, prefix, sizeof prefix - 1) != 0 || strspn(*path + sizeof prefix - 1, "0123456789") == 0) {
        return AT_FDCWD;
    }

    const long file = strtol(*path + sizeof prefix - 1, &end, 10);
    if ((*end != '/' && *end != '\0') || file > INT_MAX || fstat((int)file, &facts) != 0 || !S_ISDIR(facts.st_mode)) {
        return AT_FDCWD;
    }

    while (*end == '/') {
        end++;
    }

    *path = *end == '\0' ? "." : end;
    return (int)file;
}

/* Opens a file without waiting: to open a pipe would last until another process writes to it. */
static int open_at_once(int directory, const char *path, int flags)
{
    const int file = openat(directory, path, flags | O_NONBLOCK | O_CLOEXEC, 0640);
    /* posix_unshared, in another process, holds a lease on a regular file for a moment. */
    return file < 0 && errno == EWOULDBLOCK ? openat(directory, path, flags | O_CLOEXEC, 0640) : file;
}

/* Opens a file with a descriptor above 2. A program that was started without standard output or error would otherwise
 * get their numbers for it, and its output would overwrite the log. */
static int open_above(const char *path, int flags)
{
    const int directory = find_held(&path);
    const int file = open_at_once(directory, path, flags);
    if (file < 0 || file > STDERR_FILENO) {
        return or_errno(file);
    }
    const int above = or_errno(fcntl(file, F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
    (void)close(file);
    return above;
}

/* Opens an existing file. Pipes, sockets and terminals are refused with ESPIPE: they have no offsets. */
static int open_existing(const char *path, int flags)
{
    const int file = open_above(path, flags);
    if (file >= 0 && lseek(file, 0, SEEK_CUR) < 0) {
        const int error = -errno;
        (void)close(file);
        return error;
    }
    return file;
}

/* Gives what root has just made to the owner of its directory, who is the user that runs the node. */
static int pass_to_owner(const char *path, int file)
{
    char parent[PATH_MAX];
    struct stat facts;
    if (file < 0 || geteuid() != 0) {
        return file;
    }
    const int held = find_held(&path);
    (void)snprintf(parent, sizeof parent, "%s", path);
    if (fstatat(held, dirname(parent), &facts, 0) == 0 && facts.st_uid != 0 && (facts.st_mode & S_ISVTX) == 0) {
        (void)!fchown(file, facts.st_uid, facts.st_gid); /* some file systems and containers refuse */
    }
    return file;
}

static int posix_open(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode)
{
    (void)fs;
    switch (mode) {
    case DGRAFT_FS_READ:
        return open_existing(path, O_RDONLY);
    case DGRAFT_FS_WRITE:
        return open_existing(path, O_RDWR);
    case DGRAFT_FS_CREATE:
        return pass_to_owner(path, open_above(path, O_RDWR | O_CREAT | O_EXCL));
    }
    return -EINVAL;
}

static int posix_hold(struct dgraft_fs *fs, const char *path, char *held, size_t held_bytes)
{
    (void)fs;
    const int file = open_above(path, O_RDONLY | O_DIRECTORY);
    if (file >= 0) {
        (void)snprintf(held, held_bytes, HELD_PREFIX "%d", file);
    }
    return file;
}

static int posix_close_file(struct dgraft_fs *fs, int file)
{
    struct flock whole = {.l_type = F_UNLCK, .l_whence = SEEK_SET};
    (void)fs;
    if (dgraft_lock_files_remove(file)) {
        (void)fcntl(file, F_OFD_SETLK, &whole);
    }
    return or_errno(close(file));
}

static ssize_t posix_pread(struct dgraft_fs *fs, int file, void *bytes, size_t size, uint64_t offset)
{
    (void)fs;
    const ssize_t result = pread(file, bytes, size, (off_t)offset);
    return result < 0 ? -errno : result;
}

static ssize_t posix_pwritev(struct dgraft_fs *fs, int file, const struct iovec *pieces, int piece_count,
                             uint64_t offset)
{
    (void)fs;
    const ssize_t result = pwritev(file, pieces, piece_count, (off_t)offset);
    return result < 0 ? -errno : result;
}

static int posix_sync(struct dgraft_fs *fs, int file)
{
    (void)fs;
    return or_errno(fdatasync(file));
}

static int posix_truncate(struct dgraft_fs *fs, int file, uint64_t size)
{
    (void)fs;
    return or_errno(ftruncate(file, (off_t)size));
}

static int64_t posix_size(struct dgraft_fs *fs, int file)
{
    struct stat facts;
    (void)fs;
    if (fstat(file, &facts) < 0) {
        return -errno;
    }
    return facts.st_size;
}

static int64_t posix_free_bytes(struct dgraft_fs *fs, int file)
{
    struct statvfs facts;
    int64_t bytes;
    (void)fs;
    if (fstatvfs(file, &facts) < 0) {
        return -errno;
    }
    /* A file system without a limit has no blocks. */
    return facts.f_blocks == 0 || __builtin_mul_overflow(facts.f_bavail, facts.f_frsize, &bytes) ? INT64_MAX : bytes;
}

static int64_t posix_volume_bytes(struct dgraft_fs *fs, int file)
{
    struct statvfs facts;
    (void)fs;
    if (fstatvfs(file, &facts) < 0) {
        return -errno;
    }
    const uint64_t bytes = dgraft_volume_bytes_of(&facts);
    return bytes == 0 || bytes > INT64_MAX ? INT64_MAX : (int64_t)bytes;
}

static int posix_describe(struct dgraft_fs *fs, const char *path, struct dgraft_fs_stat *facts)
{
    struct stat found;
    (void)fs;
    if (lstat(path, &found) < 0) {
        return -errno;
    }
    facts->allocated_bytes = (uint64_t)found.st_blocks * 512;
    facts->modified_wall_ns = (uint64_t)found.st_mtim.tv_sec * 1000000000 + (uint64_t)found.st_mtim.tv_nsec;
    return 0;
}

/* Other file systems accept O_DIRECT, too, but copy the bytes anyway, or treat them differently from cached ones. */
static bool gains_by_direct_access(int file)
{
    struct statfs facts;
    return fstatfs(file, &facts) == 0 && (facts.f_type == EXT4_SUPER_MAGIC || facts.f_type == XFS_SUPER_MAGIC);
}

static int posix_set_access(struct dgraft_fs *fs, int file, enum dgraft_fs_access access)
{
    (void)fs;
    if (access == DGRAFT_FS_DIRECT && !gains_by_direct_access(file)) {
        return -EOPNOTSUPP;
    }
    const int flags = fcntl(file, F_GETFL);
    return or_errno(
        flags < 0 ? flags : fcntl(file, F_SETFL, access == DGRAFT_FS_DIRECT ? flags | O_DIRECT : flags & ~O_DIRECT));
}

static int posix_allocate(struct dgraft_fs *fs, int file, uint64_t size)
{
    (void)fs;
    const int error = dgraft_allocation_check(file);
    return error != 0 ? -error : or_errno(fallocate(file, 0, 0, (off_t)size));
}

/* Asks only for the link count. fstat also reads the timestamps. From Linux 6.13 on, the next write to this file then
 * records a fine-grained one, and so do writes to other files. Without a journal, their syncs must write the inode. */
static int posix_deleted(struct dgraft_fs *fs, int file)
{
    struct stat facts;
    (void)fs;
#ifdef STATX_NLINK /* musl has it from 1.2.5 on */
    struct statx names;
    if (statx(file, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_NLINK, &names) == 0 &&
        (names.stx_mask & STATX_NLINK) != 0) {
        return names.stx_nlink == 0;
    }
#endif
    return fstat(file, &facts) == 0 && facts.st_nlink == 0; /* a sandbox may forbid statx */
}

/* The kernel grants a write lease only on a file that nobody else has open. Somebody who opens the file before the
 * lease ends waits that long, and this process gets a signal: one that is ignored unless the program handles it. */
static int posix_unshared(struct dgraft_fs *fs, int file)
{
    struct stat facts;
    (void)fs;
    if (fstat(file, &facts) < 0 || facts.st_nlink > 1 || fcntl(file, F_SETSIG, SIGURG) < 0 ||
        fcntl(file, F_SETLEASE, F_WRLCK) < 0) {
        return 0;
    }
    return fcntl(file, F_SETLEASE, F_UNLCK) == 0;
}

/* Takes a lock of the open file description. Like flock's, it ends with the last descriptor, and another descriptor of
 * the same process does not hold it. Unlike flock's, one can query it without taking it. */
static int posix_lock(struct dgraft_fs *fs, int file)
{
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    (void)fs;
    if (fcntl(file, F_OFD_SETLK, &whole) == 0) {
        dgraft_lock_files_add(file);
        return 0;
    }
    return errno == EACCES ? -EWOULDBLOCK : -errno;
}

static int posix_locked(struct dgraft_fs *fs, int file)
{
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    (void)fs;
    if (fcntl(file, F_OFD_GETLK, &whole) < 0) {
        return -errno;
    }
    return whole.l_type != F_UNLCK;
}

static int posix_still_locked(struct dgraft_fs *fs, int file)
{
    const struct timespec pause = {.tv_nsec = 5 * 1000 * 1000};
    int locked = posix_locked(fs, file);
    for (int tries = 0; locked == 1 && tries < 200 && !dgraft_lock_files_has(file); tries++) {
        (void)nanosleep(&pause, NULL);
        locked = posix_locked(fs, file);
    }
    return locked;
}

static int posix_rename(struct dgraft_fs *fs, const char *from, const char *to)
{
    (void)fs;
    const int from_directory = find_held(&from);
    const int to_directory = find_held(&to);
    return or_errno(renameat(from_directory, from, to_directory, to));
}

static int posix_unlink(struct dgraft_fs *fs, const char *path)
{
    (void)fs;
    const int directory = find_held(&path);
    return or_errno(unlinkat(directory, path, 0));
}

/* A node's directory is owned by the user who creates it. Folders inside one get that directory's owner. */
static int posix_make_directory(struct dgraft_fs *fs, const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *name = path;
    (void)fs;
    const int directory = find_held(&name);
    const int made = or_errno(mkdirat(directory, name, 0750));
    if (made == 0 && slash != NULL &&
        (strcmp(slash + 1, DGRAFT_KEPT_FOLDER) == 0 || strcmp(slash + 1, DGRAFT_RESTORE_FOLDER) == 0)) {
        const int folder = pass_to_owner(path, open_above(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW));
        if (folder >= 0) {
            (void)close(folder);
        }
    }
    return made;
}

static int posix_sync_directory(struct dgraft_fs *fs, const char *path)
{
    (void)fs;
    const int held = find_held(&path);
    if (held >= 0 && strcmp(path, ".") == 0) {
        return or_errno(fsync(held)); /* needs no other descriptor, which a busy program may lack */
    }

    const int file = openat(held, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (file < 0) {
        return -errno;
    }

    const int result = or_errno(fsync(file));
    (void)close(file);
    return result;
}

static int posix_list(struct dgraft_fs *fs, const char *path, int (*found)(void *context, const char *name),
                      void *context)
{
    (void)fs;
    const int held = find_held(&path);
    const int file = openat(held, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *directory = file < 0 ? NULL : fdopendir(file);
    if (directory == NULL) {
        const int error = -errno;
        if (file >= 0) {
            (void)close(file);
        }
        return error;
    }

    int result = 0;
    while (result == 0) {
        errno = 0;
        const struct dirent *entry = readdir(directory);
        if (entry == NULL) {
            result = -errno;
            break;
        }
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0) {
            result = found(context, entry->d_name);
        }
    }

    (void)closedir(directory);
    return result;
}

static const struct dgraft_fs_ops posix_ops = {
    .open = posix_open,
    .close = posix_close_file,
    .pread = posix_pread,
    .pwritev = posix_pwritev,
    .sync = posix_sync,
    .truncate = posix_truncate,
    .size = posix_size,
    .lock = posix_lock,
    .locked = posix_locked,
    .rename = posix_rename,
    .unlink = posix_unlink,
    .make_directory = posix_make_directory,
    .sync_directory = posix_sync_directory,
    .list = posix_list,
    .hold = posix_hold,
    .deleted = posix_deleted,
    .unshared = posix_unshared,
    .still_locked = posix_still_locked,
    .free_bytes = posix_free_bytes,
    .volume_bytes = posix_volume_bytes,
    .set_access = posix_set_access,
    .describe = posix_describe,
    .allocate = posix_allocate,
};

struct dgraft_fs *dgraft_fs_posix(void)
{
    static struct dgraft_fs posix = {&posix_ops};
    return &posix;
}
