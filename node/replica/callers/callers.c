/* Decides about callers' requests, and calls `accept` and `query` (callers.h). */
#include "callers.h"
#include "sessions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define REASON_BYTES_MAX 400u
#define DELIVER_NS       (10 * NS_PER_MS) /* then commands are applied again, and answers are sent */
#define ABANDONED_NS     (5 * NS_PER_S)   /* a caller that still waits repeats its request more often */

_Static_assert(CALLER_SESSIONS_MAX + CALLER_OPENINGS_MAX +
                       DGRAFT_MEMBERS_MAX * (FORWARD_COMMANDS_MAX / SESSION_WINDOW + 1) <
                   SESSIONS_MAX,
               "callers leave room for the sessions of all members");

static struct callers *callers_of(const struct caller_request *request)
{
    return request->replica->callers;
}

/* Answers. Each function whose name begins with "answer" is the last to use its request. */

/* Returns false if the sender has no room for so large an answer now. */
static bool try_answer(const struct caller_request *request, const void *bytes, size_t size)
{
    struct dgraft_client_answer answer = request->to.answer;
    answer.result = DGRAFT_CLIENT_OK;
    answer.payload = bytes;
    answer.payload_bytes = (uint32_t)size;
    return dgraft_driver_try_answer(request->to.driver, &request->to.to, &answer);
}

/* Many large replies at once would leave the table before their requests are repeated, so a request keeps its own. */
static void answer_with_reply(struct caller_request *request, const void *bytes, size_t size)
{
    if (try_answer(request, bytes, size)) {
        dgraft_callers_release(request);
    } else {
        dgraft_callers_hold(request, bytes, size);
    }
}

static void answer_plainly(struct caller_request *request, enum dgraft_client_result result)
{
    if (request->to.to.size != 0) {
        reply_bytes(request->to, result, NULL, 0);
    }
    dgraft_callers_release(request);
}

static void answer_refusal(struct caller_request *request, enum caller_refusal refusal, const void *bytes, size_t size)
{
    struct reply to = request->to;
    to.answer.index = refusal;
    reply_bytes(to, DGRAFT_CLIENT_REFUSED, bytes, size);
    dgraft_callers_release(request);
}

static void answer_not_leader(struct caller_request *request, dgraft_node_id leader)
{
    if (request->to.to.size != 0) {
        reply_not_leader(request->to, leader);
    }
    dgraft_callers_release(request);
}

/* A request that has proposed the command has its reply. A repeated one finds it in the table, unless it is gone. */
static void answer_done(struct caller_request *request, dgraft_index index, const struct dgraft_remembered *result)
{
    const struct dgraft_remembered *lost = dgraft_sessions_lost_answer();
    const struct call_reply *reply = &request->reply;
    struct call_reply kept;
    if (!reply->known) {
        kept = dgraft_callers_replies_find(&callers_of(request)->replies, index);
        reply = &kept;
    }
    const bool result_lost =
        !reply->known && result->size == lost->size && memcmp(result->bytes, lost->bytes, lost->size) == 0;
    const uint32_t size = result_lost ? 0 : result->size;
    uint8_t *payload = malloc(CALLER_RESULT_HEAD_BYTES + size + reply->size);
    if (payload == NULL) {
        answer_plainly(request, DGRAFT_CLIENT_UNKNOWN);
        return;
    }
    dgraft_put_u32(payload, (result_lost ? CALLER_RESULT_LOST : 0u) | (reply->known ? 0u : CALLER_REPLY_LOST));
    dgraft_put_u32(payload + 4, size);
    memcpy(payload + CALLER_RESULT_HEAD_BYTES, result->bytes, size);
    if (reply->size > 0) {
        memcpy(payload + CALLER_RESULT_HEAD_BYTES + size, reply->bytes, reply->size);
    }
    request->to.answer.index = index;
    answer_with_reply(request, payload, CALLER_RESULT_HEAD_BYTES + size + reply->size);
    free(payload);
}

/* Proposals and reads. */

