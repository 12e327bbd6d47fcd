/* Functions that the transports over nng share: how their sockets listen, dial, receive and close. */
#ifndef DGRAFT_NNG_ENDPOINTS_H
#define DGRAFT_NNG_ENDPOINTS_H

#include "nng_version.h"

#include <dgraft/transport.h>

#include <stdatomic.h>

#define DGRAFT_NNG_URL_BYTES     80u
#define DGRAFT_NNG_MESSAGE_BYTES (2u * 1024 * 1024) /* the largest accepted: a constant, so that nodes need not agree */

enum dgraft_status dgraft_nng_status(int error);
uint64_t dgraft_nng_now_ms(void);

/* The connections of a socket, which nng's threads keep up to date. All zero at the beginning. */
struct dgraft_nng_connections {
    _Atomic uint32_t count;
    _Atomic uint64_t dialed[2 * DGRAFT_NODE_ID_MAX]; /* those that this node dialed: ids of dialer and pipe; 0: none */
};

/* Limits the size of received messages, the time between attempts to dial a lost peer, and the number of connections.
 * Connections that others open beyond the limit are closed. Call this before listening or dialing, because endpoints
 * copy the socket's options when they are created. Returns 0 or an nng error. */
int dgraft_nng_socket_prepare(nng_socket socket, struct dgraft_nng_connections *connections);

/* Leaves received messages in their connections until they are taken. Returns 0 or an nng error. */
int dgraft_nng_receive_unqueued(nng_socket socket);

/* Certificate files for tls+tcp, as in struct dgraft_bus_options; identity NULL: none. */
struct dgraft_nng_tls {
    const char *identity;
    const char *authority;
};

/* Returns OK, or an error and a sentence in `why`. */
enum dgraft_status dgraft_nng_listen(nng_socket socket, const char *url, const struct dgraft_nng_tls *tls,
                                     nng_listener *out, char *why, size_t why_bytes);

/* A peer, which nng dials in the background until it answers. All zero: none. */
struct dgraft_nng_peer {
    bool known;
    bool dialed;
    bool leaving; /* `earlier` is open */
    nng_dialer dialer;
    nng_dialer earlier; /* connected to the previous address, where the peer runs until it has moved */
    bool connected;     /* at the last poll */
    uint32_t polls;     /* since it was dialed, or `connected` changed */
    uint32_t max_wait;  /* how many polls it may take to answer */
    char url[DGRAFT_NNG_URL_BYTES];
};

/* Sets a peer's address, without dialing it. A connection to the previous address stays open until the peer is
 * connected at this one (see dgraft_nng_peer_redial_if_silent). */
void dgraft_nng_peer_set(struct dgraft_nng_peer *peer, const char *url,
                         const struct dgraft_nng_connections *connections);
void dgraft_nng_peer_clear(struct dgraft_nng_peer *peer);

/* Dial a known peer, and stop dialing it. */
enum dgraft_status dgraft_nng_peer_dial(struct dgraft_nng_peer *peer, nng_socket socket,
                                        const struct dgraft_nng_tls *tls);
void dgraft_nng_peer_hang_up(struct dgraft_nng_peer *peer);

/* Dials a peer again if it does not answer. To be called about every DGRAFT_NNG_POLL_MS; time is counted in these
 * polls, because the clock also goes on while this process is stopped. `unanswered`: for how many polls the peer has
 * got messages and said nothing. A known peer is dialed again if it does not answer or cannot be connected. TCP by
 * itself repeats lost packets after ever longer pauses: once the network was interrupted, it would take as long again
 * until the peer is heard. */
#define DGRAFT_NNG_POLL_MS 500u
void dgraft_nng_peer_redial_if_silent(struct dgraft_nng_peer *peer, nng_socket socket, const struct dgraft_nng_tls *tls,
                                      const struct dgraft_nng_connections *connections, uint32_t unanswered);

/* Returns whether this node has dialed the peer, and is connected. */
bool dgraft_nng_peer_connected(const struct dgraft_nng_peer *peer, const struct dgraft_nng_connections *connections);

/* Makes a datagram of a received message, and keeps the message's memory. Does not set the source. If there is no
 * memory, the message is lost, and this returns false. */
bool dgraft_nng_datagram(nng_msg *message, struct dgraft_datagram *out);

/* Call these before the socket is closed, the listener's last: each connection then ends with its next message.
 * `listener` may be all zero. */
void dgraft_nng_peer_stop_receiving(const struct dgraft_nng_peer *peer);
void dgraft_nng_listener_stop_receiving(nng_listener listener);

/* Runs `close`, and abandons it if it does not end in time (see nng_endpoints.c). */
void dgraft_nng_close_in_time(void *(*close)(void *context), void *context);

#endif
