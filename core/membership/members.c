/* The membership in force: the newest in the log, committed or not [§4.1]. It changes when an entry is appended. If
 * that entry is truncated, the previous membership (`before`) is in force again.
 *
 * One previous membership is enough. A leader appends a membership only when the last one is committed, so of the two
 * newest ones in any log the older is committed, and never truncated. */
#include "../parts.h"

#include <string.h>

/* Adapts the timers that depend on the members. */
static void adapt_timers(struct dgraft_core *core)
{
    if (core->role == DGRAFT_ROLE_FOLLOWER) {
        dgraft_core_election_extend(core); /* only voters may campaign, and this node may have become one */
    }

    /* A leader that was alone has had no quorum to lose [§6.2]. */
    if (core->role == DGRAFT_ROLE_LEADER && core->peer_count > 0 && core->quorum_check_ns == DGRAFT_CORE_NEVER) {
        core->quorum_check_ns = dgraft_core_after(core, core->config.election_timeout_ns);
    }
}

/* Returns the members that this membership gives another disk id. */
static dgraft_node_set replaced_members(const struct dgraft_core *core, const struct dgraft_membership *membership)
{
    dgraft_node_set set = 0;
    for (uint32_t i = 0; i < core->peer_count; i++) {
        const struct peer *peer = &core->peers[i];
        const uint64_t store = dgraft_membership_store(membership, peer->id);
        const bool both_known = store != 0 && peer->disk_id != 0;
        if (both_known && store != peer->disk_id) {
            set |= dgraft_node_set_of(peer->id);
        }
    }
    return set;
}

/* Puts the membership of a newly appended entry in force. */
void dgraft_core_members_set(struct dgraft_core *core, const struct dgraft_membership *membership)
{
    DGRAFT_CORE_ASSERT(membership->index > core->membership.index);
    core->before = core->membership;
    core->membership = *membership;
    /* If a node is added under the id of a removed one, or with another disk id, it is a new node. Progress that was
     * recorded for its predecessor must not count for it, above all the entries that it had stored. */
    const dgraft_node_set again =
        (core->departing & dgraft_membership_all(membership)) | replaced_members(core, membership);
    dgraft_core_departing_add(core);
    dgraft_core_peers_build(core, again);
    adapt_timers(core);
    core->members_due = true;
}

/* Puts the previous membership in force if the newest one is truncated, because its entry is after `keep`. */
void dgraft_core_members_roll_back(struct dgraft_core *core, dgraft_index keep)
{
    if (core->membership.index <= keep) {
        return;
    }
    DGRAFT_CORE_ASSERT(dgraft_core_members_can_roll_back(core, keep) && core->departing == 0);
    core->membership = core->before;
    core->before = (struct dgraft_membership){.index = 0};
    dgraft_core_peers_build(core, 0);
    adapt_timers(core);
}

/* Returns whether the membership without the entries after `keep` is known. It always is, unless an append contradicts
 * a committed entry. */
bool dgraft_core_members_can_roll_back(const struct dgraft_core *core, dgraft_index keep)
{
    return core->membership.index <= keep || (core->before.voters != 0 && core->before.index <= keep);
}

/* After this many election timeouts without a message, another disk that used a member's node id is forgotten, if the
 * member's own disk is heard. That is longer than any election timer (deadlines.c), so a node that still campaigns is
 * not reported again and again. */
#define FOREIGN_TIMEOUTS 8u

static void forget_foreign(const struct dgraft_core *core, struct peer *peer)
{
    if (peer->foreign != 0 &&
        core->now_ns - peer->foreign_at_ns > FOREIGN_TIMEOUTS * core->config.election_timeout_ns) {
        peer->foreign = 0;
        peer->forgot = false;
    }
}

/* Returns true if a message comes from a disk that is not the member's own, and reports such a disk once. The
 * membership records each member's disk id; if it does not, the first disk that answers this leader is accepted.
 * Another disk id under the same node id means that the disk was wiped or replaced, so it lacks what the member has
 * acknowledged. Its vote requests are still answered: this node's membership may be outdated, and the log decides who
 * may lead [§4.1]. A disk that reports a loss of data (its generation is not 0) counts only after the leader has
 * recorded it in the membership (change.c). */
bool dgraft_core_disk_foreign(struct step *step, struct peer *peer, const struct dgraft_message *message)
{
    if (message->store == 0) {
        return false; /* its host uses no disk ids */
    }
    if (peer->disk_id == 0 && message->generation == 0) {
        return false; /* the member's disk id is not known yet */
    }
    if (message->store == peer->disk_id) {
        forget_foreign(step->core, peer);
        return false;
    }

    peer->foreign_at_ns = step->core->now_ns;
    peer->forgot = message->generation != 0;
    if (peer->forgot && step->core->role == DGRAFT_ROLE_LEADER) {
        step->core->members_due = true; /* the leader may have to record the new disk id */
    }
    if (peer->foreign != message->store) {
        peer->foreign = message->store;
        dgraft_core_emit(step, DGRAFT_ACTION_NOTICE)->u.notice = (struct dgraft_action_notice){
            .kind = DGRAFT_NOTICE_FOREIGN_STORE, .peer = peer->id, .before = peer->disk_id, .after = message->store};
    }
    return true;
}

const struct dgraft_membership *dgraft_core_membership(const struct dgraft_core *core)
{
    return &core->membership;
}

const struct dgraft_membership *dgraft_core_membership_before(const struct dgraft_core *core)
{
    return &core->before;
}