static void proposal_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    struct caller_request *request = context;
    const uint32_t kind = request->to.answer.kind;
    callers_of(request)->openings -= kind == CALLER_OPEN;
    callers_of(request)->evictions -= request->to.to.size == 0;
    switch (answer->fate) {
    case DGRAFT_PROPOSAL_COMMITTED:
        if (kind == CALLER_SUBMIT) {
            answer_done(request, answer->position.index, answer->remembered);
        } else {
            request->to.answer.index = answer->position.index;
            answer_plainly(request, DGRAFT_CLIENT_OK);
        }
        return;
    case DGRAFT_PROPOSAL_REFUSED:
        if (answer->reason == DGRAFT_OUTCOME_BUSY || answer->reason == DGRAFT_OUTCOME_TRANSFERRING) {
            answer_plainly(request, DGRAFT_CLIENT_BUSY);
        } else {
            answer_not_leader(request, answer->reason == DGRAFT_OUTCOME_DISK ? 0 : answer->leader);
        }
        return;
    case DGRAFT_PROPOSAL_UNKNOWN:
        answer_plainly(request, DGRAFT_CLIENT_UNKNOWN);
        return;
    case DGRAFT_PROPOSAL_NO_SESSION:
    case DGRAFT_PROPOSAL_FORGOTTEN:
        answer_plainly(request, DGRAFT_CLIENT_NO_SESSION);
        return;
    }
}

/* Returns whether the driver has taken the proposal. Otherwise the request has ended. */
static bool propose(struct caller_request *request)
{
    const struct dgraft_client_answer *name = &request->to.answer;
    struct dgraft_proposal *proposal = &request->proposal;
    enum dgraft_status status;
    *proposal = (struct dgraft_proposal){.context = request, .answered = proposal_answered};
    if (name->kind == CALLER_CLOSE) {
        status = dgraft_driver_session_close(request->to.driver, proposal, name->client);
    } else if (name->kind == CALLER_OPEN) {
        proposal->session_token = dgraft_session_token(name->sequence);
        status = dgraft_driver_session_open(request->to.driver, proposal, CALLER_SESSION_NS);
    } else {
        proposal->pieces = &request->bytes;
        proposal->piece_count = 1;
        proposal->session = name->client;
        proposal->sequence = name->sequence;
        status = dgraft_driver_propose(request->to.driver, proposal);
    }
    if (status != DGRAFT_OK) {
        answer_plainly(request, DGRAFT_CLIENT_BUSY);
    }
    return status == DGRAFT_OK;
}

static void decide(struct caller_request *request, dgraft_term confirmed_term);

static void read_ready(void *context, enum dgraft_status status, dgraft_node_id leader)
{
    struct caller_request *request = context;
    if (status == DGRAFT_OK) {
        decide(request, request->term);
    } else if (status == DGRAFT_STATUS_BUSY) {
        answer_plainly(request, DGRAFT_CLIENT_BUSY);
    } else {
        answer_not_leader(request, status == DGRAFT_STATUS_NOT_LEADER ? leader : 0);
    }
}

/* Decides again when this member has applied all that is committed by now. */
static void confirm(struct caller_request *request)
{
    request->read = (struct dgraft_read){.context = request, .ready = read_ready};
    if (dgraft_driver_read(request->to.driver, &request->read) != DGRAFT_OK) {
        answer_plainly(request, DGRAFT_CLIENT_BUSY);
    }
}

/* Sessions. */

static bool has_room_for_session(const struct callers *callers, uint32_t callers_sessions)
{
    return callers_sessions + callers->openings < CALLER_SESSIONS_MAX + callers->evictions;
}

/* Closes the callers' sessions that have been idle longest, and returns whether that makes room for one more. It never
 * waits for sessions to expire: they do so only as entries are applied, so a quiet cluster would lock callers out.
 *
 * A session with a request under way is not idle, although the table does not show that yet. Otherwise:
 *   1. Its command is proposed, and then its end. Both are applied, and the answer is lost.
 *   2. A duplicate of the request gets NO_SESSION.
 *   3. The caller has sent the command only once, so it submits it again in a new session.
 * A session that was just used is spared for the same reason: see CALLER_EVICT_AFTER_NS. */
