/* Types that the files of `raftctl bench` share: the measured points, and the results. */
#ifndef BENCH_H
#define BENCH_H

#include "tools/raftctl/bench/processes/bench_sizes.h"
#include "wire/posix/time_units.h"

#include <dgraft/storage.h>

#include <stdbool.h>
#include <stdint.h>

#define BENCH_NODES     3u /* unless asked for more */
#define BENCH_NODES_MAX 7u
#define BENCH_PATH_MAX  512u
#define BENCH_LIST_MAX  12u /* most values that one option may list */

#define BENCH_STATE_MIB_MAX (1024u * 1024)

/* What is measured: node.h, processes that do only what every replicated log must do, or replica.h. */
enum bench_side { BENCH_NODE = 1, BENCH_FLOOR = 2, BENCH_REPLICA = 3 };

/* How a member calls replica.h. */
enum bench_calls {
    BENCH_CALLS_ASYNC = 1,   /* each command is submitted again from its callback */
    BENCH_CALLS_THREADS = 2, /* each thread submits a command and waits for it, again and again */
    BENCH_CALLS_READS = 3,   /* each linearizable read is started again from its callback */
    BENCH_CALLS_STEADY = 4   /* one thread submits commands at a fixed rate, without waiting for them */
};

#define BENCH_STEADY_PER_S 1000u

/* One row of the table. */
struct bench_point {
    uint32_t outstanding;    /* commands under way at once; each is proposed again when it is answered */
    uint32_t bytes;          /* mean size of a command */
    uint32_t spread_percent; /* sizes vary evenly by this much around `bytes` */
};

/* What the leader's process did during the measurement. */
struct bench_counts {
    uint64_t commits;
    uint64_t syncs;
    uint64_t file_calls;
    uint64_t datagrams; /* sent */
    uint64_t socket_calls;
    uint64_t turns;  /* turns of the loop */
    uint64_t steps;  /* events stepped through the core */
    uint64_t sleeps; /* voluntary context switches: each one is followed by a wake-up */
    uint64_t cpu_ns; /* user and system time */
};

/* One measurement of one point. */
struct bench_sample {
    double commits_per_s;
    uint64_t p50_ns;
    uint64_t p99_ns;
    uint64_t max_ns;
    struct bench_counts counts;
    uint64_t elected_at_ns; /* after a failover: when the member heard of the new leader */
    uint64_t done_at_ns;    /* and when its command was done */
};

struct bench_settings {
    uint32_t nodes;
    uint32_t datagram_bytes;
    uint32_t steady_per_s;
    uint64_t measure_ns;
    uint64_t warm_ns;
    bool record;        /* the nodes write a flight record */
    bool down;          /* with --replica: one follower is stopped before the first load */
    bool sealed;        /* the nodes seal their datagrams */
    bool scrub;         /* the nodes search for damage in the background */
    bool sustained;     /* the nodes prepare segments and make snapshots as raftd does */
    uint32_t state_mib; /* size of such a snapshot */
    /* Called for each second of the measurement; NULL: nobody watches. */
    void (*second)(void *context, enum bench_side side, const struct bench_sample *sample);
    void *second_context;
};

/* Returns the clock's time for latencies. */
uint64_t bench_now_ns(void);

void bench_sleep_until(uint64_t at_ns);

/* Says in `why` what failed, with the text of an errno. Returns false. */
bool bench_fail(struct dgraft_why *why, const char *doing, int error);

#endif
