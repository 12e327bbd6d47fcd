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

enum dgraft_fs_open {
    DGRAFT_FS_READ = 1,  /* an existing file, for reading */
    DGRAFT_FS_WRITE = 2, /* an existing file, for reading and writing */
    DGRAFT_FS_CREATE = 3 /* a new file, for reading and writing; -EEXIST if it exists */
};

enum dgraft_fs_access {
    DGRAFT_FS_CACHED = 1, /* through the page cache, as after `open` */
    DGRAFT_FS_DIRECT = 2  /* as with O_DIRECT: addresses, offsets and sizes are multiples of DGRAFT_FS_DIRECT_BYTES */
};

#define DGRAFT_FS_DIRECT_BYTES 4096u

struct dgraft_fs_stat {
    uint64_t allocated_bytes;
    uint64_t modified_wall_ns;
};

struct dgraft_fs {
    const struct dgraft_fs_ops *ops;
};

/* A file is a number >= 0. Paths are "directory/name". All functions return 0 or a count, or a negative errno. */
struct dgraft_fs_ops {
    /* Must not wait, whatever the path leads to: a pipe, for example, is refused with -ESPIPE. */
    int (*open)(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode);
    int (*close)(struct dgraft_fs *fs, int file);
    ssize_t (*pread)(struct dgraft_fs *fs, int file, void *bytes, size_t size, uint64_t offset);
    ssize_t (*pwritev)(struct dgraft_fs *fs, int file, const struct iovec *pieces, int piece_count, uint64_t offset);
    int (*sync)(struct dgraft_fs *fs, int file); /* as fdatasync: data, and the size needed to read it */
    int (*truncate)(struct dgraft_fs *fs, int file, uint64_t size);
    int64_t (*size)(struct dgraft_fs *fs, int file);
    /* Takes an exclusive lock, which is held until the file is closed. The file is open for writing. -EWOULDBLOCK if
     * another process holds the lock. */
    int (*lock)(struct dgraft_fs *fs, int file);
    /* Returns 1 if another process holds the lock, otherwise 0, without taking it. NULL: this cannot be determined. */
    int (*locked)(struct dgraft_fs *fs, int file);
    int (*rename)(struct dgraft_fs *fs, const char *from, const char *to);
    int (*unlink)(struct dgraft_fs *fs, const char *path);
    int (*make_directory)(struct dgraft_fs *fs, const char *path);
    int (*sync_directory)(struct dgraft_fs *fs, const char *path);
    /* Calls found() for each name except "." and "..". If found() does not return 0, stops and returns its result. */
    int (*list)(struct dgraft_fs *fs, const char *path, int (*found)(void *context, const char *name), void *context);
    /* Writes a path that leads to this directory until the returned file is closed, even if the directory is renamed,
     * another one takes its name, or the program changes its working directory. NULL: paths are used as they are, also
     * if a copy of the system's functions has another one that takes a path. */
    int (*hold)(struct dgraft_fs *fs, const char *path, char *held, size_t held_bytes);
    /* Returns 1 if an open file no longer has a name, because somebody deleted it. NULL: this cannot be determined. */
    int (*deleted)(struct dgraft_fs *fs, int file);
    /* Returns 1 if an open file has at most one name and nobody else has it open, so that nobody can notice when it is
     * used for something else. NULL: this cannot be determined, and files are never used again. */
    int (*unshared)(struct dgraft_fs *fs, int file);
    /* As `locked`, but waits up to a second until the lock is free: a process that was killed keeps its locks until the
     * system has freed its memory. Does not wait for a lock of this process. NULL: `locked` is called. */
    int (*still_locked)(struct dgraft_fs *fs, int file);
    /* Returns how many more bytes fit on the file system of an open file. NULL, or a failure: the space is unknown.
     * A node then takes it to be neither short nor plentiful, and postpones no snapshot. */
    int64_t (*free_bytes)(struct dgraft_fs *fs, int file);
    /* Sets how an open file is read and written; fails if direct access is unsupported or gains nothing. If a direct
     * read or write fails with -EINVAL, storage repeats it through the cache. NULL: all access is cached. The same
     * holds for a copy of the system's functions that replaces `open`, `pread` or `pwritev`. */
    int (*set_access)(struct dgraft_fs *fs, int file, enum dgraft_fs_access access);
    /* As lstat. If it is set, any thread that asks for metrics calls it, `list` and `free_bytes`. NULL: the metrics say
     * nothing about disk space and the age of snapshots. */
    int (*describe)(struct dgraft_fs *fs, const char *path, struct dgraft_fs_stat *facts);
    /* Extends an empty file to `size` zeros, and reserves their space without writing them. NULL, or a failure: they are
     * written. As with `set_access`, the system's function is not used beside another `open`, `pread` or `pwritev`. */
    int (*allocate)(struct dgraft_fs *fs, int file, uint64_t size);
    /* Returns the size of an open file's file system: what `free_bytes` would return if it were empty. NULL, or the
     * system's function beside another `free_bytes`: a node assumes the most space that it has had since its start. */
    int64_t (*volume_bytes)(struct dgraft_fs *fs, int file);
};

/* Returns the operating system's files: one static object without state, which must not be freed. */
struct dgraft_fs *dgraft_fs_posix(void);

#ifdef __cplusplus
}
#endif
#endif
