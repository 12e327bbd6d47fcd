/* A client's socket, which only client_socket.c changes, and its keys, which only client_keys.c does. */
#ifndef CLIENT_SOCKET_H
#define CLIENT_SOCKET_H

#include "client_engine.h"
#include "node/protocol/shared_datagram.h"

#include <dgraft/fragment.h>

struct client_socket {
    struct dgraft_transport *transport;
    struct dgraft_transport *bottom; /* the same without seals, as the host has opened it */
    struct dgraft_fragments *fragments;
    dgraft_time_ns fragments_at_ns; /* when dgraft_fragments_wake must be called */
    dgraft_time_ns emptied_at_ns;   /* when the socket was last empty: what it holds has arrived since */
    dgraft_time_ns assembled_at_ns; /* when the last answer in fragments was complete */
    dgraft_time_ns
        abandoned_at_ns;           /* when a request first timed out whose answer may still be sent here; 0: none has */
    struct dgraft_address watched; /* the leader's presumed address; the transport reports if its port is closed */
    dgraft_time_ns port_tested_at_ns; /* when a datagram was last sent there only to cause such a report */
    bool was_refused;                 /* there has been one */
    unsigned singly_left;             /* so many more requests are sent unbatched */
    struct shared_datagram shared;
};

struct client_keys {
    struct dgraft_key current; /* kind 0: none */
    struct dgraft_key next;    /* from the file, until a server has answered with it; kind 0: none */
    char *file;                /* NULL: it cannot be read again */
    dgraft_time_ns read_at_ns;
};

/* Opening returns as dgraft_client_open_with does. Closing is allowed after it has failed. */
enum dgraft_status dgraft_client_socket_open(struct client_engine *client, dgraft_time_ns now_ns, char *why,
                                             size_t why_bytes);
void dgraft_client_socket_close(struct client_engine *client);

/* Returns whether a request's attempts are too large for one datagram. */
bool dgraft_client_socket_fragments(const struct client_engine *client, const struct client_request *request);

/* Returns false if nothing was sent. */
bool dgraft_client_socket_send(struct client_engine *client, const struct client_request *request,
                               const struct dgraft_address *to, dgraft_time_ns now_ns);
/* The same for a datagram that belongs to no request. Nothing else may send on the socket. */
bool dgraft_client_socket_send_datagram(struct client_engine *client, const struct dgraft_outgoing *outgoing);

/* Stops sending a request that has ended. A transfer that has begun goes on if others to that server are under way. */
void dgraft_client_socket_cancel(struct client_engine *client, const struct client_request *ended);

/* Sends what is queued or due. Returns when more is due. */
dgraft_time_ns dgraft_client_socket_wake(struct client_engine *client, dgraft_time_ns now_ns);

/* Returns how many datagrams it has put into `batch`. The caller releases their buffers. */
size_t dgraft_client_socket_receive(struct client_engine *client, struct dgraft_datagram *batch, size_t count_max);

/* Returns whether a fragment completes a message. The caller releases the buffer of that, too. */
bool dgraft_client_socket_reassemble(struct client_engine *client, const struct dgraft_datagram *fragment,
                                     struct dgraft_datagram *message, dgraft_time_ns now_ns);

/* Call it after all datagrams are handled, because their age is judged by the time of the previous call. */
void dgraft_client_socket_note_empty(struct client_engine *client, dgraft_time_ns now_ns);

/* The first makes the transport report if the port at this address is closed, and the second takes that report. */
void dgraft_client_socket_watch(struct client_engine *client, const struct dgraft_address *address);
bool dgraft_client_socket_sees_closed_port(struct client_engine *client);

/* Ends the TCP link to an address. The next datagram makes a new one. */
void dgraft_client_socket_hang_up(struct client_engine *client, const struct dgraft_address *address);

/* If the answer to a busy, persistent client's attempt is late, a datagram should test the watched port. The first
 * returns when; UINT64_MAX: never. The second notes that one is sent. */
dgraft_time_ns dgraft_client_socket_port_test_at(const struct client_engine *client,
                                                 const struct client_attempt *attempt);
void dgraft_client_socket_note_port_test(struct client_engine *client, dgraft_time_ns now_ns);

/* The first returns when the address of a request whose answer is late will have been silent for five seconds;
 * UINT64_MAX: never. The second then takes a new socket, unless other servers use the old one, and returns whether it
 * did. */
dgraft_time_ns dgraft_client_socket_renew_at(struct client_engine *client, const struct client_request *request);
bool dgraft_client_socket_renew(struct client_engine *client, const struct client_request *request,
                                dgraft_time_ns now_ns);

/* Notes that a request expires or is withdrawn. If large answers were arriving, its own may be among them. */
void dgraft_client_socket_abandon(struct client_engine *client, const struct client_request *request,
                                  dgraft_time_ns now_ns);

/* After that, once all older requests have ended: takes a new socket. Returns whether it did; then the other requests
 * must be sent again. */
bool dgraft_client_socket_shed(struct client_engine *client, dgraft_time_ns now_ns);

/* Reads the key file, unless that is NULL. Returns as dgraft_key_read does. */
enum dgraft_status dgraft_client_keys_open(struct client_engine *client, const char *key_file, char *why,
                                           size_t why_bytes);
void dgraft_client_keys_close(struct client_keys *keys);

/* Reads the key file, at most once a second. Returns whether it has a new key, which servers must confirm. */
bool dgraft_client_key_reread(struct client_engine *client, dgraft_time_ns now_ns);

/* Goes on with the keys of the client that this one replaces. The key from the file becomes a candidate. */
void dgraft_client_key_inherit(struct client_engine *client, const struct client_engine *before);

/* Changes to the new key if an answer of the client's cluster was sealed with it. Returns whether it did. */
bool dgraft_client_key_confirm(struct client_engine *client, const struct dgraft_address *source);

#endif
