/* RECEIVE: passes each message to the file that handles its type. Requests for votes and messages from leaders are
 * accepted from any node, even if it is not a member here: this node's membership may be outdated, and elections and
 * replication must continue during a change [§4.1]. For the same reason any node that repairs its log receives entries
 * and snapshots from this one:
 *   1. 1, 2 and 3 are the voters. While 3 is down, 4 takes the place of 2.
 *   2. 1 fails for good, an old entry gets damaged on 4, and 3 starts again. It does not know 4.
 *   3. If 3 did not supply the entry, no node could lead, although two of the voters 1, 3 and 4 run.
 * All other messages count only if they come from a member, and from its known disk. */
#include "parts.h"

/* Terms that are further above this node's own are ignored. No election can have produced one: at a thousand elections
 * a second it would take 278 years, and a restore skips no more than that. Without a key anybody can send such a term,
 * and after the highest one no node could campaign. */
#define TERM_LEAP_MAX (UINT64_C(1) << 43)

/* Returns whether a sound node could have sent a message with this term. */
static bool term_valid(const struct dgraft_core *core, const struct dgraft_message *message)
{
    /* A node that has never voted is in term 0. It can only send pre-vote requests and reply to them. */
    if (message->term == 0) {
        return message->type == DGRAFT_MESSAGE_PRE_VOTE_REQUEST || message->type == DGRAFT_MESSAGE_PRE_VOTE_GRANT ||
               message->type == DGRAFT_MESSAGE_PRE_VOTE_REFUSE;
    }
    if (message->term > DGRAFT_CORE_TERM_MAX) {
        return false;
    }
    return message->term <= core->term || message->term - core->term <= TERM_LEAP_MAX;
}

/* Handles the messages that count only if they come from a member. */
static void receive_from_member(struct step *step, struct peer *peer, const struct dgraft_message *message)
{
    const enum dgraft_message_type type = message->type;
    if (type == DGRAFT_MESSAGE_APPEND_ACK) {
        dgraft_core_recv_ack(step, peer, message);
    } else if (type == DGRAFT_MESSAGE_APPEND_REFUSE) {
        dgraft_core_recv_refuse(step, peer, message);
    } else if (type == DGRAFT_MESSAGE_READ_REQUEST) {
        dgraft_core_recv_read_request(step, peer, message);
    } else {
        dgraft_core_recv_vote_reply(step, message);
    }
}

/* Returns whether the chunk counts. */
static bool receive_chunk(struct step *step, bool from_member, const struct dgraft_message *message)
{
    const bool from_donor = message->u.snapshot_chunk.given != 0;
    if (!from_donor) {
        dgraft_core_recv_snapshot_chunk(step, message);
        return true;
    }

    /* A donor must be a member. If the entries that name the members are damaged here, any node may be one. */
    const bool knows_members = step->core->membership.voters != 0;
    if ((knows_members && !from_member) || !dgraft_core_chunk_valid(message)) {
        return false;
    }
    dgraft_core_recv_donor_chunk(step, message);
    return true;
}

/* Returns whether the message counts. `peer` is NULL if its sender is not known as a member. */
static bool receive_snapshot_ack(struct step *step, struct peer *peer, const struct dgraft_message *message)
{
    if (message->u.snapshot_ack.round == 0) { /* a leader's rounds begin at 1, so this is for a donor */
        dgraft_core_recv_donor_ack(step, message);
        return true;
    }
    if (peer != NULL) {
        dgraft_core_recv_snapshot_ack(step, peer, message);
    }
    return peer != NULL;
}

/* `peer` is NULL if the sender's id is not a member's. `from_member` says that its disk is the member's, too. */
static bool fetch_answer_counts(const struct dgraft_core *core, const struct peer *peer, bool from_member,
                                const struct dgraft_message *message)
{
    if (message->u.fetch_answer.verdict == DGRAFT_FETCH_HAVE) {
        return true; /* entries are valid whichever node sends them (Log Matching [§3.5]) */
    }

    /* Any other reply says what a disk lacks, which matters only if that is a member's. The entries that name the
     * members may be damaged here: then the leader is one in any case, and if none is known, any node may be. */
    const bool from_unlisted_leader = peer == NULL && message->from == core->leader;
    return from_member || from_unlisted_leader || core->membership.voters == 0;
}

void dgraft_core_receive(struct step *step)
{
    struct dgraft_core *core = step->core;
    const struct dgraft_message *message = &step->event->u.receive;
    struct peer *peer = dgraft_core_peer(core, message->from);
    const bool from_other_node = dgraft_node_id_valid(message->from) && message->from != core->config.self;
    if (core->halted || !from_other_node || !term_valid(core, message)) {
        core->ignored++; /* a halted node takes no part, and no sound node sends an invalid id or term */
        return;
    }

    const bool counts = peer != NULL && !dgraft_core_disk_foreign(step, peer, message);
    if (counts) {
        peer->heard_at_ns = core->now_ns;
        peer->forgot = false; /* the known disk lives, so no other may replace it (change.c) */
    }

    switch (message->type) {
    case DGRAFT_MESSAGE_APPEND:
        dgraft_core_recv_append(step, message);
        return;
    case DGRAFT_MESSAGE_TIMEOUT_NOW:
        dgraft_core_recv_timeout_now(step, message);
        return;
    case DGRAFT_MESSAGE_READ_ANSWER:
        dgraft_core_recv_read_answer(step, message);
        return;
    case DGRAFT_MESSAGE_LEADER_STORED:
        dgraft_core_recv_leader_stored(step, message);
        return;
    case DGRAFT_MESSAGE_SNAPSHOT_CHUNK:
        if (receive_chunk(step, counts, message)) {
            return;
        }
        break;
    case DGRAFT_MESSAGE_FETCH_ANSWER:
        if (fetch_answer_counts(core, peer, counts, message)) {
            dgraft_core_recv_fetch_answer(step, message);
            return;
        }
        break;
    case DGRAFT_MESSAGE_VOTE_REQUEST:
        dgraft_core_recv_vote_request(step, message);
        return;
    case DGRAFT_MESSAGE_PRE_VOTE_REQUEST:
        dgraft_core_recv_pre_vote_request(step, message);
        return;
    case DGRAFT_MESSAGE_FETCH:
        dgraft_core_recv_fetch(step, counts ? peer : NULL, message);
        return;
    case DGRAFT_MESSAGE_SNAPSHOT_ACK:
        if (receive_snapshot_ack(step, counts ? peer : NULL, message)) {
            return;
        }
        break;
    case DGRAFT_MESSAGE_APPEND_ACK:
    case DGRAFT_MESSAGE_APPEND_REFUSE:
    case DGRAFT_MESSAGE_READ_REQUEST:
    case DGRAFT_MESSAGE_PRE_VOTE_GRANT:
    case DGRAFT_MESSAGE_PRE_VOTE_REFUSE:
    case DGRAFT_MESSAGE_VOTE_GRANT:
    case DGRAFT_MESSAGE_VOTE_REFUSE:
        if (counts) {
            receive_from_member(step, peer, message);
            return;
        }
        break;
    }
    core->ignored++;
}
