/* Runs the program's functions on the program's own thread, for the option `own_loop`.
 *
 * The node's thread offers one piece of work, makes the descriptor readable, and waits until the work has ended. To the
 * driver that is a slow callback, so a standby thread keeps the protocol going. The driver makes one call at a time, so
 * there is never a second offer.
 *
 *     IDLE --- the node's thread offers ---> OFFERED --- the program's thread begins ---> RUNNING --- and ends ---> IDLE
 *
 * The program's thread is the one that has opened or dispatched last, or the one that closes. Its own calls run at once.
 * A dispatcher that is all zero is off: every call runs at once, on any thread. */
#ifndef DGRAFT_REPLICA_DISPATCHER_H
#define DGRAFT_REPLICA_DISPATCHER_H

#include "node/state/machine_stream.h"

#include <pthread.h>
#include <stdatomic.h>

struct dispatcher_host {
    dgraft_time_ns (*clock)(void *context); /* CLOCK_MONOTONIC, unless there is a `run_loop` */
    void (*note_late)(void *context);       /* the program has not begun the work at once */
    void (*run_loop)(void *context);        /* only in a simulation: it stands in for each wait of the node's thread */
    void *context;
};

struct dispatcher {
    bool is_on;
    int descriptor;
    struct dispatcher_host host;
    struct dgraft_machine_dispatch shared; /* with the driver */
    _Atomic uint64_t thread;               /* the number of the program's thread */
    _Atomic uint64_t closer;               /* and of the one that closes; 0: none */
    dgraft_time_ns polls_from_ns;          /* the node's thread does not poll before this time */

    pthread_mutex_t lock; /* for `changed`, which tells of a new stage or wake */
    pthread_cond_t changed;
    _Atomic uint32_t wakes;
    void (*run)(void *argument);
    void *argument;
    _Atomic dgraft_time_ns offered_ns;
};

/* Turns the dispatcher on, with the calling thread as the program's. Returns false and sets errno on failure. */
bool dgraft_dispatcher_open(struct dispatcher *dispatcher, struct dispatcher_host host);
/* Closes the descriptor. Nothing may be offered any more. */
void dgraft_dispatcher_close(struct dispatcher *dispatcher);

/* Makes the calling thread the program's for good. */
void dgraft_dispatcher_begin_closing(struct dispatcher *dispatcher);

/* Returns whether the dispatcher is on, and the calling thread is the program's. */
bool dgraft_dispatcher_is_here(const struct dispatcher *dispatcher);
/* Returns whether a call on this thread must be offered to the program's. */
bool dgraft_dispatcher_must_offer(const struct dispatcher *dispatcher);

/* Ends the waits of dgraft_dispatcher_await and _serve that were given an earlier count of wakes. */
void dgraft_dispatcher_wake(struct dispatcher *dispatcher);

static inline uint32_t dgraft_dispatcher_wakes(const struct dispatcher *dispatcher)
{
    return atomic_load(&dispatcher->wakes);
}

/* Returns roughly how long work has waited for the program's thread so far, including the work that waits now. */
dgraft_time_ns dgraft_dispatcher_waited_ns(const struct dispatcher *dispatcher);

/* For the node's threads. */

/* Calls run(argument) on the program's thread, and returns when that has returned. */
void dgraft_dispatcher_call(struct dispatcher *dispatcher, void (*run)(void *argument), void *argument);

/* The same in two steps, for a thread that has work of its own meanwhile. The second returns whether the work has
 * ended, after a tenth of a second at the latest. */
void dgraft_dispatcher_offer(struct dispatcher *dispatcher, void (*run)(void *argument), void *argument);
bool dgraft_dispatcher_await(struct dispatcher *dispatcher, uint32_t wakes);

/* For the program's thread, outside the program's functions. */

/* Makes the calling thread the program's, and runs the work that is offered, if there is any. */
void dgraft_dispatcher_dispatch(struct dispatcher *dispatcher);

/* For a call that blocks: waits for work until this time at most, and runs it. */
void dgraft_dispatcher_serve(struct dispatcher *dispatcher, uint32_t wakes, dgraft_time_ns until_ns);

/* For a dispatch that must not run anything: gives an edge-triggered loop a new event for the work that is offered. */
void dgraft_dispatcher_remind(struct dispatcher *dispatcher);

#endif
