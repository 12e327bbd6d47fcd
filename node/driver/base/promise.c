/* Encodes and decodes a member's promise (promise.h). */
#include "promise.h"

#include "wire/posix/min_max.h"

#define UPTIME_SHIFT 32u

bool dgraft_promise_covers(enum dgraft_message_type type)
{
    const bool is_about_votes = type <= DGRAFT_MESSAGE_VOTE_REFUSE; /* they have the lowest numbers */
    return is_about_votes || type == DGRAFT_MESSAGE_APPEND_ACK || type == DGRAFT_MESSAGE_APPEND_REFUSE ||
           type == DGRAFT_MESSAGE_SNAPSHOT_ACK;
}

static uint32_t in_microseconds(dgraft_time_ns duration_ns)
{
    return (uint32_t)dgraft_min(duration_ns / NS_PER_US, UINT32_MAX);
}

size_t dgraft_promise_encode(const struct base *base, dgraft_node_set to, uint8_t *frame)
{
    const struct dgraft_config *config = &base->options.core;
    const uint64_t refuses_us = config->lease_drift_ppm != 0 ? in_microseconds(config->election_timeout_ns) : 0;
    const uint64_t uptime_us = in_microseconds(base->now_ns - base->opened_at_ns);

    const struct dgraft_frame_header header = dgraft_base_frame_header(base, to);
    const struct dgraft_consent consent = {.kind = DGRAFT_CONSENT_PROMISE,
                                           .snapshot = uptime_us << UPTIME_SHIFT | refuses_us};
    return dgraft_frame_encode_consent(&header, &consent, frame);
}

struct promise dgraft_promise_decode(uint64_t value)
{
    return (struct promise){.refuses_us = (uint32_t)value, .uptime_us = (uint32_t)(value >> UPTIME_SHIFT)};
}