static bool evict_idle_sessions(struct dgraft_replica *replica, const struct sessions *sessions)
{
    struct callers *callers = replica->callers;
    struct caller_users users;
    dgraft_index idle[2 * CALLER_OPENINGS_MAX] = {0};
    const uint32_t listed = sizeof idle / sizeof idle[0];
    if (sessions->count + callers->openings < CALLER_SESSIONS_MAX) {
        return true;
    }
    const uint32_t count = dgraft_sessions_list(sessions, CALLER_SESSION_NS, callers->aged, idle, listed);
    dgraft_callers_list_users(callers, &users);
    for (uint32_t i = 0; i < listed && idle[i] != 0 && !has_room_for_session(callers, count); i++) {
        const struct reply nobody = {.driver = replica->driver, .answer = {.client = idle[i], .kind = CALLER_CLOSE}};
        struct caller_request *eviction =
            dgraft_callers_may_use(&users, idle[i]) ? NULL : dgraft_callers_take(replica, nobody, NULL, 0);
        callers->evictions += eviction != NULL && propose(eviction);
    }
    return has_room_for_session(callers, count);
}

static void open_session(struct caller_request *request, const struct sessions *sessions, dgraft_index applied)
{
    struct callers *callers = callers_of(request);
    const dgraft_time_ns now_ns = dgraft_replica_clock_ns(request->replica);
    if (now_ns - callers->aging_since_ns >= CALLER_EVICT_AFTER_NS) {
        callers->aged = callers->aging;
        callers->aging = applied;
        callers->aging_since_ns = now_ns;
    }
    if (callers->openings == CALLER_OPENINGS_MAX || !evict_idle_sessions(request->replica, sessions)) {
        answer_plainly(request, DGRAFT_CLIENT_BUSY); /* until other requests have ended, or sessions have aged */
        return;
    }
    callers->openings += propose(request);
}

/* A caller can use only its own session: not a member's, nor one that a restored cluster has given out again. */
static bool owns_session(const struct sessions *sessions, const struct dgraft_client_answer *name)
{
    return dgraft_sessions_has_timeout(sessions, name->client, CALLER_SESSION_NS) &&
           !dgraft_sessions_has_other_token(sessions, name->client, dgraft_session_token(name->sequence));
}

/* Decisions. */

static void decide_command(struct caller_request *request, const struct sessions *sessions, dgraft_index applied,
                           bool is_confirmed)
{
    const struct dgraft_client_answer *name = &request->to.answer;
    const struct dgraft_session_head head = {name->client, name->sequence};
    const uint32_t version = dgraft_sessions_version(sessions);
    const struct session_done *done = NULL;
    const enum session_verdict verdict =
        owns_session(sessions, name) ? dgraft_sessions_look_at(sessions, applied, &head, &done) : SESSION_NONE;
    if (verdict == SESSION_DONE) { /* whatever `accept` would say now */
        answer_done(request, done->position.index, &done->answer);
    } else if (verdict == SESSION_FRESH && request->version == version && !request->is_rejected) {
        dgraft_callers_push(&callers_of(request)->ready, request);
    } else if (!is_confirmed) { /* a newer leader may have opened the session, or done the command */
        confirm(request);
    } else if (verdict != SESSION_FRESH) {
        answer_plainly(request, DGRAFT_CLIENT_NO_SESSION);
    } else if (request->version != version) {
        uint8_t payload[4];
        dgraft_put_u32(payload, version);
        answer_refusal(request, CALLER_OUTDATED, payload, sizeof payload);
    } else {
        answer_refusal(request, CALLER_REJECTED, request->reply.bytes, request->reply.size);
    }
}

/* `confirmed_term` is the one in which this member led when a read for this request began; 0: there was none. */
static void decide(struct caller_request *request, dgraft_term confirmed_term)
{
    const struct driver_leadership leadership = dgraft_driver_leadership(request->to.driver);
    const uint32_t kind = request->to.answer.kind;
    const bool is_confirmed = confirmed_term == leadership.own_term;
    dgraft_index applied = 0;
    const struct sessions *sessions = dgraft_driver_sessions(request->to.driver, &applied);
    request->term = leadership.own_term;
    if (leadership.own_term == 0) {
        answer_not_leader(request, leadership.leader);
    } else if (!is_confirmed && (leadership.is_behind || kind == CALLER_QUERY)) {
        confirm(request);
    } else if (leadership.is_behind) { /* it rebuilds its state */
        answer_plainly(request, DGRAFT_CLIENT_BUSY);
    } else if (kind == CALLER_QUERY) {
        dgraft_callers_push(&callers_of(request)->ready, request);
    } else if (kind == CALLER_SUBMIT) {
        decide_command(request, sessions, applied, is_confirmed);
    } else if (kind == CALLER_OPEN) {
        open_session(request, sessions, applied);
    } else if (owns_session(sessions, &request->to.answer)) {
        (void)propose(request);
    } else {
        answer_plainly(request, DGRAFT_CLIENT_NO_SESSION);
    }
}

