/* Decides whether this node can still get commands done. A node that was removed, or has stopped for good, never
 * applies them: they must end at once instead of waiting. */
#include "assessor.h"

dgraft_node_set dgraft_assessor_removed(const struct assessor *assessor)
{
    const dgraft_node_set known = assessor->applier->sessions.removed | dgraft_peers_applied_ids(assessor->peers) |
                                  dgraft_membership_all(dgraft_core_membership_before(assessor->base->core));
    return known & ~dgraft_membership_all(dgraft_core_membership(assessor->base->core));
}

dgraft_index dgraft_assessor_removal_of(const struct assessor *assessor, dgraft_node_id id, uint64_t disk_id)
{
    const struct dgraft_membership *members = dgraft_core_membership(assessor->base->core);
    const uint64_t named = dgraft_membership_store(members, id);
    const bool replaced = disk_id != 0 && named != 0 && named != disk_id;
    const bool removed = replaced || dgraft_node_set_has(dgraft_assessor_removed(assessor), id);
    return removed && members->index <= assessor->base->commit ? members->index : 0;
}

/* The report holds only until a leader is heard. It may come from a directory of an earlier cluster with the same
 * members, whose indexes say nothing about this log. A node that really was removed asks again. */
void dgraft_assessor_note_removal(struct assessor *assessor, dgraft_index index)
{
    const struct dgraft_membership *members = dgraft_core_membership(assessor->base->core);
    const bool listed = dgraft_node_set_has(dgraft_membership_all(members), assessor->base->identity.node);
    if (index > (listed ? members->index : 0) && index > assessor->joined_by &&
        !dgraft_assessor_hears_leader(assessor)) {
        assessor->progress.reported_removed = true;
        dgraft_base_request_turn(assessor->base);
    }
}

void dgraft_assessor_note_joined(struct assessor *assessor, dgraft_index index)
{
    assessor->joined_by = index;
    assessor->progress.reported_removed = false;
}

/* A leader has all committed entries, so its list counts whatever the index of this node's is. */
void dgraft_assessor_note_about(struct assessor *assessor, dgraft_node_id from)
{
    if (dgraft_peers_says_removed(assessor->peers, from) &&
        dgraft_members_find(&assessor->peers->members.now, assessor->base->identity.node) != NULL) {
        dgraft_assessor_note_removal(assessor, UINT64_MAX);
    }
}

/* The node's own log counts when the removal is applied, so that the commands before it end with their results. A
 * removal does not count while a leader brings the node up to date: it may have been added again. */
bool dgraft_assessor_is_removed(const struct assessor *assessor)
{
    const dgraft_node_id self = assessor->base->identity.node;
    const struct dgraft_membership *members = dgraft_core_membership(assessor->base->core);
    const bool listed = dgraft_node_set_has(dgraft_membership_all(members), self);
    const bool told = assessor->progress.reported_removed;
    const bool logged = !listed && members->index <= assessor->applier->applied &&
                        dgraft_assessor_removal_of(assessor, self, 0) > assessor->joined_by;
    return (told || logged) && (assessor->progress.caught_up || !dgraft_assessor_hears_leader(assessor));
}

enum driver_participation dgraft_assessor_participation(const struct assessor *assessor)
{
    if (assessor->base->health.poisoned && assessor->stop.resume_at_ns == 0) {
        return PARTICIPATION_STOPPED;
    }
    return dgraft_assessor_is_removed(assessor) ? PARTICIPATION_REMOVED : PARTICIPATION_ACTIVE;
}
