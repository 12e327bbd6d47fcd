/* Sends parts of the newest snapshot, and notices when a peer has refused it. */
#include "snapshotter_parts.h"

/* Returns a key for the fragments of a snapshot's part, so that one which is still under way is not sent again. The
 * term is in it because a receiver ignores what arrives from an earlier one. */
static uint64_t chunk_key(const struct dgraft_message *message)
{
    const struct dgraft_snapshot_chunk *chunk = &message->u.snapshot_chunk;
    const uint64_t key = (chunk->snapshot.digest ^ chunk->snapshot.position.index) * UINT64_C(0x9e3779b97f4a7c15) +
                         message->term * UINT64_C(0xbf58476d1ce4e5b9);
    return (key + chunk->offset) | 1;
}

/* If a peer begins again after it received everything, it has refused the snapshot, which is then checked. */
static void watch_receivers(struct snapshotter *snapshotter, dgraft_node_set receivers, uint64_t offset, uint32_t bytes)
{
    if (offset == 0) {
        snapshotter->unverified = snapshotter->unverified || (snapshotter->sent & receivers) != 0;
        snapshotter->sent &= ~receivers;
    }
    if (offset + bytes == dgraft_storage_snapshot(snapshotter->log->storage).size) {
        snapshotter->sent |= receivers;
    }
}

void dgraft_snapshotter_send_chunk(struct snapshotter *snapshotter, const struct dgraft_action_send *send)
{
    struct dgraft_storage *storage = snapshotter->log->storage;
    const struct dgraft_snapshot_chunk *chunk = &send->message.u.snapshot_chunk;
    const struct dgraft_snapshot stored = dgraft_storage_snapshot(storage);
    struct dgraft_why why;
    size_t got = 0;
    const bool is_unchecked = snapshotter->applier->checkpoints.loaded.index != 0; /* its load may yet differ */
    if (!dgraft_snapshot_equal(&stored, &chunk->snapshot) || is_unchecked) {
        return;
    }
    if (dgraft_quarantine_forbids_sending(snapshotter->quarantine)) {
        dgraft_quarantine_withhold_from(snapshotter->quarantine, dgraft_node_set_first(send->receivers));
        return;
    }
    if (!dgraft_bytes_reserve(&snapshotter->chunk, chunk->bytes)) {
        return;
    }

    dgraft_sender_flow_cancel(snapshotter->sender, dgraft_node_set_first(send->receivers));
    watch_receivers(snapshotter, send->receivers, chunk->offset, chunk->bytes);
    atomic_store(&snapshotter->base->health.turn_waits_for_disk, true);
    const enum dgraft_status status =
        dgraft_storage_snapshot_read(storage, chunk->offset, snapshotter->chunk.bytes, chunk->bytes, &got, &why);
    atomic_store(&snapshotter->base->health.turn_waits_for_disk, false);
    if (status != DGRAFT_OK || got != chunk->bytes) {
        snapshotter->unverified = true;
        return;
    }

    snapshotter->stats.chunks_sent++;
    uint8_t frame[DGRAFT_FRAME_HEAD_MAX];
    const struct iovec extras = {frame, dgraft_extras_encode_frame(snapshotter, send->receivers, frame)};
    dgraft_sender_send_payload(snapshotter->sender, send, &(struct iovec){snapshotter->chunk.bytes, chunk->bytes},
                               &extras, chunk_key(&send->message));
}
