/* Carries the datagrams of an inquiry (replica_first_inquiry.h). It asks all members at once, at all their addresses,
 * repeats the requests, and answers other members meanwhile.
 *
 * Requests leave from a client's socket, which reaches both address families. After a second they also leave from
 * this member's own address, because a firewall may pass only datagrams between the
 * members' addresses. That is impossible once the node has that address. */
#ifndef REPLICA_FIRST_SOCKETS_H
#define REPLICA_FIRST_SOCKETS_H

#include "replica_first_inquiry.h"

#include <dgraft/sealing.h>

struct first_sockets;

struct first_sockets_options {
    const char *listen;                  /* this member's own address; NULL: the node has it */
    const struct dgraft_key *client_key; /* seals requests; NULL: there is no key */
    const struct dgraft_key *keys;       /* the cluster's two keys, if `listen` and `client_key` are set */
};

/* `inquiry` is retained until close. Returns NULL and a sentence on failure. */
struct first_sockets *dgraft_first_sockets_open(const struct first_sockets_options *options, struct inquiry *inquiry,
                                                struct dgraft_why *why);

/* Sends the requests that are due, waits for datagrams for 20 ms at most, and passes them to the inquiry. */
void dgraft_first_sockets_turn(struct first_sockets *sockets, dgraft_time_ns now_ns);

/* Also abandons the lookups of the inquiry's names. NULL is ignored. */
void dgraft_first_sockets_close(struct first_sockets *sockets);

#endif
