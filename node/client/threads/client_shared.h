/* What client_threads.c and client_async.c share.
 *
 * One thread at a time, the *runner*, uses the client: it begins all calls that have arrived, waits for the network,
 * and wakes the threads whose requests have ended. When its own has ended, it hands its job to a thread that still
 * waits. So a single thread never waits for another one, and the requests of many share their system calls.
 *
 * Asynchronous calls belong to the client's own thread. Any runner may send them, but makes way for that thread when
 * one must be cancelled or reported. While the thread has no calls, it sleeps.
 *
 * A runner whose query waits would keep the job for long, and cost each other call two context switches. So it
 * *lends* the job to the next thread that calls. While it is lent, the job may stay vacant between two calls, and the
 * lender checks every millisecond that they keep coming.
 *
 * A client without calls *rests*: it closes its extra sessions. The last thread to leave a blocking call sees to that.
 * After asynchronous calls the client's thread waits a moment first, because an event loop may be about to start more. */
#ifndef CLIENT_SHARED_H
#define CLIENT_SHARED_H

#include "client_threads.h"

#include <pthread.h>
#include <stdatomic.h>

struct client_thread {
    void *handle;
    sem_t woken;
    struct client_link unreported; /* its calls that have ended; belongs to the runner */

    bool is_runner; /* this group needs the client's lock */
    unsigned call_count;
    size_t call_bytes;
    struct client_link cancelled;
    struct client_link by_argument[CLIENT_BUCKETS];
};

struct shared_client {
    struct shared_settings settings;
    unsigned forks;    /* when it was opened */
    int interrupt;     /* an eventfd that ends the runner's wait */
    atomic_uint users; /* the calls, the thread, and the program until it closes the client: the last one frees it */
    atomic_uint blocking_count; /* threads in a blocking call */
    atomic_bool needs_rest;     /* as of the last handover */

    pthread_mutex_t lock; /* for this group */
    struct client_link arrived;
    bool has_runner;
    bool runner_waits; /* or is about to, and has not been interrupted yet */
    bool is_lent;
    unsigned handovers;
    bool stopped;
    struct client_thread *thread; /* NULL: not started. It does not change once `stopped` is set */

    struct client_queue queue; /* belongs to the runner */
};

static inline dgraft_time_ns shared_now(const struct shared_client *shared)
{
    return shared->settings.host->clock(shared->settings.host->context);
}

static inline void shared_sleep(const struct shared_client *shared, sem_t *woken)
{
    (void)shared->settings.host->scheduler->sleep(shared->settings.host->context, woken, UINT64_MAX);
}

static inline void shared_wake(const struct shared_client *shared, sem_t *woken)
{
    shared->settings.host->scheduler->wake(shared->settings.host->context, woken);
}

static inline void shared_note_refusal(const struct shared_client *shared)
{
    const struct client_host *host = shared->settings.host;
    if (host->scheduler->note_refusal != NULL) {
        host->scheduler->note_refusal(host->context);
    }
}

/* client_threads.c */

/* Starts the timeout of a new call, before it is added to `arrived`. */
void dgraft_client_prepare_call(const struct shared_client *shared, struct client_call *call);

/* Releases the lock, and makes the runner look at what has changed. */
void dgraft_client_unlock_and_interrupt(struct shared_client *shared);

/* These are for the runner, which holds the lock. A turn is as in client_queue.h, and wakes the threads whose
 * calls have ended, except that of `own`. */
void dgraft_client_take_arrived(struct shared_client *shared);
void dgraft_client_unlock_and_turn(struct shared_client *shared, const struct client_call *own, dgraft_time_ns wait_ns);
void dgraft_client_unlock_and_hand_over(struct shared_client *shared);

/* Lets the client rest, unless it has a runner or a blocking call. The lock is not held. */
void dgraft_client_rest_if_idle(struct shared_client *shared);

/* After a loan the thread is no runner, and must sleep on `woken`, its own semaphore. */
bool dgraft_client_should_lend(const struct shared_client *shared, const struct client_call *own);
void dgraft_client_unlock_and_lend(struct shared_client *shared, sem_t *woken);

/* client_async.c */

/* For a client that is stopped: waits until its thread has ended, unless this is that thread. */
void dgraft_client_join_thread(struct shared_client *shared);

#endif
