/* Fakes of the calls for files, on the disk of the running process's member. A descriptor is a handle of that disk.
 *
 * This file adds the accounting of space: a block takes space once it is written or allocated, so a write into a hole
 * can fail, and a deleted file keeps its space while it is open. */
#include "sqlsim.h"
#include "storage/names/file_names.h"
#include "wire/posix/allocation.h"
#include "wire/posix/draft_file.h"
#include "wire/posix/min_max.h"
#include "wire/posix/write_all.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define FIRST_DESCRIPTOR 3
#define BLOCK_BYTES      4096u
#define BLOCKS_MAX       32768u /* of a file */
#define INODES_MAX       64

/* Calls a function of the disk. */
#define DISK(function, ...) own_disk()->fs.ops->function(&own_disk()->fs, __VA_ARGS__)

static struct space {
    uint64_t blocks;
    uint8_t allocated[BLOCKS_MAX];
} spaces[SQLSIM_MEMBERS_MAX][INODES_MAX];

static struct sim_disk *own_disk(void)
{
    return world.process->member->disk;
}

static int64_t set_errno(int64_t result)
{
    if (result < 0) {
        errno = (int)-result;
    }
    return result < 0 ? -1 : result;
}

static int inode_of(int file)
{
    const int handle = file - FIRST_DESCRIPTOR;
    if (handle < 0 || handle >= SIM_DISK_OPEN_MAX || !own_disk()->handles[handle].used) {
        sqlsim_fail("descriptor %d is not open", file);
    }
    if (own_disk()->handles[handle].inode >= INODES_MAX) {
        sqlsim_fail("there are too many files");
    }
    return own_disk()->handles[handle].inode;
}

static struct space *space_of(int file)
{
    return &spaces[world.process->member->id - 1][inode_of(file)];
}

uint64_t sqlsim_used_bytes(const struct sqlsim_member *member)
{
    const struct sim_disk *disk = member->disk;
    bool named[SIM_DISK_FIRST_SLOTS] = {false};
    uint64_t used = member->segments_end - member->log_begin / SQLSIM_SEGMENT_BYTES * SQLSIM_SEGMENT_BYTES +
                    member->snapshot.size + member->draft_bytes;

    for (int i = 0; i < 2 * INODES_MAX; i++) {
        if (disk->names[i].path[0] != '\0' && disk->names[i].now >= 0) {
            named[disk->names[i].now] = true;
        }
    }

    for (int i = 0; i < INODES_MAX; i++) {
        const bool exists = (named[i] || disk->inodes[i].handles > 0) && !disk->inodes[i].directory;
        used += exists ? spaces[member->id - 1][i].blocks * BLOCK_BYTES : 0;
    }
    return used;
}

uint64_t sqlsim_free_bytes(const struct sqlsim_member *member)
{
    if (member->limit_bytes == SQLSIM_NEVER) {
        return UINT64_C(1) << 40;
    }
    const uint64_t used = sqlsim_used_bytes(member);
    return dgraft_sub_or_zero(member->limit_bytes, used);
}

/* Returns how many of the bytes have space. */
static uint64_t allocate_range(int file, uint64_t offset, uint64_t size)
{
    struct space *space = space_of(file);
    uint64_t left = sqlsim_free_bytes(world.process->member) / BLOCK_BYTES;
    for (uint64_t at = offset; at < offset + size; at += BLOCK_BYTES - at % BLOCK_BYTES) {
        if (at / BLOCK_BYTES >= BLOCKS_MAX) {
            sqlsim_fail("a file is too large");
        }
        if (space->allocated[at / BLOCK_BYTES] == 0) {
            if (left-- == 0) {
                sqlsim_trace("the disk is full");
                return at - offset;
            }
            space->allocated[at / BLOCK_BYTES] = 1;
            space->blocks++;
        }
    }
    return size;
}

