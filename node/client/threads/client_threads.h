/* Shares one client (client_engine.h) between threads. Only calls that do not wait give it a thread of its own. */
#ifndef CLIENT_THREADS_H
#define CLIENT_THREADS_H

#include "client_queue.h"

#include <dgraft/replica.h>

#define CLIENT_TIMEOUT_DEFAULT_MS 10000u
#define CLIENT_ASYNC_CALLS_MAX    (2 * CLIENT_WAITERS_MAX) /* so that waiters leave room for commands */

struct shared_client; /* opaque */

/* What an owner needs for its calls. It lasts as long as they do, also after the client is closed. */
struct shared_settings {
    const struct client_host *host;
    const struct client_frontend *frontend;
    unsigned timeout_ms; /* 0, at opening: ten seconds */
    uint32_t program;    /* of a caller */
};

/* Opens a PERSISTENT client. Returns NULL and a sentence on failure. */
struct shared_client *dgraft_client_open_shared(const struct shared_settings *settings, const char *servers,
                                                const char *key_file, char why[CLIENT_WHY_BYTES]);

const struct shared_settings *dgraft_client_settings(const struct shared_client *shared);

/* Keeps the client from being freed until dgraft_client_leave. Returns false, and keeps nothing, in a child made by
 * fork. */
bool dgraft_client_enter(struct shared_client *shared);
void dgraft_client_leave(struct shared_client *shared);

/* Sends a request and waits until it has ended. The thread must have entered, and must not be cancelled meanwhile. */
void dgraft_client_perform(struct shared_client *shared, struct client_call *call);

/* Both end all calls, present and future. The second waits for the client's thread, unless it runs there; the last
 * thread to leave then frees the client. They do nothing with NULL, or in a child made by fork. */
void dgraft_client_stop(struct shared_client *shared);
void dgraft_client_close_shared(struct shared_client *shared);

/* client_async.c */

struct async_call {
    struct client_call call;
    void (*report)(struct async_call *call); /* runs once, on the client's thread, and may free the call */
    void *argument;                          /* by which it is cancelled */
    size_t bytes;                            /* that count towards the limit */
    struct client_link cancel_link;          /* belongs to client_async.c */
};

/* As dgraft_caller_call_async and dgraft_caller_cancel, under the conditions of dgraft_client_perform. */
enum dgraft_replica_start dgraft_client_start(struct shared_client *shared, struct async_call *call);
void dgraft_client_cancel(struct shared_client *shared, const void *argument);

/* Returns whether this is the thread of some client, which must not wait for a call. */
bool dgraft_client_is_own_thread(void);

#endif
