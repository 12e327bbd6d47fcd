/* The command line of `raftctl bench`. */
#ifndef BENCH_ARGUMENTS_H
#define BENCH_ARGUMENTS_H

#include "bench.h"

#define BENCH_MEMORY_BASE "/dev/shm"

struct bench_list {
    uint32_t items[BENCH_LIST_MAX];
    uint32_t count;
};

struct bench_arguments {
    struct bench_list outstanding;
    struct bench_list bytes;
    uint32_t spreads[BENCH_LIST_MAX]; /* in percent, for each of `bytes` */
    bool has_spread;                  /* --spread was given */
    struct bench_list batches;
    uint64_t entries;
    uint64_t nodes;
    uint64_t rate; /* of the steady load */
    uint64_t rounds;
    double seconds;
    uint64_t datagram_bytes;
    const char *directory;
    bool no_sync;
    bool floor;
    bool node;
    bool core;
    bool storage;
    bool transports;
    bool sustained;
    bool replica;
    bool failover;
    int load; /* the only one of bench_loads to measure; -1: all */
    uint64_t state_mib;
    const char *plot; /* NULL: none */
    bool record;
    bool down;
    bool sealed;
    bool scrub;
    bool json;
    bool quick;
};

/* Parses the arguments and fills in the defaults. Ends the process after a misuse, or if help was requested. */
void bench_arguments_parse(int argc, char **argv, struct bench_arguments *out);

#endif
