/* The act "calls": each node has a replica, and its program makes the calls of replica.h that do not wait. The code
 * between those calls and the driver is the real one.
 *
 *   sim_replica.c        gives a node its replica, and closes it
 *   sim_calls.c          commands, retries and reads
 *   sim_calls_operate.c  changes of members, transfers, upgrades and saves
 *   sim_calls_healed.c   what calls must do when the faults have ended
 *   sim_calls_steady.c   commands at a fixed rate, with retries
 *
 *   I-CALL    Every call ends once. A command that is DONE took effect once, with that result, and after the earlier
 *             ones of its member. One that is NOT_DONE never takes effect. An operation that is DONE was in force during
 *             the call; sim_causes.c has the rule for NOT_DONE.
 *   I-STATUS  The copy of the status is never behind an answer.
 *   I-LOCAL   A local read is done, whatever else waits, unless slow callbacks use up its time.
 *   I-LOOK    No `look` runs after the deadline of its read.
 *   L-CALL    When faults have ended, no retry is UNKNOWN, and a member that was removed ends its calls at once.
 *   T-READ    A read takes about as long as a command, also behind a backlog. */
#ifndef SIM_CALLS_H
#define SIM_CALLS_H

#include "node/replica/replica_top.h"
#include "tests/protocol/sim/sim_run.h"

struct sim_replica {
    struct dgraft_replica replica;
    struct replica_operating operating;
    struct sim_node *node;
    struct dgraft_members list;            /* empty: the program does not add members by its list */
    struct dgraft_members homes;           /* for the option `addresses` */
    struct dgraft_driver_status published; /* what other threads would read */
    struct dgraft_listener listener;       /* these two are the node's own */
    struct dgraft_request_handler requests;
    const struct dgraft_applied *entry; /* that is being applied */
    bool usable;                        /* dgraft_replica_open would have returned */
    bool closing;
    uint64_t apply_ns; /* how long each command takes */
};

enum sim_call_kind { SIM_CALL_COMMAND = 1, SIM_CALL_READ, SIM_CALL_LOCAL_READ, SIM_CALL_OPERATION };

struct sim_call {
    struct sim_call *next; /* the one that was made after it */
    struct sim_run *run;
    enum sim_call_kind kind;
    dgraft_node_id node;
    uint64_t incarnation;
    uint64_t begun_ns; /* of the newest try */
    uint64_t ended_ns;
    uint64_t deadline_ns; /* of the newest try, on its node's clock */
    bool pending;
    bool retried;
    enum dgraft_replica_end end;
    void (*then)(struct sim_call *call); /* is called after each end; may be NULL */

    struct sim_operation *operation; /* of a command or a read, in the history */
    uint64_t session;                /* of an UNKNOWN command, for the retry */
    uint64_t sequence;
    uint64_t token;
    dgraft_index result; /* the index that `apply` returned; 0: none */

    enum operation_kind what;
    uint32_t subject;         /* a member, or a version */
    uint32_t address;         /* of a member that is added */
    struct sim_call *earlier; /* the UNKNOWN one that it repeats; NULL: none */
    struct sim_cause *cause;
    dgraft_index begun_commit;
    dgraft_index ended_commit; /* 0: the turn in which it ended is not over */
};

struct sim_calls {
    struct sim_replica *replicas[SIM_NODES_MAX]; /* of the node's newest start */
    struct sim_call *first;
    struct sim_call *last;
    struct sim_call *operations[SIM_NODES_MAX]; /* the newest of each node */
    uint64_t may_take_effect_ns; /* until then, an operation that has ended as UNKNOWN may wait at the leader */
    uint64_t every_ns;
    bool flooded;
    uint64_t backlog_until_ns;
    struct sim_steady *steady; /* NULL: no steady load is under way */
};

/* sim_replica.c */

/* Returns the replica of a node whose program can make calls; otherwise NULL. */
struct sim_replica *sim_replica_of(const struct sim_run *run, dgraft_node_id id);
/* I-STATUS: call it when the program gets an answer. */
void sim_replica_check_status(const struct sim_replica *replica);

/* sim_calls.c */

/* Returns a call that has not been made yet; NULL: there is no memory, which is noted. */
struct sim_call *sim_call_new(struct sim_replica *replica, enum sim_call_kind kind);
/* Returns the options for a try, which counts as pending from now on. */
struct dgraft_replica_call sim_call_options(struct sim_call *call, const struct sim_replica *replica,
                                            unsigned timeout_ms);
/* Handles the result of a function that does not wait. Returns whether the call has started. */
bool sim_call_started(struct sim_call *call, enum dgraft_replica_start start);
/* Returns whether a call waits on a node that still runs. */
bool sim_call_waits(const struct sim_call *call);
/* Returns whether a call was made in the cluster that the checker follows. */
bool sim_call_counts(const struct sim_call *call);
/* These return NULL if the call did not start. */
struct sim_call *sim_call_submit(struct sim_replica *replica, uint32_t bytes, unsigned timeout_ms);
struct sim_call *sim_call_read(struct sim_replica *replica, enum sim_call_kind kind, unsigned timeout_ms);
/* Continues an UNKNOWN command, if its node can make calls. */
void sim_call_retry(struct sim_call *call, unsigned timeout_ms);
unsigned sim_call_draw_timeout_ms(struct sim_run *run);

/* sim_calls_operate.c */

/* Makes an operation of any kind. */
void sim_calls_operate(struct sim_replica *replica);
/* Notes how much is committed after the turn in which a node's operation has ended. */
void sim_calls_operation_turned(struct sim_run *run, dgraft_node_id id);
/* I-CALL for an operation. */
bool sim_calls_check_operation(const struct sim_call *call);

#endif
