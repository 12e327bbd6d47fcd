/* How long a client waits for a new link's greeting before it dials the same address again.
 *
 * A link that was given up keeps its place in a balancer's queue. Clients that dial faster than the balancer accepts
 * therefore keep that queue full for good. So the wait follows the length of the queue. A dial itself never waits. */
#ifndef DGRAFT_TCP_MAX_WAIT_H
#define DGRAFT_TCP_MAX_WAIT_H

#include <dgraft/transport.h>

#define TCP_MAX_WAIT_ADDRESSES 64u

struct tcp_max_wait {
    struct dgraft_address address;
    dgraft_time_ns wait_ns;
    dgraft_time_ns took_ns; /* until the last link was greeted or closed */
    dgraft_time_ns learned_at_ns;
};

/* All zero: it knows no address. */
struct tcp_max_waits {
    struct tcp_max_wait items[TCP_MAX_WAIT_ADDRESSES];
    unsigned added;
};

/* Returns the entry of an address. A new one may replace the oldest. */
struct tcp_max_wait *dgraft_tcp_max_wait_for(struct tcp_max_waits *all, const struct dgraft_address *address);

/* Notes how long a new link took to be greeted or closed. */
void dgraft_tcp_max_wait_learn(struct tcp_max_wait *max_wait, dgraft_time_ns took_ns, dgraft_time_ns now_ns);

/* Notes that a link was neither within the wait. */
void dgraft_tcp_max_wait_double(struct tcp_max_wait *max_wait);

/* A queue of the past must not delay a failover. The first returns to the shortest wait, and the second does so unless
 * the wait was learned just now. */
void dgraft_tcp_max_wait_forget(struct tcp_max_wait *max_wait);
void dgraft_tcp_max_wait_forget_old(struct tcp_max_wait *max_wait, dgraft_time_ns now_ns);

#endif
