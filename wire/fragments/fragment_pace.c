/* Spreads the datagrams of a lane over time (fragment_lane.h). */
#include "fragment_lane.h"
#include "fragment_private.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#define CATCH_UP_NS    (4 * NS_PER_MS)
#define PACE_NS        NS_PER_MS
#define TRICKLE_TRIPS  4u /* between two datagrams: even one in flight takes half of a short or a fair queue */
#define TRICKLE_MAX_NS (100 * NS_PER_MS)
#define TRICKLE_SHARE  5u /* a lane that trickles may send this part of what the others deliver */

static size_t bytes_per_ms(const struct dgraft_lane *lane)
{
    return dgraft_min_size(dgraft_flow_pace(&lane->flow), dgraft_path_pace(&lane->path));
}

size_t dgraft_lane_sendable_now(struct dgraft_fragments *fragments, const struct dgraft_lane *lane,
                                dgraft_time_ns now_ns)
{
    if (lane->pace_ns > now_ns + PACE_NS) {
        dgraft_fragments_wake_by(fragments, lane->pace_ns - PACE_NS);
        return 0;
    }
    const size_t space = dgraft_flow_available(&lane->flow, &lane->bounds);
    const size_t pace = dgraft_flow_singly(&lane->flow, &lane->bounds) ? 0 : bytes_per_ms(lane);
    const size_t burst = dgraft_max_size(pace, lane->bounds.unit_bytes);
    return dgraft_min_size(space, burst);
}

/* Returns how long a lane that trickles rests after so many bytes. A fixed time would starve it on a faster link. */
static dgraft_time_ns trickle_rest_ns(const struct dgraft_fragments *fragments, const struct dgraft_lane *lane,
                                      size_t bytes)
{
    uint64_t rate = 1;
    for (const struct dgraft_lane *other = fragments->lanes; other != NULL; other = other->next) {
        if (other->first != NULL && !other->trickles) {
            rate += dgraft_delivery_rate(&other->path.delivery);
        }
    }

    const dgraft_time_ns longest_ns = dgraft_min(TRICKLE_TRIPS * lane->flow.smoothed_ns, TRICKLE_MAX_NS);
    return dgraft_min(longest_ns, (uint64_t)bytes * TRICKLE_SHARE * NS_PER_S / rate);
}

/* A sender whose turns come late on a busy host may catch up a little. */
void dgraft_lane_count_paced(const struct dgraft_fragments *fragments, struct dgraft_lane *lane, dgraft_time_ns now_ns,
                             size_t bytes)
{
    if (lane->trickles) {
        lane->pace_ns = dgraft_max(lane->pace_ns, now_ns) + trickle_rest_ns(fragments, lane, bytes);
        return;
    }

    const dgraft_time_ns late_ns = dgraft_flow_singly(&lane->flow, &lane->bounds) ? 0 : CATCH_UP_NS;
    if (lane->pace_ns + late_ns < now_ns) {
        lane->pace_ns = now_ns - late_ns;
    }
    lane->pace_ns += bytes * PACE_NS / bytes_per_ms(lane);
}

void dgraft_fragments_set_pace(struct dgraft_fragments *fragments, const struct dgraft_address *address,
                               enum lane_pace pace)
{
    struct dgraft_lane *lane = dgraft_lane_to(fragments, address);
    if (lane == NULL) {
        return;
    }

    struct modest_window *modest = &lane->path.modest;
    if (pace == LANE_AT_FULL_SPEED) {
        *modest = (struct modest_window){.bytes = 0};
    } else if (modest->bytes == 0 || (pace == LANE_TRICKLES && !lane->trickles)) {
        modest->bytes = dgraft_max_size(modest->bytes / 2, MODEST_BYTES_FIRST);
    }
    lane->trickles = pace == LANE_TRICKLES;
}
