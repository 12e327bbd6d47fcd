/* How datagrams come to the relay and leave it. Each place has a descriptor that polls readable. */
#ifndef DGRAFT_RELAY_DOORS_H
#define DGRAFT_RELAY_DOORS_H

#include "relay_ways.h"

#include <netinet/in.h>

struct relay_place {
    int descriptor;             /* -1: nobody has this place */
    struct sockaddr_in6 inside; /* where the node or client really is; holds a sockaddr_in, too */
    uint64_t used_ns;           /* of a client's */
};

struct relay {
    struct relay_ways *ways;
    struct relay_place places[RELAY_PLACES];
};

/* Takes the place of a node: OUTSIDE,INSIDE. Others send to OUTSIDE, and the node listens at INSIDE. What it sends
 * reaches them from OUTSIDE. Returns false and a sentence. */
bool relay_udp_open(struct relay *relay, int node, const char *addresses, char *why, size_t why_bytes);

/* Takes what waits at a place, up to a bound, and sends it on its ways. */
void relay_udp_take(struct relay *relay, int place, uint64_t now_ns);

/* A relay_deliver: `context` is the struct relay. */
void relay_udp_deliver(void *context, int from, int to, const uint8_t *bytes, size_t size);

/* The same for NAMESPACE,ADDRESS: all that a node in a network namespace says, by whatever protocol over IPv4. The
 * places of a relay are all of one kind. */
bool relay_tun_open(struct relay *relay, int node, const char *text, char *why, size_t why_bytes);
void relay_tun_take(struct relay *relay, int place, uint64_t now_ns);
void relay_tun_deliver(void *context, int from, int to, const uint8_t *bytes, size_t size);

#endif
