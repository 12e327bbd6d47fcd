/* Latencies in buckets: exact below 64 ns, then 64 buckets for each power of two, so that a bucket's width is at most
 * 1/64 of its value. Latencies above about 18 minutes count as that. */
#ifndef BENCH_HISTOGRAM_H
#define BENCH_HISTOGRAM_H

#include <stdint.h>

#define BENCH_HISTOGRAM_BITS    6u  /* 64 buckets for each power of two */
#define BENCH_HISTOGRAM_TOP     40u /* values are below 2^40 */
#define BENCH_HISTOGRAM_BUCKETS ((BENCH_HISTOGRAM_TOP - BENCH_HISTOGRAM_BITS + 1u) << BENCH_HISTOGRAM_BITS)

struct bench_histogram {
    uint64_t total;
    uint64_t max; /* exact */
    uint64_t counts[BENCH_HISTOGRAM_BUCKETS];
};

void bench_histogram_clear(struct bench_histogram *histogram);

void bench_histogram_add(struct bench_histogram *histogram, uint64_t value);

/* Adds all values of another histogram. */
void bench_histogram_merge(struct bench_histogram *histogram, const struct bench_histogram *other);

/* Returns the smallest value that at least `percent` (0 to 100) of all values do not exceed: the middle of its bucket,
 * but at most the largest value added; 0 if there are none. */
uint64_t bench_histogram_percentile(const struct bench_histogram *histogram, double percent);

#endif
