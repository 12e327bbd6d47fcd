/* Serves the requests of callers, which are not members (caller_protocol.h). Only the leader does.
 *
 *   callers.c            receives a request, or its repetition
 *   callers_decisions.c  decides what becomes of it
 *   callers_program.c    calls `accept` and `query`
 *   callers_sessions.c   proposes it, and makes room for sessions
 *   callers_answers.c    answers it
 *   callers_pool.c       the requests under way, and their limits
 *   callers_replies.c    replies for requests that are repeated
 *
 * What always holds:
 *
 *   - A command is proposed only after `accept` has allowed it, only to this member's own log, and only in the term
 *     in which it was decided. Otherwise it could take effect after another leader has refused it.
 *   - A request keeps its struct until it is answered, and its repetitions get none. So a refusal never overtakes an
 *     attempt that this leader has stored. A read confirms that no earlier leader has stored one that can still commit.
 *   - At most CALLER_SESSIONS_MAX + CALLER_OPENINGS_MAX sessions belong to callers. The others are the members'.
 *   - A session is not closed to make room while it has a request under way, or within CALLER_EVICT_AFTER_NS of a use.
 *
 * For the node's threads, one at a time. */
#ifndef CALLERS_H
#define CALLERS_H

#include "caller_protocol.h"
#include "callers_replies.h"
#include "replica_state.h"
#include "reply.h"
#include "sessions.h"

#define CALLER_REQUESTS_MAX   4096u
#define CALLER_BYTES_MAX      ((size_t)64 * 1024 * 1024)  /* of their payloads together */
#define CALLER_HELD_BYTES_MAX ((size_t)128 * 1024 * 1024) /* of the answers that wait for the sender */
#define CALLER_SESSIONS_MAX   2048u
#define CALLER_OPENINGS_MAX   256u           /* under way */
#define CALLER_ABANDONED_NS   (5 * NS_PER_S) /* a caller that still waits repeats its request more often */
#define CALLER_BUCKETS        1024u
#define CALLER_USER_BITS      65536u

struct caller_request {
    struct dgraft_replica *replica;
    struct reply to;    /* names the request. Without an address, this member closes an idle session */
    struct iovec bytes; /* a copy of the command or question */
    uint32_t version;   /* that a command is meant for */
    dgraft_term term;   /* in which this member led when it last decided about the request */
    bool is_rejected;   /* by the program, and `reply` has the reason */
    bool is_held;       /* it is done, and `bytes` has an answer for which the sender had no room */
    struct call_reply reply;
    dgraft_time_ns heard_at_ns; /* when it last arrived */
    struct dgraft_proposal proposal;
    struct dgraft_read read;
    struct caller_request *next;     /* in the one list that holds it */
    struct caller_request *previous; /* there, unless it is the first */
    struct caller_request *next_in_bucket;
};

struct caller_list {
    struct caller_request *first;
    struct caller_request *last;
};

struct callers {
    struct caller_request *requests; /* CALLER_REQUESTS_MAX; NULL before the first one */
    struct caller_request **buckets; /* CALLER_BUCKETS, for those under way */
    unsigned used;                   /* of the requests: the others were never touched */
    struct caller_request *free;
    size_t bytes;
    unsigned openings;             /* proposed, and not answered yet */
    unsigned evictions;            /* the same for idle sessions that are being closed */
    dgraft_index aged;             /* an entry that was applied at least CALLER_EVICT_AFTER_NS ago */
    dgraft_index aging;            /* the next one, */
    dgraft_time_ns aging_since_ns; /* which was applied by then */
    struct caller_list ready;      /* for `accept` */
    struct caller_list questions;  /* for `query`, by age: a question that waits here for long signals an overload */
    struct caller_list answered;   /* by `query` */
    struct caller_list held;
    size_t held_bytes;
    dgraft_time_ns swept_at_ns; /* when that list was last searched for requests that nobody repeats */
    dgraft_term term; /* in which this member led at the last collection that found a command ready; 0: it did not */
    struct caller_replies replies;
};

/* The sessions that have a command or their end under way, as a bit for each remainder of their numbers. */
struct caller_users {
    uint8_t bits[CALLER_USER_BITS / 8];
};

/* May also return true for a session that is not in use. */
static inline bool dgraft_callers_may_use(const struct caller_users *users, dgraft_index session)
{
    return (users->bits[session % CALLER_USER_BITS / 8] >> session % 8 & 1) != 0;
}

