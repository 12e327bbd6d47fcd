/* Handles SNAPSHOT_CHUNK, at a follower that needs entries which its leader has compacted [§5.1]. The chunks are stored
 * in order, a few at a time. Stored chunks remain valid after a restart or a change of leaders, if the snapshot is
 * still the same: position, size and digest. The digest covers the bytes, because two leaders may write the same state
 * differently.
 *
 * A chunk has the same effect as an append: it shows that the leader is alive, and a node in any role follows it.
 * Otherwise a node that lags would request votes again and again, and each campaign would delay its snapshot. */
#include "../parts.h"

bool dgraft_core_chunk_valid(const struct dgraft_message *message)
{
    const struct dgraft_snapshot_chunk *chunk = &message->u.snapshot_chunk;
    const struct dgraft_position position = chunk->snapshot.position;
    if (position.index == 0 || position.index > UINT64_MAX / 2) {
        return false; /* the log begins at 1, and needs room for the indexes after the snapshot */
    }
    if (position.term == 0 || position.term > message->term) {
        return false; /* no node has an entry of a later term than its own */
    }
    if (chunk->bytes == 0 || chunk->bytes > DGRAFT_SNAPSHOT_CHUNK_MAX) {
        return false;
    }
    return chunk->offset < chunk->snapshot.size && chunk->bytes <= chunk->snapshot.size - chunk->offset;
}

static void acknowledge_chunks(struct dgraft_core *core, const struct dgraft_snapshot *snapshot, uint64_t offset)
{
    core->snapshot_ack_due = true;
    core->snapshot_ack = (struct dgraft_snapshot_ack){.snapshot = *snapshot, .offset = offset};
}

void dgraft_core_snapshot_reply(struct step *step)
{
    struct dgraft_core *core = step->core;
    core->snapshot_ack_due = false;
    struct dgraft_action_send *send =
        dgraft_core_emit_send(step, dgraft_node_set_of(core->leader), DGRAFT_MESSAGE_SNAPSHOT_ACK);
    send->message.u.snapshot_ack = core->snapshot_ack;
    send->message.u.snapshot_ack.round = core->leader_round;
}

/* Returns whether a chunk of another snapshot should replace the one being received. A late chunk of an older snapshot
 * from the same leader must not discard the newer one. */
static bool replaces_receiving(const struct dgraft_core *core, const struct dgraft_message *message)
{
    const struct dgraft_snapshot_chunk *chunk = &message->u.snapshot_chunk;
    if (core->chunk_writes != 0) {
        return false; /* the host is still storing chunks of the other one */
    }
    if (core->received_next == 0) {
        return true; /* nothing is stored, for example because the last snapshot was damaged */
    }
    if (message->term > core->receiving_term) {
        return true; /* a new leader has only its own snapshot, even if that is older */
    }

    /* The leader may replace a damaged snapshot by another one at the same index. Only a later round shows which one it
     * sends now. */
    return chunk->snapshot.position.index > core->receiving.position.index || chunk->round > core->receiving_round;
}

void dgraft_core_receiving_begin(struct dgraft_core *core, const struct dgraft_snapshot *snapshot)
{
    core->receiving = *snapshot;
    core->receiving_term = 0;
    core->receiving_round = 0;
    core->snapshot_ack_due = false; /* it was for the previous snapshot, which is being discarded */
    core->received = 0;
    core->received_next = 0;
}

void dgraft_core_chunk_write(struct step *step, const struct dgraft_snapshot_chunk *chunk)
{
    struct dgraft_core *core = step->core;
    if (chunk->offset != core->received_next || core->chunk_writes == DGRAFT_CORE_CHUNKS) {
        acknowledge_chunks(core, &core->receiving,
                           core->received); /* a copy, a chunk after a lost one, or the disk is behind */
        return;
    }
    dgraft_core_emit(step, DGRAFT_ACTION_SNAPSHOT_STORE)->u.snapshot_store = (struct dgraft_action_snapshot_store){
        .snapshot = core->receiving, .offset = chunk->offset, .bytes = chunk->bytes};
    core->received_next += chunk->bytes;
    core->chunk_writes++;
}

