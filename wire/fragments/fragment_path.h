/* Finds the base round trip time of the path to one address, and limits the window of fragments by it and by the
 * delivery rate (delivery.h). Pure arithmetic. Private to wire.
 *
 * The base is the shortest round trip. A longer one replaces it only if this node's fragments cannot have delayed it:
 * after a pause, or after the queue was drained for that purpose. Otherwise the window would grow with the queue that
 * it fills. */
#ifndef DGRAFT_FRAGMENT_PATH_H
#define DGRAFT_FRAGMENT_PATH_H

#include "wire/fragments/flow/delivery.h"

#define MODEST_BYTES_FIRST ((size_t)8 * 1024)

/* The window of a path that takes only what others leave of a link. It grows slowly, and shrinks at a queue that is too
 * short to make the others slow down or lose anything (as in RFC 6817). */
struct modest_window {
    size_t bytes;           /* 0: the path has none */
    dgraft_time_ns base_ns; /* unlike the path's, it rises only once the window is at its smallest */
    dgraft_time_ns round_ends_ns;
    dgraft_time_ns shortest_ns; /* of this round's trips; 0: none was measured */
    size_t peak_bytes;          /* the most that was in flight in this round */
};

struct dgraft_path {
    struct dgraft_delivery delivery;
    struct dgraft_delivery_bounds bounds;
    struct modest_window modest;
    dgraft_time_ns remeasure_ns; /* a datagram sent at this time or later measures the base anew; 0: none does */
    dgraft_time_ns measured_ns;  /* when the last round trip was measured */
    dgraft_time_ns queued_ns;    /* when the last one was measured that had waited in a queue; 0: never */
    bool beside_queue;           /* some path of this node has recently met a queue: set by the owner */
    bool draining;               /* one datagram is sent at a time, until the base is measured again */
};

/* Lets the next datagram measure the base anew. Call it if nothing is in flight to any address. */
void dgraft_path_remeasure(struct dgraft_path *path, dgraft_time_ns now_ns);

/* Handles a round trip that has just ended. */
void dgraft_path_measured(struct dgraft_path *path, dgraft_time_ns now_ns, dgraft_time_ns trip_ns);

/* The same for the modest window, if the path has one. `in_flight_bytes` includes those that have just arrived. */
void dgraft_path_adapt_modestly(struct dgraft_path *path, dgraft_time_ns now_ns, dgraft_time_ns trip_ns,
                                size_t in_flight_bytes);

/* Returns how many bytes may leave in a millisecond, so that a modest window forms no queue of its own. */
size_t dgraft_path_pace(const struct dgraft_path *path);

/* Returns how many bytes may be in flight; that may be less than a datagram. */
size_t dgraft_path_window(const struct dgraft_path *path);

#endif
