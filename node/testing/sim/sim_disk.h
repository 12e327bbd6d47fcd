/* A simulated disk behind storage's interface to files (dgraft/fs.h): a crash may lose or tear data that was not
 * synced.
 *
 * Each file has two contents: what readers see (the page cache), and what the disk holds. A sync copies changed blocks
 * to the disk; a power failure keeps a random subset of them. Names, renames and removals work in the same way: they
 * are durable only after their directory was synced. */
#ifndef SIM_DISK_H
#define SIM_DISK_H

#include "sim_fault_counts.h"
#include "sim_random.h"

#include <dgraft/fs.h>

#define SIM_DISK_FIRST_SLOTS 1024 /* beyond so many, `inodes` and `names` move */
#define SIM_DISK_OPEN_MAX    64
#define SIM_DISK_PATH_BYTES  112
#define SIM_DISK_NAMES_MAX   512 /* changes of names not yet synced */

/* How often an operation misbehaves, per million. */
struct sim_disk_rates {
    uint32_t short_read;
    uint32_t short_write;
    uint32_t eintr;
    uint32_t block_bytes;    /* unit that survives a crash completely or not at all: 512 or 4096 */
    uint32_t names_in_order; /* per million crashes: lost changes of names are the newest ones, not any */
};

/* Called after each successful sync, with the file's bytes and the range written since the last sync. */
typedef void sim_disk_synced(void *context, const char *path, const uint8_t *bytes, uint64_t size, uint64_t begin,
                             uint64_t end);

/* Called for each name that has become durable, with what the disk holds of its file. */
typedef void sim_disk_named(void *context, const char *path, const uint8_t *bytes, uint64_t size);

struct sim_inode {
    bool used;
    bool directory;
    bool locked;
    uint32_t handles;
    uint8_t *now;   /* what a reader sees */
    uint8_t *disk;  /* what the disk holds */
    uint8_t *dirty; /* one for each sector of 512 bytes */
    size_t capacity;
    uint64_t now_size;
    uint64_t disk_size;
    uint64_t dirty_begin; /* range written since the last sync; begin >= end: none */
    uint64_t dirty_end;
    uint64_t unsure_begin; /* the same, but a failed sync does not end it */
    uint64_t unsure_end;
    uint64_t synced_end; /* up to here it was written and synced at some time */
    bool sync_failed;
    bool is_marked; /* only during a walk over the names */
};

struct sim_name {
    char path[SIM_DISK_PATH_BYTES]; /* empty: free */
    int now;                        /* inode; -1 none */
    int disk;
    bool is_marked;
};

/* A change of names that is not durable, because its directory was not synced yet. */
struct sim_name_change {
    int path;
    int to;    /* a rename's target; -1 otherwise */
    int inode; /* what `path` (or `to`) names from now on; -1: nothing */
};

struct sim_handle {
    bool used;
    bool writes;
    bool locks;
    bool direct; /* transfers must be aligned */
    int inode;
    int name;
};

