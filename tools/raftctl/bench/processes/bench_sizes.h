/* The sizes of a load's commands. All measured sides draw them here, including libraft in tools/compare. */
#ifndef BENCH_SIZES_H
#define BENCH_SIZES_H

#include <stdint.h>

#define BENCH_SPREAD_MAX 99u /* percent; the smallest command then still has a byte */

/* A repeatable sequence of sizes, in which each from `least` to `most` is equally likely. For one thread at a time. */
struct bench_sizes {
    uint32_t least;
    uint32_t most;
    uint64_t random;
};

/* Returns the largest size: `bytes` and spread_percent of it, rounded down. */
static inline uint32_t bench_sizes_most(uint32_t bytes, uint32_t spread_percent)
{
    return bytes + (uint32_t)((uint64_t)bytes * spread_percent / 100);
}

/* Begins a sequence whose mean is `bytes`. Give concurrent callers different seeds, or they send equal sizes. */
static inline struct bench_sizes bench_sizes_around(uint32_t bytes, uint32_t spread_percent, uint64_t seed)
{
    const uint32_t most = bench_sizes_most(bytes, spread_percent);
    return (struct bench_sizes){.least = bytes - (most - bytes), .most = most, .random = seed};
}

/* Draws a size from the upper bits of a linear congruential generator, which costs only two multiplications. */
static inline uint32_t bench_sizes_next(struct bench_sizes *sizes)
{
    sizes->random = sizes->random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return sizes->least + (uint32_t)(((sizes->random >> 32) * (sizes->most - sizes->least + 1)) >> 32);
}

#endif
