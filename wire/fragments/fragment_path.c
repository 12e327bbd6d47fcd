/* Keeps the base round trip time of a path current (fragment_path.h). */
#include "fragment_path.h"

#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

/* A queue that stays may be a path that has become longer, so it is drained once in each period. Periods are the same
 * for all paths, because these may share the queue. */
#define PERIOD_NS   (8 * NS_PER_S)
#define RECENTLY_NS NS_PER_S

#define MODEST_QUEUE_NS   (20 * NS_PER_MS)
#define MODEST_GROWTH_NS  (12 * NS_PER_MS) /* the most queue that a round adds: it shows only two rounds later */
#define MODEST_STEP_BYTES 1400u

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
    } else if (new_period && path->modest.bytes == 0 && path->queued_ns != 0 &&
               now_ns - path->queued_ns < RECENTLY_NS) {
        path->remeasure_ns = now_ns + 1;
        path->draining = true;
    }

    path->measured_ns = now_ns;
    if (dgraft_delivery_queued(&path->delivery, trip_ns)) {
        path->queued_ns = now_ns;
    }
}

/* The shortest trip of a round counts, because a receiver may be busy for a moment. */
void dgraft_path_adapt_modestly(struct dgraft_path *path, dgraft_time_ns now_ns, dgraft_time_ns trip_ns,
                                size_t in_flight_bytes)
{
    struct modest_window *modest = &path->modest;
    if (modest->bytes == 0) {
        return;
    }

    modest->shortest_ns = modest->shortest_ns != 0 ? dgraft_min(modest->shortest_ns, trip_ns) : trip_ns;
    modest->peak_bytes = dgraft_max_size(modest->peak_bytes, in_flight_bytes);
    if (now_ns < modest->round_ends_ns) {
        return;
    }

    /* If a delay outlasts the smallest window, the path may have become longer. */
    size_t bytes = modest->bytes;
    dgraft_time_ns base_ns = modest->base_ns != 0 ? modest->base_ns : path->delivery.base_ns;
    if (modest->shortest_ns < base_ns || bytes == MODEST_STEP_BYTES) {
        base_ns = modest->shortest_ns;
    }

    if (modest->shortest_ns > base_ns + MODEST_QUEUE_NS) {
        bytes = dgraft_max_size(bytes / 4 * 3, MODEST_STEP_BYTES);
    } else if (modest->peak_bytes >= bytes / 2) { /* a window that was not used says nothing */
        bytes += bytes / dgraft_max_size(8, (size_t)(base_ns / MODEST_GROWTH_NS)) + MODEST_STEP_BYTES;
    }
    *modest = (struct modest_window){.bytes = bytes, .base_ns = base_ns, .round_ends_ns = now_ns + trip_ns};
}

size_t dgraft_path_pace(const struct dgraft_path *path)
{
    const uint64_t trip_ms = path->modest.base_ns / NS_PER_MS;
    return trip_ms != 0 ? dgraft_size_or_max(path->modest.bytes / 4 * 5 / trip_ms + 1) : SIZE_MAX;
}

size_t dgraft_path_window(const struct dgraft_path *path)
{
    if (path->draining) {
        return 0;
    }
    /* A slow path may share that queue without noticing, if its base was measured behind the others' first window. */
    const bool slow = path->delivery.recent_bytes < path->bounds.burst_bytes;
    const bool queued = (path->queued_ns != 0 && path->queued_ns == path->measured_ns) || (slow && path->beside_queue);
    const size_t bytes = dgraft_delivery_window(&path->delivery, &path->bounds,
                                                queued ? DGRAFT_DELIVERY_STEADY : DGRAFT_DELIVERY_GROWING);
    return path->modest.bytes != 0 ? dgraft_min_size(bytes, path->modest.bytes) : bytes;
}
