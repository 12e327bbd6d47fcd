/* What a membership means for this node: whether it refers to this node's disk, and whether the node may campaign. */
#include "../parts.h"

bool dgraft_core_membership_valid(const struct dgraft_core *core, const struct dgraft_membership *membership)
{
    if (membership->voters == 0) {
        return false; /* nobody could be elected */
    }
    if ((membership->voters & membership->learners) != 0 || (membership->promote & ~membership->learners) != 0) {
        return false; /* a member votes or learns, and only a learner can be promoted */
    }

    /* The core's block has a fixed number of slots for peers (rule C2). */
    return dgraft_node_set_count(dgraft_membership_all(membership)) <= core->config.members_max;
}

/* Returns whether a membership refers to another disk than this one under this node's id. If it names no disk id, it
 * refers to the disk of an initial member. A disk that joined, or that has forgotten its promises, is meant only if the
 * membership names it:
 *   1. 1, 2 and 3 found a cluster. The memberships in the log name no disk id for 3 before it is first heard.
 *   2. 3 is removed, gets an empty disk and joins again. While it catches up, its log ends with such a membership.
 *   3. If 3 believed that it was that voter, it could vote for 2, which was away and still has the same membership. 2
 *      would have a majority of 1, 2 and 3, although the voters have changed since. */
static bool self_foreign(const struct dgraft_core *core, const struct dgraft_membership *membership)
{
    if (core->disk_id == 0) {
        return false; /* the host uses no disk ids */
    }

    const uint64_t store = dgraft_membership_store(membership, core->config.self);
    if (store != 0) {
        return store != core->disk_id;
    }
    return core->generation != 0 || core->joined;
}

/* Returns whether this disk is not the one that the members know. A membership that removes this node does not name its
 * disk id; until it is committed, the previous one decides. */
bool dgraft_core_self_foreign(const struct dgraft_core *core)
{
    const bool left_out = !dgraft_node_set_has(dgraft_membership_all(&core->membership), core->config.self);
    return self_foreign(core, left_out && core->membership.index > core->commit ? &core->before : &core->membership);
}

/* Returns whether a node that the newest membership removes, or makes a learner, must still campaign. It must until
 * that membership is committed, because it may be the only node whose log is long enough [§4.2.2]:
 *   1. 3 leads {1,3} and demotes itself. The joint membership is committed.
 *   2. 3 writes the next membership, {1}. 1 does not, because its disk is full.
 *   3. 3 loses its leadership.
 *   4. 1 still has the joint membership, and needs the vote of 3, whose log is longer. Only 3 can lead: with the vote
 *      of 1, and without counting itself. */
static bool still_needed(const struct dgraft_core *core)
{
    return core->membership.index > core->commit &&
           dgraft_node_set_has(core->before.voters | core->before.outgoing, core->config.self) &&
           !self_foreign(core, &core->before);
}

/* Returns whether this node may become the leader. */
bool dgraft_core_promotable(const struct dgraft_core *core)
{
    if (core->halted || core->repairing) {
        return false; /* it could not store new entries, or not send its own */
    }
    if (dgraft_core_self_foreign(core)) {
        return false; /* it does not know what its predecessor has promised */
    }
    return dgraft_node_set_has(dgraft_core_voters(core), core->config.self) || still_needed(core);
}
