/* Three members of a program with replica.h in one process. Their state counts how often each command was applied.
 * tests/system/threads/relayed_replicas.h puts a network between them that a test controls. */
#ifndef TESTS_HARNESS_REPLICAS_H
#define TESTS_HARNESS_REPLICAS_H

#include "harness_members.h"
#include "node_clock.h"

#include <stdatomic.h>

enum { COMMANDS = 8192, ELECTION_TIMEOUT_MS = 300, FIRST_MEMBER_PORT = 17001 };

/* A command begins with a uint32_t below COMMANDS, its number. `apply` returns that number. */
struct member {
    struct dgraft_replica *replica;
    struct dgraft_replica_options options;
    char directory[64];

    atomic_uint applied[COMMANDS];    /* the state: how often each command was applied */
    _Atomic uint64_t index[COMMANDS]; /* where this member last applied it */
    _Atomic uint64_t term;            /* of the last command */
    atomic_uint loads;
    atomic_uint told_leader; /* by `leader_changed` */
};

extern struct member members[MEMBERS + 1]; /* by id */

/* Resets `members`, and sets their options. Their directories are `directory` followed by -1, -2 and -3, and their
 * ports begin at FIRST_MEMBER_PORT. `options` may have a key file, `admin` and `leader_changed`. */
void three_replicas_prepare(const char *directory, const struct dgraft_replica_options *options);

/* Opens the prepared members, and waits for a leader. */
void three_replicas_open(void);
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

#endif
