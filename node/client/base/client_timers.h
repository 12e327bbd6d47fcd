/* Finds the earliest of any number of timers. They are fields of their owners, so nothing is allocated. */
#ifndef CLIENT_TIMERS_H
#define CLIENT_TIMERS_H

#include <dgraft/types.h>

/* All zero: not set. */
struct client_timer {
    dgraft_time_ns at_ns;
    struct client_timer *child;
    struct client_timer *sibling;
    struct client_timer **source; /* the pointer to this timer */
};

/* All zero: empty. It must not be copied. */
struct client_timers {
    struct client_timer *first;
};

/* Both take a timer that is set or not, and logarithmic time on average. */
void dgraft_client_timer_set(struct client_timers *timers, struct client_timer *timer, dgraft_time_ns at_ns);
void dgraft_client_timer_clear(struct client_timer *timer);

static inline dgraft_time_ns client_timers_due_ns(const struct client_timers *timers)
{
    return timers->first != NULL ? timers->first->at_ns : UINT64_MAX;
}

#endif
