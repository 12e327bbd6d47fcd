/* Handles the four replies to vote requests, at a candidate. */
#include "parts.h"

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

void dgraft_core_recv_vote_reply(struct step *step, const struct dgraft_message *message)
{
    struct dgraft_core *core = step->core;
    const dgraft_term term = message->u.vote_reply.term;
    if (message->term > core->term) {
        learn_term(step, message);
        return;
    }

    /* A voter answers a pre-vote in its own, older term, and a vote in the candidate's term. */
    const bool pre_grant = message->type == DGRAFT_MESSAGE_PRE_VOTE_GRANT && core->role == DGRAFT_ROLE_PRE_CANDIDATE &&
                           term == core->term + 1;
    const bool grant = message->type == DGRAFT_MESSAGE_VOTE_GRANT && core->votes != 0 && term == core->term &&
                       message->term == core->term && dgraft_core_state_durable(core);
    if (pre_grant) { /* dgraft_core_finish counts only the voters among them */
        core->granted |= dgraft_node_set_of(message->from);
    } else if (grant) {
        core->votes |= dgraft_node_set_of(message->from);
    } else if (message->type == DGRAFT_MESSAGE_PRE_VOTE_GRANT || message->type == DGRAFT_MESSAGE_VOTE_GRANT) {
        core->ignored++; /* a late reply, or one to another candidacy */
    }
}
