/* The smaller and the larger of two unsigned numbers, such as sizes, indexes and times. */
#ifndef DGRAFT_WIRE_MIN_MAX_H
#define DGRAFT_WIRE_MIN_MAX_H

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

#endif
