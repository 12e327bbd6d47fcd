/* Carries clients' datagrams over TCP, below seals and fragments. They may still be lost. Members never use it among
 * themselves (docs/decisions has the reasons).
 *
 *   tcp_items.c   the format of the stream, and its reader
 *   tcp_links.c   a set of connections: their queues, and receiving from them
 *   tcp_server.c  the accepting end, which the udp transport has beside its socket
 *   tcp_relay.c   passes datagrams between that end and the other members
 *   tcp_client.c  the dialing end, which is a transport of its own */
#ifndef DGRAFT_TCP_H
#define DGRAFT_TCP_H

#include "tcp_address.h"

/* Opens a client's transport, which dials each address that it sends to. It knows one peer: `port_report` says SUSPECT
 * if a link there was refused or has ended unanswered, and `peer_remove` hangs up. Returns OK, NETWORK or NO_MEMORY. */
DGRAFT_MUST_USE enum dgraft_status dgraft_tcp_client_open(struct dgraft_transport **out, char *why, size_t why_bytes);

/* Returns whether the link for an address has offered to relay, and is not silent. Otherwise datagrams to a tagged
 * address are lost. A member makes the offer with its first answer. */
bool dgraft_tcp_client_relays(struct dgraft_transport *transport, const struct dgraft_address *address);
/* Gives the peer's address a tag, which the text for `peer_add` cannot hold. */
void dgraft_tcp_client_tag_peer(struct dgraft_transport *transport, dgraft_node_id member);

struct tcp_server; /* opaque */

/* What a server knows about other nodes. */
struct tcp_peers {
    const struct dgraft_transport *transport; /* has their addresses */
    /* Returns the peer that sends from an address; 0: none. */
    dgraft_node_id (*find)(const struct dgraft_transport *transport, const struct dgraft_address *source);
    dgraft_node_id self;
    dgraft_node_set members; /* it relays only to these; empty: it makes no offer */
};

/* Listens at the address of a UDP socket. The server's descriptor also polls readable when `other` does. Returns NULL
 * and sets errno on failure. `peers` is retained, and may change. */
struct tcp_server *dgraft_tcp_server_open(int udp_socket, int other, const struct tcp_peers *peers);
/* Follows the UDP socket to another address. Returns false and sets errno if it cannot yet: `receive` tries again. */
bool dgraft_tcp_server_move(struct tcp_server *server, int udp_socket, int other);
int dgraft_tcp_server_descriptor(const struct tcp_server *server);
/* These three work as a transport's do. The address to send to is a tagged one. */
void dgraft_tcp_server_send(struct tcp_server *server, const struct dgraft_outgoing *outgoing);
void dgraft_tcp_server_flush(struct tcp_server *server);
size_t dgraft_tcp_server_receive(struct tcp_server *server, struct dgraft_datagram *out, size_t count);
/* Adds the links' traffic to `stats`. */
void dgraft_tcp_server_count(const struct tcp_server *server, struct dgraft_transport_stats *stats);
/* Only closes descriptors, so a child made by fork may call it. Afterwards the server can only be freed. */
void dgraft_tcp_server_close_sockets(struct tcp_server *server);
void dgraft_tcp_server_free(struct tcp_server *server);

#endif
