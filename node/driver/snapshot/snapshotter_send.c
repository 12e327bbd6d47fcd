/* Sends parts of the newest snapshot, and notices when a peer has refused it. */
#include "snapshotter_parts.h"
#include "wire/fragments/flow/connections.h"
#include "wire/posix/min_max.h"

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

/* Returns false if the chunk cannot be sent now. */
static bool send_chunk(struct snapshotter *snapshotter, const struct dgraft_action_send *send)
{
    struct dgraft_storage *storage = snapshotter->log->storage;
    const struct dgraft_snapshot_chunk *chunk = &send->message.u.snapshot_chunk;
    const struct dgraft_snapshot stored = dgraft_storage_snapshot(storage);
    struct dgraft_why why;
    size_t got = 0;
    const bool is_unchecked = snapshotter->applier->checkpoints.loaded.index != 0; /* its load may yet differ */
    if (!dgraft_snapshot_equal(&stored, &chunk->snapshot) || is_unchecked) {
        return false;
    }
    if (dgraft_quarantine_forbids_sending(snapshotter->quarantine)) {
        dgraft_quarantine_withhold_from(snapshotter->quarantine, dgraft_node_set_first(send->receivers));
        return false;
    }
    if (!dgraft_bytes_reserve(&snapshotter->chunk, chunk->bytes)) {
        return false;
    }

    dgraft_sender_flow_cancel(snapshotter->sender, dgraft_node_set_first(send->receivers));
    dgraft_sender_yield_note_chunk(snapshotter->sender, dgraft_node_set_first(send->receivers));
    watch_receivers(snapshotter, send->receivers, chunk->offset, chunk->bytes);
    atomic_store(&snapshotter->base->health.turn_waits_for_disk, true);
    const enum dgraft_status status =
        dgraft_storage_snapshot_read(storage, chunk->offset, snapshotter->chunk.bytes, chunk->bytes, &got, &why);
    atomic_store(&snapshotter->base->health.turn_waits_for_disk, false);
    if (status != DGRAFT_OK || got != chunk->bytes) {
        snapshotter->unverified = true;
        return false;
    }

    snapshotter->stats.chunks_sent++;
    dgraft_restarts_note_chunk(&snapshotter->restarts, send->receivers);
    uint8_t frame[DGRAFT_FRAME_HEAD_MAX];
    const struct iovec extras = {frame, dgraft_extras_encode_frame(snapshotter, send->receivers, frame)};
    dgraft_sender_send_payload(snapshotter->sender, send, &(struct iovec){snapshotter->chunk.bytes, chunk->bytes},
                               &extras, chunk_key(&send->message));
    return true;
}

/* Sends as many chunks as a follower's window allows. */
static void fill_window(struct snapshotter *snapshotter, dgraft_node_id id)
{
    struct snapshot_sending *sending = &snapshotter->sending[id];
    struct sender *sender = snapshotter->sender;
    const size_t share = dgraft_sender_flow_catch_up_window(sender, id) / CHUNK_WINDOW_COUNT;
    const uint32_t bytes_max = (uint32_t)dgraft_min(share, snapshotter->base->options.core.snapshot_chunk_bytes);
    struct dgraft_action_send send = {.receivers = dgraft_node_set_of(id), .message = sending->window.message};
    struct dgraft_snapshot_chunk *chunk = &send.message.u.snapshot_chunk;

    while (!dgraft_sender_yield_rests(sender, id)) {
        *chunk = dgraft_chunk_window_next(&sending->window, bytes_max);
        if (chunk->bytes == 0 || !send_chunk(snapshotter, &send)) {
            return;
        }
        dgraft_chunk_window_note_sent(&sending->window);
        dgraft_sender_flow_chunk_sent(sender, id);
        sending->round = dgraft_max(sender->flow.peers[id].round, chunk->round);
        sending->sent_at_ns = snapshotter->base->now_ns;
    }
}

/* A connection keeps the order, so chunks no longer wait in it once a later heartbeat is answered. */
static bool are_chunks_lost(const struct snapshotter *snapshotter, dgraft_node_id id)
{
    const struct snapshot_sending *sending = &snapshotter->sending[id];
    const struct base *base = snapshotter->base;
    return snapshotter->sender->flow.peers[id].answered_round > sending->round ||
           base->now_ns >= sending->sent_at_ns + base->options.core.election_timeout_ns;
}

void dgraft_snapshotter_send_chunk(struct snapshotter *snapshotter, const struct dgraft_action_send *send)
{
    /* A donor sends one chunk at a time, and only while there is no leader. */
    if (!has_connections(snapshotter->base->options.transport) || send->message.u.snapshot_chunk.given != 0) {
        (void)send_chunk(snapshotter, send);
        return;
    }

    const dgraft_node_id id = dgraft_node_set_first(send->receivers);
    dgraft_chunk_window_request(&snapshotter->sending[id].window, &send->message, are_chunks_lost(snapshotter, id));
    fill_window(snapshotter, id);
}

void dgraft_snapshotter_take_ack(struct snapshotter *snapshotter, const struct dgraft_message *message)
{
    struct chunk_window *window = &snapshotter->sending[message->from].window;
    uint64_t bytes = 0;
    if (snapshotter->base->leads && message->term == snapshotter->sender->flow.peers[message->from].term &&
        dgraft_chunk_window_acknowledge(window, message, &bytes)) {
        dgraft_sender_flow_chunks_delivered(snapshotter->sender, message->from, bytes);
        fill_window(snapshotter, message->from);
    }
}