static void handle_chunk(struct step *step, const struct dgraft_message *message)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_snapshot_chunk *chunk = &message->u.snapshot_chunk;
    const struct dgraft_snapshot *snapshot = &chunk->snapshot;
    if (!dgraft_snapshot_equal(snapshot, &core->receiving)) {
        if (!replaces_receiving(core, message)) {
            core->ignored++;
            return;
        }
        if (chunk->offset != 0) {
            acknowledge_chunks(core, snapshot, 0); /* request the snapshot from its beginning */
            return;
        }
        dgraft_core_receiving_begin(core, snapshot);
    }

    /* Each leader's rounds begin at 1. */
    const uint64_t before = core->receiving_term == message->term ? core->receiving_round : 0;
    core->receiving_term = message->term;
    core->receiving_round = dgraft_core_max(before, chunk->round);
    dgraft_core_chunk_write(step, chunk);
}

/* Tells an older leader of the newer term, once that is durable (rule C4). */
static void refuse_old_chunk(struct step *step, const struct dgraft_message *message)
{
    if (!dgraft_core_state_durable(step->core)) {
        return;
    }
    struct dgraft_action_send *send =
        dgraft_core_emit_send(step, dgraft_node_set_of(message->from), DGRAFT_MESSAGE_APPEND_REFUSE);
    send->message.u.append_refuse =
        (struct dgraft_append_refuse){.round = message->u.snapshot_chunk.round, .reason = DGRAFT_REFUSE_TERM};
}

void dgraft_core_recv_snapshot_chunk(struct step *step, const struct dgraft_message *message)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_position position = message->u.snapshot_chunk.snapshot.position;
    if (message->term < core->term) {
        refuse_old_chunk(step, message);
        return;
    }

    /* A term has one leader at most [§3.4]. */
    const bool second_leader = message->term == core->term && core->leader != 0 && core->leader != message->from;
    if (second_leader || !dgraft_core_chunk_valid(message)) {
        core->ignored++;
        return;
    }

    dgraft_core_hear_leader(step, message, message->u.snapshot_chunk.round);
    core->donor = 0; /* a leader sends all that is needed (snapshot_donor.c) */

    /* The snapshot is of use if it has entries that are not committed here, or that are damaged. */
    const bool mends = core->damage_count > 0 && position.index >= core->damage[0].damage.first;
    if (position.index > core->commit || mends) {
        handle_chunk(step, message);
        return;
    }

    const dgraft_term known = dgraft_core_term_at(core, position.index);
    if (known != 0 && known != position.term) {
        dgraft_core_contradicted(step, message->from, position);
        return;
    }

    /* This log has all entries of the snapshot as committed. Every leader's log holds all committed entries [§3.6.3],
     * so the logs are equal up to there. */
    core->verified = dgraft_core_max(core->verified, position.index);
    core->ack_due = true;
}

/* SNAPSHOT_STORED: the host reports how much is stored. */
enum dgraft_status dgraft_core_snapshot_stored(struct step *step)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_event_snapshot_stored *stored = &step->event->u.snapshot_stored;
    if (stored->offset > stored->snapshot.size || stored->snapshot.position.index == 0) {
        return DGRAFT_STATUS_MISUSE;
    }
    if (core->receiving.position.index == 0) {
        core->receiving = stored->snapshot; /* left by an earlier start */
        core->receiving_term = 0;
    } else if (!dgraft_snapshot_equal(&stored->snapshot, &core->receiving)) {
        return DGRAFT_OK; /* the snapshot was discarded meanwhile */
    } else {
        if (core->chunk_writes > 0) {
            core->chunk_writes--;
        }
        acknowledge_chunks(core, &core->receiving, stored->offset);
    }

    core->received = stored->offset;
    if (core->chunk_writes == 0) {
        core->received_next = stored->offset; /* less than expected if the host could not write a part */
    }
    return DGRAFT_OK;
}
