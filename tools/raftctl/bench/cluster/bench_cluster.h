/* The cluster of a measurement: new directories, a process for each, and loads. Everything is removed afterwards. */
#ifndef BENCH_CLUSTER_H
#define BENCH_CLUSTER_H

#include "tools/raftctl/bench/processes/bench_cpu.h"
#include "tools/raftctl/bench/processes/bench_process.h"

#include <signal.h>
#include <stdbool.h>

#define BENCH_TRIES_MAX 4u /* for one measurement */

/* The result of a measurement. */
enum bench_verdict {
    BENCH_DONE = 1,
    BENCH_AGAIN = 2,  /* a datagram was lost, a port was in use, or the leader changed: try again */
    BENCH_STOPPED = 3 /* *stop was set */
};

struct bench_cluster {
    const struct bench_settings *settings;
    enum bench_side side;
    struct bench_point point;
    const volatile sig_atomic_t *stop;
    uint32_t loads; /* how many share settings->measure_ns; the floor can have only one */

    /* Set by bench_cluster_start. */
    struct bench_child_setup setups[BENCH_NODES_MAX];
    struct bench_process processes[BENCH_NODES_MAX];
    int leader;
};

/* Starts the processes in `directory`, and waits for a leader. Returns false and a sentence in `why` on failure. Call
 * bench_cluster_end in either case. */
bool bench_cluster_start(struct bench_cluster *cluster, const char *directory, struct dgraft_why *why);

/* Makes a load for this long. *sample describes all loads so far. Returns false and a sentence in `why` on failure. */
bool bench_cluster_load(struct bench_cluster *cluster, uint64_t measure_ns, struct bench_sample *sample,
                        struct dgraft_why *why);

/* Gives one process an order, and waits for its result. Returns false and a sentence in `why` on failure. */
bool bench_cluster_ask(const struct bench_cluster *cluster, int process, const struct bench_order *order,
                       struct bench_sample *sample, struct dgraft_why *why);

/* The same for a load, whose CPU time after the warm-up is stored in *cpu. */
bool bench_cluster_ask_with_cpu(const struct bench_cluster *cluster, int process, const struct bench_order *order,
                                struct bench_sample *sample, struct bench_cpu *cpu, struct dgraft_why *why);

/* Sends an order without values to all processes. */
void bench_cluster_tell(const struct bench_cluster *cluster, enum bench_order_kind kind);

/* Ends the processes, and removes their directories. */
void bench_cluster_end(struct bench_cluster *cluster);

/* Measures one point on one side, with a cluster of its own and a single load. *why describes a failure. */
enum bench_verdict bench_cluster_measure(const struct bench_settings *settings, enum bench_side side,
                                         const char *directory, const struct bench_point *point,
                                         const volatile sig_atomic_t *stop, struct bench_sample *sample,
                                         struct dgraft_why *why);

/* Removes a directory and everything in it. */
void bench_directory_remove(const char *directory);

#endif