/* Returns whether this member takes no such request, and writes why. */
static bool declines(const struct dgraft_replica *replica, const struct dgraft_client_request *asked, char *why,
                     size_t why_bytes)
{
    const size_t head_bytes = asked->kind == CALLER_CLOSE ? 0 : CALLER_HEAD_BYTES;
    const bool has_sequence =
        asked->sequence >= DGRAFT_SESSION_BLOCKS_FROM && asked->sequence <= DGRAFT_RECORD_NUMBER_MAX;
    const uint32_t program = asked->payload_bytes >= CALLER_HEAD_BYTES ? dgraft_get_u32(asked->payload) : 0;
    if (!has_sequence || asked->payload_bytes < head_bytes ||
        asked->payload_bytes > head_bytes + DGRAFT_CALLER_BYTES_MAX) {
        (void)snprintf(why, why_bytes, "the request is invalid");
    } else if (program != 0 && replica->name[0] == '\0') {
        (void)snprintf(why, why_bytes, "its program has no name: check the address, and `program` on both sides");
    } else if (program != 0 && program != caller_program_sum(replica->name)) {
        (void)snprintf(why, why_bytes, "its program is \"%s\": check the address, and `program`", replica->name);
    } else if (asked->kind == CALLER_QUERY && replica->program.query == NULL) {
        (void)snprintf(why, why_bytes, "its program answers no questions: give it the callback `query`");
    } else if (asked->kind != CALLER_QUERY && replica->program.accept == NULL) {
        (void)snprintf(why, why_bytes, "its program takes no commands from callers: give it the callback `accept`");
    } else {
        return false;
    }
    return true;
}

static void take_repetition(struct caller_request *request, const struct dgraft_address *source, dgraft_time_ns now_ns)
{
    request->to.to = *source; /* the caller may have another socket by now, or be another process */
    request->heard_at_ns = now_ns;
    if (request->is_held && try_answer(request, request->bytes.iov_base, request->bytes.iov_len)) {
        request->heard_at_ns = 0;
        dgraft_callers_release_held(callers_of(request), 1);
    }
}

void dgraft_callers_serve(struct dgraft_replica *replica, struct dgraft_driver *driver,
                          const struct dgraft_request *request)
{
    const struct dgraft_client_request *asked = &request->request;
    const struct reply to = reply_to(driver, request);
    char why[200];
    if (declines(replica, asked, why, sizeof why)) {
        reply_text(to, DGRAFT_CLIENT_REFUSED, why);
        return;
    }
    if (replica->driver == NULL) { /* it is still being opened */
        reply_not_leader(to, 0);
        return;
    }
    const dgraft_time_ns now_ns = dgraft_replica_clock_ns(replica);
    struct callers *callers = replica->callers;
    if (callers->held.first != NULL && now_ns > ABANDONED_NS && now_ns - callers->swept_at_ns > NS_PER_S) {
        callers->swept_at_ns = now_ns;
        dgraft_callers_release_held(callers, now_ns - ABANDONED_NS);
    }
    struct caller_request *own = dgraft_callers_find(callers, &to.answer);
    if (own != NULL) {
        take_repetition(own, &to.to, now_ns);
        return;
    }
    const bool has_bytes = asked->kind == CALLER_SUBMIT || asked->kind == CALLER_QUERY;
    own = has_bytes ? dgraft_callers_take(replica, to, asked->payload + CALLER_HEAD_BYTES,
                                          asked->payload_bytes - CALLER_HEAD_BYTES)
                    : dgraft_callers_take(replica, to, NULL, 0);
    if (own == NULL) {
        reply_text(to, DGRAFT_CLIENT_BUSY, "");
        return;
    }
    own->version = has_bytes ? dgraft_get_u32(asked->payload + 4) : 0;
    own->heard_at_ns = now_ns;
    decide(own, 0);
}

