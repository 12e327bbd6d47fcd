/* Controls how fast fragments are sent to one address: a window that grows on acknowledgements and shrinks on loss, and
 * how long to wait for an acknowledgement (RFC 8085 §3.1; the window as in RFC 5681, the wait as in RFC 6298). Pure
 * arithmetic. Private to wire. */
#ifndef DGRAFT_FRAGMENT_FLOW_H
#define DGRAFT_FRAGMENT_FLOW_H

#include <dgraft/types.h>

struct dgraft_flow_bounds {
    size_t unit_bytes;       /* size of a whole datagram */
    size_t window_bytes_max; /* at least 4 units; for a round trip of 0 ms, see dgraft_flow_most */
    dgraft_time_ns retry_ns; /* the wait before a round trip was measured */
};

struct dgraft_flow {
    size_t window_bytes;    /* how many bytes may be in flight */
    size_t limit_bytes;     /* but no more than this, or one datagram: set by the owner (fragment_path.h) */
    size_t threshold_bytes; /* below this the window triples in each round trip, above it grows by one unit */
    size_t overflow_bytes;  /* not 0: a short queue has overflowed; the window grows slowly until so many more arrive */
    size_t lossy_bytes;     /* not 0: the link loses datagrams by itself; this holds until so many more arrive */
    size_t lossy_units;     /* for how many datagrams that was last believed */
    size_t peak_bytes;      /* the most that was in flight since the path was last without messages */
    size_t in_flight_bytes; /* in flight: sent, and neither acknowledged nor regarded as lost */
    uint64_t next_order;    /* number of the next datagram; each one sent gets a new number */
    uint64_t recovery_order; /* losses of earlier datagrams belong to a loss for which the window has already shrunk */
    size_t arrived_bytes;    /* acknowledged lately; each tolerated loss takes its share */
    uint64_t reduced_order;  /* datagrams before this one were regarded as lost when the window last shrank */
    uint32_t reduced_losses; /* how many losses that was for, without those that were a mistake; 0: a timeout */
    size_t window_before;    /* the window and the threshold before that */
    size_t threshold_before;
    dgraft_time_ns reorder_ns;   /* how much longer than a round trip overtaken datagrams took; 0: none was overtaken */
    dgraft_time_ns smoothed_ns;  /* round trip time; 0: not measured */
    dgraft_time_ns base_ns;      /* the same without a queue: set by the owner */
    uint32_t trips;              /* measured since the path was last idle, up to a limit */
    uint32_t queued_trips;       /* counts up for round trips of 1.5 times the base or more, and down for others */
    bool crowded;                /* another path has overflowed a queue that this one may share: set by the owner */
    size_t crowded_window_bytes; /* then the window of that path */
    bool shared;                 /* messages are under way on other paths, too: set by the owner */
    dgraft_time_ns variation_ns;
    dgraft_time_ns wait_ns;    /* how long to wait for an acknowledgement, before doubling */
    uint32_t doublings;        /* how often the wait was doubled since a round trip was last measured */
    uint64_t probe_order;      /* datagrams from this one on were sent after the last timeout */
    bool suspect;              /* the round trip was measured while the receiver was silent for long */
    dgraft_time_ns sure_ns;    /* then the wait from before, which holds until the next timeout; 0: use wait_ns */
    uint32_t silences;         /* timeouts in a row */
    dgraft_time_ns held_ns;    /* the longest round trip for which the path has lately held datagrams; 0: none */
    dgraft_time_ns held_at_ns; /* when it last did so */
};

/* Returns how large the window may become on the fastest path, so that the buffers of sockets can hold it. */
size_t dgraft_flow_most(const struct dgraft_flow *flow, const struct dgraft_flow_bounds *bounds);

/* Returns whether most datagrams wait in a queue. */
bool dgraft_flow_queued(const struct dgraft_flow *flow);

/* Returns how many more bytes may be sent. */
size_t dgraft_flow_available(const struct dgraft_flow *flow, const struct dgraft_flow_bounds *bounds);

void dgraft_flow_init(struct dgraft_flow *flow, const struct dgraft_flow_bounds *bounds);

/* Begins with the first window again, because the knowledge about the path is outdated. */
void dgraft_flow_idle(struct dgraft_flow *flow, const struct dgraft_flow_bounds *bounds);

