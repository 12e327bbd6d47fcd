/* `raftctl bench --replica` and `--failover`: what a program gets from replica.h. */
#ifndef BENCH_REPLICA_H
#define BENCH_REPLICA_H

#include "tools/raftctl/bench/cluster/bench_report.h"
#include "tools/raftctl/bench/processes/bench_cpu.h"

#include <signal.h>

#define BENCH_LOADS 8
#define BENCH_LOAD_NAMES                                                                                               \
    "node, async-leader, async-follower, threads-leader, threads-follower, reads-leader, reads-follower, steady"

struct bench_load {
    const char *name;
    enum bench_side side;
    enum bench_calls calls;
    bool at_follower;
};

/* The first is node.h, with which the others are compared. */
extern const struct bench_load bench_loads[BENCH_LOADS];

struct bench_load_result {
    struct bench_sample sample;
    struct bench_cpu cpu;
};

enum bench_fault { BENCH_FAULT_KILL = 0, BENCH_FAULT_SILENCE = 1, BENCH_FAULTS = 2 };

/* Both times begin with the fault. */
struct bench_failover {
    double election_ms; /* until the caller's member knows the new leader */
    double caller_ms;   /* until its command is done */
};

struct bench_replica {
    struct bench_settings settings;
    struct bench_point point;
    uint32_t rounds;
    int only; /* the only load to measure; -1: all */
    bool failover;
    bool durable;
    const char *directory;
    const volatile sig_atomic_t *stop;

    uint32_t retries; /* repeated measurements */
    struct bench_load_result results[BENCH_LOADS][BENCH_ROUNDS_MAX];
    struct bench_failover failovers[BENCH_FAULTS][BENCH_ROUNDS_MAX];
};

/* Fill in `results` and `failovers`. They return false and a sentence in `why` on failure. */
bool bench_replica_measure(struct bench_replica *bench, struct dgraft_why *why);
bool bench_failover_measure(struct bench_replica *bench, struct dgraft_why *why);

void bench_replica_text(const struct bench_replica *bench);

/* Returns false if there is no memory. */
bool bench_replica_json(const struct bench_replica *bench);

#endif
