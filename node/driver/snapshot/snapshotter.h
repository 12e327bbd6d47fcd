/* The driver's snapshots. Their files are written in parallel to the log, in jobs. A turn plans a job, another thread
 * does it (or whichever calls dgraft_driver_file_work), and a later turn takes the result.
 *
 *   made here      begin -> write ... -> seal -> check ... -> publish -> the core hears SNAPSHOT
 *   for a backup   begin -> write ... -> seal -> check ... -> the backup opens the file -> discard
 *   a leader's     write chunk ... -> recheck ... -> load ... -> take -> the core hears SNAPSHOT_RECEIVED
 *
 * Between two writes the state machine fills the buffer again; after each load it receives the bytes that were read.
 * With SNAPSHOT_CALLS_LIKE_APPLY, begin and all writes but the last happen inside `snapshot` (snapshotter_save.c).
 *
 *   compaction     forget (memory) -> drop ... (files) -> history ... (kept segments)
 *   verify         the newest snapshot is read again, because a peer refused it or a read failed; if it is damaged,
 *                  another one replaces it
 *   scrub          now and then, if there is nothing else to do */
#ifndef DGRAFT_NODE_SNAPSHOTTER_H
#define DGRAFT_NODE_SNAPSHOTTER_H

#include "applier.h"
#include "driver_backup.h"
#include "kept_segments.h"
#include "marker_files.h"

/* How many parts of a leader's snapshot may wait to be stored: the core requests four. */
#define SNAPSHOT_QUEUE_MAX 8u

/* How much of this node's snapshot one job writes and syncs. */
#define SNAPSHOT_SLICE_BYTES (1024u * 1024)

/* How long the state machine should write or read pieces of a snapshot in one go. Commands wait meanwhile. */
#define SNAPSHOT_PIECES_NS UINT64_C(4000000)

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
    FILE_DISCARD,
    FILE_WRITE_CHUNK,
    FILE_RECHECK,
    FILE_LOAD,
    FILE_TAKE,
    FILE_DROP,
    FILE_HISTORY,
    FILE_VERIFY,
    FILE_SCRUB,
    FILE_CACHE,   /* stores the sessions for the next start */
    FILE_SUSPECT, /* stores which snapshots are suspect */
    FILE_MARK     /* stores a fingerprint that was learned after a leader's snapshot */
};

/* A part of a leader's snapshot, in the datagram that brought it. */
struct queued_chunk {
    struct dgraft_snapshot snapshot;
    uint64_t offset;
    const uint8_t *bytes;
    uint32_t size;
    struct dgraft_buffer *buffer; /* one reference */
};

/* The job that is planned, under way or done. */
struct snapshot_job {
    _Atomic int state; /* enum file_state */
    enum file_job kind;
    enum dgraft_status status;
    bool done;
    struct dgraft_why why;
    struct snapshot_extras aside; /* FILE_PUBLISH and FILE_TAKE: to store beside the snapshot; all zero: it has them */
    uint64_t fingerprint;         /* the cluster's, to store as well: the log loses its entry; 0: unknown */
    uint64_t members_sum;         /* of the snapshot, for quick_start.h; 0: not needed */
    struct suspect_snapshots suspects; /* FILE_SUSPECT */
    bool sets_aside;                   /* FILE_PUBLISH: the older snapshot is to be kept, */
    const char *set_aside_as;          /* and has got this name; NULL: it has not */
    _Atomic dgraft_time_ns since_ns; /* when it, or a write from within `snapshot`, began; 0: the disk is not awaited */
};

enum quarantine_stage {
    QUARANTINE_NONE = 0,
    QUARANTINE_KEEPS,  /* the state is wrong, and no snapshot is made */
    QUARANTINE_YIELDS, /* one may be made, and the kept one is then set aside */
    QUARANTINE_SAVES   /* that is done */
};

struct snapshot_quarantine {
    enum quarantine_stage stage;
    struct suspect_snapshots suspects;
    struct suspect_snapshots marked; /* as last given to the marker file */
    dgraft_time_ns look_at_ns;
};