/* The program's functions. */

void dgraft_callers_reject(struct caller_request *request, const char *reason)
{
    dgraft_reply_free(&request->reply);
    request->is_rejected = true;
    request->reply.known = true;
    dgraft_reply_add(&request->reply, reason, strnlen(reason, REASON_BYTES_MAX));
}

static void call_accept(struct caller_request *request)
{
    struct dgraft_replica *replica = request->replica;
    atomic_store_explicit(&replica->function, "accept", memory_order_relaxed);
    const char *reason = replica->program.accept(replica->program.state, request->bytes.iov_base,
                                                 request->bytes.iov_len, request->version);
    if (reason == NULL) {
        (void)propose(request);
        return;
    }
    dgraft_callers_reject(request, reason);
    confirm(request);
}

void dgraft_callers_deliver(struct dgraft_replica *replica, void (*query)(struct caller_request *request))
{
    struct caller_list *ready = &replica->callers->ready;
    const dgraft_time_ns began_ns = ready->first != NULL ? dgraft_replica_clock_ns(replica) : 0;
    size_t answered_bytes = 0;
    while (ready->first != NULL && answered_bytes < CALLER_REPLIES_BYTES_MAX &&
           dgraft_replica_clock_ns(replica) - began_ns < DELIVER_NS) {
        struct caller_request *request = dgraft_callers_pop(ready);
        if (began_ns - request->heard_at_ns > ABANDONED_NS) { /* or an overload would outlast its callers */
            dgraft_callers_release(request);
        } else if (request->to.answer.kind == CALLER_QUERY) {
            /* The answer waits for the next turn. The repetitions that have arrived meanwhile then find the request
             * under way, and do not make a slow `query` run again. */
            query(request);
            dgraft_callers_push(&replica->callers->answered, request);
            answered_bytes += request->reply.size;
        } else if (request->term != replica->callers->term) {
            answer_plainly(request, DGRAFT_CLIENT_BUSY); /* another leader may have refused it meanwhile */
        } else {
            call_accept(request);
        }
    }
}

void dgraft_callers_collect(struct callers *callers, const struct dgraft_driver *driver)
{
    static const char too_large[] = "the answer of `query` is too large: it may have 1048576 bytes (1 MiB)";
    if (callers->ready.first != NULL) {
        callers->term = dgraft_driver_leadership(driver).own_term;
    }
    while (callers->answered.first != NULL) {
        struct caller_request *request = dgraft_callers_pop(&callers->answered);
        if (!request->reply.known) {
            answer_plainly(request, DGRAFT_CLIENT_BUSY);
        } else if (request->is_rejected) {
            answer_refusal(request, CALLER_REJECTED, request->reply.bytes, request->reply.size);
        } else if (request->reply.size > DGRAFT_CALLER_BYTES_MAX) {
            answer_refusal(request, CALLER_REJECTED, too_large, sizeof too_large - 1);
        } else {
            answer_with_reply(request, request->reply.bytes, request->reply.size);
        }
    }
}

/* Members count the sequences of their own commands from 1. */
bool dgraft_callers_wants_reply(const struct dgraft_replica *replica, const struct dgraft_applied *entry)
{
    return replica->program.accept != NULL && entry->sequence >= DGRAFT_SESSION_BLOCKS_FROM;
}

void dgraft_callers_take_reply(struct callers *callers, const struct dgraft_applied *entry, struct call_reply *reply)
{
    struct caller_request *request = dgraft_callers_request_of(callers, entry->proposal);
    if (reply->size > DGRAFT_CALLER_BYTES_MAX) {
        dgraft_reply_free(reply);
    }
    dgraft_callers_replies_keep(&callers->replies, entry->position.index, reply);
    if (request == NULL) {
        dgraft_reply_free(reply);
        return;
    }
    dgraft_reply_free(&request->reply); /* of a batch that has failed */
    request->reply = *reply;
}
