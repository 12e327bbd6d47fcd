/* The connections of a bus, and which of them a message takes.
 *
 * A BUS socket sends over all of its connections. So a node dials each peer with a socket of its own, and sends that
 * peer's messages there. It accepts the peers' connections on one more socket, the listening one:
 *
 *   node 1: socket for 2 ----> listening socket :node 2
 *       listening socket <---- socket for 1
 *
 * A message takes the listening socket, and reaches all nodes that have dialed this one, only if there is no other way:
 * the receiver's address is unknown, as on a node with an empty log, or dialing it fails, as behind address
 * translation.
 *
 * Hearing a peer on the connection that it has dialed says nothing about the other one, which a firewall may have
 * forgotten, or which may lead to another node by now. So each node sends a beacon over each connection once a second
 * (sender_beacon.c). A dialed connection on which the peer stays silent is replaced. */
#ifndef DGRAFT_BUS_LINKS_H
#define DGRAFT_BUS_LINKS_H

#include "bus_socket.h"

#define BUS_SOURCES (2u * DGRAFT_NODE_ID_MAX)

/* The remembered source of a connection, because asking for it is a system call. */
struct bus_source {
    int pipe;
    struct dgraft_address address;
};

/* Time is counted in polls, as in dgraft_nng_peer_redial_if_silent. */
struct bus_link {
    struct dgraft_nng_peer peer; /* not known: its name has no address yet */
    struct bus_socket *socket;   /* NULL until its first address; then it stays open, because closing may hang */
    struct bus_source dialed;    /* of the newest message on that socket */
    bool is_at_earlier_address;  /* that message came from where the peer runs until it has moved */
    uint32_t silent_polls;       /* since the first message that the peer has not answered there; 0: there is none */
    uint32_t unanswered;         /* the same until the newest message */
    uint64_t answered_ms;        /* when it was last heard at its address; 0: never */

    struct dgraft_address accepted; /* the connection that the peer has dialed */
    uint32_t accepted_polls_left;   /* until it has been silent there for too long */
};

struct bus_links {
    dgraft_node_id self;
    struct dgraft_nng_tls tls;
    struct bus_socket *listening;
    dgraft_node_set added;
    dgraft_node_set asked; /* peers that got a message since the last poll, and have not answered */
    dgraft_node_set heard; /* peers that have ever been heard: the others may have no reason to answer */
    struct bus_link of[DGRAFT_NODE_ID_MAX];  /* id is at [id - 1] */
    struct bus_source accepted[BUS_SOURCES]; /* the newest connections of the listening socket, in a ring */
    uint32_t accepted_next;
    uint32_t beacons; /* sent so far */
    struct bus_inbox inbox;
    struct bus_drops *drops; /* apart, because reading the statistics changes it */
};

/* The sockets that a message is sent on. */
struct bus_route {
    dgraft_node_set dialed;
    bool by_listener;
};

/* Which peers answer at their addresses, and which are connected, for dgraft_udp_names_judge. */
struct bus_poll_result {
    dgraft_node_set answered;
    dgraft_node_set connected;
};

/* Opens the inbox and the listening socket of links that are all zero. Returns 0 or an nng error; after an error
 * nothing is open. */
int dgraft_bus_links_open(struct bus_links *links, const struct dgraft_bus_options *options);

/* Closing has two steps (nng_endpoints.c). The second one may hang. */
void dgraft_bus_links_stop(struct bus_links *links, nng_listener listener);
void dgraft_bus_links_close(struct bus_links *links);

/* Dials a peer at a new address. */
enum dgraft_status dgraft_bus_links_dial(struct bus_links *links, dgraft_node_id id, const char *url);
void dgraft_bus_links_remove(struct bus_links *links, dgraft_node_id id);

/* Dials peers again that do not answer. Call it about every DGRAFT_NNG_POLL_MS. */
struct bus_poll_result dgraft_bus_links_poll(struct bus_links *links);

/* Returns the source of a received message, as a view. */
const struct dgraft_address *dgraft_bus_links_source(struct bus_links *links, const struct bus_message *received);

/* Notes that a message from `source` came from this peer. */
void dgraft_bus_links_heard(struct bus_links *links, dgraft_node_id id, const struct dgraft_address *source);

/* Choose the sockets for a message to peers, and for an answer to a source. A message to this node alone is a
 * beacon. */
struct bus_route dgraft_bus_links_route(struct bus_links *links, dgraft_node_set to);
struct bus_route dgraft_bus_links_route_back(struct bus_links *links, const struct dgraft_address *source);

#endif
