/* Proposals that open and close client sessions or raise the version, and those that the session table answers without
 * a new entry. */
#include "requests_parts.h"

enum dgraft_status dgraft_proposals_open_session(struct requests *requests, struct dgraft_proposal *proposal,
                                                 uint64_t timeout_ns)
{
    struct dgraft_session_entry entry = {.act = DGRAFT_SESSION_OPEN, .timeout_ns = timeout_ns};
    uint8_t made[DGRAFT_SESSION_BYTES];
    if (timeout_ns == 0 || timeout_ns > DGRAFT_SESSION_TIMEOUT_MAX_NS) {
        return DGRAFT_STATUS_MISUSE;
    }

    /* The entry has no field for a token, so the token becomes the fraction of a second in the timeout. */
    if (proposal->session_token != 0) {
        entry.timeout_ns = dgraft_sessions_timeout_with_token(timeout_ns, proposal->session_token);
    }
    dgraft_session_entry_encode(&entry, made);
    return dgraft_proposals_queue(requests, proposal, DGRAFT_ENTRY_SESSION, made);
}

enum dgraft_status dgraft_proposals_close_session(struct requests *requests, struct dgraft_proposal *proposal,
                                                  dgraft_index session)
{
    struct dgraft_session_entry entry = {.act = DGRAFT_SESSION_CLOSE, .session = session};
    uint8_t made[DGRAFT_SESSION_BYTES];
    if (session == 0 || session > DGRAFT_RECORD_NUMBER_MAX) {
        return DGRAFT_STATUS_MISUSE;
    }
    dgraft_session_entry_encode(&entry, made);
    return dgraft_proposals_queue(requests, proposal, DGRAFT_ENTRY_SESSION, made);
}

enum dgraft_status dgraft_proposals_upgrade(struct requests *requests, struct dgraft_proposal *proposal,
                                            uint32_t version)
{
    const struct dgraft_session_entry entry = {.act = DGRAFT_SESSION_UPGRADE, .version = version};
    uint8_t made[DGRAFT_SESSION_BYTES];
    if (version < 2) {
        return DGRAFT_STATUS_MISUSE; /* a cluster has version 1 without any upgrade */
    }
    dgraft_session_entry_encode(&entry, made);
    return dgraft_proposals_queue(requests, proposal, DGRAFT_ENTRY_SESSION, made);
}

/* Returns the session that a proposal uses or closes; 0: none. */
static dgraft_index session_of(const struct dgraft_proposal *proposal)
{
    struct dgraft_session_entry entry;
    if (proposal->kind != DGRAFT_ENTRY_SESSION) {
        return proposal->session;
    }
    const bool closes = dgraft_session_entry_decode(proposal->made, proposal->made_bytes, &entry) == DGRAFT_ACCEPT &&
                        entry.act == DGRAFT_SESSION_CLOSE;
    return closes ? entry.session : 0;
}

/* Returns true, and the answer, if a proposal must not be appended because of its token. A session's id is the index of
 * the entry that opened it, so another cluster has the same ids. The token tells them apart, and only the leader checks
 * it. */
static bool refuse_token(struct requests *requests, const struct proposal_round *round,
                         const struct dgraft_proposal *proposal, struct dgraft_proposal_answer *reply)
{
    const dgraft_index session = session_of(proposal);
    if (dgraft_sessions_has_other_token(round->sessions, session, proposal->session_token)) {
        reply->fate = DGRAFT_PROPOSAL_NO_SESSION;
        return true;
    }
    if (session <= round->applied) {
        return false; /* the table knows the session, if it exists, and the token has passed */
    }

    struct dgraft_core_status core;
    dgraft_core_status(requests->base->core, &core);
    if (session > core.last.index + requests->proposals.group_count) {
        return false; /* no entry before this one can open the session, so this one will have no effect */
    }

    /* An entry that is not applied yet may open the session, so the token cannot be checked yet. */
    reply->fate = DGRAFT_PROPOSAL_REFUSED;
    reply->reason = DGRAFT_OUTCOME_BUSY;
    return true;
}

bool dgraft_proposals_answer_from_session(struct requests *requests, const struct proposal_round *round,
                                          const struct dgraft_proposal *proposal, struct dgraft_proposal_answer *reply)
{
    const struct dgraft_session_head head = {.session = proposal->session, .sequence = proposal->sequence};
    const struct session_done *done = NULL;
    if (proposal->session_token != 0 && refuse_token(requests, round, proposal, reply)) {
        return true;
    }
    if (proposal->kind != DGRAFT_ENTRY_COMMAND || proposal->session == 0) {
        return false; /* only a command in a session can be a retry */
    }
    if (proposal->session > round->applied) {
        return false; /* the entry that opens the session is not applied, so the table cannot tell */
    }

    const enum session_verdict verdict = dgraft_sessions_look_at(round->sessions, round->applied, &head, &done);
    return dgraft_proposals_set_verdict(verdict, done, reply);
}

bool dgraft_proposals_set_verdict(enum session_verdict verdict, const struct session_done *done,
                                  struct dgraft_proposal_answer *reply)
{
    switch (verdict) {
    case SESSION_FRESH:
        return false; /* the only verdict that is not final: the command may be in the log, and not applied yet */
    case SESSION_DONE:
        reply->fate = DGRAFT_PROPOSAL_COMMITTED;
        reply->position = done->position;
        reply->repeated = true;
        reply->remembered = &done->answer;
        return true;
    case SESSION_FORGOTTEN: /* the sequence is too far behind the session's newest to know its result */
        reply->fate = DGRAFT_PROPOSAL_FORGOTTEN;
        return true;
    case SESSION_NONE:
        reply->fate = DGRAFT_PROPOSAL_NO_SESSION;
        return true;
    }
    return false;
}
