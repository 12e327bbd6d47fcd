/* Handles VOTE_REQUEST and PRE_VOTE_REQUEST, at a voter [§3.4, §3.6.1, §4.2.3, §9.6]. */
#include "../parts.h"

/* Returns whether a candidate could have sent this request. */
static bool request_valid(const struct dgraft_message *message)
{
    const struct dgraft_vote_request *request = &message->u.vote_request;
    const bool pre_vote = message->type == DGRAFT_MESSAGE_PRE_VOTE_REQUEST;
    if (request->term != (pre_vote ? message->term + 1 : message->term)) {
        return false; /* a pre-vote asks about the term that its sender has not entered yet [§9.6] */
    }
    return (request->last.index == 0) == (request->last.term == 0) && request->last.term <= message->term;
}

static void send_vote_reply(struct step *step, const struct dgraft_message *message, enum dgraft_message_type type,
                            enum dgraft_refuse_reason reason)
{
    DGRAFT_CORE_ASSERT(dgraft_node_id_valid(message->from) && message->from != step->core->config.self);
    if (!dgraft_core_state_durable(step->core)) {
        return; /* the candidate will ask again */
    }
    struct dgraft_action_send *send = dgraft_core_emit_send(step, dgraft_node_set_of(message->from), type);
    send->message.u.vote_reply = (struct dgraft_vote_reply){.term = message->u.vote_request.term, .reason = reason};
}

static void refuse_vote(struct step *step, const struct dgraft_message *message, enum dgraft_refuse_reason reason)
{
    send_vote_reply(step, message,
                    message->type == DGRAFT_MESSAGE_PRE_VOTE_REQUEST ? DGRAFT_MESSAGE_PRE_VOTE_REFUSE
                                                                     : DGRAFT_MESSAGE_VOTE_REFUSE,
                    reason);
}

/* A candidate whose log is behind this one may lack a committed entry [§3.6.1]. */
static bool log_behind(const struct dgraft_core *core, const struct dgraft_message *message)
{
    return dgraft_position_before(message->u.vote_request.last, core->last);
}

/* Returns whether this node must not vote, because it may have forgotten what it acknowledged.
 *
 * A node without a membership is joining, or has lost its data. If it voted, two wiped nodes could elect one of them,
 * and lose what both had acknowledged. Its vote is not needed: before it becomes a voter it is a learner, and then it
 * has the entry that says so. A node that has lost only that entry still knows the last position that it acknowledged,
 * and can vote.
 *
 * The same applies if the membership names another disk id for this node: what that disk promised is unknown here. */
static bool may_have_forgotten(const struct dgraft_core *core)
{
    return (core->membership.voters == 0 && !core->repairing) || dgraft_core_self_foreign(core);
}

/* A pre-vote request never changes the term or the vote here, although the candidate's term may be newer: a node that
 * was isolated must not depose a healthy leader just by asking. Instead, refusals carry the newer term to the node that
 * asked. This does not lead to a deadlock:
 *   - The longest log has the older term (A: t1, long; B, C: t3). B and C refuse A with their t3, A adopts it, asks for
 *     t4, and is granted.
 *   - A healthy leader at t1, a follower at t3. The follower refuses its appends by term; the leader steps down to t3,
 *     and the next one is elected at t4. */
void dgraft_core_recv_pre_vote_request(struct step *step, const struct dgraft_message *message)
{
    struct dgraft_core *core = step->core;

    /* If the entries that name the members are damaged, this tells repair.c of one that it can ask. */
    core->candidate = core->membership.voters == 0 ? message->from : 0;
    if (!request_valid(message)) {
        core->ignored++;
    } else if (message->u.vote_request.term <= core->term) {
        refuse_vote(step, message, DGRAFT_REFUSE_TERM);
    } else if (dgraft_core_leader_alive(core)) {
        refuse_vote(step, message, DGRAFT_REFUSE_LEADER_ALIVE);
        dgraft_core_pre_vote_defer(core, message); /* it may be granted later, if the leader's port is closed */
    } else if (may_have_forgotten(core)) {
        refuse_vote(step, message, DGRAFT_REFUSE_RECOVERING);
    } else if (log_behind(core, message)) {
        refuse_vote(step, message, DGRAFT_REFUSE_LOG);
    } else if (dgraft_core_pre_vote_yield(step, message)) {
        /* An early pre-candidate that ranks higher does not yield. It repeats its own request instead of
         * replying, so that the two do not split the vote (leader_crash.c). */
        send_vote_reply(step, message, DGRAFT_MESSAGE_PRE_VOTE_GRANT, 0);
    }
}

void dgraft_core_recv_vote_request(struct step *step, const struct dgraft_message *message)
{
    struct dgraft_core *core = step->core;
    if (!request_valid(message)) {
        core->ignored++;
        return;
    }
    if (message->term < core->term) {
        refuse_vote(step, message, DGRAFT_REFUSE_TERM); /* which tells the candidate of the newer term [§3.3] */
        return;
    }

    /* A removed or isolated node must not depose a living leader [§4.2.3]. That does not apply if the leader itself has
     * asked for the campaign [§3.10], or to a vote that is given already, and whose grant may be lost. */
    const bool again = message->term == core->term && core->vote == message->from;
    if (!again && !message->u.vote_request.transfer && dgraft_core_leader_alive(core)) {
        refuse_vote(step, message, DGRAFT_REFUSE_LEADER_ALIVE);
        return;
    }
    if (may_have_forgotten(core)) {
        refuse_vote(step, message, DGRAFT_REFUSE_RECOVERING);
        return;
    }
    if (message->term > core->term) {
        dgraft_core_adopt_term(step, message->term);
    }
    if (core->vote != 0 && core->vote != message->from) {
        refuse_vote(step, message, DGRAFT_REFUSE_VOTED); /* one vote in a term allows one leader at most [§3.4] */
        return;
    }

    /* If this term has a leader, no other node can win it, so a vote for another one would be wasted. */
    if (core->vote == 0 && core->leader != 0) {
        refuse_vote(step, message, DGRAFT_REFUSE_VOTED);
        return;
    }
    if (log_behind(core, message)) {
        refuse_vote(step, message, DGRAFT_REFUSE_LOG);
        return;
    }

    core->vote = message->from;
    core->grant_due = true;
    dgraft_core_become_follower(step); /* a pre-candidate gives up its campaign */
    dgraft_core_election_reset(core);
}
