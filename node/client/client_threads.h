/* Shares one client (client_engine.h) between threads, without a thread of its own. */
#ifndef CLIENT_THREADS_H
#define CLIENT_THREADS_H

#include "client_engine.h"

#include <semaphore.h>

/* A request of a thread that waits for it. */
struct client_call {
    struct client_request request; /* the caller sets kind and payload; afterwards it has fate and why, but no answer */
    uint8_t
        *answer; /* CLIENT_DONE: a copy with a zero byte after it, transferred; NULL if it is empty or has no memory */
    size_t answer_bytes;
    bool was_stopped; /* CLIENT_NOT_DONE: because the client was stopped */

    struct client_call *next; /* this and the following fields belong to client_threads.c */
    sem_t woken;
    bool ended; /* otherwise the thread was woken to run the client */
};

/* Makes a client for threads out of one that was just opened, which is transferred. Returns NULL and sets errno on
 * failure. */
struct dgraft_kv *dgraft_client_share(struct client_engine *client, dgraft_time_ns timeout_ns);

/* Keeps the client from being freed until dgraft_client_leave. Returns false, and keeps nothing, in a child made by
 * fork. */
bool dgraft_client_enter(struct dgraft_kv *kv);
void dgraft_client_leave(struct dgraft_kv *kv);

/* Sends a request and waits until it has ended. The thread must have entered, and must not be cancelled meanwhile. */
void dgraft_client_perform(struct dgraft_kv *kv, struct client_call *call);

/* Ends all calls, present and future. The thread must have entered. */
void dgraft_client_stop(struct dgraft_kv *kv);

#endif
