/* Finds the followers that are too slow for the load: newer snapshots make them begin again and again. */
#include "snapshotter_parts.h"

/* A follower has caught up if it replays within this time all that was committed before. */
#define CHECK_EVERY_NS NS_PER_S

void dgraft_restarts_note_chunk(struct transfer_restarts *restarts, dgraft_node_set receivers)
{
    restarts->behind |= receivers;
    restarts->replaying &= ~receivers;
}

static bool loses_progress(const struct snapshotter *snapshotter, const struct dgraft_peer_status *peer)
{
    if (peer->snapshot) {
        return peer->recent && peer->snapshot_offset != 0;
    }
    return dgraft_followers_replays_log(snapshotter, peer);
}

void dgraft_restarts_note_snapshot(struct snapshotter *snapshotter)
{
    struct transfer_restarts *restarts = &snapshotter->restarts;
    struct dgraft_core_status status;
    if (restarts->behind == 0 || !snapshotter->base->leads) {
        return;
    }

    dgraft_core_status(snapshotter->base->core, &status);
    for (const struct dgraft_peer_status *peer = status.peers; peer < status.peers + status.peer_count; peer++) {
        const dgraft_node_set node = dgraft_node_set_of(peer->id);
        if ((restarts->behind & ~restarts->twice & node) == 0 || !loses_progress(snapshotter, peer)) {
            continue;
        }
        if ((restarts->once & node) == 0) {
            restarts->once |= node;
            continue;
        }

        restarts->twice |= node;
        dgraft_base_log(snapshotter->base, DGRAFT_LOG_WARNING,
                        "node %u is too slow for this load: it has twice had to begin again with a newer snapshot. It "
                        "catches up when the load falls; larger volumes, or a faster disk or link, also help",
                        peer->id);
    }
}

void dgraft_restarts_tick(struct snapshotter *snapshotter)
{
    const struct base *base = snapshotter->base;
    struct transfer_restarts *restarts = &snapshotter->restarts;
    struct dgraft_core_status status;
    if (restarts->behind == 0 || (base->leads && base->now_ns < restarts->check_at_ns)) {
        return;
    }

    dgraft_node_set behind = 0;
    dgraft_core_status(base->core, &status);
    for (uint32_t i = 0; base->leads && i < status.peer_count; i++) {
        const struct dgraft_peer_status *peer = &status.peers[i];
        if (!dgraft_node_set_has(restarts->replaying, peer->id) || peer->match < restarts->goal) {
            behind |= restarts->behind & dgraft_node_set_of(peer->id);
        }
    }

    *restarts = (struct transfer_restarts){.behind = behind,
                                           .once = restarts->once & behind,
                                           .twice = restarts->twice & behind,
                                           .replaying = behind,
                                           .goal = status.commit,
                                           .check_at_ns = base->now_ns + CHECK_EVERY_NS};
}