/* This node's next snapshot. */
struct snapshot_making {
    enum file_job next;                 /* FILE_NONE: none is being made */
    struct dgraft_snapshot_writer made; /* bytes to write next */
    void *saving;                       /* the state machine's, while it has more to write; otherwise NULL */
    struct dgraft_snapshot snapshot;    /* its size and digest are set when it is sealed */
    bool for_backup;                    /* it will not be published, so it changes nothing in the directory */
    uint64_t members_sum;
    dgraft_time_ns begun_ns;
    uint64_t written;
    size_t made_written; /* of `made` */
    dgraft_time_ns ask_at_ns;
    dgraft_time_ns ask_after_ns; /* the last wait; 0: the state machine had something to write */
    dgraft_index tried;          /* position of the newest snapshot that was begun */
    bool replace; /* the newest snapshot is damaged: another one must replace it, even at the same position */
    dgraft_time_ns replace_at_ns; /* not before this time */
    struct snapshot_extras aside; /* those that it has no place for */
    dgraft_time_ns room_until_ns; /* it waits for room in the session table until then; 0: it does not wait */
    atomic_bool stopped;          /* see dgraft_driver_stop_saving */

    /* A requested snapshot waits for followers that are being sent the newest one. */
    bool wanted;
    dgraft_time_ns wanted_at_ns;
    uint64_t progress;             /* the most that they had stored of it */
    dgraft_time_ns progress_at_ns; /* since when */
};

/* A chunk that arrived before its predecessor. */
struct early_chunk {
    struct dgraft_message message;
    struct log_records records; /* buffer NULL: this place is free */
};

/* A leader has one more than this in flight. */
#define SNAPSHOT_EARLY_MAX 3u

/* A snapshot from another member. */
struct snapshot_receiving {
    struct queued_chunk queue[SNAPSHOT_QUEUE_MAX]; /* ring: first, count */
    uint32_t queue_first;
    uint32_t queue_count;
    struct dgraft_snapshot storing; /* of the newest chunk that was queued, */
    uint64_t next_offset;           /* and where that chunk ends */
    struct early_chunk early[SNAPSHOT_EARLY_MAX];
    struct dgraft_extras extras; /* the newest that came with a chunk */
    uint64_t warned;             /* digest of the last one for which a problem was logged */
    dgraft_index no_space_at;    /* the next index to apply when it did not fit on the disk; 0: it did */
    enum file_job next;          /* for one that is completely stored; FILE_NONE: none is */
    struct dgraft_snapshot snapshot;
    struct snapshot_loader loader;
    dgraft_time_ns load_at_ns; /* with `next` FILE_AWAIT: when to try again to load it */
    enum loader_step restored; /* how the state machine took it */
    bool restore_due;          /* it is installed, and the state machine takes it after the core's step */
};

struct snapshot_postponing {
    dgraft_time_ns until_ns;   /* the next snapshot is not postponed beyond this time */
    dgraft_time_ns look_at_ns; /* when to check the free space again; 0: no snapshot was postponed */
};

struct snapshot_scrub {
    dgraft_time_ns at_ns; /* earliest time for the next step */
    uint64_t found;
};

struct snapshot_history {
    struct dgraft_history known;
    bool is_stale;
    dgraft_time_ns looked_at_ns;
    dgraft_index durable;      /* the log's end at that time */
    struct kept_limits limits; /* for the job */
    struct kept_report report; /* from the job */
    enum kept_loss warned_of;
    dgraft_time_ns warned_at_ns;
};

struct snapshot_cache {
    dgraft_index index;                   /* of the newest one */
    struct dgraft_snapshot_writer writer; /* its bytes, for the job */
};

enum backup_stage { BACKUP_FREE, BACKUP_CONFIRMING, BACKUP_PREPARING, BACKUP_READY, BACKUP_FAILED };

