/* Measures the cost of the protocol alone: three cores in one thread, with messages passed in memory, and writes that
 * are durable at once. */
#ifndef BENCH_CORE_H
#define BENCH_CORE_H

#include <stdbool.h>
#include <stdint.h>

enum bench_core_mode {
    BENCH_CORE_PLAIN = 1, /* only descriptors of entries */
    BENCH_CORE_FRAMED = 2 /* records are framed, checksummed, encoded and decoded, and messages are frames */
};

struct bench_core_setup {
    enum bench_core_mode mode;
    uint32_t batch;      /* commands per proposal */
    uint32_t bytes;      /* size of a command */
    uint64_t measure_ns; /* of CPU time */
    const char *flights; /* a directory for the cores' flight records; NULL: none */
};

struct bench_core_result {
    double commits_per_s;   /* per second of CPU time */
    double steps_per_batch; /* of all three cores */
    uint64_t recorded;      /* events in the flight records */
    uint64_t lost;          /* events that did not fit into them */
    uint64_t bytes;         /* size of the flight records */
};

/* Measures one setup. Returns false if there is no memory, a flight record cannot be made, or no leader is elected:
 * *why says which. */
bool bench_core_measure(const struct bench_core_setup *setup, struct bench_core_result *result, const char **why);

#endif
