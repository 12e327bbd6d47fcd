/* A core is calm while it only replicates: it leads and all voters keep up, or it follows and its log ends in the
 * leader's term, and nothing else is under way. The shortcuts rely on every condition here, and keep them all true. */
#include "parts.h"

static bool nothing_else_waits(const struct dgraft_core *core)
{
    return !core->poisoned && !core->repairing && !core->disk_full && !core->disk_alarm && !core->grant_due &&
           core->transfer.target == 0 && core->reads_count == 0 && dgraft_core_state_durable(core) &&
           !dgraft_core_compact_waits(core);
}

/* Returns whether a peer is known to have an entry of this leadership, and nothing is unusual about it. */
static bool peer_follows(const struct dgraft_core *core, const struct peer *peer)
{
    return peer->match >= core->term_start && !peer->probing && !peer->blocked && !peer->snapshot_wanted &&
           !peer->went_back && !dgraft_core_needs_snapshot(core, peer);
}

/* Returns whether a peer was sent all entries, or waits for the same SEND of them as the first peer. */
static bool peer_served(const struct dgraft_core *core, const struct peer *peer)
{
    const struct peer *first = &core->peers[0];
    if (peer->next != first->next || peer->send_pending != first->send_pending) {
        return false;
    }
    return peer->send_pending ? peer->pending_prev + 1 == peer->next && peer->pending_last == core->last.index
                              : peer->next == core->last.index + 1;
}

static bool leads_calmly(const struct dgraft_core *core)
{
    dgraft_node_set all = dgraft_node_set_of(core->config.self);
    if (core->members_due || core->departing != 0 || core->remote_reads != 0 || core->peer_count == 0 ||
        core->commit < core->term_start) {
        return false;
    }
    for (uint32_t i = 0; i < core->peer_count; i++) {
        const struct peer *peer = &core->peers[i];
        if (!peer_follows(core, peer) || !peer_served(core, peer)) {
            return false;
        }
        all |= dgraft_node_set_of(peer->id);
    }
    return core->membership.voters == all && core->membership.outgoing == 0 &&
           core->config.heartbeat_interval_ns >= DGRAFT_CORE_NEWS_PART; /* otherwise news would be due at once */
}

static bool follows_calmly(const struct dgraft_core *core)
{
    return core->role == DGRAFT_ROLE_FOLLOWER && core->slot_of[core->leader] != 0 && !core->ack_due &&
           !core->refuse_due && !core->snapshot_ack_due && core->verified == core->last.index && core->lacks == 0 &&
           core->membership.index <= core->commit && dgraft_core_promotable(core);
}

bool dgraft_core_calm(const struct dgraft_core *core)
{
    return core->last.term == core->term && core->runs_count > 0 && nothing_else_waits(core) &&
           (core->role == DGRAFT_ROLE_LEADER ? leads_calmly(core) : follows_calmly(core));
}