struct backup {
    enum backup_stage stage;
    enum backup_method method;
    struct snapshotter *snapshotter;
    uint64_t id;
    dgraft_time_ns asked_at_ns;
    struct dgraft_read read;
    dgraft_index index;     /* PREPARING: the entry that it must include; READY: its last one */
    uint64_t failed_before; /* stats.failed when the preparation began */
    int file;               /* READY, from the disk */
    uint64_t file_bytes;
    struct dgraft_why why; /* FAILED */
};

/* The backup from memory. */
struct backup_stream {
    void *saving; /* the state machine's, while it has more to write */
    struct dgraft_snapshot_writer buffer;
    uint64_t offset;                 /* of the buffer in the snapshot */
    void *hash;                      /* of all bytes so far */
    struct dgraft_snapshot snapshot; /* its size and digest are set after the last piece */
};

struct backups {
    struct backup items[BACKUPS_MAX];
    struct backup *streamed; /* the one that uses `stream`; NULL: none */
    struct backup_stream stream;
    bool need_file; /* one of them waits for a newer state than the snapshot has */
    uint64_t steps; /* counts the work for which a backup may wait */
    /* A file that the next FILE_DROP closes, because freeing its space may take long; -1: none. */
    atomic_int closing;
};

struct snapshotter {
    struct base *base;
    struct log *log;
    struct peers *peers;
    struct sender *sender;
    struct requests *requests;
    struct applier *applier;
    struct snapshot_job job;
    struct snapshot_making making;
    struct snapshot_receiving receiving;
    struct snapshot_postponing postponing;
    struct snapshot_quarantine quarantine;
    struct snapshot_scrub scrub;
    struct snapshot_history history;
    struct snapshot_cache cache;
    struct backups backups;
    struct snapshot_extras aside; /* those that the newest snapshot lacks; the mark beside it has them */
    struct bytes chunk;           /* for a part of the newest snapshot that is being sent */
    dgraft_node_set sent;         /* peers to which all of the newest snapshot was sent */
    uint64_t marked;              /* the fingerprint of the last FILE_MARK */
    bool unverified;              /* the newest snapshot must be checked */
    dgraft_time_ns verify_at_ns;  /* a start has not checked it, and that follows at this time; 0: it has */
    bool rebuild_verified;        /* it was checked for the next attempt to rebuild the state, or is being checked */
    struct dgraft_why unread;     /* why a loader could not read it */
    bool drop;                    /* there are files to remove */
    bool failed;                  /* the newest attempt to make a snapshot */
    struct dgraft_snapshots_stats stats;
};

/* snapshotter.c */

void dgraft_snapshotter_open(struct snapshotter *snapshotter, struct applier *applier);
/* Gives up the snapshots being made and received. No job may be under way. */
void dgraft_snapshotter_release(struct snapshotter *snapshotter);
/* The same, before the storage is opened again. */
void dgraft_snapshotter_reset(struct snapshotter *snapshotter);
void dgraft_snapshotter_close(struct snapshotter *snapshotter);
/* Takes the result of a job that is done. Returns an event if the core must be told. In any case
 * dgraft_snapshotter_end_job must follow, after that event is stepped. */
bool dgraft_snapshotter_take_result(struct snapshotter *snapshotter, struct dgraft_event *event);
/* Returns false if the state machine has refused a snapshot: then this node must stop. */
bool dgraft_snapshotter_end_job(struct snapshotter *snapshotter, struct dgraft_why *why);
/* Lets the log forget compacted entries, if no job uses them. */
void dgraft_snapshotter_compact(struct snapshotter *snapshotter);
/* Begins or continues a snapshot if that is due, and plans the next job. Returns false if a snapshot arrives that the
 * program cannot load: then this node must stop. */
bool dgraft_snapshotter_plan(struct snapshotter *snapshotter, struct dgraft_why *why);
dgraft_time_ns dgraft_snapshotter_wake_at(const struct snapshotter *snapshotter);

static inline enum file_state dgraft_snapshotter_job_state(const struct snapshotter *snapshotter)
{
    return (enum file_state)atomic_load_explicit(&snapshotter->job.state, memory_order_acquire);
}

