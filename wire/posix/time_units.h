/* Units of time, in nanoseconds. */
#ifndef DGRAFT_WIRE_TIME_UNITS_H
#define DGRAFT_WIRE_TIME_UNITS_H

#include <stdint.h>

#define NS_PER_US  UINT64_C(1000)
#define NS_PER_MS  UINT64_C(1000000)
#define NS_PER_S   UINT64_C(1000000000)
#define NS_PER_DAY (86400 * NS_PER_S)

/* 2025-01-01. A time of day before this has not been set: it counts from 1970, or from the date of the firmware. */
#define WALL_IS_SET_FROM_NS (UINT64_C(1735689600) * NS_PER_S)

#endif
