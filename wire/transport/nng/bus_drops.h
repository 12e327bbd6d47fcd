/* Counts dropped messages. nng drops a message silently if a connection's queue is full. But it counts the messages sent
 * on each connection, and this transport counts those handed to each socket. The difference, less those that may still
 * wait, was dropped. */
#ifndef DGRAFT_BUS_DROPS_H
#define DGRAFT_BUS_DROPS_H

#include <stdatomic.h>
#include <stdint.h>

#define BUS_QUEUE_MESSAGES 16u /* length of nng's queue for each connection, and up to 1.5 also for each socket */
#define BUS_WATCHED        256u

/* nng's threads write the atomic fields. */
struct bus_watch {
    _Atomic int pipe;                              /* 0: none */
    _Atomic(const _Atomic uint64_t *) handed_over; /* the counter of its socket */
    _Atomic uint64_t before;                       /* that counter, when this connection began */
    int seen;                                      /* the pipe that `dropped` counts for */
    uint64_t dropped;
};

/* All zero at the beginning. */
struct bus_drops {
    struct bus_watch watched[BUS_WATCHED]; /* pipe is at [pipe % BUS_WATCHED] */
    uint64_t dropped;                      /* on closed connections */
};

/* Runs on a thread of nng, when a connection is ready for sending. `handed_over` is retained. */
void dgraft_bus_drops_watch(struct bus_drops *drops, int pipe, const _Atomic uint64_t *handed_over);

/* Returns how many messages were dropped, at least: up to 34 per connection may still wait. This reads all of nng's
 * counters, which takes some microseconds for each socket and connection of the process. */
uint64_t dgraft_bus_drops_count(struct bus_drops *drops);

#endif
