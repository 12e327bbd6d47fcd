/* Shares one client (client_engine.h) between threads, without a thread of its own. */
#ifndef CLIENT_THREADS_H
#define CLIENT_THREADS_H

#include "client_engine.h"

#include <semaphore.h>

#define CLIENT_TIMEOUT_DEFAULT_MS 10000u

/* A request of a thread that waits for it. */
struct client_call {
    struct client_request request; /* the thread sets kind, payload and timeout; it gets the outcome, but no answer */
    uint8_t
        *answer; /* CLIENT_DONE: a copy with a zero byte after it, transferred; NULL if it is empty or has no memory */
    size_t answer_bytes;
    bool was_stopped; /* CLIENT_NOT_DONE: because the client was stopped */

    struct client_call *next; /* this and the following fields belong to client_threads.c */
    sem_t woken;
    bool ended; /* otherwise the thread was woken to run the client */
};

struct shared_client; /* opaque */

/* Opens a LASTING client on the system's host. `timeout_ms` 0: ten seconds. Returns NULL and a sentence on failure. */
struct shared_client *dgraft_client_open_shared(const struct client_face *face, const char *servers,
                                                const char *key_file, unsigned timeout_ms, char why[CLIENT_WHY_BYTES]);

/* Keeps the client from being freed until dgraft_client_leave. Returns false, and keeps nothing, in a child made by
 * fork. */
bool dgraft_client_enter(struct shared_client *shared);
void dgraft_client_leave(struct shared_client *shared);

/* Sends a request and waits until it has ended. The thread must have entered, and must not be cancelled meanwhile. */
void dgraft_client_perform(struct shared_client *shared, struct client_call *call);

/* Both end all calls, present and future. After the second, the last thread to leave frees the client. They do nothing
 * with NULL, or in a child made by fork. */
void dgraft_client_stop(struct shared_client *shared);
void dgraft_client_close_shared(struct shared_client *shared);

#endif
