/* A set of TCP connections, called *links*, that carry datagrams (tcp.h). Both ends use one. Nothing here blocks. */
#ifndef DGRAFT_TCP_LINKS_H
#define DGRAFT_TCP_LINKS_H

#include "tcp.h"
#include "tcp_items.h"
#include "wire/posix/clock.h"

#include <sys/epoll.h>

#define TCP_SLOTS_MAX  2048u /* an event with a larger number is the owner's */
#define TCP_EVENTS_MAX 64u
#define TCP_READ_BYTES 65536u /* has room for the largest item */

struct tcp_link {
    int descriptor;                /* -1: the slot is free */
    struct dgraft_address address; /* the source of its datagrams */
    dgraft_time_ns opened_at_ns;
    dgraft_time_ns heard_at_ns;   /* when a byte last arrived, or it was opened */
    dgraft_time_ns asked_at_ns;   /* client: when it first asked the server after that; 0: it has not */
    bool is_known;                /* server: the node has sent a datagram on it. Client: it was greeted */
    bool is_spare;                /* client: it still awaits its greeting, and a newer link is used meanwhile */
    bool relays;                  /* the server has offered to */
    int relay;                    /* server: the UDP socket for that; -1: none */
    dgraft_time_ns relayed_at_ns; /* when that socket last sent */
    bool is_full;                 /* its socket has no room for the queue */
    bool is_listed;               /* in `unflushed` */
    uint8_t *queue;
    size_t queue_capacity;
    size_t queue_begin;
    size_t queue_end;
    uint8_t *unfinished; /* the beginning of an item */
    size_t unfinished_bytes;
};

/* Items that were read, and have not been handed out yet. */
struct tcp_arrival {
    struct dgraft_buffer *buffer; /* NULL: no items */
    size_t offset;
    struct tcp_link *link; /* NULL: it has ended since */
    struct dgraft_address source;
};

struct tcp_links {
    int poller;
    bool accepts; /* this is the accepting end */
    /* Called before a link is dropped because the other end has closed it, or has sent something invalid. */
    void (*ending)(struct tcp_links *links, const struct tcp_link *link);
    /* Sees each item first, and may change its source. Returns whether `receive` shall hand it out. */
    bool (*sort_item)(struct tcp_links *links, struct tcp_link *link, dgraft_node_id member,
                      struct dgraft_datagram *datagram);
    void (*other_event)(struct tcp_links *links, const struct epoll_event *event);
    struct tcp_link *slots;
    unsigned slot_count;
    unsigned *unflushed; /* slots with new items */
    unsigned unflushed_count;
    size_t queue_bytes; /* the capacities of all queues */
    size_t large_bytes; /* of the unfinished items that are larger than a client's */
    struct epoll_event events[TCP_EVENTS_MAX];
    unsigned next_event;
    unsigned event_count;
    struct tcp_arrival arrival;
    uint8_t *scratch; /* TCP_READ_BYTES */
    struct dgraft_transport_stats stats;
};

static inline dgraft_time_ns tcp_now_ns(void)
{
    return clock_now_ns(CLOCK_MONOTONIC);
}

/* Completes a struct in which `accepts` and the callbacks are set. Returns false and sets errno on failure. Free it in
 * either case. */
bool dgraft_tcp_links_open(struct tcp_links *links, unsigned slot_count);
void dgraft_tcp_links_close_sockets(struct tcp_links *links);
void dgraft_tcp_links_free(struct tcp_links *links);

/* As epoll_ctl on the set's poller. The event has this number. */
bool dgraft_tcp_links_watch(const struct tcp_links *links, int operation, int descriptor, uint32_t events,
                            uint32_t number);

/* Gives a free slot a socket, which is transferred. Returns false if it cannot be used. */
bool dgraft_tcp_link_begin(struct tcp_links *links, struct tcp_link *link, int descriptor,
                           const struct dgraft_address *address);
/* Ends the connection, and frees the slot. A free one is ignored. */
void dgraft_tcp_link_drop(struct tcp_links *links, struct tcp_link *link);
void dgraft_tcp_link_close_relay(const struct tcp_links *links, struct tcp_link *link);

/* Queues datagrams until the flush. Each is queued whole, or is lost. */
void dgraft_tcp_link_send(struct tcp_links *links, struct tcp_link *link, dgraft_node_id member,
                          const struct dgraft_outgoing *outgoing);
void dgraft_tcp_links_flush(struct tcp_links *links);

/* As a transport's `receive`. It reads each link once at most, so that none can hold up the others. */
size_t dgraft_tcp_links_receive(struct tcp_links *links, struct dgraft_datagram *out, size_t count);

/* Closes a descriptor unless it is -1. It is set to that first, because another thread may fork. */
void dgraft_tcp_close(int *descriptor);

#endif
