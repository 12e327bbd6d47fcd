/* Follows a cluster's committed log into an archive (docs/decisions, 38). It has three parts, which may run on
 * three threads, and share only the *tip*:
 *
 *   the follower   asks for the log, and writes pieces. It never waits for anything but its own small writes
 *   the upkeep     stores backups, and deletes folders, which may take hours
 *   the judge      asks what a restore would say
 *
 * The follower also asks for "now", which is a linearizable read, each second and before each piece. An answer is a
 * *confirmation*: once the archive has that entry, it holds every write that was confirmed before the question.
 *
 *   archiver.c           when pieces are written and folders begin, and the age
 *   archiver_requests.c  the requests to the cluster
 *   archive_backup.c     compares a backup with the log, and stores it
 *   archive_expiry.c     deletes old folders
 *   archive_verdict.c    the judge, and whether the archive is healthy */
#ifndef ARCHIVER_H
#define ARCHIVER_H

#include "archive_writer.h"
#include "node/client/client_engine.h"
#include "node/protocol/feed_protocol.h"

#include <pthread.h>

#define ARCHIVER_TEXT_BYTES (2 * DGRAFT_WHY_BYTES)

#define ARCHIVER_SERVERS_BYTES (16u + CLIENT_SERVERS_MAX * DGRAFT_ADDRESS_TEXT_BYTES)

#define ARCHIVER_KEEP_FOREVER (UINT64_MAX / 4)

/* The usual values of the options that only tests change. */
#define ARCHIVER_IDLE_NS      (60 * NS_PER_S)
#define ARCHIVER_PIECE_BYTES  (UINT64_C(4) << 20)
#define ARCHIVER_FOLDER_BYTES (UINT64_C(1) << 30)
#define ARCHIVER_PAGE_BYTES   (256u * 1024)

struct archiver_options {
    const char *root;                 /* these three are retained */
    const struct node_system *system; /* all times are those of its `driver_ns` */
    struct client_engine *client;     /* CLIENT_PERSISTENT; the owner makes its turns */
    dgraft_time_ns every_ns;
    dgraft_time_ns backup_every_ns;
    dgraft_time_ns keep_ns;
    bool is_keep_assumed;   /* it is only the default, and applies to no folder that is overdue at the start */
    dgraft_time_ns idle_ns; /* between two empty pieces */
    uint64_t piece_bytes;   /* so many records are written before their time */
    uint64_t folder_bytes;  /* a folder ends when its log exceeds this, and its backup */
    uint32_t page_bytes;    /* to ask for at first */
    struct dgraft_log_sink sink;
};

/* What the follower shows to other threads. */
struct archive_tip {
    struct archive_name folder; /* the newest that has been open; its time is 0 if none has */
    bool is_open;
    struct dgraft_identity identity;
    struct dgraft_log_point begin;
    dgraft_index last; /* that it has on the disk */
    bool is_complete;
    bool awaits_backup;    /* it is open, and may get one */
    uint64_t epoch;        /* rises when the folders are opened or ended, so that earlier verdicts do not count */
    uint64_t based_run_ns; /* when the open folder with a backup began, or 0 without one */
    enum archive_reserve reserve;
    uint64_t opened_run_ns;
    /* A folder of the directory in which the cluster was last admitted. No other directory is this archiver's. */
    struct archive_name admitted_in;
    uint64_t in_use_from_s; /* folders with this time in their name, or a later one, may get pieces */
    uint64_t backup_bytes;
    uint64_t run_offset_ns; /* 0: the archive has not been opened yet */

    dgraft_time_ns logged_at_ns; /* the log has every write that was confirmed before this time; 0: unknown */
    dgraft_time_ns fresh_at_ns;  /* the same, in a complete folder */
    dgraft_index fresh_index;    /* the last entry in a complete folder */
    uint64_t gaps;
    bool reaches_leader;
    bool cannot_write;
    bool is_refusing;                  /* another cluster answers */
    char problem[ARCHIVER_TEXT_BYTES]; /* empty: none */
};

/* What a restore of the newest state would say. */
struct archive_verdict {
    uint64_t epoch; /* of the tip; 0: there is no verdict */
    bool restores;
    struct dgraft_why why;
};

struct confirmation {
    dgraft_time_ns asked_at_ns; /* 0: no confirmation */
    dgraft_index index;
};

struct archiver_request {
    bool is_begun;
    dgraft_time_ns asked_at_ns;
    dgraft_time_ns next_at_ns;
    uint8_t payload[FEED_REQUEST_BYTES];
    struct client_request request;
};

/* The records that no piece has yet. A part of the next one may follow them. */
struct archiver_records {
    uint8_t *bytes;
    size_t capacity;
    size_t whole_bytes;
    size_t part_bytes;
    struct dgraft_log_point last; /* the cursor */
};

struct archiver {
    struct archiver_options options;
    dgraft_time_ns now_ns;
    struct archive_writer writer;
    bool is_open;
    dgraft_time_ns open_at_ns;
    bool lacks_room;           /* that is why the last write has failed */
    struct archive_name ended; /* the last folder that cannot be continued; that was reported */

    struct archiver_request for_present;
    dgraft_index cursor_at_ask; /* when that request began */
    struct archiver_request for_page;
    dgraft_time_ns remind_at_ns;
    uint32_t page_bytes;
    struct archiver_records records;

    uint64_t admitted; /* the fingerprint of a cluster that the archive may follow; 0: none is known */
    uint64_t lineage;  /* a disk id that shows what that one was restored from (lineage.h) */
    struct dgraft_log_point rival_since; /* where its first folder must begin, to show an overlap; all zero: anywhere */
    dgraft_time_ns admit_at_ns;          /* when to look again at one that was refused */
    uint64_t fingerprint;                /* these two are from the newest confirmation */
    struct feed_present present;
    struct confirmation newest;
    struct confirmation oldest; /* of those whose entry is not on the disk yet */

