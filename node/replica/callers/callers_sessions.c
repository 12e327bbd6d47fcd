/* Callers' sessions: proposes their opening, their commands and their end, and evicts idle ones (callers.h). */
#include "callers.h"
#include "node/protocol/extra_sessions.h"

_Static_assert(CALLER_SESSIONS_MAX + CALLER_OPENINGS_MAX +
                       DGRAFT_MEMBERS_MAX * (FORWARD_COMMANDS_MAX / SESSION_WINDOW + 1) <
                   SESSIONS_MAX,
               "callers leave room for the sessions of all members");

static void proposal_answered(void *context, const struct dgraft_proposal_answer *answer)
{
    struct caller_request *request = context;
    struct callers *callers = request->replica->callers;
    const uint32_t kind = request->to.answer.kind;
    if (caller_kind_opens(kind)) {
        callers->openings--;
    }
    if (dgraft_callers_is_eviction(request)) {
        callers->evictions--;
        dgraft_counter_add(&dgraft_driver_recorded(request->to.driver)->caller_evictions,
                           answer->fate == DGRAFT_PROPOSAL_COMMITTED);
    }

    switch (answer->fate) {
    case DGRAFT_PROPOSAL_COMMITTED:
        if (kind == CALLER_SUBMIT) {
            dgraft_callers_answer_done(request, answer->position.index, answer->remembered);
        } else {
            request->to.answer.index = answer->position.index;
            dgraft_callers_answer_plainly(request, DGRAFT_CLIENT_OK);
        }
        return;
    case DGRAFT_PROPOSAL_REFUSED:
        if (answer->reason == DGRAFT_OUTCOME_BUSY || answer->reason == DGRAFT_OUTCOME_TRANSFERRING) {
            dgraft_callers_answer_plainly(request, DGRAFT_CLIENT_BUSY);
        } else if (answer->reason == DGRAFT_OUTCOME_DISK) {
            dgraft_callers_answer_not_leader(request, 0);
        } else {
            dgraft_callers_answer_not_leader(request, answer->leader);
        }
        return;
    case DGRAFT_PROPOSAL_UNKNOWN:
        dgraft_callers_answer_plainly(request, DGRAFT_CLIENT_UNKNOWN);
        return;
    case DGRAFT_PROPOSAL_NO_SESSION:
    case DGRAFT_PROPOSAL_FORGOTTEN:
        dgraft_callers_answer_plainly(request, DGRAFT_CLIENT_NO_SESSION);
        return;
    }
}

bool dgraft_callers_propose(struct caller_request *request)
{
    const struct dgraft_client_answer *id = &request->to.answer;
    struct dgraft_proposal *proposal = &request->proposal;
    enum dgraft_status status;

    *proposal = (struct dgraft_proposal){.context = request, .answered = proposal_answered};
    if (id->kind == CALLER_CLOSE) {
        status = dgraft_driver_session_close(request->to.driver, proposal, id->client);
    } else if (caller_kind_opens(id->kind)) {
        proposal->session_token = dgraft_session_token(id->sequence);
        status = dgraft_driver_session_open(request->to.driver, proposal, CALLER_SESSION_NS);
    } else {
        proposal->pieces = &request->bytes;
        proposal->piece_count = 1;
        proposal->session = id->client;
        proposal->sequence = id->sequence;
        status = dgraft_driver_propose(request->to.driver, proposal);
    }
    if (status != DGRAFT_OK) {
        dgraft_callers_answer_plainly(request, DGRAFT_CLIENT_BUSY);
    }
    return status == DGRAFT_OK;
}

static bool has_session_slot(const struct callers *callers, uint32_t callers_sessions)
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
    for (uint32_t i = 0; i < listed && idle[i] != 0 && !has_session_slot(callers, count); i++) {
        const struct reply nobody = {.driver = replica->driver, .answer = {.client = idle[i], .kind = CALLER_CLOSE}};
        if (dgraft_callers_may_use(&users, idle[i])) {
            continue;
        }
        struct caller_request *eviction = dgraft_callers_take(replica, nobody, NULL, 0);
        if (eviction != NULL && dgraft_callers_propose(eviction)) {
            callers->evictions++;
        }
    }
    return has_session_slot(callers, count);
}

void dgraft_callers_open_session(struct caller_request *request, const struct sessions *sessions, dgraft_index applied)
{
    struct callers *callers = request->replica->callers;
    const dgraft_time_ns now_ns = dgraft_replica_clock_ns(request->replica);
    if (now_ns - callers->aging_since_ns >= CALLER_EVICT_AFTER_NS) {
        callers->aged = callers->aging;
        callers->aging = applied;
        callers->aging_since_ns = now_ns;
    }

    const bool is_extra = request->to.answer.kind == CALLER_OPEN_EXTRA;
    const bool is_declined =
        is_extra && !extra_session_is_spare(dgraft_sessions_count_used(sessions, EXTRA_IN_USE_NS), callers->openings);
    if (is_declined || callers->openings == CALLER_OPENINGS_MAX || !evict_idle_sessions(request->replica, sessions)) {
        dgraft_callers_answer_plainly(request, DGRAFT_CLIENT_BUSY); /* until requests end, or sessions age */
    } else if (dgraft_callers_propose(request)) {
        callers->openings++;
    }
}

void dgraft_callers_count_sessions(struct callers *callers, struct dgraft_driver *driver)
{
    dgraft_index applied = 0;
    dgraft_index oldest = 0;
    const struct sessions *sessions = dgraft_driver_sessions(driver, &applied);
    if (sessions->count != callers->sessions_seen) {
        callers->sessions_seen = sessions->count;
        atomic_store(&dgraft_driver_recorded(driver)->caller_sessions,
                     dgraft_sessions_list(sessions, CALLER_SESSION_NS, 0, &oldest, 1));
    }
}

/* A caller can use only its own session: not a member's, nor one that a restored cluster has given out again. */
bool dgraft_callers_owns_session(const struct sessions *sessions, const struct dgraft_client_answer *id)
{
    return dgraft_sessions_has_timeout(sessions, id->client, CALLER_SESSION_NS) &&
           !dgraft_sessions_has_other_token(sessions, id->client, dgraft_session_token(id->sequence));
}