static inline bool dgraft_callers_is_eviction(const struct caller_request *request)
{
    return request->to.to.size == 0;
}

/* Returns whether dgraft_callers_deliver has work. */
static inline bool dgraft_callers_has_ready(const struct callers *callers)
{
    return callers->ready.first != NULL || callers->questions.first != NULL;
}

static inline bool dgraft_replica_takes_calls(const struct dgraft_replica_options *program)
{
    return program->accept != NULL || program->query != NULL;
}

/* callers.c */

/* Handles a request of one of the kinds CALLER_. */
void dgraft_callers_serve(struct dgraft_replica *replica, struct dgraft_driver *driver,
                          const struct dgraft_request *request);

/* callers_decisions.c */

/* `confirmed_term` is the one in which this member led when a read for this request began; 0: there was none. */
void dgraft_callers_decide(struct caller_request *request, dgraft_term confirmed_term);
/* Decides again when this member has applied all that is committed by now. */
void dgraft_callers_confirm(struct caller_request *request);

/* callers_program.c */

/* Sends the answers of `query`, and notes the term for dgraft_callers_deliver. Call it in a turn, before that. */
void dgraft_callers_collect(struct callers *callers, const struct dgraft_driver *driver);
/* Calls `accept` and `query` for some of the requests that are ready. Brief turns may run meanwhile.
 * The parameter `query` is dgraft_calls_query. */
void dgraft_callers_deliver(struct dgraft_replica *replica, void (*query)(struct caller_request *request));
/* Notes that the program refuses a request, and copies its reason. */
void dgraft_callers_reject(struct caller_request *request, const char *reason);
/* Returns whether a member must collect the reply of this command. */
bool dgraft_callers_wants_reply(const struct dgraft_replica *replica, const struct dgraft_applied *entry);
/* Takes that reply, after `apply`. */
void dgraft_callers_take_reply(struct callers *callers, const struct dgraft_applied *entry, struct call_reply *reply);

/* callers_sessions.c */

/* Returns whether the driver has taken the proposal. Otherwise the request has ended. */
bool dgraft_callers_propose(struct caller_request *request);
void dgraft_callers_open_session(struct caller_request *request, const struct sessions *sessions, dgraft_index applied);
bool dgraft_callers_owns_session(const struct sessions *sessions, const struct dgraft_client_answer *id);

/* callers_answers.c */

/* Sends OK, and keeps the request. Returns false if the sender has no room for so large an answer now. */
bool dgraft_callers_try_answer(const struct caller_request *request, const void *bytes, size_t size);
/* Each of these is the last to use its request. */
void dgraft_callers_answer_with_reply(struct caller_request *request, const void *bytes, size_t size);
void dgraft_callers_answer_plainly(struct caller_request *request, enum dgraft_client_result result);
void dgraft_callers_answer_refusal(struct caller_request *request, enum caller_refusal refusal, const void *bytes,
                                   size_t size);
void dgraft_callers_answer_not_leader(struct caller_request *request, dgraft_node_id leader);
void dgraft_callers_answer_done(struct caller_request *request, dgraft_index index,
                                const struct dgraft_remembered *result);

/* callers_pool.c */

/* Returns the request under way with the session, sequence and kind of `id`; NULL: none. */
struct caller_request *dgraft_callers_find(struct callers *callers, const struct dgraft_client_answer *id);
/* Returns a struct for a request, with a copy of the bytes; NULL if a limit is reached, or there is no memory. */
struct caller_request *dgraft_callers_take(struct dgraft_replica *replica, struct reply to, const uint8_t *bytes,
                                           size_t size);
void dgraft_callers_release(struct caller_request *request);
/* Keeps a request with a copy of its answer, or releases it if there is no room even for that. */
void dgraft_callers_hold(struct caller_request *request, const void *answer, size_t size);
/* Releases the held requests that have not arrived since then. */
void dgraft_callers_release_held(struct callers *callers, dgraft_time_ns since_ns);
void dgraft_callers_list_users(const struct callers *callers, struct caller_users *users);
/* Returns the request that is a proposal's context; NULL if that is something else. */
struct caller_request *dgraft_callers_request_of(const struct callers *callers, void *context);
void dgraft_callers_push(struct caller_list *list, struct caller_request *request);
/* These return NULL if the list is empty. */
struct caller_request *dgraft_callers_pop(struct caller_list *list);
struct caller_request *dgraft_callers_pop_last(struct caller_list *list);
/* Frees everything, after the node has closed. */
void dgraft_callers_free(struct callers *callers);

#endif
