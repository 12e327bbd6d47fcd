/* Tells the layer above what a leader knows about the time and the members, for the commands that it submits by itself
 * (driver_private.h). */
#include "driver_top.h"
#include "wire/posix/min_max.h"

/* A leader that is behind gets term 0, too: its state may lack commands, so it cannot tell which ones are due. */
struct driver_serving dgraft_driver_serving(const struct dgraft_driver *driver)
{
    if (!driver->base.leads) {
        return (struct driver_serving){.term = 0};
    }

    const struct driver_leadership leadership = dgraft_driver_leadership(driver);
    return (struct driver_serving){.term = leadership.is_behind ? 0 : leadership.own_term,
                                   .has_room = dgraft_log_room_bytes(&driver->log) != 0,
                                   .last = driver->log.cache.end - 1,
                                   .log_time_ns = dgraft_log_time_now_ns(&driver->log)};
}

/* Members only answer the leader, so a pause of the leader since it heard one does not count as that member's silence.
 * Only the newest pause is left out, or a leader that pauses often would never miss a member. */
static dgraft_time_ns silence_since(const struct base *base, dgraft_time_ns heard_at_ns)
{
    const dgraft_time_ns paused_ns = heard_at_ns < base->gap_ended_at_ns ? base->gap_ns : 0;
    return dgraft_sub_or_zero(base->now_ns, heard_at_ns + paused_ns);
}

/* The core's times are monotonic, but the caller needs log time. So each silence is subtracted from the log time. */
void dgraft_driver_heard_times(const struct dgraft_driver *driver, uint64_t earliest_ns,
                               uint64_t times_ns[DGRAFT_NODE_ID_MAX + 1])
{
    const uint64_t now_ns = dgraft_log_time_now_ns(&driver->log);
    struct dgraft_core_status core;
    dgraft_core_status(driver->core, &core);

    for (unsigned id = 0; id <= DGRAFT_NODE_ID_MAX; id++) {
        times_ns[id] = earliest_ns;
    }
    for (uint32_t i = 0; i < core.peer_count; i++) {
        const dgraft_time_ns silence_ns = silence_since(&driver->base, core.peers[i].heard_at_ns);
        if (core.peers[i].heard_at_ns != 0) { /* 0: never heard, so the member keeps `earliest_ns` */
            times_ns[core.peers[i].id] = dgraft_max(earliest_ns, dgraft_sub_or_zero(now_ns, silence_ns));
        }
    }
    times_ns[core.self] = now_ns;
}

enum dgraft_status dgraft_driver_propose_until(struct dgraft_driver *driver, struct dgraft_proposal *proposal,
                                               uint64_t latest_ns)
{
    return dgraft_proposals_submit_until(&driver->requests, proposal, latest_ns);
}
