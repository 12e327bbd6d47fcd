/* Prints results as a table for people, or as JSON for programs. */
#ifndef BENCH_REPORT_H
#define BENCH_REPORT_H

#include "tools/raftctl/bench/bench.h"
#include "tools/raftctl/bench/core/bench_core.h"

#include <stdbool.h>

#define BENCH_ROUNDS_MAX 99u

/* All rounds of one point. */
struct bench_row {
    struct bench_point point;
    uint32_t rounds; /* rounds in which every side was measured */
    struct bench_sample node[BENCH_ROUNDS_MAX];
    struct bench_sample floor[BENCH_ROUNDS_MAX];
};

struct bench_core_row {
    struct bench_core_setup setup;
    uint32_t rounds;
    struct bench_core_result results[BENCH_ROUNDS_MAX];
};

struct bench_report {
    const struct bench_settings *settings;
    const char *directory; /* the directory that was used, for people */
    bool durable;          /* its file system survives a power failure */
    bool node;             /* nodes were measured, too */
    bool floor;
    uint32_t rounds;
    uint32_t retries; /* repeated measurements */
    const struct bench_row *rows;
    uint32_t row_count;
    const struct bench_core_row *core_rows;
    uint32_t core_row_count;
};

void bench_report_text(const struct bench_report *report);

/* Returns false if there is no memory. */
bool bench_report_json(const struct bench_report *report);

/* Sorts the values and returns their median. Returns 0 if `count` is 0. */
double bench_median(double *values, uint32_t count);

/* Returns a / b; 0 unless b is positive. */
double bench_ratio(double a, double b);

#endif
