/* Which of a node's threads owns the loop (node_loop.h), and when a standby thread takes it over. The owner is *away*
 * while it syncs or calls the state machine:
 *
 *   OWNS(i) --- thread i leaves --> AWAY(i) --- i is back first ----------------------------> OWNS(i)
 *                                      \------- standby j wakes, by the timer or by input --> OWNS(j)
 *
 * Input counts only if the owner has asked for that as it left. Its descriptors are then in an epoll instance, which one
 * standby thread watches. That instance exists only while it is used, so quick disks and idle nodes do not pay for it. */
#ifndef DGRAFT_NODE_LOOP_ROLE_H
#define DGRAFT_NODE_LOOP_ROLE_H

#include "stall_timer.h"

#include <stdatomic.h>

#define LOOP_INPUTS 3u

/* The descriptors that bring work to the loop; -1: none. */
struct loop_inputs {
    int descriptors[LOOP_INPUTS];
};

struct loop_role {
    _Atomic uint32_t state;
    struct stall_timer stall;

    /* Protects the fields below. It is also held while a thread takes the loop, so that only an owner which is away has
     * inputs in the poller. */
    pthread_mutex_t lock;
    int poller;        /* -1: none */
    bool wants_poller; /* the next thread that stands by opens it */
    bool is_watched;   /* a standby thread waits on it, and only that thread may close it */
    int added[LOOP_INPUTS];
    uint32_t added_count;
    dgraft_time_ns listened_at_ns;
};

/* Makes thread 0 the owner. Returns false and sets errno on failure. */
bool dgraft_role_open(struct loop_role *role);
void dgraft_role_close(struct loop_role *role);

bool dgraft_role_is_owner(const struct loop_role *role, uint32_t thread);

/* Call it before work that may stall. It does nothing unless `thread` is the owner. */
void dgraft_role_leave(struct loop_role *role, uint32_t thread);

/* The same, for the owner only. A standby thread also takes over as soon as one of the inputs is readable. */
void dgraft_role_leave_listening(struct loop_role *role, uint32_t thread, const struct loop_inputs *inputs);

/* Call it after that work. Returns whether `thread` is still the owner. */
bool dgraft_role_return(struct loop_role *role, uint32_t thread);

/* Waits for the timer or for input, and takes over the loop if its owner is away. Returns whether it did. */
bool dgraft_role_stand_by(struct loop_role *role, uint32_t thread);

#endif
