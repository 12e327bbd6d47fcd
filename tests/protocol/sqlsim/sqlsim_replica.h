/* A model of replica.h. Each open replica has a thread that loads, applies and answers, and one for each save. They use
 * the freedom that replica.h leaves: batches have any size, results get lost, and rebuilds come after a pause. */
#ifndef SQLSIM_REPLICA_H
#define SQLSIM_REPLICA_H

#include "node/replica/base/replica_open.h"
#include "sqlsim_log.h"

struct dgraft_replica_writer {
    struct dgraft_replica *replica;
    struct sqlsim_snapshot snapshot;
    void *view; /* NULL: no save is under way */
    bool wanted;
};

struct dgraft_replica_reader {
    struct sqlsim_snapshot snapshot;
    size_t taken;
};

struct dgraft_replica {
    struct sqlsim_member *member;
    struct dgraft_replica_options options;
    struct sqlsim_call *calls;
    struct dgraft_replica_writer writer;
    uint64_t applied;
    uint64_t loaded;   /* the last entry that it has skipped */
    uint64_t applying; /* the entry in `apply` */
    uint64_t handed;   /* the highest that has been there since the last load */
    uint64_t noted_bytes;
    uint64_t resume_ns; /* after a failure */
    uint64_t save_ns;   /* after a save that was put off or has failed */
    unsigned failed_loads;
    bool lost;
    bool stalled; /* until `handed` is applied */
    bool failed;  /* either was reported during this batch */
    bool closing;
    bool closed;

    /* For sqlsim_ahead.c. */
    uint64_t awaited; /* `ahead_to`, until it is known to be committed, or is lost; 0: none */
    enum dgraft_status (*keep_ahead)(void *keeper, struct dgraft_why *why);
    void *keeper;
    uint64_t first_snapshot; /* the index of the one that the start has found */
    bool has_loaded;         /* or has tried to */
    bool gives_up;           /* `keep_ahead` runs */
};

/* The last COMMIT that the running thread has submitted. */
extern _Thread_local const struct sqlsim_call *sqlsim_last_commit;

/* The member's disk was full when this thread began its COMMIT. */
extern _Thread_local bool sqlsim_commits_on_full_disk;
bool sqlsim_is_disk_full(void);

/* Returns whether the member has reported dgraft_replica_not_stored, and has not stored a batch since. */
bool sqlsim_replica_is_stalled(const struct sqlsim_member *member);

/* Returns the last entry that it has applied; 0 if its state is lost. */
uint64_t sqlsim_replica_applied(const struct sqlsim_member *member);

/* Its process has ended. */
void sqlsim_replica_drop(struct sqlsim_member *member);

/* For the replica's thread: does what one call waits for. Returns false if there is nothing to do. */
bool sqlsim_calls_answer(struct dgraft_replica *replica);

/* Takes `ahead_to` and `keep_ahead` at a start. Returns false if the start fails. */
bool sqlsim_ahead_start(struct dgraft_replica *replica, const struct replica_private_options *extras,
                        struct dgraft_why *why);

/* Returns whether a member's log has lost entries, or is about to, and has not got them back. */
bool sqlsim_ahead_has_lost(const struct sqlsim_member *member);

/* For the replica's thread: returns whether replays and rebuilds must wait. It may give the state up instead. */
bool sqlsim_ahead_holds_back(struct dgraft_replica *replica);

#endif
