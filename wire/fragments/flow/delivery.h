/* Estimates how many bytes may be in flight on a path, from its delivery rate and its base round trip time. Pure
 * arithmetic, shared by fragments and by the driver's appends. Private to the library.
 *
 * A sender that waits for loss fills the queue of the slowest link, and heartbeats wait in that queue. A window of
 * rate * (base round trip + 60 ms) keeps the path busy, and the queue short however much it could hold. Until the
 * window reaches the link's rate, each round trip raises the measured rate, and with it the window. */
#ifndef DGRAFT_DELIVERY_H
#define DGRAFT_DELIVERY_H

#include <dgraft/types.h>

struct dgraft_delivery_bounds {
    size_t first_bytes; /* the window while the rate is unknown */
    size_t burst_bytes; /* this much may pass a slow link at once, as the burst of a token bucket */
};

struct dgraft_delivery {
    uint64_t recent_bytes;  /* delivered recently: a moving sum over 120 ms, or two base round trips if that is more */
    dgraft_time_ns at_ns;   /* when that was computed */
    dgraft_time_ns base_ns; /* round trip time without a queue; set by the owner. 0: unknown */
};

/* How much headroom a window leaves beyond the rate that was measured. */
enum dgraft_delivery_gain { DGRAFT_DELIVERY_STEADY = 1, DGRAFT_DELIVERY_GROWING };

/* Returns bounds with which `paths` paths that share a link of 1 Mbit/s delay other datagrams by about delay_ns at
 * most. delay_ns 0: no other datagrams are urgent. */
struct dgraft_delivery_bounds dgraft_delivery_bounds_for(dgraft_time_ns delay_ns, uint32_t paths);

/* Call it before sending while nothing is in flight. After a long pause the rate is unknown again. */
void dgraft_delivery_resume(struct dgraft_delivery *delivery, dgraft_time_ns now_ns);

/* Handles the acknowledgement of `bytes`. */
void dgraft_delivery_add(struct dgraft_delivery *delivery, dgraft_time_ns now_ns, uint64_t bytes);

/* Returns how many bytes may be in flight. */
size_t dgraft_delivery_window(const struct dgraft_delivery *delivery, const struct dgraft_delivery_bounds *bounds,
                              enum dgraft_delivery_gain gain);

/* Returns how many bytes the path delivers in a second. */
uint64_t dgraft_delivery_rate(const struct dgraft_delivery *delivery);

/* Returns how long `bytes` may wait in a queue before the first of them is acknowledged: 120 ms at most. */
dgraft_time_ns dgraft_delivery_wait(const struct dgraft_delivery *delivery, size_t bytes);

/* Returns whether a round trip that took this long has waited in a queue. */
bool dgraft_delivery_queued(const struct dgraft_delivery *delivery, dgraft_time_ns trip_ns);

#endif