/* A message begins while no other is under way: the window grows quickly again until something is lost, as that of a
 * new connection does, unless a queue has overflowed recently. */
void dgraft_flow_anew(struct dgraft_flow *flow);

/* Handles the acknowledgement of `bytes` that were in flight. */
void dgraft_flow_acknowledged(struct dgraft_flow *flow, const struct dgraft_flow_bounds *bounds, size_t bytes);

/* Handles the loss of a datagram that later ones have overtaken. The window shrinks if more than 2 % are lost: some
 * links lose that much however little is sent, and a window that halves each time would never grow on them. If
 * datagrams spend much of their round trip in a queue, that queue has overflowed, and no loss is tolerated.
 * A short queue may require a window of one datagram. If even that one is lost, the link is at fault, unless other
 * paths fill the queue. */
void dgraft_flow_lost(struct dgraft_flow *flow, const struct dgraft_flow_bounds *bounds, uint64_t order);

/* Handles the first timeout in a row. Only a little is sent again, and its acknowledgement will say what else was lost
 * (RFC 9002 §6.2). */
void dgraft_flow_probed(struct dgraft_flow *flow);

/* Handles the acknowledgement of a datagram that was sent again after that timeout. In a small window, few datagrams
 * follow that could overtake it, so this is how losses show. */
void dgraft_flow_tail_lost(struct dgraft_flow *flow, const struct dgraft_flow_bounds *bounds, uint64_t order);

/* Handles a further timeout: everything in flight is regarded as lost. */
void dgraft_flow_timed_out(struct dgraft_flow *flow, const struct dgraft_flow_bounds *bounds);

/* Handles the acknowledgement of a datagram that was sent once and regarded as lost. If that was because of a timeout,
 * the round trip takes longer than known, and the window gets its earlier size back (RFC 4015). */
void dgraft_flow_found(struct dgraft_flow *flow, uint64_t order);

/* Handles the acknowledgement, after this time, of a datagram that was regarded as lost because later ones had
 * overtaken it. From now on overtaken datagrams have so much time (RFC 8985 §6.2). If all losses for which the window
 * shrank were such mistakes, it gets its earlier size back. */
void dgraft_flow_reordered(struct dgraft_flow *flow, const struct dgraft_flow_bounds *bounds, uint64_t order,
                           dgraft_time_ns trip_ns);

/* Handles a measured round trip: this datagram, which was sent once, was acknowledged after this time. If that took
 * several timeouts, perhaps the receiver was stopped, and not the path long: the next datagram sent after them is
 * measured as if it were the first (RFC 6298 §5). */
void dgraft_flow_measured(struct dgraft_flow *flow, const struct dgraft_flow_bounds *bounds, uint64_t order,
                          dgraft_time_ns trip_ns);

/* Handles an acknowledgement before its pieces: the oldest of them was first sent trip_ns ago, and the last datagram
 * quiet_ns ago. After a loss, the acknowledgement follows the repetition within a usual round trip. If it comes later,
 * the path has held the datagrams, as Wi-Fi does. For a while, such a delay then counts neither as a loss nor as a
 * queue. This does not apply to the first round trips: they grow as other paths begin to fill a shared queue. */
void dgraft_flow_check_held(struct dgraft_flow *flow, dgraft_time_ns now_ns, dgraft_time_ns trip_ns,
                            dgraft_time_ns quiet_ns);

/* Returns after what time a datagram that a later one has overtaken is regarded as lost (RFC 9002 §6.1.2). */
dgraft_time_ns dgraft_flow_late(const struct dgraft_flow *flow);

/* Returns how many bytes may be sent within a millisecond; at least 1. A large window sent at once would overflow the
 * socket's buffer, or that of a switch (RFC 9002 §7.7). */
size_t dgraft_flow_pace(const struct dgraft_flow *flow);

/* Returns whether datagrams should leave one by one. The kernel passes a batch on as one large packet, and a queue that
 * is shorter than that drops all of it, every time. */
bool dgraft_flow_singly(const struct dgraft_flow *flow, const struct dgraft_flow_bounds *bounds);

/* Returns how long to wait for an acknowledgement now. */
dgraft_time_ns dgraft_flow_wait(const struct dgraft_flow *flow, const struct dgraft_flow_bounds *bounds);

#endif
