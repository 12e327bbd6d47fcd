/* Keeps the leadership in place while all disks are slow.
 *
 * A leader whose write stalls asks the others to take over (core/repair/disk_alarm.c). A successor has finished its own
 * write by then, so its core sees no reason to refuse, however long that write took. It would stall at its first write as
 * the leader, and hand over again. So a node refuses after a write of half the write-stall time: the leader's write may
 * have waited behind an earlier one.
 *
 * The refusal must not outlast the slowness, nor keep a leader whose disk hangs. Refusals make the core's attempts rare,
 * so such a leader also asks once its write is twice as old as its last slow one, and whenever that age has doubled. */
#include "health_tracker.h"
#include "wire/posix/min_max.h"

/* A leader's attempt to hand over ends within so many election timeouts. */
#define ATTEMPT_TIMEOUTS 2u

/* A write may have taken hours, if the process was suspended. */
#define REFUSAL_MAX_NS (30 * NS_PER_S)

void dgraft_health_tracker_note_write(struct health_tracker *health_tracker, dgraft_time_ns planned_ns)
{
    const struct base *base = health_tracker->base;
    struct health_tracker_slow_disk *disk = &health_tracker->slow_disk;
    const dgraft_time_ns stall_ns = base->options.core.write_stall_ns;
    const dgraft_time_ns took_ns = dgraft_sub_or_zero(base->now_ns, planned_ns);
    const dgraft_time_ns attempt_end_ns = base->now_ns + ATTEMPT_TIMEOUTS * base->options.core.election_timeout_ns;

    disk->asked_after_ns = 0;
    if (stall_ns == 0 || took_ns < stall_ns / 2) {
        disk->refuses_until_ns = dgraft_min(disk->refuses_until_ns, attempt_end_ns);
        return;
    }

    disk->write_ns = took_ns;
    disk->refuses_until_ns = attempt_end_ns + dgraft_min(took_ns, REFUSAL_MAX_NS);
}

bool dgraft_health_tracker_hand_over_event(struct health_tracker *health_tracker, struct dgraft_event *event)
{
    struct base *base = health_tracker->base;
    struct health_tracker_slow_disk *disk = &health_tracker->slow_disk;
    const dgraft_time_ns waited_ns = dgraft_sub_or_zero(base->now_ns, dgraft_log_waits_since(health_tracker->log));
    const dgraft_time_ns refused_ns = dgraft_max(dgraft_min(disk->write_ns, REFUSAL_MAX_NS), disk->asked_after_ns);
    if (!base->leads || base->options.core.write_stall_ns == 0 ||
        waited_ns < dgraft_max(dgraft_health_tracker_hang_ns(health_tracker), 2 * refused_ns)) {
        return false;
    }

    disk->asked_after_ns = waited_ns;
    *event = (struct dgraft_event){.kind = DGRAFT_EVENT_TRANSFER, .u.transfer.id = dgraft_base_next_id(base)};
    return true;
}

void dgraft_health_tracker_watch_leader(struct health_tracker *health_tracker,
                                        const struct dgraft_driver_status *status, dgraft_time_ns passed_ns)
{
    const dgraft_node_id leader = status->core.leader;
    if (leader != 0 && dgraft_node_set_has(status->unfit, leader)) {
        health_tracker->slow_disk.leader_unfit_ns += passed_ns;
    } else {
        health_tracker->slow_disk.leader_unfit_ns = 0;
    }
}

bool dgraft_health_tracker_refuses_to_lead(const struct health_tracker *health_tracker)
{
    const struct health_tracker_slow_disk *disk = &health_tracker->slow_disk;
    const bool leader_is_far_slower = disk->leader_unfit_ns > 2 * disk->write_ns;
    return (health_tracker->base->now_ns < disk->refuses_until_ns && !leader_is_far_slower) ||
           dgraft_applier_refuses_to_lead(health_tracker->applier);
}
