/* Everything that a client takes from its surroundings. The simulator and tests replace it. */
#ifndef CLIENT_HOST_H
#define CLIENT_HOST_H

#include "node/system/name_lookup.h"

#include <dgraft/sealing.h>
#include <semaphore.h>

/* How a client's threads start and wait. None waits while it holds a lock, so a host may run them one at a time. */
struct client_scheduler {
    /* Waits at most wait_ns, for a datagram or for `interrupt` with this eventfd, which may be -1. An interruption that
     * finds no wait ends the next one. */
    void (*await_datagram)(void *context, struct dgraft_transport *transport, int descriptor, dgraft_time_ns wait_ns);
    void (*interrupt)(void *context, int descriptor);

    /* As sem_wait and sem_post. `sleep` returns false after wait_ns, or earlier; never if that is UINT64_MAX. */
    bool (*sleep)(void *context, sem_t *woken, dgraft_time_ns wait_ns);
    void (*wake)(void *context, sem_t *woken);

    /* Returns NULL on failure. Otherwise one of the next two frees the handle. */
    void *(*start_thread)(void *context, void *(*run)(void *argument), void *argument);
    void (*join_thread)(void *context, void *thread);
    void (*detach_thread)(void *context, void *thread);

    /* These may be NULL. The first follows a call that was refused at once, and may wait; the second precedes
     * closing. */
    void (*note_refusal)(void *context);
    void (*note_close)(void *context);
};

struct client_host {
    void *context;
    dgraft_time_ns (*clock)(void *context); /* never steps back, and is never 0 */
    /* As `clock`, but goes on while this computer is suspended, because sessions expire meanwhile. */
    dgraft_time_ns (*session_clock)(void *context);
    /* Returns false and sets errno if there are no random numbers. */
    bool (*draw)(void *context, uint64_t *out);
    /* Opens a transport at a new address, as dgraft_udp_open does. */
    enum dgraft_status (*open_socket)(void *context, struct dgraft_transport **out, char *why, size_t why_bytes);
    /* As dgraft_key_read. */
    enum dgraft_status (*read_key)(void *context, const char *path, struct dgraft_key *out, char *why,
                                   size_t why_bytes);
    /* Returns a path by which a key file can be read again, transferred; NULL if it cannot, as with a pipe. */
    char *(*persistent_path)(void *context, const char *path);
    /* Begins to look up the name in "HOST:PORT", which dgraft_client_address_read has accepted. Returns NULL if it
     * cannot. */
    void *(*lookup_begin)(void *context, const char *text);
    /* Returns false while the lookup is under way. */
    bool (*lookup_result)(void *context, const void *lookup, struct name_result *out);
    /* Frees a lookup, whether or not it has ended. */
    void (*lookup_release)(void *context, void *lookup);
    /* For a client with the scheme tcp://, as dgraft_tcp_client_open. NULL: `open_socket` is used. */
    enum dgraft_status (*open_tcp)(void *context, struct dgraft_transport **out, char *why, size_t why_bytes);
    /* For that transport, as dgraft_tcp_client_relays and _tag_peer. NULL: no link relays. */
    bool (*relays)(struct dgraft_transport *transport, const struct dgraft_address *address);
    void (*tag_peer)(struct dgraft_transport *transport, dgraft_node_id member);
    /* May be NULL if the owner only calls dgraft_client_step. */
    const struct client_scheduler *scheduler;
    /* Returns whether a client without a key must stay on loopback (without_key.h). NULL: it need not. */
    bool (*needs_key)(void *context);
};

/* Reads "HOST:PORT" without asking a name server. Returns OK and the address if HOST is numeric; NOT_FOUND if it is a
 * name; otherwise ADDRESS and a sentence in `why`. */
enum dgraft_status dgraft_client_address_read(const char *text, struct dgraft_address *out, char *why,
                                              size_t why_bytes);

/* Returns the time of the system's clock, in nanoseconds that never step back. */
dgraft_time_ns dgraft_client_clock(void);

/* Returns the operating system's clocks, sockets, files, threads and name service. */
const struct client_host *dgraft_client_system_host(void);

#endif
