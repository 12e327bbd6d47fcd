/* Handles the four replies to vote requests, at a candidate. */
#include "../parts.h"

/* Adopts the newer term of a refusal. A pre-candidate then asks again, for the term after that: it may be the only node
 * whose log is long enough. Each such round raises the term, so this ends. */
static void learn_term(struct step *step, const struct dgraft_message *message)
{
    struct dgraft_core *core = step->core;
    const bool asking = core->role == DGRAFT_ROLE_PRE_CANDIDATE && message->type == DGRAFT_MESSAGE_PRE_VOTE_REFUSE &&
                        message->u.vote_reply.reason == DGRAFT_REFUSE_TERM;
    dgraft_core_adopt_term(step, message->term);
    if (asking) {
        dgraft_core_pre_vote_begin(step);
    }
}

/* A voter answers a pre-vote in its own term, which may be older. So only the term that it repeats can be compared. */
static bool pre_vote_counts(const struct dgraft_core *core, const struct dgraft_message *message)
{
    return core->role == DGRAFT_ROLE_PRE_CANDIDATE && message->u.vote_reply.term == core->term + 1;
}

static bool vote_counts(const struct dgraft_core *core, const struct dgraft_message *message)
{
    if (core->votes == 0) {
        return false; /* this node has not asked in this term, or has given up */
    }
    if (message->u.vote_reply.term != core->term || message->term != core->term) {
        return false; /* a vote is valid in one term only [§3.4] */
    }
    return dgraft_core_state_durable(core); /* it has sent no request before that */
}

void dgraft_core_recv_vote_reply(struct step *step, const struct dgraft_message *message)
{
    struct dgraft_core *core = step->core;
    if (message->term > core->term) {
        learn_term(step, message);
        return;
    }

    /* Other refusals change nothing, because the request is repeated. dgraft_core_finish counts the voters. */
    const bool grants_pre_vote = message->type == DGRAFT_MESSAGE_PRE_VOTE_GRANT;
    const bool grants_vote = message->type == DGRAFT_MESSAGE_VOTE_GRANT;
    if (grants_pre_vote && pre_vote_counts(core, message)) {
        core->granted |= dgraft_node_set_of(message->from);
    } else if (grants_vote && vote_counts(core, message)) {
        core->votes |= dgraft_node_set_of(message->from);
    } else if (grants_pre_vote || grants_vote) {
        core->ignored++; /* a late reply, or one to another candidacy */
    }
}
