/* Three members of a program with replica.h in one process. All their datagrams pass through the relay of
 * tests/system/cluster, which runs in a thread here, so that a test can also drop, keep and replay single datagrams. */
#ifndef TESTS_HARNESS_REPLICAS_H
#define TESTS_HARNESS_REPLICAS_H

#include "harness_members.h"
#include "node_clock.h"
#include "relay_ways.h"

#include <dgraft/replica.h>

#include <stdatomic.h>

enum { COMMANDS = 8192, ELECTION_TIMEOUT_MS = 300 };

/* Frame types, as wire/frames/messages.def numbers them. */
enum { FRAME_PRE_VOTE_REQUEST = 1, FRAME_VOTE_REQUEST = 4, FRAME_FORWARD = 24, FRAME_FORWARD_ACK = 25 };

/* A command begins with a uint32_t below COMMANDS, its number. `apply` returns that number. */
struct member {
    struct dgraft_replica *replica;
    struct dgraft_replica_options options;
    char directory[64];
    char listen[40];

    atomic_uint applied[COMMANDS];    /* the state: how often each command was applied */
    _Atomic uint64_t index[COMMANDS]; /* where this member last applied it */
    _Atomic uint64_t term;            /* of the last command */
    atomic_uint loads;
    atomic_uint told_leader; /* by `leader_changed` */
};

extern struct member members[MEMBERS + 1]; /* by id */

/* `options` may have a key file, `admin` and `leader_changed`. Without a key, only member 1 can become the leader. */
void three_replicas_open(const char *directory, const struct dgraft_replica_options *options);
void three_replicas_close(void);

void member_open(struct member *member);
void member_close(struct member *member);

/* Returns the leader once a read on each open member has succeeded. */
unsigned three_replicas_leader(void);

/* As node_clock_stop_with_leader and node_clock_pass_timeout, with the leader's id. */
unsigned three_replicas_stop_clock(void);
void three_replicas_pass_timeout(unsigned leader);

unsigned member_leader(const struct member *member);
void member_must_submit(const struct member *member, uint32_t command);

/* Returns how often a command was applied, after a read. */
unsigned member_applied(struct member *member, uint32_t command);

/* The end of an async call: pass it as the `argument` of outcome_done. */
struct outcome {
    atomic_uint callbacks;
    enum dgraft_replica_end end;
    struct dgraft_replica_result result;
};

void outcome_done(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result);
enum dgraft_replica_end outcome_await(struct outcome *outcome);
void member_start(const struct member *member, uint32_t command, unsigned timeout_ms, struct outcome *outcome);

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
