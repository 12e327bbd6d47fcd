/* The interface between storage and the operating system's files. Storage accesses the disk only through it, so the
 * same code runs on a simulated disk: with short reads and writes, EINTR, EIO, ENOSPC, torn writes and lost names.
 *
 * The functions behave as the system calls they are named after. They may read or write less than requested, and return
 * a negative errno after a failure. Storage repeats short reads and writes; an implementation need not. */
#ifndef DGRAFT_FS_H
#define DGRAFT_FS_H

#include <dgraft/types.h>

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

#ifdef __cplusplus
extern "C" {
#endif

/* How `open` of struct dgraft_fs_ops opens a file. */
enum dgraft_fs_open {
    DGRAFT_FS_READ = 1,  /* an existing file, for reading */
    DGRAFT_FS_WRITE = 2, /* an existing file, for reading and writing */
    DGRAFT_FS_CREATE = 3 /* a new file, for reading and writing; -EEXIST if it exists */
};

/* How an open file is read and written: see `set_access` of struct dgraft_fs_ops. */
enum dgraft_fs_access {
    DGRAFT_FS_CACHED = 1, /* through the page cache, as after `open` */
    DGRAFT_FS_DIRECT = 2  /* as with O_DIRECT: addresses, offsets and sizes are multiples of DGRAFT_FS_DIRECT_BYTES */
};

/* The alignment of addresses, offsets and sizes with DGRAFT_FS_DIRECT. */
#define DGRAFT_FS_DIRECT_BYTES 4096u

/* What `describe` of struct dgraft_fs_ops reports about a file. */
struct dgraft_fs_stat {
    uint64_t allocated_bytes;  /* disk space that the file occupies */
    uint64_t modified_wall_ns; /* when the file was last modified, since 1970 */
};

/* A file system. Each function in `ops` receives a pointer to this struct as its first argument. */
struct dgraft_fs {
    const struct dgraft_fs_ops *ops;
};

/* The functions of a file system. An open file is a number >= 0, and a path has the form "directory/name". Each
 * function returns a number >= 0, or a negative errno. */
struct dgraft_fs_ops {
    /* Opens a file and returns its number. Must not block, whatever the path leads to: a pipe, for example, is refused
     * with -ESPIPE. */
    int (*open)(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode);
    int (*close)(struct dgraft_fs *fs, int file);
    ssize_t (*pread)(struct dgraft_fs *fs, int file, void *bytes, size_t size, uint64_t offset);
    ssize_t (*pwritev)(struct dgraft_fs *fs, int file, const struct iovec *pieces, int piece_count, uint64_t offset);
    /* As fdatasync: makes a file's data durable, and the size that is needed to read the data. */
    int (*sync)(struct dgraft_fs *fs, int file);
    int (*truncate)(struct dgraft_fs *fs, int file, uint64_t size);
    int64_t (*size)(struct dgraft_fs *fs, int file);
    /* Takes an exclusive lock on a file that is open for writing, and holds it until the file is closed. Returns
     * -EWOULDBLOCK if the lock is held through another `open`, in this or another process. */
    int (*lock)(struct dgraft_fs *fs, int file);
    /* Returns 1 if a file's lock is held through another `open`, in this or another process, otherwise 0. Does not take
     * the lock. NULL: this cannot be determined. */
    int (*locked)(struct dgraft_fs *fs, int file);
    int (*rename)(struct dgraft_fs *fs, const char *from, const char *to);
    int (*unlink)(struct dgraft_fs *fs, const char *path);
    int (*make_directory)(struct dgraft_fs *fs, const char *path);
    /* Makes the names in a directory durable, as fsync of the directory does. */
    int (*sync_directory)(struct dgraft_fs *fs, const char *path);
    /* Calls found() for each name in a directory except "." and "..". If found() does not return 0, stops and returns
     * its result. */
    int (*list)(struct dgraft_fs *fs, const char *path, int (*found)(void *context, const char *name), void *context);
    /* Opens the directory at `path`, and returns it as a file. Writes to `held` a path that leads to this directory
     * until that file is closed, even if the directory is renamed, another one takes its name, or the program changes
     * its working directory. NULL: storage uses paths as they are. Storage also ignores the `hold` of dgraft_fs_posix
     * in a copy that replaces `open`, `rename`, `unlink`, `make_directory`, `sync_directory` or `list`. */
    int (*hold)(struct dgraft_fs *fs, const char *path, char *held, size_t held_bytes);
    /* Returns 1 if an open file no longer has a name, because it was deleted. NULL: this cannot be determined. */
    int (*deleted)(struct dgraft_fs *fs, int file);
    /* Returns 1 if an open file has at most one name and is not open anywhere else, so that storage can reuse it
     * without disturbing a reader. NULL: this cannot be determined, and files are never reused. */
    int (*unshared)(struct dgraft_fs *fs, int file);
    /* As `locked`, but waits up to a second for the lock to become free: a process that was killed keeps its locks
     * until the system has freed its memory. Does not wait for a lock of this process. NULL: storage calls `locked`
     * instead. */
    int (*still_locked)(struct dgraft_fs *fs, int file);
    /* Returns how many more bytes fit on the file system of an open file. NULL, or a failure: the free space is
     * unknown. A node then treats disk space as neither short nor plentiful, and postpones no snapshot. */
    int64_t (*free_bytes)(struct dgraft_fs *fs, int file);
    /* Sets how an open file is read and written. Fails if direct access is unsupported or gains nothing. If a direct
     * read or write fails with -EINVAL, storage repeats it through the cache. NULL: all access is cached. Storage also
     * ignores the `set_access` of dgraft_fs_posix in a copy that replaces `open`, `pread` or `pwritev`. */
    int (*set_access)(struct dgraft_fs *fs, int file, enum dgraft_fs_access access);
    /* As lstat: fills in *facts for the file at `path`. If this function is set, any thread that asks for metrics calls
     * `describe`, `list` and `free_bytes`. NULL: the metrics omit disk space and the age of snapshots. */
    int (*describe)(struct dgraft_fs *fs, const char *path, struct dgraft_fs_stat *facts);
    /* Extends an empty file to `size` zeros, and reserves their disk space without writing them. NULL, or a failure:
     * storage writes the zeros. Storage also ignores the `allocate` of dgraft_fs_posix in a copy that replaces `open`,
     * `pread` or `pwritev`. */
    int (*allocate)(struct dgraft_fs *fs, int file, uint64_t size);
    /* Returns the size of an open file's file system: what `free_bytes` would return if the file system were empty.
     * NULL: a node assumes the most disk space that it has had since its start. Storage also ignores the `volume_bytes`
     * of dgraft_fs_posix in a copy that replaces `free_bytes`. */
    int64_t (*volume_bytes)(struct dgraft_fs *fs, int file);
};

/* Returns the operating system's file system: one static object without state, which must not be freed. */
struct dgraft_fs *dgraft_fs_posix(void);

#ifdef __cplusplus
}
#endif
#endif
