/* Watches the snapshots for which logs wait at their bounds (bound_rule.h).
 *
 * A call on any member may wait for such a snapshot, so its member tells all others while it advances. One step of it may
 * take as long as a write before the disk counts as hanging. The notices go on during that step, so neither a slow step
 * nor a lost notice ends a call. A member whose draft stands still for longer avoids leading. */
#include "health_tracker.h"

void dgraft_health_tracker_watch_snapshot(struct health_tracker *health_tracker, struct snapshot_pace pace)
{
    const struct base *base = health_tracker->base;
    struct health_tracker_snapshot *snapshot = &health_tracker->snapshot;
    const dgraft_time_ns hang_ns = dgraft_health_tracker_hang_ns(health_tracker);
    const bool is_awaited = dgraft_log_is_at_bound(health_tracker->log);

    snapshot->hangs = is_awaited && pace.longest_pause_ns >= hang_ns;
    snapshot->advances = is_awaited && pace.advanced_at_ns != 0 && base->now_ns - pace.advanced_at_ns < hang_ns;
    if (snapshot->advances) {
        snapshot->advanced_at_ns = base->now_ns;
        dgraft_health_tracker_send_room_notices(health_tracker);
    }
}

/* No commit waits for a learner. Nor does another member's snapshot help a call on a node that cannot store. */
static bool may_help(const struct health_tracker *health_tracker, dgraft_node_id id)
{
    const struct dgraft_membership *members = dgraft_core_membership(health_tracker->base->core);
    return dgraft_node_set_has(members->voters | members->outgoing, id) && !health_tracker->snapshot.hangs &&
           dgraft_health_tracker_disk_wait_ns(health_tracker, health_tracker->base->now_ns) <
               dgraft_health_tracker_hang_ns(health_tracker);
}

void dgraft_health_tracker_take_consent(struct health_tracker *health_tracker, dgraft_node_id from,
                                        const struct dgraft_consent *consent)
{
    const bool is_about_room = consent->kind == DGRAFT_CONSENT_ROOM_SHORT ||
                               consent->kind == DGRAFT_CONSENT_ROOM_ENDS || consent->kind == DGRAFT_CONSENT_ROOM_AGAIN;
    if (is_about_room && consent->snapshot != 0 && may_help(health_tracker, from)) {
        health_tracker->snapshot.advanced_at_ns = health_tracker->base->now_ns;
    }
}
