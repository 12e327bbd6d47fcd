/* A state machine that only copies what it gets to a temporary file: a snapshot's state, then the entries after it. It
 * saves that state, and appends those entries to a new log, with their indexes and terms. */
#ifndef RAFTCTL_FORMAT_SPOOL_H
#define RAFTCTL_FORMAT_SPOOL_H

#include "node/restore/restore_finish.h"

#include <dgraft/program.h>
#include <stdio.h>

struct spool {
    FILE *file; /* the state, then a struct dgraft_record and the payload for each entry */
    int error;  /* the first errno; 0: none */
    bool has_state;
    uint64_t state_bytes;
    uint64_t saved_bytes; /* of the state: already in the new snapshot */
    uint64_t commands;
    uint32_t version; /* of the commands, after the last entry */
    struct dgraft_program program;
    struct load_observer observer;
    dgraft_index last;           /* of the newest entry in the file */
    struct dgraft_log_point end; /* no-ops follow up to here */
};

/* Opens a file without a name, if possible beside the new directory: /tmp may be too small for the state. Sets up the
 * machine and the observer. Returns false and errno on failure. */
bool spool_open(struct spool *spool, const char *directory, struct dgraft_state_machine *machine);

/* Adds the entries, and the mark of the program. For struct restore_log. */
enum dgraft_status spool_finish(void *context, const char *directory, struct dgraft_why *why);

#endif
