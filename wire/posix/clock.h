/* Reads the system's clocks. The caller chooses one: CLOCK_BOOTTIME goes on while the machine is suspended,
 * CLOCK_MONOTONIC does not, and CLOCK_REALTIME can be set. The driver reads none: it is given the time. */
#ifndef DGRAFT_WIRE_CLOCK_H
#define DGRAFT_WIRE_CLOCK_H

#include "min_max.h"
#include "time_units.h"

#include <time.h>

/* A time_t of 32 bits stops at its largest value, so that a distant deadline does not lie in the past. */
static inline struct timespec timespec_of_ns(uint64_t time_ns)
{
    const uint64_t seconds = dgraft_min(time_ns / NS_PER_S, sizeof(time_t) < 8 ? INT32_MAX : INT64_MAX);
    return (struct timespec){.tv_sec = (time_t)seconds, .tv_nsec = (long)(time_ns % NS_PER_S)};
}

/* Returns 0 if there is no such clock. */
static inline uint64_t clock_now_ns(clockid_t clock)
{
    struct timespec now = {0};
    (void)clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
}

/* Returns the time after `wait_ns` from now, as pthread_cond_timedwait and similar calls take it. */
static inline struct timespec clock_deadline(clockid_t clock, uint64_t wait_ns)
{
    return timespec_of_ns(clock_now_ns(clock) + wait_ns);
}

#endif
