/* Sends a leader's snapshot to followers that need compacted entries [§5.1]. Such a follower receives no appends except
 * empty ones before the first entry, which match in every log and commit nothing: the term of the entry before the
 * others is unknown here, and must not be guessed.
 *
 * The first chunk is sent alone. Its reply says how much of this snapshot the follower already has, from before a
 * restart or from another leader. After that a few chunks are in flight at once. A timeout detects lost chunks, and
 * then again one chunk is sent alone. */
#include "../parts.h"

#define REMINDER_BYTES 512u /* fits into any datagram */

/* A peer with damaged entries may also want the snapshot, although it has acknowledged later ones (recv_fetch.c). */
bool dgraft_core_needs_snapshot(const struct dgraft_core *core, const struct peer *peer)
{
    return peer->next <= core->compacted.index || (peer->snapshot_wanted && core->snapshot.position.index != 0);
}

static void begin_snapshot_transfer(const struct dgraft_core *core, struct peer *peer)
{
    peer->snapshot_index = core->snapshot.position.index;
    peer->snapshot_digest = core->snapshot.digest;
    peer->snapshot_acked = 0;
    peer->snapshot_sent = 0;
    peer->snapshot_round = core->round;
    peer->snapshot_at_ns = core->now_ns;
    peer->snapshot_slow = true;
}

static void chunk_emit(struct step *step, const struct peer *peer, uint64_t offset, uint32_t bytes)
{
    struct dgraft_core *core = step->core;
    struct dgraft_action_send *send =
        dgraft_core_emit_send(step, dgraft_node_set_of(peer->id), DGRAFT_MESSAGE_SNAPSHOT_CHUNK);
    send->message.u.snapshot_chunk = (struct dgraft_snapshot_chunk){
        .snapshot = core->snapshot, .offset = offset, .round = core->round, .bytes = bytes};
}

/* Returns the size of the chunk at an offset. */
static uint32_t chunk_bytes(const struct dgraft_core *core, uint64_t offset)
{
    return (uint32_t)dgraft_core_min(core->config.snapshot_chunk_bytes, core->snapshot.size - offset);
}

/* If there was no progress for a while, regards the chunks in flight as lost. If everything is stored, but the follower
 * has not reported that it installed the snapshot, sends the last bytes again, to make it reply. */
static void repeat_if_late(struct step *step, struct peer *peer)
{
    const struct dgraft_core *core = step->core;
    const uint64_t size = core->snapshot.size;
    const dgraft_time_ns waited = core->now_ns - peer->snapshot_at_ns;

    /* A chunk is large, so a silent peer gets one per election timeout, not one per heartbeat. */
    const bool silent = core->now_ns - peer->answered_at_ns > core->config.election_timeout_ns;
    const dgraft_time_ns max_wait = silent ? core->config.election_timeout_ns : core->config.heartbeat_interval_ns;
    if (peer->snapshot_acked < size && waited >= max_wait) {
        peer->snapshot_sent = peer->snapshot_acked;
        peer->snapshot_slow = true;
        peer->snapshot_at_ns = core->now_ns;
    } else if (peer->snapshot_acked == size && waited >= core->config.election_timeout_ns) {
        const uint32_t bytes = (uint32_t)dgraft_core_min(chunk_bytes(core, 0), REMINDER_BYTES);
        peer->snapshot_at_ns = core->now_ns;
        chunk_emit(step, peer, size - bytes, bytes);
    }
}

void dgraft_core_snapshots_send(struct step *step)
{
    struct dgraft_core *core = step->core;
    for (uint32_t i = 0; i < core->peer_count; i++) {
        struct peer *peer = &core->peers[i];
        if (!dgraft_core_needs_snapshot(core, peer)) {
            continue;
        }
        if (peer->snapshot_index != core->snapshot.position.index || peer->snapshot_digest != core->snapshot.digest) {
            begin_snapshot_transfer(core, peer); /* it was sent none yet, or one that a newer snapshot has replaced */
        }
        repeat_if_late(step, peer);
        const uint64_t chunk = core->config.snapshot_chunk_bytes;
        const uint64_t window = peer->snapshot_slow ? chunk : DGRAFT_CORE_CHUNKS * chunk;
        while (peer->snapshot_sent < core->snapshot.size && peer->snapshot_sent - peer->snapshot_acked < window) {
            const uint32_t bytes = chunk_bytes(core, peer->snapshot_sent);
            chunk_emit(step, peer, peer->snapshot_sent, bytes);
            peer->snapshot_sent += bytes;
        }
    }
}

/* Handles SNAPSHOT_ACK. A smaller offset than before counts only in a reply that is later than the one counted last: it
 * must repeat a newer round. So late replies do no harm (rule C8). */
void dgraft_core_recv_snapshot_ack(struct step *step, struct peer *peer, const struct dgraft_message *message)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_snapshot_ack *ack = &message->u.snapshot_ack;
    if (!dgraft_core_answer_counts(step, peer, message, ack->round)) {
        return;
    }

    const bool is_being_sent =
        dgraft_core_needs_snapshot(core, peer) && peer->snapshot_index == core->snapshot.position.index;
    const bool is_about_it =
        dgraft_snapshot_equal(&ack->snapshot, &core->snapshot) && ack->offset <= core->snapshot.size;
    if (!is_being_sent || !is_about_it) {
        core->ignored++; /* the transfer has ended, or a newer snapshot has replaced that one */
        return;
    }

    if (ack->offset > peer->snapshot_acked) {
        peer->snapshot_acked = ack->offset;
        peer->snapshot_sent = dgraft_core_max(peer->snapshot_sent, ack->offset);
        peer->snapshot_slow = false;
    } else if (ack->offset < peer->snapshot_acked && ack->round > peer->snapshot_round) {
        peer->snapshot_acked = ack->offset; /* the follower has lost chunks, or has found them damaged */
        peer->snapshot_sent = ack->offset;
        peer->snapshot_slow = true;
    } else {
        return;
    }

    peer->snapshot_round = core->round;
    peer->snapshot_at_ns = core->now_ns;
    step->consider_sends = true;
}
