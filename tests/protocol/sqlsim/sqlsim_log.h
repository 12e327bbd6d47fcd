/* A model of Raft. There is one list of committed entries, which a command joins once it has arrived, and a majority is
 * connected and has room for it. Each member stores a prefix of the list, or a snapshot and the entries after that.
 * Members without a leader, or behind, get their time from the seed. */
#ifndef SQLSIM_LOG_H
#define SQLSIM_LOG_H

#include "sqlsim.h"

#include <dgraft/replica.h>

struct sqlsim_call {
    struct sqlsim_call *next_sent; /* until it has its index */
    struct sqlsim_call *next_open; /* until its member has answered it */
    struct sqlsim_member *member;
    uint8_t *bytes; /* NULL: it is a read */
    size_t size;
    void (*look)(void *state, void *argument);
    struct dgraft_replica_call options;
    uint64_t made_ns;
    uint64_t end_ns;
    uint64_t arrives_ns; /* 0: it has not left its member */
    bool abandoned;      /* its member sends it no more */
    bool lurks;          /* it arrives as late as it can do harm: just before the next command with changes */
    bool has_index;
    uint64_t index; /* of its entry; for a read, the last one that it must see */
    bool looks;
    bool done;
};

struct sqlsim_entry {
    const uint8_t *bytes; /* NULL: it is a new leader's */
    size_t size;
    uint64_t time_ns;
    /* What the first member has got, for comparing the others. */
    bool has_result;
    size_t result_size;
    uint8_t result[DGRAFT_REPLICA_RESULT_BYTES_MAX];
    uint64_t digest; /* 0: unknown */
};

uint64_t sqlsim_log_last(void);
struct sqlsim_entry *sqlsim_log_entry(uint64_t index);

/* Returns the leader that a member is in contact with, or 0. */
unsigned sqlsim_log_leader(const struct sqlsim_member *member);

/* Returns a number above 0 that changes while a member receives entries, or sends commands over a slow link. */
uint64_t sqlsim_log_progress(const struct sqlsim_member *member);

/* As in the status of replica.h. */
bool sqlsim_log_lacks_room(struct sqlsim_member *member);
bool sqlsim_log_majority_lacks_room(void);

/* Sends a command or a read, or sends it again. */
void sqlsim_log_send(struct sqlsim_call *call);

/* The call may be lost, or still arrive, even after later ones. */
void sqlsim_log_abandon(struct sqlsim_call *call);

/* Replaces the entries up to the snapshot's. */
void sqlsim_log_compact(struct sqlsim_member *member, struct sqlsim_snapshot snapshot);

/* Removes a member's entries after `keep`, which its snapshot must not include. */
void sqlsim_log_truncate(struct sqlsim_member *member, uint64_t keep);

/* Call it after any change of a member that may let the cluster go on. */
void sqlsim_log_wake(void);

void *sqlsim_log_run(void *unused);

#endif
