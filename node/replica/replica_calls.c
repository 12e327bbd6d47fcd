/* Counts the calls that are under way, so that closing can wait for them (replica_state.h).
 *
 * Counting is not enough: a thread may enter a function just before dgraft_replica_close returns, and be suspended
 * there before it is counted. So the struct of a closed replica, which is small, stays in memory. Such a call finds the
 * lock as it was, and that the replica is closed. */
#include "replica_state.h"

/* How many calls of this thread are under way. More than one: one of the program's functions made the others. */
static _Thread_local volatile unsigned held;
static _Thread_local int cancel_state; /* what the first of them found */

/* In a child made by fork: how many forks led from the first process to this one. */
static atomic_uint forks;

/* The closed replicas, for tools that look for lost memory. */
static _Atomic(struct dgraft_replica *) closed_ones;

static void count_fork(void)
{
    atomic_fetch_add(&forks, 1);
}

static void watch_forks(void)
{
    (void)pthread_atfork(NULL, NULL, count_fork); /* fails only without memory: then a child is not recognized */
}

void dgraft_replica_note_process(struct dgraft_replica *replica)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, watch_forks);
    replica->forks = atomic_load(&forks);
}

bool dgraft_replica_in_child(const struct dgraft_replica *replica)
{
    return replica->forks != atomic_load(&forks);
}

bool dgraft_replica_hold(void)
{
    if (held > 0 && !dgraft_replica_entered_any()) {
        return false;
    }
    if (held++ == 0) {
        (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    }
    return true;
}

void dgraft_replica_release(void)
{
    if (held == 1) {
        (void)pthread_setcancelstate(cancel_state, NULL);
    }
    held--;
}

/* Counts a call. Returns as dgraft_replica_begin. */
static const char *count_call(struct dgraft_replica *replica)
{
    if (dgraft_replica_in_child(replica)) { /* another thread may have held the lock when the process was forked */
        return "this process was forked after the replica was opened, and the replica stayed with its parent: open it "
               "after the fork, in the process that uses it";
    }
    (void)pthread_mutex_lock(&replica->lock);
    const bool closing = replica->closing;
    replica->calls += closing ? 0 : 1;
    (void)pthread_mutex_unlock(&replica->lock);
    return closing ? "the replica is closed: open it again" : NULL;
}

const char *dgraft_replica_begin(struct dgraft_replica *replica)
{
    if (replica == NULL) {
        return "the replica is NULL: dgraft_replica_open failed, and wrote the cause to its `why`";
    }
    pthread_testcancel(); /* a thread that only makes calls can end here */
    if (!dgraft_replica_hold()) {
        return "called from a signal handler that interrupted another call, this would wait for itself: call it "
               "outside "
               "of the handler";
    }
    const char *refusal = count_call(replica);
    if (refusal != NULL) {
        dgraft_replica_release();
    }
    return refusal;
}

void dgraft_replica_leave(struct dgraft_replica *replica)
{
    (void)pthread_mutex_lock(&replica->lock);
    replica->calls--;
    if (replica->closing && replica->calls == 0) {
        (void)pthread_cond_broadcast(&replica->changed);
    }
    (void)pthread_mutex_unlock(&replica->lock);
    dgraft_replica_release();
}

bool dgraft_replica_end_calls(struct dgraft_replica *replica)
{
    (void)pthread_mutex_lock(&replica->lock);
    const bool first = !replica->closing;
    replica->closing = true;
    (void)pthread_cond_broadcast(&replica->changed);
    dgraft_replica_connections_stop(replica);
    while (first ? replica->calls > 0 : !replica->closed) {
        (void)pthread_cond_wait(&replica->changed, &replica->lock);
    }
    (void)pthread_mutex_unlock(&replica->lock);
    return first;
}

void dgraft_replica_keep_closed(struct dgraft_replica *replica)
{
    replica->next_closed = atomic_exchange(&closed_ones, replica);
    (void)pthread_mutex_lock(&replica->lock);
    replica->closed = true;
    (void)pthread_cond_broadcast(&replica->changed);
    (void)pthread_mutex_unlock(&replica->lock);
}