static void release_beyond(struct space *space, uint64_t size)
{
    for (uint64_t block = (size + BLOCK_BYTES - 1) / BLOCK_BYTES; block < BLOCKS_MAX && space->blocks > 0; block++) {
        space->blocks -= space->allocated[block];
        space->allocated[block] = 0;
    }
}

void sqlsim_cut_power(struct sqlsim_member *member)
{
    dgraft_sim_disk_power_on(member->disk);
    for (int i = 0; i < INODES_MAX; i++) {
        release_beyond(&spaces[member->id - 1][i], member->disk->inodes[i].now_size);
    }
}

/* Precedes each change. A fault that waits for this moment strikes meanwhile. */
static void take_time(enum sqlsim_moment moment, uint64_t most_ns)
{
    if (sqlsim_note_moment(moment) || most_ns > 0) {
        sqlsim_sleep(draw(1, most_ns + 1));
    } else {
        sqlsim_yield();
    }
}

FAKE(int, open, const char *path, int flags, ...)
{
    int handle = DISK(open, path, (flags & O_ACCMODE) == O_RDONLY ? DGRAFT_FS_READ : DGRAFT_FS_WRITE);
    if (handle >= 0 && (flags & O_EXCL) != 0) {
        (void)DISK(close, handle);
        handle = -EEXIST;
    } else if (handle == -ENOENT && (flags & O_CREAT) != 0) {
        handle = DISK(open, path, DGRAFT_FS_CREATE);
        flags |= O_TRUNC;
    }
    if (handle >= 0 && (flags & O_TRUNC) != 0) {
        (void)DISK(truncate, handle, 0);
        release_beyond(space_of(handle + FIRST_DESCRIPTOR), 0);
        take_time(SQLSIM_SYNCS, 50000);
    }
    return (int)set_errno(handle < 0 ? handle : handle + FIRST_DESCRIPTOR);
}

/* The disk remembers each deleted file until its directory is synced, which a file system also does by itself. */
FAKE(int, mkostemp, char *path, int flags)
{
    if (own_disk()->change_count > INODES_MAX / 2) {
        (void)DISK(sync_directory, SQLSIM_STUB ".dgraft");
    }
    (void)snprintf(path + strlen(path) - 6, 7, "%06u", (unsigned)draw(0, 999999));
    return fake_open(path, flags | O_RDWR | O_CREAT | O_EXCL);
}

FAKE(int, close, int file)
{
    return (int)set_errno(DISK(close, file - FIRST_DESCRIPTOR));
}

FAKE(ssize_t, pread, int file, void *bytes, size_t size, off_t offset)
{
    sqlsim_yield();
    return set_errno(DISK(pread, file - FIRST_DESCRIPTOR, bytes, size, (uint64_t)offset));
}

/* Only stub files are read like this, and in one piece. */
FAKE(ssize_t, read, int file, void *bytes, size_t size)
{
    return fake_pread(file, bytes, size, 0);
}

FAKE(bool, dgraft_write_all_at, int file, const void *bytes, size_t size, uint64_t offset)
{
    take_time(SQLSIM_WRITES, chance(10) ? 100000 : 0);
    const struct iovec piece = {(void *)(uintptr_t)bytes, allocate_range(file, offset, size)};
    const ssize_t written = piece.iov_len > 0 ? DISK(pwritev, file - FIRST_DESCRIPTOR, &piece, 1, offset) : 0;
    return set_errno(written >= 0 && piece.iov_len < size ? -ENOSPC : written) >= 0;
}

FAKE(off_t, lseek, int file, off_t offset, int whence)
{
    return whence == SEEK_END ? offset + DISK(size, file - FIRST_DESCRIPTOR) : set_errno(-EINVAL);
}

FAKE(int, ftruncate, int file, off_t size)
{
    take_time(SQLSIM_WRITES, 50000);
    struct sqlsim_member *member = world.process->member;
    release_beyond(space_of(file), (uint64_t)size);
    if (member->robbed) {
        member->limit_bytes = sqlsim_used_bytes(member);
    }
    return (int)set_errno(DISK(truncate, file - FIRST_DESCRIPTOR, (uint64_t)size));
}

