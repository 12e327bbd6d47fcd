/* Computes a window from the delivery rate and the base round trip time (delivery.h). Times are in microseconds where
 * they are multiplied by bytes. */
#include "delivery.h"

#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#define HORIZON_NS        (120 * NS_PER_MS)
#define QUEUE_NS          (60 * NS_PER_MS) /* also covers receivers that are busy for a moment */
#define PAUSE_NS          (50 * NS_PER_MS) /* and PAUSE_TRIPS round trips, but no more than a second */
#define PAUSE_TRIPS       16u
#define SLOWEST_NS_A_BYTE UINT64_C(8000) /* 1 Mbit/s */
#define BUCKET_BYTES      (48u * 1024)
#define BASE_NS_MAX       (10 * NS_PER_S)
#define RECENT_BYTES_MAX  (UINT64_C(1) << 32)
#define WINDOW_BYTES_MAX  (UINT64_C(1) << 30)

static dgraft_time_ns base_of(const struct dgraft_delivery *delivery)
{
    return dgraft_min(delivery->base_ns, BASE_NS_MAX);
}

static uint64_t horizon_us(const struct dgraft_delivery *delivery)
{
    const dgraft_time_ns trips_ns = 2 * base_of(delivery);
    return dgraft_max(trips_ns, HORIZON_NS) / NS_PER_US;
}

struct dgraft_delivery_bounds dgraft_delivery_bounds_for(dgraft_time_ns delay_ns, uint32_t paths)
{
    const size_t bytes = dgraft_min_size((delay_ns != 0 ? delay_ns : HORIZON_NS) / SLOWEST_NS_A_BYTE, WINDOW_BYTES_MAX);
    return (struct dgraft_delivery_bounds){.first_bytes = bytes / dgraft_max_size(paths, 1),
                                           .burst_bytes = delay_ns != 0 && bytes < BUCKET_BYTES ? BUCKET_BYTES : 0};
}

/* The new bytes age, too: they were delivered at some time since the last call. So a megabyte that is acknowledged at
 * once after eight seconds counts as 1 Mbit/s. */
void dgraft_delivery_add(struct dgraft_delivery *delivery, dgraft_time_ns now_ns, uint64_t bytes)
{
    const uint64_t horizon = horizon_us(delivery);
    const uint64_t passed = dgraft_sub_or_zero(now_ns, delivery->at_ns) / NS_PER_US;
    delivery->recent_bytes =
        dgraft_min(delivery->recent_bytes + bytes, RECENT_BYTES_MAX) * horizon / (horizon + passed);
    delivery->at_ns += passed * NS_PER_US;
}

void dgraft_delivery_resume(struct dgraft_delivery *delivery, dgraft_time_ns now_ns)
{
    if (now_ns > delivery->at_ns + dgraft_min(PAUSE_NS + PAUSE_TRIPS * base_of(delivery), NS_PER_S)) {
        delivery->recent_bytes = 0;
    }
    dgraft_delivery_add(delivery, now_ns, 0);
}

size_t dgraft_delivery_window(const struct dgraft_delivery *delivery, const struct dgraft_delivery_bounds *bounds,
                              enum dgraft_delivery_gain gain)
{
    const dgraft_time_ns trips_ns = gain == DGRAFT_DELIVERY_GROWING ? 6 * base_of(delivery) : base_of(delivery) / 2 * 3;
    const uint64_t counted = delivery->recent_bytes - dgraft_min(delivery->recent_bytes, bounds->burst_bytes) / 4 * 3;
    const uint64_t bytes = counted * ((trips_ns + QUEUE_NS) / NS_PER_US) / horizon_us(delivery);
    return dgraft_min_size(bounds->first_bytes + bytes, WINDOW_BYTES_MAX);
}

uint64_t dgraft_delivery_rate(const struct dgraft_delivery *delivery)
{
    return delivery->recent_bytes * (NS_PER_S / NS_PER_US) / horizon_us(delivery);
}

dgraft_time_ns dgraft_delivery_wait(const struct dgraft_delivery *delivery, size_t bytes)
{
    /* Twice what the rate suggests, because another path may begin to share the link. */
    return dgraft_min(2 * (uint64_t)bytes * NS_PER_S / (dgraft_delivery_rate(delivery) + 1), HORIZON_NS);
}

bool dgraft_delivery_queued(const struct dgraft_delivery *delivery, dgraft_time_ns trip_ns)
{
    return trip_ns > delivery->base_ns + delivery->base_ns / 4 + QUEUE_NS / 2;
}