/* Returns since when work on snapshot files has been waiting for the disk; UINT64_MAX: none is. */
static inline dgraft_time_ns dgraft_snapshotter_waits_since(const struct snapshotter *snapshotter)
{
    const dgraft_time_ns since_ns = atomic_load(&snapshotter->job.since_ns);
    return since_ns != 0 ? since_ns : UINT64_MAX;
}

/* snapshotter_quarantine.c */

/* Returns whether no snapshot is made, because the state is wrong. */
bool dgraft_quarantine_holds(const struct snapshotter *snapshotter);
/* Returns whether the newest snapshot may hold a wrong state. */
bool dgraft_quarantine_withholds(const struct snapshotter *snapshotter);

/* snapshotter_backup.c */

/* As the functions of driver_backup.h. */
enum dgraft_status dgraft_backups_begin(struct snapshotter *snapshotter, uint64_t id, enum backup_method method,
                                        struct dgraft_why *why);
enum dgraft_status dgraft_backups_read(struct snapshotter *snapshotter, uint64_t id, struct backup_piece *piece,
                                       struct dgraft_why *why);
int dgraft_backups_take_file(struct snapshotter *snapshotter, uint64_t id);
void dgraft_backups_end(struct snapshotter *snapshotter, uint64_t id);
/* Returns whether requests wait for the machine's `snapshot`, and that is writing bytes. The reader of a backup must
 * then be told, or it would take this node for stalled. */
bool dgraft_backups_save_advances(const struct snapshotter *snapshotter);

/* snapshotter_jobs.c */

/* As dgraft_driver_file_work. */
bool dgraft_snapshotter_do_job(struct snapshotter *snapshotter);

/* snapshotter_make.c */

/* Handles a newest snapshot that cannot be read or is damaged. */
void dgraft_snapshotter_replace(struct snapshotter *snapshotter, const struct dgraft_why *why);

/* snapshotter_send.c */

/* Sends a part of the newest snapshot. If the core meant an earlier one, or the snapshot cannot be read, the part
 * counts as lost. */
void dgraft_snapshotter_send_chunk(struct snapshotter *snapshotter, const struct dgraft_action_send *send);

/* snapshotter_receive.c */

/* Queues a part of a snapshot to be stored. It keeps a reference to the buffer. */
void dgraft_snapshotter_take_chunk(struct snapshotter *snapshotter, const struct dgraft_action_snapshot_store *store,
                                   const struct log_records *chunk);
void dgraft_snapshotter_install(struct snapshotter *snapshotter, const struct dgraft_action_install *install);

/* snapshotter_early.c */

/* Call it after a SNAPSHOT_CHUNK was stepped. If that has overtaken another one, it keeps a reference to the buffer. */
void dgraft_snapshotter_keep_early(struct snapshotter *snapshotter, const struct dgraft_message *message,
                                   const struct log_records *records);
/* Returns true and a kept chunk that the core would accept now. The reference to its buffer is transferred. */
bool dgraft_snapshotter_next_early(struct snapshotter *snapshotter, struct early_chunk *out);
void dgraft_snapshotter_drop_early(struct snapshotter *snapshotter);

/* snapshotter_load.c */

/* Restores the state machine from the stored snapshot, if there is one. */
enum dgraft_status dgraft_snapshotter_load_stored(struct snapshotter *snapshotter, const struct dgraft_found *found,
                                                  struct dgraft_why *why);

/* snapshotter_rebuild.c */

/* Once a turn, before entries are applied: replaces a state that the program has reported as lost, if that is due. */
void dgraft_snapshotter_rebuild(struct snapshotter *snapshotter);

/* snapshotter_extras.c */

/* Returns whether the newest snapshot lacks the removed members or the digest, and one that has them follows as soon as
 * this node has applied two more entries of its own. */
bool dgraft_extras_will_follow(const struct snapshotter *snapshotter);
/* Takes an EXTRAS frame. It counts only for the snapshot whose chunks the core accepts. */
void dgraft_extras_take(struct snapshotter *snapshotter, const struct dgraft_extras *extras);

#endif
