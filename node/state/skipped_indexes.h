/* How a restore turns time into indexes, and indexes into terms and no-ops. The first start must agree with it. */
#ifndef DGRAFT_NODE_SKIPPED_INDEXES_H
#define DGRAFT_NODE_SKIPPED_INDEXES_H

#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <dgraft/types.h>

/* A restore skips one term per 1,000 indexes, because a node that joins accepts no term above 2^43 (receive.c). A
 * program that cannot save skips one index, with a no-op. */
#define INDEXES_PER_TERM 1000u

#define INDEXES_PER_S 1000000u

/* Clocks that are further apart than a minute are worth a warning. */
#define CLOCK_ERROR_INDEXES (UINT64_C(60) * INDEXES_PER_S)

/* Returns the microseconds since 2026, or 0 for a clock that is not set. No cluster has a higher index, unless it has
 * averaged a million entries a second. */
static inline dgraft_index index_of_time(uint64_t wall_ns)
{
    return dgraft_sub_or_zero(wall_ns, UINT64_C(1767225600) * NS_PER_S) / (NS_PER_S / INDEXES_PER_S);
}

static inline dgraft_term terms_for_indexes(uint64_t count)
{
    return (count + INDEXES_PER_TERM - 1) / INDEXES_PER_TERM;
}

/* Returns how many no-ops follow a restored log. `start` has the last inherited index, and the term that the member
 * begins with. That term has no share of the clock, so it bounds the count alike for all members. */
static inline uint64_t skip_noop_count(struct dgraft_position log_end, struct dgraft_position start)
{
    return dgraft_min(terms_for_indexes(start.index - log_end.index), start.term - log_end.term);
}

#endif
