/* Complete reads and writes over a file system that may transfer less than requested, and counters of their cost.
 *
 * Storage makes all its calls of the file system here. Short reads and writes are continued. After EINTR a call is
 * repeated, but only a limited number of times: a system that always interrupts counts as failed. Results are 0, a
 * count or a negative errno. */
#ifndef DGRAFT_FULL_IO_H
#define DGRAFT_FULL_IO_H

#include <dgraft/fs.h>

#include <stdatomic.h>

/* The longest path that storage builds, with its terminating zero. */
#define DGRAFT_DISK_PATH_BYTES 1024u

/* A directory in a file system. One thread may read the counters while another does I/O. */
struct dgraft_disk {
    struct dgraft_fs *fs;
    const char *directory; /* retained by the owner; used in messages */
    const char *place;     /* the path that the file system uses: `directory`, or `held` */
    char held[32];
    int holder; /* the file that holds the directory; -1: it is found only by its name */
    _Atomic uint64_t system_calls;
    _Atomic uint64_t syncs;
    _Atomic uint64_t bytes_written;
};

void dgraft_disk_init(struct dgraft_disk *disk, struct dgraft_fs *fs, const char *directory);

/* From now on uses the directory that `path` leads to now, even if its name changes, until dgraft_disk_release. If the
 * file system does not support this, the directory is still found by its name. */
void dgraft_disk_hold(struct dgraft_disk *disk, const char *path);
void dgraft_disk_release(struct dgraft_disk *disk);

/* Writes "directory/name"; an empty name gives the directory itself. A path that is too long is cut off, so a caller
 * must check the length of a directory that comes from outside. */
void dgraft_disk_path(const struct dgraft_disk *disk, const char *name, char path[DGRAFT_DISK_PATH_BYTES]);

int dgraft_disk_open(struct dgraft_disk *disk, const char *name, enum dgraft_fs_open mode);
void dgraft_disk_close(struct dgraft_disk *disk, int file);
int64_t dgraft_disk_size(struct dgraft_disk *disk, int file);
int dgraft_disk_sync(struct dgraft_disk *disk, int file);
int dgraft_disk_sync_directory(struct dgraft_disk *disk);
int dgraft_disk_truncate(struct dgraft_disk *disk, int file, uint64_t size);
int dgraft_disk_lock(struct dgraft_disk *disk, int file);
int dgraft_disk_locked(struct dgraft_disk *disk, int file);
int dgraft_disk_still_locked(struct dgraft_disk *disk, int file);
/* Returns whether somebody deleted an open file: data written to it disappears when it is closed. */
bool dgraft_disk_deleted(struct dgraft_disk *disk, int file);
/* Returns whether an open file can be used for something else, because nobody else reads it. */
bool dgraft_disk_unshared(struct dgraft_disk *disk, int file);
/* Returns 0, or a negative errno if the file cannot be accessed in this way. */
int dgraft_disk_set_access(struct dgraft_disk *disk, int file, enum dgraft_fs_access access);
int dgraft_disk_unlink(struct dgraft_disk *disk, const char *name);
int dgraft_disk_rename(struct dgraft_disk *disk, const char *from, const char *to);
/* Calls found() for every name, possibly more than once. */
int dgraft_disk_list(struct dgraft_disk *disk, int (*found)(void *context, const char *name), void *context);

/* Creates the directory. Returns 0 or a negative errno. */
int dgraft_disk_make_directory(struct dgraft_disk *disk);

/* Reads until `size` bytes are read or the file ends. Returns how many, or a negative errno. */
int64_t dgraft_disk_read(struct dgraft_disk *disk, int file, void *bytes, size_t size, uint64_t offset);

/* Writes all of the pieces, and changes the array while doing so. Returns 0 or a negative errno. */
int dgraft_disk_write(struct dgraft_disk *disk, int file, struct iovec *pieces, size_t piece_count, uint64_t offset);

/* Returns a piece of `size` zeros, which must not be changed. */
#define DGRAFT_DISK_ZEROS_BYTES_MAX (68u * 1024)
struct iovec dgraft_disk_zeros(size_t size);

/* Writes zeros from offset `begin` to `end`. */
int dgraft_disk_zero(struct dgraft_disk *disk, int file, uint64_t begin, uint64_t end);
/* The same for an empty file, without writing them if that is possible. */
int dgraft_disk_allocate(struct dgraft_disk *disk, int file, uint64_t size);
bool dgraft_disk_can_allocate(const struct dgraft_disk *disk);

#endif
