/* The state machine that replica.h runs.
 *
 * A checkpoint is written only with each save, after a load, and at the end. So after a crash the file is ahead of it,
 * and is not a database until all commands that it has seen are applied again. The member knows that they are once it
 * has caught up with a majority. */
#ifndef SQL_MACHINE_H
#define SQL_MACHINE_H

#include "sql_directory.h"

#include <pthread.h>

#define SQL_PROGRAM "dgraft-sqlite"

/* A commit of this member that is under way. When it is applied, its view moves to the new version, or is closed if that
 * is not possible. */
struct sql_awaited {
    unsigned member;
    uint64_t transaction;
    struct sql_view *view;
    bool committed;
};

struct sql_machine {
    const char *directory;          /* retained */
    int held;                       /* that directory. Once its name leads elsewhere, no file is written by name */
    void (*changed)(void *context); /* is called with the lock, after each batch of commands; may be NULL */
    void *context;
    _Atomic uint64_t progress; /* grows while a large commit is written or a saved state is loaded */
    pthread_mutex_t lock;      /* for the rest */
    struct sql_state state;
    uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
    bool needs_checkpoint;
    bool unconfirmed;        /* the member did not close properly, and has not caught up since */
    int fault;               /* why the state is lost; 0: it is not */
    uint64_t newest_version; /* above the state's while that is rebuilt */
    struct sql_awaited *awaited;
};

/* Opens the stored state, or an empty one if there is no usable checkpoint. */
int sql_machine_open(struct sql_machine *machine, const char *directory);

/* Returns the options that concern the state. */
struct dgraft_replica_options sql_machine_options(struct sql_machine *machine);

/* Has the replica rebuild the state, if this error of a view shows damage. Call it without the lock. */
void sql_machine_report(struct sql_machine *machine, struct dgraft_replica *replica, const struct sql_view *view,
                        int error);

/* Writes a checkpoint, and frees the state. The replica must be closed. */
void sql_machine_close(struct sql_machine *machine);

const char *sql_error_text(int error);

#endif
