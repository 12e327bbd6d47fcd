/* Decides whether this node can still get commands done. A node that was removed, or has stopped for good, never
 * applies them: they must end at once instead of waiting. */
#include "health_tracker.h"

dgraft_node_set dgraft_health_tracker_removed(const struct health_tracker *health_tracker)
{
    const dgraft_node_set known = health_tracker->applier->sessions.removed |
                                  dgraft_peers_applied_ids(health_tracker->peers) |
                                  dgraft_membership_all(dgraft_core_membership_before(health_tracker->base->core));
    return known & ~dgraft_membership_all(dgraft_core_membership(health_tracker->base->core));
}

dgraft_index dgraft_health_tracker_removal_of(const struct health_tracker *health_tracker, dgraft_node_id id,
                                              uint64_t disk_id)
{
    const struct dgraft_membership *members = dgraft_core_membership(health_tracker->base->core);
    const uint64_t named = dgraft_membership_store(members, id);
    const bool replaced = disk_id != 0 && named != 0 && named != disk_id;
    const bool removed = replaced || dgraft_node_set_has(dgraft_health_tracker_removed(health_tracker), id);
    return removed && members->index <= health_tracker->base->commit ? members->index : 0;
}

/* The report holds only until a leader is heard. It may come from a directory of an earlier cluster with the same
 * members, whose indexes say nothing about this log. A node that really was removed asks again. */
void dgraft_health_tracker_note_removal(struct health_tracker *health_tracker, dgraft_index index)
{
    const struct dgraft_membership *members = dgraft_core_membership(health_tracker->base->core);
    const bool listed = dgraft_node_set_has(dgraft_membership_all(members), health_tracker->base->identity.node);
    if (index > (listed ? members->index : 0) && index > health_tracker->joined_by &&
        !dgraft_health_tracker_hears_leader(health_tracker)) {
        health_tracker->progress.reported_removed = true;
        dgraft_base_request_turn(health_tracker->base);
    }
}

void dgraft_health_tracker_note_joined(struct health_tracker *health_tracker, dgraft_index index)
{
    health_tracker->joined_by = index;
    health_tracker->progress.reported_removed = false;
}

/* A leader has all committed entries, so its list counts whatever the index of this node's is. */
void dgraft_health_tracker_note_about(struct health_tracker *health_tracker, dgraft_node_id from)
{
    if (dgraft_peers_says_removed(health_tracker->peers, from) &&
        dgraft_members_find(&health_tracker->peers->members.now, health_tracker->base->identity.node) != NULL) {
        dgraft_health_tracker_note_removal(health_tracker, UINT64_MAX);
    }
}

/* The node's own log counts when the removal is applied, so that the commands before it end with their results. A
 * removal does not count while a leader brings the node up to date: it may have been added again. */
bool dgraft_health_tracker_is_removed(const struct health_tracker *health_tracker)
{
    const dgraft_node_id self = health_tracker->base->identity.node;
    const struct dgraft_membership *members = dgraft_core_membership(health_tracker->base->core);
    const bool listed = dgraft_node_set_has(dgraft_membership_all(members), self);
    const bool told = health_tracker->progress.reported_removed;
    const bool logged = !listed && members->index <= health_tracker->applier->applied &&
                        dgraft_health_tracker_removal_of(health_tracker, self, 0) > health_tracker->joined_by;
    return (told || logged) &&
           (health_tracker->progress.caught_up || !dgraft_health_tracker_hears_leader(health_tracker));
}

enum driver_participation dgraft_health_tracker_participation(const struct health_tracker *health_tracker)
{
    if (health_tracker->base->health.halted && health_tracker->stop.resume_at_ns == 0) {
        return PARTICIPATION_STOPPED;
    }
    return dgraft_health_tracker_is_removed(health_tracker) ? PARTICIPATION_REMOVED : PARTICIPATION_ACTIVE;
}
