/* The members' clocks, and the time of day that a majority of them has reached. Pure functions.
 *
 * Members tell each other their time of day. A reading then runs on with this node's monotonic clock. The majority's
 * time is found like the commit index: it is the latest time that the clocks of a majority of the voters have reached.
 * So a minority can neither push it ahead nor, while the others are heard, hold it back. If too few are heard to
 * outvote a clock, the earlier one counts, because the log's time can catch up later, but never go back. */
#ifndef DGRAFT_NODE_CLOCKS_H
#define DGRAFT_NODE_CLOCKS_H

#include "wire/posix/time_units.h"

#include <dgraft/types.h>

/* Clocks that differ by no more than this agree. It exceeds the delay of a datagram, by which a reading is behind. */
#define CLOCKS_AGREE_NS (500 * NS_PER_MS)

struct clock_reading {
    uint64_t wall_ns;     /* the time of day */
    dgraft_time_ns at_ns; /* when this node learned it */
};

struct member_clock {
    struct clock_reading newest;
    dgraft_time_ns jumped_at_ns; /* when it was last seen to jump ahead; 0: never */
};

/* All zero at the beginning, except for `self`. */
struct clocks {
    dgraft_node_id self;
    dgraft_node_set voters; /* those that `majority` was computed for */
    dgraft_node_set heard;  /* the members that have a reading */
    bool has_majority;      /* a majority of the voters has a reading */
    bool log_time_is_set;   /* by the owner: the cluster has known the real time, so a clock at 1970 is wrong */
    struct clock_reading majority;
    dgraft_time_ns differs_since_ns; /* since when this node's clock is far from most others; 0: it is not */
    int64_t own_error_ns; /* how far it is ahead of them, once later readings have confirmed that; negative: behind */
    struct member_clock of[DGRAFT_NODE_ID_MAX + 1]; /* by id */
};

/* Takes this node's own time of day. Cheap, unless the clock has jumped or the voters have changed. */
void dgraft_clocks_note_own(struct clocks *clocks, struct clock_reading own, dgraft_node_set voters);
/* Takes another member's time of day. */
void dgraft_clocks_note_peer(struct clocks *clocks, dgraft_node_id id, struct clock_reading reading);
/* Returns the time of day that this node should use: its own, unless that disagrees with the majority's. */
uint64_t dgraft_clocks_time_ns(const struct clocks *clocks, struct clock_reading own);

#endif
