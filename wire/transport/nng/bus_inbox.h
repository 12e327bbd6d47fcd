/* The received messages of all sockets of a bus. nng's threads add them as they arrive, and the transport's thread takes
 * many at a time.
 *
 * nng's own queue cannot do this: up to 1.5 it can crash (dgraft_nng_receive_unqueued). Without any queue, the transport
 * would get one message for each wake-up of nng's threads, which is far too few on a busy host.
 *
 * Invariants: the descriptor is readable exactly while a message waits. Once the inbox is full, each reader adds one
 * more message at most, and then pauses. Further messages wait in their connections; nng 1.6 and later drop them. */
#ifndef DGRAFT_BUS_INBOX_H
#define DGRAFT_BUS_INBOX_H

#include "nng_endpoints.h"

#include <pthread.h>

#define BUS_INBOX_MESSAGES 256u
#define BUS_INBOX_BYTES    (4u * 1024 * 1024) /* as much as a udp socket holds */
#define BUS_READERS        (DGRAFT_NODE_ID_MAX + 1u)

struct bus_message {
    nng_msg *message;
    dgraft_node_id dialed; /* the peer whose socket received it; 0: the listening socket */
};

struct bus_reader {
    struct bus_inbox *inbox;
    nng_aio *aio; /* NULL: there is no socket */
    nng_socket socket;
    bool is_paused;
};

struct bus_inbox {
    pthread_mutex_t lock; /* for the queue and each `is_paused` */
    int descriptor;
    size_t first;
    size_t count;
    size_t bytes;
    struct bus_message queue[BUS_INBOX_MESSAGES + BUS_READERS];
    struct bus_reader readers[BUS_READERS]; /* by `dialed` */
};

/* Prepares an inbox that is all zero. Returns false and sets errno if there is no descriptor. */
bool dgraft_bus_inbox_open(struct bus_inbox *inbox);

/* Receives from a socket until the inbox is stopped. Returns 0 or an nng error. */
int dgraft_bus_inbox_read(struct bus_inbox *inbox, nng_socket socket, dgraft_node_id dialed);

/* Takes the oldest message, which the caller must free. Returns false if there is none. */
bool dgraft_bus_inbox_take(struct bus_inbox *inbox, struct bus_message *out);

/* Ends all receives, and waits for their callbacks. Call it before a socket is closed: nng accepts a receive on a socket
 * that is closing, never ends it, and later cancels it in freed memory. */
void dgraft_bus_inbox_stop(struct bus_inbox *inbox);

/* Frees the waiting messages. Stop the inbox and close its sockets first. */
void dgraft_bus_inbox_close(struct bus_inbox *inbox);

#endif
