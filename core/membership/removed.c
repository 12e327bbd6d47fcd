/* The leader sends a removed node the log up to its removal, until the node has acknowledged it or a deadline has
 * passed. Otherwise the node would keep requesting votes. Voters that hear a leader refuse them, so this is a courtesy
 * and not needed for safety [§4.2.3]. During this time the removed node is still a peer, but its acknowledgements do
 * not count. */
#include "../parts.h"

/* How long the leader keeps telling a removed node, in election timeouts, after the removal is committed. That outlasts
 * a short outage, and soon ends the messages to a node that is gone for good. */
#define TELL_TIMEOUTS 4u

static void deadline_set(struct dgraft_core *core)
{
    core->departing_until_ns = dgraft_core_after(core, TELL_TIMEOUTS * core->config.election_timeout_ns);
}

/* Adds the nodes that the newest membership has removed. Together with the members there are never more than
 * members_max: if there is no space, the removed nodes with the smallest ids are dropped. */
void dgraft_core_departing_add(struct dgraft_core *core)
{
    if (core->role != DGRAFT_ROLE_LEADER) {
        return;
    }

    const dgraft_node_set all = dgraft_membership_all(&core->membership);
    const dgraft_node_set gone = dgraft_membership_all(&core->before) & ~all & ~dgraft_node_set_of(core->config.self);
    core->departing &= ~all;
    if (gone != 0) {
        core->departing |= gone;
        core->departing_index = core->membership.index;
        core->departing_round = 0;
        deadline_set(core);
    }

    while (dgraft_node_set_count(all | core->departing) > core->config.members_max) {
        core->departing &= core->departing - 1;
    }
}

/* Forgets the removed nodes when the leadership ends. The next leader tells those that the newest change has removed,
 * if it still knows the previous membership. */
void dgraft_core_departing_end(struct dgraft_core *core)
{
    core->departing_round = 0;
    if (core->departing != 0) {
        core->departing = 0;
        dgraft_core_peers_build(core, 0);
    }
}

/* Drops the removed nodes that know of their removal: they have its entry, and have answered a heartbeat that said that
 * it is committed. The first heartbeat after the commit may not say so: while entries are in flight, it refers to the
 * last acknowledged entry (replicate.c). In that case another one is sent. A node that does not learn of the commit
 * would campaign for ever, because its removal might still be undone. */
void dgraft_core_departing_progress(struct step *step)
{
    struct dgraft_core *core = step->core;
    dgraft_node_set told = 0;
    if (core->commit >= core->departing_index && core->departing_round == 0) {
        core->departing_round = core->round + 1; /* the removal has just been committed, and this round says so */
        step->broadcast = true;
        deadline_set(core);
    }
    if (core->now_ns >= core->departing_until_ns) {
        told = core->departing;
    }

    for (uint32_t i = 0; i < core->peer_count && core->departing_round != 0; i++) {
        const struct peer *peer = &core->peers[i];
        if (!dgraft_node_set_has(core->departing, peer->id) || peer->match < core->departing_index ||
            peer->acked_round < core->departing_round) {
            continue;
        }
        if (peer->commit_told >= core->departing_index) {
            told |= dgraft_node_set_of(peer->id);
        } else {
            core->departing_round = core->round + 1;
            step->broadcast = true;
        }
    }

    if (told != 0) {
        core->departing &= ~told;
        dgraft_core_peers_build(core, 0);
    }
}
