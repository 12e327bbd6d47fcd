/* The size of a directory's volume, and its inodes. Unlike the free space, the size does not change with the node's own
 * files. */
#ifndef DGRAFT_WIRE_VOLUME_SIZE_H
#define DGRAFT_WIRE_VOLUME_SIZE_H

#include <stdint.h>
#include <sys/statvfs.h>

/* Leaves out what is reserved for root. Returns 0 for a file system without a limit. */
static inline uint64_t dgraft_volume_bytes_of(const struct statvfs *facts)
{
    if (facts->f_blocks == 0) {
        return 0;
    }
    return (uint64_t)(facts->f_blocks - facts->f_bfree + facts->f_bavail) * facts->f_frsize;
}

/* Returns 0 if the size is unknown, or `directory` is NULL. */
static inline uint64_t dgraft_volume_bytes(const char *directory)
{
    struct statvfs facts;
    if (directory == NULL || statvfs(directory, &facts) != 0) {
        return 0;
    }
    return dgraft_volume_bytes_of(&facts);
}

struct volume_inodes {
    uint64_t total;
    uint64_t free;
};

/* Both numbers are UINT64_MAX if the volume has no limit, or `file` is not open. */
static inline struct volume_inodes dgraft_volume_inodes(int file)
{
    struct statvfs facts;
    if (file < 0 || fstatvfs(file, &facts) != 0 || facts.f_files == 0) {
        return (struct volume_inodes){UINT64_MAX, UINT64_MAX};
    }
    return (struct volume_inodes){facts.f_files, facts.f_favail};
}

#endif
