/* The smaller and the larger of two unsigned numbers, such as sizes, indexes and times. */
#ifndef DGRAFT_WIRE_MIN_MAX_H
#define DGRAFT_WIRE_MIN_MAX_H

#include <stddef.h>
#include <stdint.h>

static inline uint64_t dgraft_min(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t dgraft_max(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static inline uint32_t dgraft_min32(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

static inline uint32_t dgraft_max32(uint32_t a, uint32_t b)
{
    return a > b ? a : b;
}

static inline uint64_t dgraft_sub_or_zero(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

/* The rest return sizes in memory, which have 32 bits on some machines. */

/* Returns SIZE_MAX for a number beyond it, so that an allocation fails, and a limit is no limit. */
static inline size_t dgraft_size_or_max(uint64_t number)
{
    return (size_t)dgraft_min(number, SIZE_MAX);
}

static inline size_t dgraft_min_size(uint64_t a, uint64_t b)
{
    return dgraft_size_or_max(dgraft_min(a, b));
}

static inline size_t dgraft_max_size(uint64_t a, uint64_t b)
{
    return dgraft_size_or_max(dgraft_max(a, b));
}

static inline size_t dgraft_sub_or_zero_size(uint64_t a, uint64_t b)
{
    return dgraft_size_or_max(dgraft_sub_or_zero(a, b));
}

#endif
