/* The driver's snapshots. Their files are written in parallel to the log, in jobs. A turn plans a job, another thread
 * does it (or whichever calls dgraft_driver_file_work), and a later turn takes the result.
 *
 *   made here      begin -> write ... -> seal -> check ... -> publish -> the core hears SNAPSHOT
 *   a leader's     store ... -> recheck ... -> load ... -> take -> the core hears SNAPSHOT_RECEIVED
 *
 * Between two writes the state machine fills the buffer again; after each load it receives the bytes that were read.
 *
 *   compaction     forget (memory) -> drop ... (files)
 *   prove          the newest snapshot is read again, because a peer refused it or a read failed; if it is damaged,
 *                  another one replaces it
 *   scrub          now and then, if there is nothing else to do */
#ifndef DGRAFT_NODE_DRIVER_FILES_H
#define DGRAFT_NODE_DRIVER_FILES_H

#include "snapshot_loader.h"

#include <stdatomic.h>

/* How many parts of a leader's snapshot may wait to be stored: the core requests four. */
#define DRIVER_STORES_MAX 8u

/* How much of this node's snapshot one job writes and syncs. */
#define DRIVER_SLICE_BYTES (1024u * 1024)

/* How long the state machine should write or read pieces of a snapshot in one go. Commands wait meanwhile. */
#define DRIVER_PIECES_NS UINT64_C(4000000)

enum file_state {
    FILE_IDLE,
    FILE_READY, /* planned: dgraft_driver_file_work must be called */
    FILE_WORKING,
    FILE_DONE /* the next turn takes the result */
};

enum file_job {
    FILE_NONE,
    FILE_BEGIN,
    FILE_AWAIT, /* no job: the state machine paused, and is asked again at ask_at_ns */
    FILE_WRITE,
    FILE_SEAL,
    FILE_CHECK,
    FILE_PUBLISH,
    FILE_STORE,
    FILE_RECHECK,
    FILE_LOAD,
    FILE_TAKE,
    FILE_DROP,
    FILE_PROVE,
    FILE_SCRUB
};

/* A part of a leader's snapshot, in the datagram that brought it. */
struct file_store {
    struct dgraft_snapshot snapshot;
    uint64_t offset;
    const uint8_t *bytes;
    uint32_t size;
    struct dgraft_buffer *buffer; /* one reference */
};

struct driver_files {
    _Atomic int state;
    enum file_job job; /* planned or done, until its result is taken */
    enum dgraft_status status;
    bool done;
    struct dgraft_why why;

    struct file_store stores[DRIVER_STORES_MAX]; /* ring: first, count */
    uint32_t stores_first;
    uint32_t stores_count;
    uint64_t complained;     /* digest of the last leader's snapshot for which a problem was logged */
    dgraft_index no_room_at; /* the next index to apply when a leader's snapshot did not fit on the disk; 0: it did */

    enum file_job next;                 /* next job for the snapshot being made; FILE_NONE: none is */
    struct dgraft_snapshot_writer made; /* bytes to write next */
    void *saving;                       /* the state machine's, while it has more to write; otherwise NULL */
    struct dgraft_snapshot snapshot;    /* its size and digest are set when it is sealed */
    dgraft_time_ns begun_ns;            /* when this snapshot was begun */
    uint64_t written;
    size_t made_written; /* of `made` */
    dgraft_time_ns ask_at_ns;
    dgraft_time_ns ask_after_ns; /* the last wait; 0: the state machine had something to write */
    dgraft_index tried;          /* position of the newest snapshot that was begun */
    bool wanted;                 /* a snapshot was requested */
    bool renew;                  /* the newest snapshot is damaged: another one must replace it, even at the same
                                   position */
    dgraft_time_ns renew_at_ns;  /* not before this time */
    bool doubted;                /* the newest snapshot must be checked */
    dgraft_node_set sent;        /* peers to which all of it was sent */

    /* A requested snapshot waits for followers that are being sent the newest one. */
    dgraft_time_ns wanted_at_ns;
    uint64_t progress;             /* the most that they had stored of it */
    dgraft_time_ns progress_at_ns; /* since when */

    enum file_job next_received; /* next job for a leader's snapshot that is completely stored; FILE_NONE: none is */
    struct dgraft_snapshot received;
    struct snapshot_loader loader;
    dgraft_time_ns load_at_ns; /* with next_received FILE_AWAIT: when to try again to load it */
    enum loader_step restored; /* how the state machine took it */
    bool state_lost;           /* the state machine freed state for a snapshot that was not installed */

    dgraft_index forget; /* the log may lose entries up to here; 0: done */
    bool drop;           /* there are files to remove */

    struct dgraft_snapshots_stats stats;
    bool failed; /* the newest attempt to make a snapshot */
};

struct dgraft_driver;

/* Called before a part of the newest snapshot is sent. If a peer begins again after it received everything, it has
 * refused the snapshot, which is then checked. */
void dgraft_driver_watch_snapshot(struct dgraft_driver *driver, dgraft_node_set receivers, uint64_t offset,
                                  uint32_t bytes);
/* Handles a newest snapshot that cannot be read or is damaged. */
void dgraft_driver_renew_snapshot(struct dgraft_driver *driver, const struct dgraft_why *why);

#endif
