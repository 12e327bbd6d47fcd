/* The processes of a measurement, and the messages between them and the process that started them: small structs
 * over a socketpair. Both ends run this program. */
#ifndef BENCH_PROCESS_H
#define BENCH_PROCESS_H

#include "tools/raftctl/bench/bench.h"

#include <stdbool.h>
#include <sys/types.h>

/* The descriptor of a child's end of the socketpair. */
#define BENCH_CONTROL_FD 3

/* A message to a child. A closed socket means QUIT. */
enum bench_order_kind {
    BENCH_ORDER_LOAD = 1,
    BENCH_ORDER_QUIT = 2,
    BENCH_ORDER_HOLD = 3, /* do not use the disk until the next order */
    BENCH_ORDER_RESUME = 4,
    BENCH_ORDER_FAILOVER = 5 /* for a replica: `leader` has failed; submit one command, and wait for it */
};

struct bench_order {
    enum bench_order_kind kind;
    struct bench_point point;
    uint64_t warm_ns;
    uint64_t measure_ns;
    bool each_second;       /* report every second of it */
    bool alone;             /* the result leaves out earlier loads, as a replica's always does */
    enum bench_calls calls; /* for a replica */
    uint32_t steady_per_s;
    uint32_t leader; /* for a replica: the id of the member that led at the start */
};

/* A message from a child. */
enum bench_message_kind {
    BENCH_MESSAGE_READY = 1,   /* it hears its peers */
    BENCH_MESSAGE_LEADING = 2, /* it can make the load */
    BENCH_MESSAGE_RESULT = 3,  /* its latencies and rate are those of all loads so far */
    BENCH_MESSAGE_FAILED = 4,  /* `why` has the reason; the measurement must be repeated */
    BENCH_MESSAGE_SECOND = 5   /* the sample of one second */
};

struct bench_message {
    enum bench_message_kind kind;
    struct bench_sample sample;
    struct dgraft_why why;
};

struct bench_process {
    pid_t pid;   /* 0: none */
    int control; /* -1: none */
};

/* A child's command line: `raftctl bench-node SIDE DIR ID DATAGRAM_BYTES SPARES STATE_MIB PORT...`. SIDE is
 * "node", "floor" or "replica", followed by a word for each flag that is set, as in "node+sealed". */
struct bench_child_setup {
    enum bench_side side;
    char directory[BENCH_PATH_MAX];
    uint32_t id;    /* 1 to `nodes` */
    uint32_t nodes; /* how many there are */
    uint32_t datagram_bytes;
    uint32_t spares; /* for a node: segments to prepare before the load begins */
    uint16_t ports[BENCH_NODES_MAX];
    bool record;        /* the node writes a flight record */
    bool sealed;        /* the node has a key */
    bool scrub;         /* the node searches for damage */
    bool sustained;     /* the node makes snapshots */
    uint32_t state_mib; /* size of these snapshots */
};

const char *bench_side_name(enum bench_side side);

/* Starts this program again as a child, which ends with its parent, or after deadline_s seconds. Returns false and a
 * sentence in `why` on failure. */
bool bench_process_start(struct bench_process *process, const struct bench_child_setup *setup, unsigned deadline_s,
                         struct dgraft_why *why);

bool bench_process_order(const struct bench_process *process, const struct bench_order *order);

/* Waits for a message from one of the BENCH_NODES_MAX processes. Returns its number; -1 after timeout_ms or a signal;
 * -2 if one has ended (*message says which). */
int bench_process_wait(const struct bench_process *processes, int timeout_ms, struct bench_message *message);

/* Tells a process to end, waits some seconds, and then kills it. */
void bench_process_stop(struct bench_process *process);

#endif