    dgraft_time_ns piece_at_ns;
    dgraft_time_ns written_at_ns; /* 0: no piece was, since the archive was opened or a folder began */
    dgraft_time_ns warned_at_ns;  /* 0: there is no problem */
    bool is_finishing;
    struct archive_tip own_tip;

    pthread_mutex_t lock; /* for the rest */
    struct archive_tip tip;
    struct archive_name backed_up; /* the folder that has got its backup last */
    uint64_t backup_bytes;
    struct dgraft_why backup_failure; /* since the last backup was stored; its code is OK if there was none */
    struct archive_name damaged;      /* the folder that the judge has found so */
    struct archive_verdict verdict;
    char servers[ARCHIVER_SERVERS_BYTES]; /* that the follower knows, as for --servers; empty until one has answered */
};

/* archiver.c */

void archiver_open(struct archiver *archiver, const struct archiver_options *options);
void archiver_close(struct archiver *archiver);

/* Does what is due. Call it after each turn of the client, and at *next_at_ns. Failures are logged, and tried again.
 * Returns OK, or LOCKED or CONFIG if the archiver must stop. */
DGRAFT_MUST_USE enum dgraft_status archiver_step(struct archiver *archiver, dgraft_time_ns *next_at_ns,
                                                 struct dgraft_why *why);

/* Lets the next steps fetch and write what is confirmed by now. `is_finishing` is false again when they have. */
void archiver_finish(struct archiver *archiver);

/* These two are for any thread. */
struct archive_tip archiver_tip(struct archiver *archiver);
__attribute__((format(printf, 3, 4))) void archiver_log(const struct archiver *archiver, enum dgraft_log_level level,
                                                        const char *format, ...);

/* archiver_requests.c, for archiver.c */

enum archiver_answer {
    ARCHIVER_NO_ANSWER,
    ARCHIVER_ANSWERED,
    ARCHIVER_GAP,   /* for these two, `why` has the cause */
    ARCHIVER_FAILED /* the request is repeated */
};

/* The first sets the newest confirmation, and the second adds records. */
enum archiver_answer archiver_take_present(struct archiver *archiver, char why[ARCHIVER_TEXT_BYTES]);
enum archiver_answer archiver_take_page(struct archiver *archiver, char why[ARCHIVER_TEXT_BYTES]);
/* Begins the requests that are due. Returns when the next one is. */
dgraft_time_ns archiver_ask(struct archiver *archiver);
void archiver_drop_request(struct archiver *archiver, struct archiver_request *request);

/* archive_backup.c */

struct archive_backup {
    char path[ARCHIVE_PATH_BYTES]; /* of its draft */
    struct dgraft_snapshot_header header;
    uint64_t log_time_ns;
    dgraft_time_ns fetched_at_ns;
};

enum archive_adoption {
    ARCHIVE_ADOPTED,
    ARCHIVE_NOT_YET, /* the log has not reached the backup: call again */
    ARCHIVE_REFUSED  /* fetch another backup */
};

/* Sets `path`, and removes the file that an earlier try has left there. */
void archive_backup_clear(struct archiver *archiver, struct archive_backup *backup);
/* Checks the draft, which the caller has filled with a backup from the cluster. */
bool archive_backup_check(struct archiver *archiver, struct archive_backup *backup, struct dgraft_why *why);
/* Stores that draft in the newest folder, if its log continues it. */
enum archive_adoption archive_backup_adopt(struct archiver *archiver, const struct archive_backup *backup,
                                           struct dgraft_why *why);

/* Notes why the newest folder has got no backup. The archive is not healthy until it has. */
void archive_backup_fail(struct archiver *archiver, const struct dgraft_why *why);

/* archive_expiry.c */

struct archive_expiry {
    uint64_t spared_s;         /* the time in the name of the newest folder that was reported as kept */
    dgraft_time_ns next_at_ns; /* when to call again, unless a folder begins or becomes complete before */
    uint64_t oldest_ns;        /* the log time of the oldest point that can be restored; 0: none */
};

/* Deletes the folders that `keep_ns` no longer needs, and logs why it cannot. *expiry is all zero at first. */
void archive_expire(struct archiver *archiver, struct archive_expiry *expiry);

/* archive_verdict.c */

/* What the judge keeps between its calls. It is all zero at first. */
struct archive_checks {
    uint64_t epoch; /* these two are of the tip that it has judged */
    uint64_t based_run_ns;
    dgraft_time_ns judge_at_ns;
    struct archive_name read; /* the folder that it has found intact */
    dgraft_time_ns read_at_ns;
};

/* Renews the verdict, if that is due. If an open folder is damaged, the follower ends it. */
void archive_judge(struct archiver *archiver, struct archive_checks *checks);

/* Reads a folder as a restore would. Returns OK; NOT_FOUND: it is damaged; or why it cannot be read. */
DGRAFT_MUST_USE enum dgraft_status archive_verify_folder(struct dgraft_fs *fs, const char *path,
                                                         struct dgraft_why *why);

struct archive_health {
    bool is_healthy;
    dgraft_time_ns age_ns;             /* of the state that a restore would give; UINT64_MAX: it would give none */
    char why[2 * ARCHIVER_TEXT_BYTES]; /* it is not healthy */
};

/* These two are for any thread. The second returns how old a healthy archive may be. */
struct archive_health archive_health_of(struct archiver *archiver);
dgraft_time_ns archive_age_max_ns(const struct archiver *archiver);

static inline dgraft_time_ns archiver_clock_ns(const struct archiver *archiver)
{
    return archiver->options.system->driver_ns(archiver->options.system->context);
}

#endif
