/* Decides whether a request is answered, proposed, confirmed by a read, or passed to the program (callers.h). */
#include "callers.h"

static void read_ready(void *context, enum dgraft_status status, dgraft_node_id leader)
{
    struct caller_request *request = context;
    if (status == DGRAFT_OK) {
        dgraft_callers_decide(request, request->term);
    } else if (status == DGRAFT_STATUS_BUSY) {
        dgraft_callers_answer_plainly(request, DGRAFT_CLIENT_BUSY);
    } else if (status == DGRAFT_STATUS_NOT_LEADER) {
        dgraft_callers_answer_not_leader(request, leader);
    } else {
        dgraft_callers_answer_not_leader(request, 0);
    }
}

void dgraft_callers_confirm(struct caller_request *request)
{
    request->read = (struct dgraft_read){.context = request, .ready = read_ready};
    if (dgraft_driver_read(request->to.driver, &request->read) != DGRAFT_OK) {
        dgraft_callers_answer_plainly(request, DGRAFT_CLIENT_BUSY);
    }
}

static void decide_command(struct caller_request *request, const struct sessions *sessions, dgraft_index applied,
                           bool is_confirmed)
{
    const struct dgraft_client_answer *id = &request->to.answer;
    const struct dgraft_session_head head = {id->client, id->sequence};
    const uint32_t version = dgraft_sessions_version(sessions);
    const struct session_done *done = NULL;
    enum session_verdict verdict = SESSION_NONE;
    if (dgraft_callers_owns_session(sessions, id)) {
        verdict = dgraft_sessions_look_at(sessions, applied, &head, &done);
    }
    if (verdict == SESSION_DONE) { /* whatever `accept` would say now */
        dgraft_callers_answer_done(request, done->position.index, &done->answer);
    } else if (verdict == SESSION_FRESH && request->version == version && !request->is_rejected) {
        dgraft_callers_push(&request->replica->callers->ready, request);
    } else if (!is_confirmed) { /* a newer leader may have opened the session, or done the command */
        dgraft_callers_confirm(request);
    } else if (verdict != SESSION_FRESH) {
        dgraft_callers_answer_plainly(request, DGRAFT_CLIENT_NO_SESSION);
    } else if (request->version != version) {
        uint8_t payload[4];
        dgraft_put_u32(payload, version);
        dgraft_callers_answer_refusal(request, CALLER_OUTDATED, payload, sizeof payload);
    } else {
        dgraft_callers_answer_refusal(request, CALLER_REJECTED, request->reply.bytes, request->reply.size);
    }
}

void dgraft_callers_decide(struct caller_request *request, dgraft_term confirmed_term)
{
    const struct driver_leadership leadership = dgraft_driver_leadership(request->to.driver);
    const uint32_t kind = request->to.answer.kind;
    const bool is_confirmed = confirmed_term == leadership.own_term;
    dgraft_index applied = 0;
    const struct sessions *sessions = dgraft_driver_sessions(request->to.driver, &applied);

    request->term = leadership.own_term;
    const bool distrusts = dgraft_replica_distrusts_state(request->replica);
    if (leadership.own_term == 0) {
        dgraft_callers_answer_not_leader(request, leadership.leader);
    } else if (!distrusts && !is_confirmed && (leadership.is_behind || kind == CALLER_QUERY)) {
        dgraft_callers_confirm(request);
    } else if (distrusts ||
               leadership.is_behind) { /* it hands over, and the caller follows; or it rebuilds its state */
        dgraft_callers_answer_plainly(request, DGRAFT_CLIENT_BUSY);
    } else if (kind == CALLER_QUERY) {
        dgraft_callers_offer_query(request);
    } else if (kind == CALLER_SUBMIT) {
        decide_command(request, sessions, applied, is_confirmed);
    } else if (caller_kind_opens(kind)) {
        dgraft_callers_open_session(request, sessions, applied);
    } else if (dgraft_callers_owns_session(sessions, &request->to.answer)) {
        (void)dgraft_callers_propose(request);
    } else {
        dgraft_callers_answer_plainly(request, DGRAFT_CLIENT_NO_SESSION);
    }
}
