/* A snapshot from a node that does not lead, for one whose entries are damaged (repair.c). If only the damaged node's
 * log is long enough to lead, the cluster has no leader, and only the snapshots of the others have what it lacks.
 *
 * A snapshot holds committed entries only, and they are valid no matter which node sends them, so no leader and no vote
 * is needed. The donor keeps no state about the receiver: it adds the first part of its snapshot to a FETCH that it
 * cannot answer with entries, and answers each SNAPSHOT_ACK of round 0 with the next part. A part that is lost comes
 * again with the next FETCH.
 *
 * The receiver accepts one donor at a time, because two snapshots would replace each other's parts. It accepts one only
 * while there is no leader, because a leader sends what is needed by itself. It also adopts the donor's term:
 *   1. 1 and 2 hold an entry 5 of term 2, whose leader 2 is. 3, 4 and 5 commit another in term 3. Entry 4 gets damaged
 *      on 1.
 *   2. 3 gives 1 its snapshot, in which 5 is the committed one.
 *   3. If 1 stayed in term 2, leader 2 would go on sending it the other entry 5, which contradicts what is committed.
 *
 * Other cases:
 *   - The snapshot ends before the damage, or is older than the one here: it repairs nothing, and is ignored.
 *   - It ends within the damage: the rest is fetched as before, and the log after it stays.
 *   - The donor makes a newer one meanwhile: it begins again with that one, which replaces the older one.
 *   - A leader is elected after all: its snapshot replaces the donor's, unless it is the same.
 *   - A part arrives twice: only a repeated first part is answered. If every repeated part were, each answer would be
 *     repeated, too, at the network's speed.
 *   - Its members are older or newer than the log's: those in force at its last entry count, and newer entries after
 *     it. */
#include "../parts.h"

/* A donor that has been silent for so many election timeouts is given up. It was asked four times in each, so random
 * loss is unlikely. It is not given up sooner, because changing donors discards what was received. */
#define DONOR_SILENT_TIMEOUTS 4u

/* If any node can lead, one is elected within two election timeouts. */
static bool leaderless(const struct dgraft_core *core)
{
    const dgraft_time_ns heard_ns = dgraft_core_max(core->leader_heard_ns, core->started_ns);
    return core->role != DGRAFT_ROLE_LEADER && core->now_ns - heard_ns >= 2 * core->config.election_timeout_ns;
}

static void donate(struct step *step, dgraft_node_id to, uint64_t offset)
{
    const struct dgraft_core *core = step->core;
    const uint64_t left = core->snapshot.size - offset;
    struct dgraft_action_send *send =
        dgraft_core_emit_send(step, dgraft_node_set_of(to), DGRAFT_MESSAGE_SNAPSHOT_CHUNK);
    send->message.u.snapshot_chunk =
        (struct dgraft_snapshot_chunk){.snapshot = core->snapshot,
                                       .offset = offset,
                                       .bytes = (uint32_t)dgraft_core_min(core->config.snapshot_chunk_bytes, left),
                                       .given = 1};
}

void dgraft_core_snapshot_offer(struct step *step, const struct dgraft_message *message)
{
    const struct dgraft_core *core = step->core;
    if (leaderless(core) && core->snapshot.position.index >= message->u.fetch.first) {
        donate(step, message->from, 0);
    }
}

void dgraft_core_recv_donor_ack(struct step *step, const struct dgraft_message *message)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_snapshot_ack *ack = &message->u.snapshot_ack;
    const bool same = dgraft_snapshot_equal(&ack->snapshot, &core->snapshot);
    const bool may_donate = leaderless(core) && dgraft_core_state_durable(core) && core->snapshot.size != 0;
    const bool is_complete = same && ack->offset >= core->snapshot.size;
    if (!may_donate || is_complete) {
        core->ignored++;
        return;
    }
    donate(step, message->from, same ? ack->offset : 0); /* a newer snapshot has replaced it */
}

static bool accepts_donation(const struct dgraft_core *core, const struct dgraft_message *message)
{
    const struct dgraft_snapshot_chunk *chunk = &message->u.snapshot_chunk;
    const dgraft_index index = chunk->snapshot.position.index;
    if (core->damage_count == 0 || index < core->damage[0].damage.first) {
        return false; /* it repairs nothing */
    }
    if (!leaderless(core)) {
        return false; /* a leader sends what is needed by itself */
    }
    if (core->donor != 0 && core->donor != message->from) {
        return false; /* two snapshots would replace each other's parts */
    }
    if (dgraft_snapshot_equal(&chunk->snapshot, &core->receiving)) {
        return true;
    }

    /* Another snapshot begins with its first part, once the host has stored the parts of the last one. */
    const bool is_late = core->donor == message->from && index < core->receiving.position.index;
    return !is_late && chunk->offset == 0 && core->chunk_writes == 0;
}

void dgraft_core_recv_donor_chunk(struct step *step, const struct dgraft_message *message)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_snapshot *snapshot = &message->u.snapshot_chunk.snapshot;
    const uint64_t offset = message->u.snapshot_chunk.offset;
    if (!accepts_donation(core, message)) {
        core->ignored++;
        return;
    }
    if (message->term > core->term) {
        dgraft_core_adopt_term(step, message->term);
    }

    core->donor = message->from;
    core->donor_heard_ns = core->now_ns;
    core->fetch_at_ns = dgraft_core_after(core, dgraft_core_resend_interval(core));
    core->damage[core->fetch_nth].compacted |= dgraft_node_set_of(message->from);
    if (!dgraft_snapshot_equal(snapshot, &core->receiving)) {
        dgraft_core_receiving_begin(core, snapshot);
    }

    /* Among repeated parts only a first one is answered, because it begins the transfer again. If every repeated part
     * were answered, each would cause the next part to be sent twice as well. */
    if (offset == core->received_next || (offset == 0 && core->chunk_writes == 0)) {
        dgraft_core_chunk_write(step, &message->u.snapshot_chunk);
    }
}

void dgraft_core_donor_watch(struct dgraft_core *core)
{
    const bool silent = core->now_ns - core->donor_heard_ns >= DONOR_SILENT_TIMEOUTS * core->config.election_timeout_ns;
    if (silent || !leaderless(core)) {
        core->donor = 0;
    }
    if (core->donor != 0 && core->slot_of[core->donor] != 0) {
        core->fetch_slot = core->slot_of[core->donor] - 1u; /* a FETCH to the donor repeats a lost part */
    }
}

void dgraft_core_donor_reply(struct step *step)
{
    struct dgraft_core *core = step->core;
    if (!core->snapshot_ack_due || core->donor == 0 || !dgraft_core_state_durable(core)) {
        return;
    }
    core->snapshot_ack_due = false;
    dgraft_core_emit_send(step, dgraft_node_set_of(core->donor), DGRAFT_MESSAGE_SNAPSHOT_ACK)->message.u.snapshot_ack =
        core->snapshot_ack;
}
