/* The messages and WRITEs under way, in order. The oldest comes next, unless it is late: then it may come at any time,
 * or never. If few things are late, long executions can still be searched completely. */
#ifndef EXPLORE_QUEUE_H
#define EXPLORE_QUEUE_H

#include "explore.h"

/* An item is a message's number, or a node whose oldest WRITE is done. */
static inline uint32_t explore_queue_message(uint32_t message)
{
    return message << 1;
}

static inline uint32_t explore_queue_write(uint32_t node)
{
    return node << 1 | 1;
}

static inline bool explore_queue_is_write(uint32_t item)
{
    return (item & 1) != 0;
}

static inline uint32_t explore_queue_number(uint32_t item)
{
    return item >> 1;
}

static inline uint32_t explore_queue_node(uint32_t item)
{
    return item >> 1;
}

/* Adds an item at the end; returns false if there are too many. */
bool explore_queue_push(struct explore_state *state, uint32_t item);

/* Removes the oldest item and returns it. */
uint32_t explore_queue_pop(struct explore_state *state);

/* Removes the WRITEs of a node that crashes. */
void explore_queue_crash(struct explore_state *state, uint32_t node);

#endif
