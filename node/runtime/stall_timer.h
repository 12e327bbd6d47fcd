/* A timer that expires only if a sync, or a call of the state machine, lasts for 4 to 8 ms. The standby threads sleep on
 * it (node_loop.h). A busy loop moves it once in 4 ms, and one that may sleep for long stops it. */
#ifndef DGRAFT_NODE_STALL_TIMER_H
#define DGRAFT_NODE_STALL_TIMER_H

#include <dgraft/types.h>

#include <pthread.h>

struct stall_timer {
    int descriptor;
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

/* Waits until the timer expires. Each expiry ends the wait of one thread. */
void dgraft_stall_timer_wait(const struct stall_timer *timer);

/* Ends all waits, also future ones. */
void dgraft_stall_timer_end(struct stall_timer *timer);

#endif
