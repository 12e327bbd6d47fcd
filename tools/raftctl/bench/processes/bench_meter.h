/* The latencies of a measurement's window, and of each second of it if somebody wants to watch. */
#ifndef BENCH_METER_H
#define BENCH_METER_H

#include "bench_histogram.h"

#include <stdbool.h>

struct bench_meter {
    struct bench_histogram all;
    struct bench_histogram second;
    uint64_t begin_ns; /* of the window */
    uint64_t end_ns;
    uint64_t second_end_ns; /* 0: seconds are not reported */
};

void bench_meter_open(struct bench_meter *meter, uint64_t begin_ns, uint64_t end_ns, bool each_second);

/* Adds a command that was answered now, after latency_ns, if that is within the window. Reports the seconds that are
 * over, also those in which nothing was answered. */
void bench_meter_add(struct bench_meter *meter, uint64_t now_ns, uint64_t latency_ns);

/* Reports the seconds that are left. */
void bench_meter_close(struct bench_meter *meter);

#endif
