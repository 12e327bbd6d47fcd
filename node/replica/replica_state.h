/* Types and functions that the implementation of dgraft/replica.h shares.
 *
 * A replica is a node that forwards, and the calls that wait for it:
 *
 *   replica.c         opening and closing
 *   replica_calls.c   counts the calls that are under way, for closing
 *   replica_first.c   the first start: is this a new cluster, or one to join?
 *   replica_submit.c  the functions that submit and read; replica_call.h says what follows
 *   replica_operate.c changes of members, and backups; see replica_operate.h
 *   replica_save.c    the program's `save` and `load`
 *   replica_serve.c   requests of other members to this one
 *   replica_status.c  the status */
#ifndef REPLICA_STATE_H
#define REPLICA_STATE_H

#include "replica_first.h"
#include "replica_operate.h"

#include <dgraft/node.h>
#include <dgraft/replica.h>

#include <pthread.h>
#include <stdatomic.h>

#define REPLICA_MS UINT64_C(1000000)

#define REPLICA_TIMEOUT_MS 10000u /* of a call that names none */

struct call_pool;

/* What runs the replica's driver: its node, or the simulator. Any thread may call these. */
struct replica_host {
    dgraft_time_ns (*clock)(void *context); /* if threads wait for calls, that of dgraft_replica_now_ns */
    void (*wake)(void *context);            /* makes the next turn due */
    void (*status)(void *context, struct dgraft_driver_status *status); /* only for people: it may be a copy */
    void *context;
};

struct dgraft_replica {
    struct dgraft_node *node;
    struct replica_host host;
    struct dgraft_driver *driver; /* for the node's threads; NULL before the first turn with the calls attached */
    /* Of its strings only `directory`, `listen` and `flight_path` are valid, which are copies. The others may still be
     * compared with NULL. */
    struct dgraft_replica_options program;
    char *place; /* the directory's absolute path, because the program may call chdir; NULL: unknown */
    dgraft_node_id id;
    struct dgraft_members *list; /* the members, as the program gave them */
    uint32_t list_sum;           /* the same for all members with the same list; 0: no list */
    bool sealed;
    struct dgraft_key key; /* the clients' key */
    atomic_uint leader;    /* 0: unknown */

    pthread_mutex_t lock;
    pthread_cond_t changed; /* a call or the hand-over has ended while the replica closes, or it has closed */
    atomic_bool closing;
    bool closed;
    atomic_uint calls;              /* number of calls under way */
    _Atomic(const char *) function; /* the program's function that runs; NULL: none */
    struct dgraft_replica *next_closed;
    unsigned forks; /* belongs to replica_calls.c */
    bool handing_over;
    struct call_pool *pool;
    struct replica_operating operating;
};

/* Returns a sentence if the options cannot work; otherwise NULL. */
const char *dgraft_replica_options_fault(const struct dgraft_replica_options *options);

/* Reads the monotonic clock, for threads that wait. */
dgraft_time_ns dgraft_replica_now_ns(void);

static inline dgraft_time_ns dgraft_replica_clock_ns(const struct dgraft_replica *replica)
{
    return replica->host.clock(replica->host.context);
}

static inline void dgraft_replica_wake(const struct dgraft_replica *replica)
{
    replica->host.wake(replica->host.context);
}

/* Makes a condition for dgraft_replica_wait, which waits for it with the lock held, until a time at most. */
void dgraft_replica_condition(pthread_cond_t *condition);
void dgraft_replica_wait(struct dgraft_replica *replica, pthread_cond_t *condition, dgraft_time_ns until_ns);

/* Notes that one of the program's functions runs on this thread until dgraft_replica_return, so that a call which would
 * wait for itself is refused. */
void dgraft_replica_enter(struct dgraft_replica *replica, const char *function);
void dgraft_replica_return(struct dgraft_replica *replica);

/* Returns whether a function of this replica runs on this thread, or one of any replica. */
bool dgraft_replica_entered(const struct dgraft_replica *replica);
bool dgraft_replica_entered_any(void);

/* Notes that the replica belongs to this process, and not to children that it forks. */
void dgraft_replica_note_process(struct dgraft_replica *replica);
bool dgraft_replica_in_child(const struct dgraft_replica *replica);

/* Protects a call of the program until dgraft_replica_release: the thread cannot be cancelled, which would leave locks
 * behind. Returns false if a signal handler made this call, and interrupted another one on the same thread. That one
 * may hold the lock that this one needs. */
bool dgraft_replica_hold(void);
void dgraft_replica_release(void);

/* As dgraft_replica_begin, for a call that waits. Returns false if it is refused. */
bool dgraft_replica_begin_waiting(struct dgraft_replica *replica, const char **why);

/* Holds a call of the program, and lets closing wait for it. After STARTED, dgraft_replica_leave ends
 * it. Otherwise *why is a sentence. */
enum dgraft_replica_start dgraft_replica_begin(struct dgraft_replica *replica, const char **why);
void dgraft_replica_leave(struct dgraft_replica *replica);

/* Ends a call that was started without waiting: dgraft_replica_release has ended the rest of dgraft_replica_begin. */
void dgraft_replica_count_down(struct dgraft_replica *replica);

/* Lets no further call begin, and waits for those under way. Returns false if another thread closes the replica, after
 * it has done so. */
bool dgraft_replica_end_calls(struct dgraft_replica *replica);

/* Called when everything in the replica has been freed. The struct itself is never freed. */
void dgraft_replica_keep_closed(struct dgraft_replica *replica);

__attribute__((format(printf, 2, 3))) void dgraft_replica_log(const struct dgraft_replica *replica, const char *format,
                                                              ...);

/* Hands over leadership, if this member leads and another one can: the others then need no election timeout. Takes an
 * election timeout at most. Called with the lock held. */
void dgraft_replica_hand_over(struct dgraft_replica *replica);

/* As dgraft_replica_get_status, within a call. */
void dgraft_replica_describe(struct dgraft_replica *replica, struct dgraft_replica_status *status);

/* Answers other members' requests. */
void dgraft_replica_serve(void *context, struct dgraft_driver *driver, const struct dgraft_request *request);

/* NAME_own does the work of a function of replica.h, on this library's own structs. replica_sized.c calls it. */
#define REPLICA_OWN(name, type, return_, parameters, ...) type dgraft_replica_##name##_own parameters;
DGRAFT_REPLICA_SIZED(REPLICA_OWN)

#endif
