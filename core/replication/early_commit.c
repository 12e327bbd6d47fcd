/* Early commit: a follower that is a majority together with its leader commits the entries that it has forwarded, one
 * round trip before a commit notice could tell it (docs/decisions/0036-a-follower-commits-its-own-commands.md).
 *
 *     follower    forwards ---.            .--> writes --> durable: commits, and acknowledges --.
 *     leader                  '--> appends, writes --> durable: LEADER_STORED --^               '--> commits
 *
 * The follower counts exactly what the leader will count when the acknowledgement arrives: the same two disks, in the
 * same term. Until then the leader's commit index is behind what the follower may have answered, so reads wait for
 * `announced` (reads.c). */
#include "../parts.h"

/* EARLY_COMMIT */
void dgraft_core_early_commit_allow(struct step *step)
{
    if (step->core->role == DGRAFT_ROLE_LEADER) {
        step->core->early_committers = step->event->u.early_commit.followers;
    }
}

/* Returns whether an entry is committed as soon as this leader and the peer have stored it, and the peer stores
 * entries. */
static bool may_commit_early(const struct dgraft_core *core, const struct peer *peer)
{
    if (!dgraft_node_set_has(core->early_committers, peer->id)) {
        return false;
    }
    if (peer->probing || peer->blocked || peer->rolled_back) {
        return false; /* reads would wait until it has caught up */
    }
    if (core->membership.index > core->commit) {
        return false; /* the leader must be the first to know that a change of members has taken effect */
    }
    return dgraft_core_decides(core, dgraft_node_set_of(core->config.self) | dgraft_node_set_of(peer->id));
}

static void announce_stored(struct step *step, struct peer *peer)
{
    struct dgraft_core *core = step->core;
    const dgraft_index stored = dgraft_core_min(core->durable, peer->next - 1);
    const dgraft_index known = dgraft_core_max(step->commit_before, peer->commit_told);
    if (peer->awaited <= known || stored <= known) {
        return; /* it waits for nothing, or this write brings it no news */
    }
    if (stored <= peer->match) {
        return; /* it was quicker than this disk, and gets a commit notice */
    }
    if (stored < core->term_start || !may_commit_early(core, peer)) {
        return; /* entries of older terms are never committed by counting [§3.6.2] */
    }

    dgraft_core_emit_send(step, dgraft_node_set_of(peer->id), DGRAFT_MESSAGE_LEADER_STORED)->message.u.leader_stored =
        (struct dgraft_leader_stored){.index = stored, .receiver_store = peer->disk_id};
    core->announced = dgraft_core_max(core->announced, stored);
    peer->commit_told = stored; /* so no commit notice follows. If the message is lost, the next append tells */
}

/* At a leader whose write has become durable. So a follower gets one message for each sync at most. */
void dgraft_core_early_commit_announce(struct step *step)
{
    for (uint32_t i = 0; i < step->core->peer_count; i++) {
        announce_stored(step, &step->core->peers[i]);
    }
}

/* LEADER_STORED, at the follower. It is not answered, and is no heartbeat. It must name this disk:
 *   1. 1 leads {1,2,3}, and 2 is started on a new disk, whose acknowledgements 1 ignores.
 *   2. The new disk receives an entry, and a LEADER_STORED that is meant for the old one.
 *   3. If it committed the entry, the old disk could return and elect 3, and neither of them has the entry. */
void dgraft_core_recv_leader_stored(struct step *step, const struct dgraft_message *message)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_leader_stored *stored = &message->u.leader_stored;
    const bool from_own_leader = message->term == core->term && core->leader == message->from;
    if (!from_own_leader || stored->receiver_store != core->disk_id) {
        core->ignored++;
        return;
    }
    core->leader_stored = dgraft_core_max(core->leader_stored, stored->index);
}

/* At a follower: commits what both disks hold. A node with damaged entries leaves its commit index to repair.c. */
void dgraft_core_early_commit_advance(struct dgraft_core *core)
{
    if (core->repairing || core->halted) {
        return;
    }

    /* If this log ends before the leader's first entry, a later leader may still overwrite it [§3.6.2]. */
    const dgraft_index both = dgraft_core_min(core->leader_stored, dgraft_core_min(core->durable, core->verified));
    if (both > core->commit && dgraft_core_term_at(core, both) == core->term) {
        core->commit = both;
    }
}
