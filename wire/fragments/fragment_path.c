/* Keeps the base round trip time of a path current (fragment_path.h). */
#include "fragment_path.h"

#include "min_max.h"
#include "time_units.h"

/* A queue that stays may be a path that has become longer, so it is drained once in each period. Periods are the same
 * for all paths, because these may share the queue. */
#define PERIOD_NS   (8 * NS_PER_S)
#define RECENTLY_NS NS_PER_S

void dgraft_path_remeasure(struct dgraft_path *path, dgraft_time_ns now_ns)
{
    path->remeasure_ns = now_ns;
    path->draining = false;
}

void dgraft_path_measured(struct dgraft_path *path, dgraft_time_ns now_ns, dgraft_time_ns trip_ns)
{
    const bool remeasures = path->remeasure_ns != 0 && now_ns - trip_ns >= path->remeasure_ns;
    const bool new_period = now_ns / PERIOD_NS != path->measured_ns / PERIOD_NS;
    if (remeasures || path->delivery.base_ns == 0 || trip_ns < path->delivery.base_ns) {
        path->delivery.base_ns = dgraft_max(trip_ns, 1);
        path->remeasure_ns = 0;
        path->draining = false;
    } else if (new_period && path->queued_ns != 0 && now_ns - path->queued_ns < RECENTLY_NS) {
        path->remeasure_ns = now_ns + 1;
        path->draining = true;
    }

    path->measured_ns = now_ns;
    if (dgraft_delivery_queued(&path->delivery, trip_ns)) {
        path->queued_ns = now_ns;
    }
}

size_t dgraft_path_window(const struct dgraft_path *path)
{
    if (path->draining) {
        return 0;
    }
    /* A slow path may share that queue without noticing, if its base was measured behind the others' first window. */
    const bool slow = path->delivery.recent_bytes < path->bounds.burst_bytes;
    const bool queued = (path->queued_ns != 0 && path->queued_ns == path->measured_ns) || (slow && path->beside_queue);
    return dgraft_delivery_window(&path->delivery, &path->bounds,
                                  queued ? DGRAFT_DELIVERY_STEADY : DGRAFT_DELIVERY_GROWING);
}