FAKE(int, dgraft_allocation_check, int file)
{
    (void)file;
    return 0;
}

/* As with ext4, a failed call keeps what it has got. */
FAKE(int, fallocate, int file, int mode, off_t offset, off_t size)
{
    take_time(SQLSIM_WRITES, 50000);
    if ((mode & FALLOC_FL_ZERO_RANGE) != 0) { /* as with tmpfs */
        return (int)set_errno(-EOPNOTSUPP);
    }
    const int64_t end = offset + (int64_t)allocate_range(file, (uint64_t)offset, (uint64_t)size);
    if ((mode & FALLOC_FL_KEEP_SIZE) == 0 && end > offset && end > DISK(size, file - FIRST_DESCRIPTOR)) {
        (void)DISK(truncate, file - FIRST_DESCRIPTOR, (uint64_t)end);
    }
    return (int)set_errno(end < offset + size ? -ENOSPC : 0);
}

FAKE(int, posix_fallocate, int file, off_t offset, off_t size)
{
    return fake_fallocate(file, 0, offset, size) == 0 ? 0 : errno;
}

FAKE(int, fdatasync, int file)
{
    take_time(SQLSIM_SYNCS, 5 * NS_PER_MS);
    return (int)set_errno(DISK(sync, file - FIRST_DESCRIPTOR));
}

FAKE(int, fsync, int file)
{
    return fake_fdatasync(file);
}

static int sync_directory(struct dgraft_fs *fs, const char *path)
{
    (void)fs;
    take_time(SQLSIM_SYNCS, 5 * NS_PER_MS);
    return DISK(sync_directory, strstr(path, "/..") != NULL || path[0] == '\0' ? "/" : path);
}

/* Only the replica's directory is listed, and its log counts as one segment. */
static int list(struct dgraft_fs *fs, const char *path, int (*found)(void *context, const char *name), void *context)
{
    const uint64_t saved = world.process->member->snapshot.index;
    char name[NAME_MAX];
    (void)fs, (void)path;
    (void)snprintf(name, sizeof name, DGRAFT_SNAPSHOT_FORMAT, saved, UINT64_C(1));
    const int result = found(context, "log-0000000000000001");
    return result != 0 || saved == 0 ? result : found(context, name);
}

/* Only the snapshot is opened like this, and sqlsim_replica.c reads it from memory. */
static int open_snapshot(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode)
{
    (void)fs, (void)path, (void)mode;
    return 0;
}

static int close_snapshot(struct dgraft_fs *fs, int file)
{
    (void)fs, (void)file;
    return 0;
}

FAKE(struct dgraft_fs *, dgraft_fs_posix, void)
{
    static const struct dgraft_fs_ops operations = {
        .open = open_snapshot, .close = close_snapshot, .sync_directory = sync_directory, .list = list};
    static struct dgraft_fs fs = {&operations};
    return &fs;
}

FAKE(bool, dgraft_draft_sync_name, int file, const char *path)
{
    char directory[SIM_DISK_PATH_BYTES];
    (void)file;
    (void)snprintf(directory, sizeof directory, "%.*s", (int)(strrchr(path, '/') - path), path);
    return set_errno(sync_directory(NULL, directory)) == 0;
}

/* The simulated disk has no hard links. */
FAKE(int, link, const char *from, const char *to)
{
    (void)from, (void)to;
    return (int)set_errno(-EPERM);
}

FAKE(int, rename, const char *from, const char *to)
{
    take_time(SQLSIM_SYNCS, 50000);
    sqlsim_trace("renames %s to %s", from, to);
    return (int)set_errno(DISK(rename, from, to));
}

