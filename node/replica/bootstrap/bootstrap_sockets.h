/* Carries the datagrams of a discovery (bootstrap_discovery.h). It asks all members at once, at all their addresses,
 * repeats the requests, and answers other members meanwhile.
 *
 * Requests leave from a client's socket, which reaches both address families. After a second they also leave from
 * this member's own address, because a firewall may pass only datagrams between the
 * members' addresses. That is impossible once the node has that address.
 *
 * With a carrier, both sockets are paired with a bus. The client's dials all members, and the other one only listens. */
#ifndef BOOTSTRAP_SOCKETS_H
#define BOOTSTRAP_SOCKETS_H

#include "bootstrap_discovery.h"
#include "node/system/carrier.h"
#include "node/system/node_system.h"

#include <dgraft/sealing.h>

struct bootstrap_sockets;

struct bootstrap_sockets_options {
    const struct node_system *system;
    const struct dgraft_replica_carrier *carrier; /* NULL: UDP */
    const char *listen;                           /* this member's own address; NULL: the node has it */
    const struct dgraft_key *client_key;          /* seals requests; NULL: there is no key */
    const struct dgraft_key *keys;                /* the cluster's two keys, if `listen` and `client_key` are set */
};

/* `discovery` is retained until close. Returns NULL and a sentence on failure. */
struct bootstrap_sockets *dgraft_bootstrap_sockets_open(const struct bootstrap_sockets_options *options,
                                                        struct discovery *discovery, struct dgraft_why *why);

/* Sends the requests that are due, waits for datagrams for 20 ms at most, and passes them to the discovery. */
void dgraft_bootstrap_sockets_turn(struct bootstrap_sockets *sockets, dgraft_time_ns now_ns);

/* Also abandons the lookups of the discovery's names. NULL is ignored. */
void dgraft_bootstrap_sockets_close(struct bootstrap_sockets *sockets);

#endif
