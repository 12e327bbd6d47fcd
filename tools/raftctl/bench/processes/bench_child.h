/* A process of a measurement, and its messages from and to the process that started it. */
#ifndef BENCH_CHILD_H
#define BENCH_CHILD_H

#include "bench_histogram.h"
#include "bench_process.h"

/* Run one side of a measurement. They return the process's exit code. */
int bench_node_run(const struct bench_child_setup *setup);
int bench_floor_run(const struct bench_child_setup *setup);
int bench_member_run(const struct bench_child_setup *setup);

/* Writes the list of members, as "1=127.0.0.1:PORT,...". */
#define BENCH_MEMBERS_BYTES (32u * BENCH_NODES_MAX)
void bench_child_members(const struct bench_child_setup *setup, char members[BENCH_MEMBERS_BYTES]);

/* Waits up to timeout_ms (-1: for ever) for an order. Returns false if none arrived. If the parent has ended, the order
 * is QUIT. */
bool bench_child_order(int timeout_ms, struct bench_order *order);

/* A parent that no longer listens is noticed by the next bench_child_order. */
void bench_child_send(const struct bench_message *message);

void bench_child_notify(enum bench_message_kind kind);
void bench_child_notify_failed(const char *format, ...) __attribute__((format(printf, 1, 2)));
void bench_child_notify_result(const struct bench_sample *sample);

/* Summarizes a measurement: throughput and percentiles from the histogram, everything else from `counts`. */
void bench_child_sum_up(const struct bench_histogram *histogram, uint64_t window_ns, const struct bench_counts *counts,
                        struct bench_sample *sample);

/* Adds the sleeps and CPU time of this process so far. */
void bench_child_usage(struct bench_counts *counts);

#endif
