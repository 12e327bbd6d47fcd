/* Backups of this node's state, read in pieces. A backup is a snapshot's file. The driver keeps it for its reader,
 * whatever newer snapshots are made, until the reader ends it or is silent for BACKUP_SILENCE_NS.
 *
 *     dgraft_driver_backup_begin
 *     dgraft_driver_backup_read from BACKUP_HEADER_BYTES on, until the offset is `file_bytes`; BUSY: ask again soon
 *     dgraft_driver_backup_read of the header, at offset 0
 *     dgraft_driver_backup_end, also after an error
 *
 * These functions must not run beside a turn or a call of the state machine: call them in a callback other than
 * `apply`. A turn must follow. */
#ifndef DGRAFT_NODE_DRIVER_BACKUP_H
#define DGRAFT_NODE_DRIVER_BACKUP_H

#include "wire/posix/time_units.h"

#include <dgraft/driver.h>

#define BACKUP_SILENCE_NS   (30 * NS_PER_S)
#define BACKUP_HEADER_BYTES 4096u
#define BACKUPS_MAX         8u /* at once on one node */

/* The first two include every write that was confirmed before the backup began, and need a leader for that. */
enum backup_method {
    BACKUP_FROM_DISK = 1,   /* a snapshot is written to the disk first; it can be read in any order */
    BACKUP_FROM_MEMORY = 2, /* needs no disk space; a machine without a `stream` needs memory for a copy of its state */
    BACKUP_LAST_COPY = 3,   /* as FROM_MEMORY, of whatever a node that has stopped taking part had applied */
    BACKUP_EVEN_DIVERGED = 4 /* FROM_MEMORY or LAST_COPY, whichever applies, although the state has diverged */
};

struct backup_piece {
    uint64_t offset;
    uint8_t *bytes;
    size_t size; /* in: the most to read, which may be 0; out: how many were read, which may be fewer */
    /* The rest is set by the driver. */
    dgraft_index index;  /* the last entry in the backup; 0: it is being prepared */
    uint64_t file_bytes; /* 0: not known yet */
    uint64_t progress;   /* changes as long as the preparation advances */
};

/* Begins a backup, unless there is one with this id, which the caller draws at random. Returns OK; BUSY: too many
 * are under way; UNSUPPORTED: the state machine cannot save its state; MISUSE: LAST_COPY on a node that takes part. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_backup_begin(struct dgraft_driver *driver, uint64_t id,
                                                              enum backup_method method, struct dgraft_why *why);

/* Reads a piece. Returns OK; BUSY: not yet; NOT_LEADER: no leader has confirmed that this node is up to date, so begin
 * another backup; GONE: it is not kept any more; IO: this method fails on this node; MISUSE: a backup from memory was
 * not read in order; DAMAGED: the state has diverged. The loop waits while the disk is read, so ask for little. */
DGRAFT_MUST_USE enum dgraft_status dgraft_driver_backup_read(struct dgraft_driver *driver, uint64_t id,
                                                             struct backup_piece *piece, struct dgraft_why *why);

/* Ends a backup from the disk, for which a read has just returned OK. Its open file is transferred. */
int dgraft_driver_backup_take_file(struct dgraft_driver *driver, uint64_t id);

/* Releases a backup. An unknown id is ignored. */
void dgraft_driver_backup_end(struct dgraft_driver *driver, uint64_t id);

/* Returns the time of the current turn. */
dgraft_time_ns dgraft_driver_backup_clock(const struct dgraft_driver *driver);

#endif
