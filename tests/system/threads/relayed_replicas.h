/* The replicas of harness_replicas.h on a network that the test controls. All their datagrams pass through the relay of
 * tests/system/cluster, which runs in a thread here, so that a test can also drop, keep and replay single datagrams. */
#ifndef TESTS_RELAYED_REPLICAS_H
#define TESTS_RELAYED_REPLICAS_H

#include "tests/support/harness_replicas.h"
#include "tests/system/cluster/relay_ways.h"

/* Frame types, as wire/frames/messages.def numbers them. */
enum { FRAME_PRE_VOTE_REQUEST = 1, FRAME_VOTE_REQUEST = 4, FRAME_FORWARD = 24, FRAME_FORWARD_ACK = 25 };

/* Starts the relay and the members; the arguments are those of three_replicas_prepare. Without a key, only member 1 can
 * become the leader. */
void relayed_replicas_open(const char *directory, const struct dgraft_replica_options *options);
void relayed_replicas_close(void);

struct datagram {
    int from;
    int to;
    const uint8_t *bytes;
    size_t size;
};

/* Whether one of its frames has this type. Always false with a key. */
bool datagram_has(const struct datagram *datagram, unsigned type);

/* Sets a function that sees each datagram on the relay's thread, and returns false to drop it. NULL: all pass. The
 * previous function does not run after this returns. */
void network_filter(bool (*passes)(const struct datagram *datagram));

/* Delivers a datagram past the rules and the filter. */
void network_inject(const struct datagram *datagram);

/* Sets the rule from one member to another; 0 stands for all members. */
void network_rule(int from, int to, struct relay_rule rule);
void network_isolate(int id);
void network_heal(void);

#endif
