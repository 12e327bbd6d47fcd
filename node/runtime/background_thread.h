/* The thread that prepares segments, so that neither a turn nor a write must wait for zeros to be written. It prepares
 * the next segment at once, and the pool only while the node is quiet, because these writes compete with the log's
 * syncs. It also does the work on snapshot files. The loop and standby threads never do this themselves: a disk that
 * stalls would keep them from sending heartbeats.
 *
 * On request it also measures how late its timers are, which shows pauses of the whole process or machine. The loop's
 * timers would not: a busy loop does not sleep, so a pause falls into a turn or a sync, which then merely looks slow. */
#ifndef DGRAFT_NODE_BACKGROUND_THREAD_H
#define DGRAFT_NODE_BACKGROUND_THREAD_H

#include <dgraft/driver.h>

#include <pthread.h>
#include <stdatomic.h>

struct background_thread {
    struct dgraft_driver *driver;
    _Atomic dgraft_time_ns wrote_at_ns;
    atomic_bool quiet;        /* no write has come for a while; set with the lock held */
    atomic_bool awaits_quiet; /* the pool lacks segments, and the thread sleeps until then */
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t wanted;
    atomic_bool woken; /* set with the lock held */
    atomic_bool stopping;
    void (*worked)(void *context); /* asks the loop thread for a turn */
    void *worked_context;
    pthread_cond_t measured;
    atomic_bool measures;              /* a measurement was requested, and has not ended; set with the lock held */
    struct dgraft_storage_usage usage; /* the last one */
    uint64_t watches_until_ns;         /* of CLOCK_MONOTONIC; protected by the lock */
};

void dgraft_background_init(struct background_thread *background);
void dgraft_background_free(struct background_thread *background);

/* Starts the thread. Returns false if that fails. */
bool dgraft_background_start(struct background_thread *background, struct dgraft_driver *driver, dgraft_time_ns now_ns);

/* Ends the thread, after its current step. */
void dgraft_background_stop(struct background_thread *background);

/* Called when a segment has begun and the next one must be prepared, or when there is work on snapshot files. */
void dgraft_background_wake(struct background_thread *background);

void dgraft_background_note_write(struct background_thread *background, dgraft_time_ns now_ns);

/* Tells the thread that the node is quiet, if it waits for that. Returns when to call it again; UINT64_MAX: after
 * `worked`. The loop thread calls it before it sleeps, so that this thread need not wake to look. */
dgraft_time_ns dgraft_background_watch_writes(struct background_thread *background, dgraft_time_ns now_ns);

/* Has the thread measure the directory. Returns older figures if that takes long, so that metrics are served while the
 * disk hangs. */
void dgraft_background_measure(struct background_thread *background, struct dgraft_storage_usage *usage);

/* Has the thread record the lateness of a short timer for the next seconds. An idle node does not pay for that otherwise. */
void dgraft_background_watch_timers(struct background_thread *background);

#endif