FAKE(enum draft_end, dgraft_draft_publish, int file, const char *draft, const char *target)
{
    return fake_fsync(file) != 0                        ? DRAFT_NOT_SYNCED
           : fake_rename(draft, target) != 0            ? DRAFT_NOT_RENAMED
           : !fake_dgraft_draft_sync_name(file, target) ? DRAFT_NOT_DURABLE
                                                        : DRAFT_PUBLISHED;
}

FAKE(int, unlink, const char *path)
{
    take_time(SQLSIM_SYNCS, 50000);
    const int result = DISK(unlink, path);
    if (result == 0) {
        sqlsim_trace("removes %s", path);
    }
    return (int)set_errno(result);
}

FAKE(int, mkdir, const char *path, mode_t mode)
{
    (void)mode;
    take_time(SQLSIM_SYNCS, 50000);
    return (int)set_errno(DISK(make_directory, path));
}

FAKE(int, mknod, const char *path, mode_t mode, dev_t device)
{
    (void)mode, (void)device;
    const int file = fake_open(path, O_CREAT | O_EXCL);
    return file >= 0 ? fake_close(file) : -1;
}

/* Only a key needs a link, and the members have none. */
FAKE(ssize_t, readlink, const char *path, char *target, size_t target_bytes)
{
    sqlsim_fail("readlink(%s, %p, %zu) is not simulated", path, (void *)target, target_bytes);
}

FAKE(int, symlink, const char *target, const char *path)
{
    sqlsim_fail("symlink(%s, %s) is not simulated", target, path);
}

int sqlsim_make_directory(const char *path)
{
    char state[PATH_MAX];
    (void)snprintf(state, sizeof state, "%s/" DGRAFT_STATE_FILE, path);
    if ((fake_mkdir(path, 0) != 0 && errno != EEXIST) || !fake_dgraft_draft_sync_name(-1, path)) {
        return errno;
    }
    const int error = fake_mknod(state, 0, 0) == 0 ? 0 : errno;
    return fake_dgraft_draft_sync_name(-1, state) ? error : errno;
}

FAKE(int, fstat, int file, struct stat *facts)
{
    const struct sim_inode *inode = &own_disk()->inodes[inode_of(file)];
    *facts = (struct stat){.st_ino = (ino_t)inode_of(file) + 1,
                           .st_mode = inode->directory ? S_IFDIR : S_IFREG,
                           .st_nlink = 1,
                           .st_size = (off_t)inode->now_size,
                           .st_blksize = BLOCK_BYTES,
                           .st_blocks = (blkcnt_t)(space_of(file)->blocks * (BLOCK_BYTES / 512))};
    return 0;
}

FAKE(int, stat, const char *path, struct stat *facts)
{
    const int file = fake_open(path, O_RDONLY);
    return file >= 0 && fake_fstat(file, facts) == 0 ? fake_close(file) : -1;
}

FAKE(int, access, const char *path, int mode)
{
    (void)mode;
    return fake_stat(path, &(struct stat){0});
}

FAKE(int, eaccess, const char *path, int mode)
{
    return fake_access(path, mode);
}

FAKE(int, chmod, const char *path, mode_t mode)
{
    return fake_access(path, (int)mode);
}

FAKE(int, fstatvfs, int file, struct statvfs *facts)
{
    const uint64_t blocks = sqlsim_free_bytes(world.process->member) / BLOCK_BYTES;
    (void)file;
    *facts = (struct statvfs){.f_bsize = BLOCK_BYTES,
                              .f_frsize = BLOCK_BYTES,
                              .f_blocks = blocks + sqlsim_used_bytes(world.process->member) / BLOCK_BYTES,
                              .f_bfree = blocks,
                              .f_bavail = blocks};
    return 0;
}

FAKE(int, flock, int file, int operation)
{
    (void)operation;
    return (int)set_errno(DISK(lock, file - FIRST_DESCRIPTOR));
}

FAKE(int, fcntl, int file, int command, ...)
{
    sqlsim_fail("fcntl(%d, %d) is not simulated", file, command);
}
