/* Decides whether this node can still get commands done. A node that was removed, or has stopped for good, never
 * applies them: they must end at once instead of waiting. */
#include "driver_top.h"

dgraft_node_set dgraft_driver_removed(const struct dgraft_driver *driver)
{
    const dgraft_node_set known = driver->applier.sessions.removed | dgraft_peers_applied_ids(&driver->peers) |
                                  dgraft_membership_all(dgraft_core_membership_before(driver->core));
    return known & ~dgraft_membership_all(dgraft_core_membership(driver->core));
}

dgraft_index dgraft_driver_removal_of(const struct dgraft_driver *driver, dgraft_node_id id, uint64_t disk_id)
{
    const struct dgraft_membership *members = dgraft_core_membership(driver->core);
    const uint64_t named = dgraft_membership_store(members, id);
    const bool replaced = disk_id != 0 && named != 0 && named != disk_id;
    const bool removed = replaced || dgraft_node_set_has(dgraft_driver_removed(driver), id);
    return removed && members->index <= driver->base.commit ? members->index : 0;
}

/* The report holds only until a leader is heard. It may come from a directory of an earlier cluster with the same
 * members, whose indexes say nothing about this log. A node that really was removed asks again. */
void dgraft_driver_note_removal(struct dgraft_driver *driver, dgraft_index index)
{
    const struct dgraft_membership *members = dgraft_core_membership(driver->core);
    const bool listed = dgraft_node_set_has(dgraft_membership_all(members), driver->base.identity.node);
    if (index > (listed ? members->index : 0) && index > driver->joined_by && !dgraft_driver_hears_leader(driver)) {
        driver->progress.reported_removed = true;
        dgraft_base_request_turn(&driver->base);
    }
}

void dgraft_driver_note_joined(struct dgraft_driver *driver, dgraft_index index)
{
    driver->joined_by = index;
    driver->progress.reported_removed = false;
}

/* A leader has all committed entries, so its list counts whatever the index of this node's is. */
void dgraft_driver_take_about(struct dgraft_driver *driver, const struct dgraft_frame *frame,
                              const struct dgraft_address *source)
{
    dgraft_peers_take_about(&driver->peers, frame, source);
    if (dgraft_peers_started_at(&driver->peers, frame->header.from) == driver->base.now_ns) {
        struct dgraft_event event = {.kind = DGRAFT_EVENT_PEER_STARTED, .u.peer_started.peer = frame->header.from};
        dgraft_driver_step(driver, &event);
    }
    if (dgraft_peers_says_removed(&driver->peers, frame->header.from) &&
        dgraft_members_find(&driver->peers.members.now, driver->base.identity.node) != NULL) {
        dgraft_driver_note_removal(driver, UINT64_MAX);
    }
}

/* The node's own log counts when the removal is applied, so that the commands before it end with their results. A
 * removal does not count while a leader brings the node up to date: it may have been added again. */
bool dgraft_driver_is_removed(const struct dgraft_driver *driver)
{
    const dgraft_node_id self = driver->base.identity.node;
    const struct dgraft_membership *members = dgraft_core_membership(driver->core);
    const bool listed = dgraft_node_set_has(dgraft_membership_all(members), self);
    const bool told = driver->progress.reported_removed;
    const bool logged = !listed && members->index <= driver->applier.applied &&
                        dgraft_driver_removal_of(driver, self, 0) > driver->joined_by;
    return (told || logged) && (driver->progress.caught_up || !dgraft_driver_hears_leader(driver));
}

bool dgraft_driver_compacts(const struct dgraft_driver *driver)
{
    return !driver->base.health.poisoned && (driver->log.forget != 0 || driver->compactor.drop_due);
}

bool dgraft_driver_rebuilds(const struct dgraft_driver *driver)
{
    return dgraft_applier_rebuilds(&driver->applier);
}

enum driver_standing dgraft_driver_standing(const struct dgraft_driver *driver)
{
    if (driver->base.health.poisoned && driver->stop.resume_at_ns == 0) {
        return STANDING_STOPPED;
    }
    return dgraft_driver_is_removed(driver) ? STANDING_REMOVED : STANDING_TAKES_PART;
}
