/* `raftctl bench --sustained`: whether the throughput lasts, with snapshots, and with segments as a running node has
 * them. */
#ifndef BENCH_SUSTAINED_H
#define BENCH_SUSTAINED_H

#include "bench_report.h"

#include <signal.h>

/* Samples of each second. */
struct bench_seconds {
    struct bench_sample *items;
    uint32_t count;
    uint32_t capacity;
};

/* One cluster, whose load is divided into rounds. The floor is measured before, between and after them. */
struct bench_sustained_row {
    struct bench_point point;
    struct bench_sample node;        /* of all rounds */
    double rounds[BENCH_ROUNDS_MAX]; /* commits per second */
    struct bench_sample floor[BENCH_ROUNDS_MAX + 1];
    struct bench_seconds seconds;
};

struct bench_sustained {
    struct bench_settings settings; /* of the nodes */
    uint32_t rounds;                /* at least 1; fewer are made if there are fewer seconds */
    bool print;                     /* a line for each second */
    const char *directory;
    struct bench_sustained_row *rows;
    uint32_t row_count;
};

/* Measures all rows. Returns false and a sentence in `why` on failure. */
bool bench_sustained_measure(struct bench_sustained *sustained, const volatile sig_atomic_t *stop,
                             struct dgraft_why *why);

void bench_sustained_text(const struct bench_sustained *sustained);

/* Returns false if there is no memory. */
bool bench_sustained_json(const struct bench_sustained *sustained);

/* Draws throughput and latency over time. Returns false and a sentence in `why` if the file cannot be written. */
bool bench_sustained_plot(const struct bench_sustained *sustained, const char *path, struct dgraft_why *why);

void bench_sustained_free(struct bench_sustained *sustained);

#endif
