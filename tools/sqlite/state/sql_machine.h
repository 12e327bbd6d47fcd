/* The state machine that replica.h runs.
 *
 * A checkpoint is written with each save, after a load, after 64 MiB of commands, and at the end. So after a crash the
 * file is ahead of it, and is not a database until all commands that it has seen are applied again. The member knows that
 * they are once it has caught up with a majority. */
#ifndef SQL_MACHINE_H
#define SQL_MACHINE_H

#include "node/state/machine_footprint.h"
#include "sql_directory.h"
#include "sql_reserve.h"

#include <pthread.h>
#include <stdatomic.h>

#define SQL_PROGRAM "dgraft-sqlite"

#define SQL_BATCH_MAX   256u /* as `commit` in replica.h says */
#define SQL_ENTRY_BYTES 64u  /* about what the log adds to a command */

/* A commit of this member that is under way. When it is applied, its view moves to the new version, or is closed if that
 * is not possible. */
struct sql_awaited {
    unsigned member;
    uint64_t transaction;
    struct sql_view *view;
    bool committed;
};

struct sql_result {
    uint64_t index;
    bool accepted;
};

/* The newest commands, by their indexes. Only the replica's functions use it. */
struct sql_batch {
    uint64_t applied;
    uint64_t handed;            /* below `applied` while a batch is handed over again */
    uint64_t bookmarked;        /* the last one before the bookmark */
    uint64_t coming_file_bytes; /* after the commit whose parts are staged; 0: unknown */
    unsigned count;
    struct sql_result results[SQL_BATCH_MAX];
};

/* A save, a thread of their own and the end of a batch all write checkpoints, so these are numbered. */
struct sql_checkpoints {
    uint64_t log_bytes; /* since the last one of a batch. Only the replica's functions use the fields up to `lock` */
    bool has_none;
    bool has_parts;       /* the last one that was begun repeats staged parts, whose space the next one frees */
    bool is_replaced;     /* the state, since the last one */
    uint64_t failed_with; /* 1 + the disk's free bytes when the last one that was to free space failed; otherwise 0 */
    bool has_thread;
    pthread_t thread;
    uint64_t begun;
    pthread_mutex_t lock; /* is held while one is written */
    uint64_t written;
    atomic_int sync_error;
};

struct sql_machine {
    const char *directory;          /* retained */
    int held;                       /* that directory. Once its name leads elsewhere, no file is written by name */
    void (*changed)(void *context); /* is called with the lock, after each batch of commands; may be NULL */
    void *context;
    /* Is called with the first block of a saved state for which there is no room; may be NULL. */
    void (*free_room)(const char *directory, const uint8_t *first);
    _Atomic uint64_t progress; /* grows while a large commit is written or a saved state is loaded */
    struct sql_reserve reserve;
    struct dgraft_machine_footprint footprint;
    struct sql_batch batch;
    struct sql_checkpoints checkpoints;
    pthread_mutex_t lock; /* for the rest. Only the replica's functions change `state`, so they read it without */
    struct sql_state state;
    struct sql_view before; /* is open while a commit is partly written; readers then share it */
    int full;               /* why the next command or a saved state cannot be stored; 0: they can */
    uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
    bool keeps_old_file;      /* the one that it had before its start */
    bool is_rebuilding;       /* the file may be older than a version that was shown */
    bool unconfirmed;         /* the member did not close properly, and has not caught up since */
    uint64_t checked_version; /* 1 + the last one that sql_machine_check_for_save has read; 0: none */
    bool is_checked_whole;
    int fault;               /* why the state is lost; 0: it is not */
    uint64_t newest_version; /* above the state's while that is rebuilt */
    struct sql_awaited *awaited;
    uint64_t active_ns[SQL_MEMBERS_MAX]; /* log time of each member's last command; 0: none since this start */
};

/* Opens the stored state, or an empty one if there is no usable checkpoint. `protect` may be NULL. It is called after
 * the checkpoint is read and before a database file is changed, and returns 0 or an errno. It may clear
 * `keeps_old_file` to get an empty state. */
int sql_machine_open(struct sql_machine *machine, const char *directory, int (*protect)(void *context), void *context);

/* Returns the options that concern the state. */
struct dgraft_replica_options sql_machine_options(struct sql_machine *machine);

/* Opens a view of the newest version here. Returns false if no version may be read now. */
bool sql_machine_open_view(struct sql_machine *machine, struct sql_view *view);

/* For a member that has no room to catch up: reads the whole file, and confirms the state if no block is ahead of it.
 * Returns whether the state is confirmed. */
bool sql_machine_confirm_by_reading(struct sql_machine *machine);

/* For a member that must save before its log has room to catch up: reads the whole file, once for each version. If no
 * block is ahead, that version may be saved, although readers may have seen a later one. */
void sql_machine_check_for_save(struct sql_machine *machine);

/* Takes back what was lent from the reserve and not used, and refills it if there is room. */
void sql_machine_keep_room(struct sql_machine *machine);

/* Frees the space that a replay has kept. Call it only from a function that the replica calls. */
void sql_machine_note_caught_up(struct sql_machine *machine);

/* As `lend` in struct dgraft_storage_reserve. */
bool sql_machine_lend_room(void *context, uint64_t bytes);

/* Returns whether the last command or saved state has found no room. */
bool sql_machine_is_full(struct sql_machine *machine);

/* Fails unless this member has room for a commit with that many bytes of changes, which gives the file that size. */
int sql_machine_check_room(struct sql_machine *machine, uint64_t change_bytes, uint64_t file_bytes);

/* Has the replica rebuild the state, if this error of a view shows damage. Call it without the lock. */
void sql_machine_report(struct sql_machine *machine, struct dgraft_replica *replica, const struct sql_view *view,
                        int error);

/* Stops all use of the state until the replica rebuilds it. Returns whether its file is the one from before the
 * start. */
bool sql_machine_abandon(struct sql_machine *machine);

/* Writes a checkpoint, and frees the state. The replica must be closed. */
void sql_machine_close(struct sql_machine *machine);

const char *sql_error_text(int error);

#endif
