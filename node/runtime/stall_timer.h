/* A timer that expires only if a sync, or a call of the state machine, lasts for 4 to 8 ms. The standby threads sleep on
 * it (loop_role.h). A busy loop moves it once in 4 ms, and one that may sleep for long stops it. */
#ifndef DGRAFT_NODE_STALL_TIMER_H
#define DGRAFT_NODE_STALL_TIMER_H

#include <dgraft/types.h>

#include <pthread.h>

struct stall_timer {
    int descriptor;        /* polls readable when the timer has expired */
    pthread_mutex_t lock;  /* a thread that has just lost the loop may still set the timer */
    dgraft_time_ns due_ns; /* 0: it is stopped */
    bool ended;
};

/* Returns false and sets errno on failure. */
bool dgraft_stall_timer_open(struct stall_timer *timer);
void dgraft_stall_timer_close(struct stall_timer *timer);

/* Call it when work begins that may stall. */
void dgraft_stall_timer_start(struct stall_timer *timer);
void dgraft_stall_timer_stop(struct stall_timer *timer);

/* Makes it expire now. */
void dgraft_stall_timer_expire(struct stall_timer *timer);

/* Returns whether it has expired. Only one thread learns of each expiry. */
bool dgraft_stall_timer_take_expiry(const struct stall_timer *timer);

/* Makes it expire again and again, so that all threads wake. */
void dgraft_stall_timer_end(struct stall_timer *timer);

#endif
