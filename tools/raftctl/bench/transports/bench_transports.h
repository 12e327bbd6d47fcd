/* `raftctl bench --carriers`: measures messages between two processes of this machine, over each transport and over
 * plain sockets of the same kind. */
#ifndef BENCH_TRANSPORTS_H
#define BENCH_TRANSPORTS_H

#include "bench_end.h"
#include "tools/raftctl/bench/cluster/bench_report.h"

struct bench_transport_row {
    enum bench_transport kind;
    size_t bytes;
    uint32_t spread_percent;
    unsigned outstanding; /* 1: round trips; otherwise messages one way */
    double per_s[BENCH_LAYER_COUNT][BENCH_ROUNDS_MAX];
};

/* Measures one side of a row in messages per second. Returns false and a sentence in `why` on failure. */
bool bench_transport_measure(const struct bench_transport_row *row, enum bench_layer layer, uint64_t measure_ns,
                             double *per_s, struct dgraft_why *why);

/* Fills in the default rows, at most BENCH_TRANSPORT_ROWS. Returns how many. */
#define BENCH_TRANSPORT_ROWS 64u
uint32_t bench_transport_rows(const uint32_t *sizes, uint32_t size_count, uint32_t spread_percent,
                              struct bench_transport_row *rows);

void bench_transport_report_text(const struct bench_transport_row *rows, uint32_t count, uint32_t rounds);

/* Returns false if there is no memory. */
bool bench_transport_report_json(const struct bench_transport_row *rows, uint32_t count, uint32_t rounds);

#endif
