/* One of nng's BUS sockets. It sends each message over all of its connections, and receives into an inbox. */
#ifndef DGRAFT_BUS_SOCKET_H
#define DGRAFT_BUS_SOCKET_H

#include "bus_drops.h"
#include "bus_inbox.h"
#include "wire/transport/pieces.h"

struct bus_socket {
    nng_socket handle;
    struct dgraft_nng_connections connections;
    struct bus_drops *drops;
    _Atomic uint64_t handed_over; /* messages that nng has accepted */
};

/* Opens a socket without endpoints. `dialed` labels its messages in the inbox. Returns 0 or an nng error. */
int dgraft_bus_socket_open(struct bus_inbox *inbox, struct bus_drops *drops, dgraft_node_id dialed,
                           struct bus_socket **out);

/* This may hang (nng_endpoints.c). NULL is ignored. */
void dgraft_bus_socket_close(struct bus_socket *socket);

/* NULL has no connection. */
bool dgraft_bus_socket_is_connected(const struct bus_socket *socket);

/* Sends the next `bytes` of the pieces as one message, without waiting. Returns false if it is lost at once. */
bool dgraft_bus_socket_send(struct bus_socket *socket, struct dgraft_pieces *pieces, size_t bytes);

#endif
