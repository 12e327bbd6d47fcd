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
#define CROWDED_FOR_NS (4 * NS_PER_S)

/* A client may always get this much at once, so that it is sent in fragments, which measure its path. */
#define PROBE_BYTES 4096u

static size_t bytes_per_ms(const struct dgraft_lane *lane)
{
    return dgraft_min_size(dgraft_flow_pace(&lane->flow), dgraft_path_pace(&lane->path));
}

/* A lane that crosses a full link soon meets its queue. One that has not is on another link, and harms nobody. */
static bool is_crowded(const struct dgraft_lane *lane, dgraft_time_ns now_ns)
{
    return lane->crowded_at_ns != 0 && now_ns < lane->crowded_at_ns + CROWDED_FOR_NS;
}

/* Returns the bytes a second that a client's lane may send; 0: the lane has no such limit. */
static uint64_t client_rate(const struct dgraft_fragments *fragments, const struct dgraft_lane *lane,
                            dgraft_time_ns now_ns)
{
    const struct client_traffic *clients = &fragments->clients;
    return lane->peer || clients->rate == 0 || !is_crowded(lane, now_ns) ? 0 : clients->rate / clients->lanes + 1;
}

size_t dgraft_lane_sendable_now(struct dgraft_fragments *fragments, const struct dgraft_lane *lane,
                                dgraft_time_ns now_ns)
{
    if (lane->pace_ns > now_ns + PACE_NS) {
        dgraft_fragments_wake_by(fragments, lane->pace_ns - PACE_NS);
        return 0;
    }
    const size_t space = dgraft_flow_available(&lane->flow, &lane->bounds);
    size_t pace = dgraft_flow_singly(&lane->flow, &lane->bounds) ? 0 : bytes_per_ms(lane);
    if (client_rate(fragments, lane, now_ns) != 0) {
        pace = dgraft_min_size(pace, client_rate(fragments, lane, now_ns) / 1000);
    }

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
void dgraft_lane_count_paced(struct dgraft_fragments *fragments, struct dgraft_lane *lane, dgraft_time_ns now_ns,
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

    const uint64_t rate = client_rate(fragments, lane, now_ns);
    const dgraft_time_ns own_ns = bytes * PACE_NS / bytes_per_ms(lane);
    const dgraft_time_ns shared_ns = rate != 0 ? bytes * NS_PER_S / rate : 0;
    lane->pace_ns += dgraft_max(own_ns, shared_ns);
    if (shared_ns > own_ns && lane->pace_ns > now_ns + PACE_NS) {
        fragments->clients.held_at_ns = now_ns;
    }
}

void dgraft_lane_pace_client(const struct dgraft_fragments *fragments, struct dgraft_lane *lane, dgraft_time_ns now_ns)
{
    struct modest_window *modest = &lane->path.modest;
    if (now_ns >= fragments->clients.modest_until_ns) {
        *modest = (struct modest_window){.bytes = 0};
    } else if (modest->bytes == 0 && lane->path.queued_ns == now_ns) {
        modest->bytes = dgraft_max_size(lane->flow.in_flight_bytes / 2, MODEST_BYTES_FIRST);
    }
}

/* A quarter of a second is twice what the rate is measured over, so the size doubles from message to message. */
uint64_t dgraft_fragments_own_bytes(struct dgraft_fragments *fragments, dgraft_time_ns now_ns,
                                    const struct dgraft_address *client)
{
    const struct dgraft_lane *lane = dgraft_lane_to(fragments, client);
    if (lane == NULL) {
        return PROBE_BYTES;
    }
    return is_crowded(lane, now_ns) ? 0 : dgraft_max(dgraft_delivery_rate(&lane->path.delivery) / 4, PROBE_BYTES);
}

struct client_traffic *dgraft_fragments_client_traffic(struct dgraft_fragments *fragments)
{
    return &fragments->clients;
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