struct sim_disk {
    struct dgraft_fs fs; /* what storage is given */
    struct sim_random random;
    struct sim_disk_rates rates;
    uint64_t *counts;               /* SIM_FAULT_TOTAL of them */
    sim_disk_synced *synced;        /* optional */
    sim_disk_named *named;          /* optional: by a sync of the directory */
    void (*changed)(void *context); /* optional: after each write, truncation and rename */
    void *context;
    uint64_t free_bytes;         /* bytes by which files may still grow; UINT64_MAX: no bound */
    uint64_t volume_bytes;       /* `free_bytes` is what the files leave of this; 0: the owner sets it */
    uint64_t foreign_bytes;      /* what other programs take of that volume */
    uint64_t crash_in;           /* the power fails during this change from now on; 0: never */
    uint32_t torn_overwrites;    /* of a million writes over old data: the power fails when one sector is missing */
    uint32_t failing_syncs;      /* how many of the next syncs fail, and lose what they should have written */
    uint32_t sync_failures_seen; /* how many did, since its owner set it to 0 */
    uint32_t refused_opens;      /* of a million, for lack of descriptors; only while `free_bytes` has a bound */
    uint32_t full_seen;          /* writes and new files refused for lack of space, likewise */
    bool crashed;                /* every operation fails until dgraft_sim_disk_power_on */
    uint64_t operations;
    uint8_t recent[2 * DGRAFT_FS_DIRECT_BYTES]; /* the last bytes of the newest direct write */
    uint64_t recent_begin;                      /* their place in the file; begin == end: none */
    uint64_t recent_end;
    struct sim_inode *inodes;
    struct sim_name *names;
    int slots; /* of both arrays, so many have ever been used; the others are zero */
    int capacity;
    struct sim_name_change changes[SIM_DISK_NAMES_MAX];
    uint32_t change_count;
    struct sim_handle handles[SIM_DISK_OPEN_MAX];
};

/* Returns an empty disk without faults; NULL when there is no memory. counts is borrowed until close. */
struct sim_disk *dgraft_sim_disk_open(uint64_t seed, uint64_t *counts);
void dgraft_sim_disk_close(struct sim_disk *disk);

/* Returns a disk with the same contents, of which no file may be open; NULL when there is no memory. */
struct sim_disk *dgraft_sim_disk_copy(const struct sim_disk *disk);

/* Makes all that a reader sees durable, as if the files had been copied and synced. */
void dgraft_sim_disk_settle(struct sim_disk *disk);

/* Switches the power off: from now on every operation fails and changes nothing. */
void dgraft_sim_disk_power_off(struct sim_disk *disk);

/* Decides which unsynced data survived, closes all files and continues. */
void dgraft_sim_disk_power_on(struct sim_disk *disk);

/* Follows that: removes the files of directories whose own names have not survived. */
void dgraft_sim_disk_drop_orphans(struct sim_disk *disk);

/* For a replica's system: the `describe` of dgraft/fs.h, which a new disk lacks, and rmdir. */
int dgraft_sim_disk_describe(struct dgraft_fs *fs, const char *path, struct dgraft_fs_stat *facts);
int dgraft_sim_disk_remove_directory(struct dgraft_fs *fs, const char *path);

/* Returns the size of all files. */
uint64_t dgraft_sim_disk_used_bytes(const struct sim_disk *disk);
/* The same without those that are removed and closed, although a crash could bring them back. */
uint64_t dgraft_sim_disk_taken_bytes(const struct sim_disk *disk);

/* Visits each file that was written since its last good sync, with the range written. */
typedef void sim_disk_unsynced(void *context, const char *path, const uint8_t *bytes, uint64_t size, uint64_t begin,
                               uint64_t end);
void dgraft_sim_disk_each_unsynced(struct sim_disk *disk, sim_disk_unsynced *visit, void *context);

/* Visits each name that a crash leaves, with what the disk holds of its file. */
void dgraft_sim_disk_each_named(const struct sim_disk *disk, sim_disk_named *visit, void *context);

/* Flips a bit of a file, for readers and on the disk. Does nothing if there is no such file or offset. */
void dgraft_sim_disk_rot(struct sim_disk *disk, const char *path, uint64_t offset, uint32_t bit);

/* Returns the bytes that a reader of this file sees and their size; NULL when there is no such file. */
const uint8_t *dgraft_sim_disk_peek(const struct sim_disk *disk, const char *path, uint64_t *size);

/* Returns the offset up to which such a file was ever synced: later bytes may be the result of a crash. 0: no such
 * file. */
uint64_t dgraft_sim_disk_synced_end(const struct sim_disk *disk, const char *path);

/* Ends the process, but not the machine: closes all open files, and keeps the page cache. */
void dgraft_sim_disk_kill(struct sim_disk *disk);

#endif
