/* Serves the requests of callers, which are not members (caller_protocol.h). Only the leader does.
 *
 *   callers.c            receives a request, or its repetition
 *   callers_sources.c    holds it back behind its own caller's other requests
 *   callers_decisions.c  decides what becomes of it
 *   callers_program.c    calls `accept` and `query`
 *   callers_waiting.c    keeps a query that `query` has postponed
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

#include "callers_replies.h"
#include "node/metrics/metrics_record.h"
#include "node/protocol/caller_protocol.h"
#include "node/protocol/reply.h"
#include "node/replica/base/replica_state.h"
#include "node/state/sessions.h"

#define CALLER_REQUESTS_MAX     8192u
#define CALLER_WAITER_BYTES_MAX 4096u /* a larger query is not kept, and runs only when it is repeated */
#define CALLER_BYTES_MAX        ((size_t)64 * 1024 * 1024)  /* of their payloads together */
#define CALLER_HELD_BYTES_MAX   ((size_t)128 * 1024 * 1024) /* of the answers that wait for the sender */
#define CALLER_SESSIONS_MAX     2048u
#define CALLER_OPENINGS_MAX     256u               /* under way */
#define CALLER_ABANDONED_NS     (5 * NS_PER_S)     /* a caller that still waits repeats its request more often */
#define CALLER_OVERDUE_NS       (2500 * NS_PER_MS) /* it is back by then, even if it asks other members */
#define CALLER_BUCKETS          1024u
#define CALLER_USER_BITS        65536u

struct caller_request {
    struct dgraft_replica *replica;
    struct reply to;              /* names the request. Without an address, this member closes an idle session */
    struct iovec bytes;           /* a copy of the command or query */
    uint32_t version;             /* that a command is meant for */
    uint32_t timeout_ms;          /* of a query; 0: its caller cannot wait */
    dgraft_term term;             /* in which this member led when it last decided about the request */
    bool is_rejected;             /* by the program, and `reply` has the reason */
    bool is_held;                 /* it is done, and `bytes` has an answer for which the sender had no room */
    bool is_postponed;            /* by the last run of `query` */
    bool is_waiting;              /* it is in a list of struct caller_waiters */
    bool has_passed;              /* it is a command that its source has passed on */
    struct caller_source *source; /* NULL: it is neither a command nor a query, or it is done */
    uint64_t batches_seen;        /* by its first run */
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

/* The commands and queries from one address. */
struct caller_source {
    struct dgraft_address address;
    unsigned requests;
    unsigned commands_passed;    /* that are not answered yet */
    unsigned queries_passed;     /* that are in the list for `query` */
    struct caller_list commands; /* these two are held back */
    struct caller_list queries;
    struct caller_source *next_in_bucket;
    struct caller_source *next_holding;
};

struct caller_sources {
    struct caller_source **buckets; /* CALLER_BUCKETS; NULL before the first request */
    struct caller_source *newest;   /* of the last request; it stays even without any */
    dgraft_time_ns heard_at_ns;     /* when that came */
    struct caller_source *holding;  /* those that hold commands back */
    bool has_room;                  /* one of these may be able to pass some on */
    dgraft_time_ns cost_ns;         /* of `apply`, for each command */
    dgraft_time_ns shared_until_ns; /* until then, another caller counts as using the cluster, */
    dgraft_time_ns member_until_ns; /* or a member does */
};

/* The commands of one call of the state machine. */
struct caller_batch {
    size_t count; /* not 0 */
    dgraft_time_ns began_ns;
    dgraft_time_ns ended_ns;
    bool has_members_command;
};

struct caller_waiters {
    struct caller_list round;   /* the present round has yet to run these */
    struct caller_list resting; /* the others */
    unsigned count;             /* of both */
    _Atomic uint64_t batches;   /* how many were applied */
    uint64_t batches_seen;      /* by all that rest */
    dgraft_time_ns ran_at_ns;   /* when the last run ended */
    dgraft_time_ns cost_ns;     /* how long `query` has run in the last round */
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
    struct caller_list queries;    /* for `query`, by age: a query that waits here for long signals an overload */
    struct caller_list answered;   /* by `query` */
    struct caller_list held;
    size_t held_bytes;
    dgraft_time_ns swept_at_ns; /* when that list was last searched for requests that nobody repeats */
    dgraft_term term; /* in which this member led at the last collection that found a command ready; 0: it did not */
    struct caller_sources sources;
    struct caller_replies replies;
    struct caller_waiters waiters;
    uint32_t sessions_seen; /* the size of the session table when the callers' sessions were last counted */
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
    return callers->ready.first != NULL || callers->queries.first != NULL || callers->waiters.round.first != NULL;
}

/* Nobody knows whether `apply` will publish, so a program needs no callback to have callers. */
static inline bool dgraft_replica_takes_calls(const struct dgraft_replica *replica)
{
    return !replica->private_options.publishes_nothing;
}

/* callers.c */

/* Handles a request of one of the kinds CALLER_. */
void dgraft_callers_serve(struct dgraft_replica *replica, struct dgraft_driver *driver,
                          const struct dgraft_request *request);

/* callers_sources.c */

/* Counts a new command or query for its address. Returns false if there is no memory. */
bool dgraft_callers_join_source(struct caller_request *request);
/* Ends that. The request must be in no list. */
void dgraft_callers_leave_source(struct caller_request *request);
/* Decides about a new command, now or when its source has room. */
void dgraft_callers_offer_command(struct caller_request *request);
/* Decides about the commands for which there is room by now. */
void dgraft_callers_pass_commands(struct dgraft_replica *replica);
void dgraft_callers_note_applied(struct caller_sources *sources, struct caller_batch batch);
/* Queues a query for `query`. */
void dgraft_callers_offer_query(struct caller_request *request);
/* Takes the query that should run next, and drops those that nobody waits for. Returns NULL if none is left. */
struct caller_request *dgraft_callers_next_query(struct callers *callers, dgraft_time_ns now_ns);
void dgraft_callers_free_sources(struct caller_sources *sources);

/* callers_decisions.c */

/* `confirmed_term` is the one in which this member led when a read for this request began; 0: there was none. */
void dgraft_callers_decide(struct caller_request *request, dgraft_term confirmed_term);
/* Decides again when this member has applied all that is committed by now. */
void dgraft_callers_confirm(struct caller_request *request);

/* callers_program.c */

/* Sends the answers of `query`, and notes the term for dgraft_callers_deliver. Call it in a turn, before that. */
void dgraft_callers_collect(struct dgraft_replica *replica, struct dgraft_driver *driver);
/* Calls `accept` and `query` for some of the requests that are ready. Brief turns may run meanwhile.
 * The parameter `query` is dgraft_calls_query. */
void dgraft_callers_deliver(struct dgraft_replica *replica, void (*query)(struct caller_request *request));
/* Notes that the program refuses a request, and copies its reason. */
void dgraft_callers_reject(struct caller_request *request, const char *reason);
/* Returns whether a member must collect the reply of this command. */
bool dgraft_callers_wants_reply(const struct dgraft_replica *replica, const struct dgraft_applied *entry);
/* Takes that reply, after `apply`. */
void dgraft_callers_take_reply(struct callers *callers, const struct dgraft_applied *entry, struct call_reply *reply);

/* callers_waiting.c */

/* Takes a query whose first run has postponed it. */
void dgraft_callers_begin_wait(struct caller_request *request);
/* Sends the waiters away if this member can no longer answer them, and begins a round if one is due. */
void dgraft_callers_watch_waiters(struct dgraft_replica *replica, const struct dgraft_driver *driver);
/* Continues the round for a millisecond, or for one run. */
void dgraft_callers_run_waiters(struct dgraft_replica *replica, void (*query)(struct caller_request *request));
/* Returns when the next round is due; UINT64_MAX: nobody waits. */
dgraft_time_ns dgraft_callers_round_at(const struct callers *callers);

/* callers_sessions.c */

/* Returns whether the driver has taken the proposal. Otherwise the request has ended. */
bool dgraft_callers_propose(struct caller_request *request);
void dgraft_callers_open_session(struct caller_request *request, const struct sessions *sessions, dgraft_index applied);
bool dgraft_callers_owns_session(const struct sessions *sessions, const struct dgraft_client_answer *id);
/* Keeps their metric up to date. */
void dgraft_callers_count_sessions(struct callers *callers, struct dgraft_driver *driver);

/* callers_answers.c */

/* Counts an answer for the metrics. */
void dgraft_callers_count(struct dgraft_driver *driver, uint32_t kind, enum caller_outcome outcome);
void dgraft_callers_time(const struct dgraft_replica *replica, enum callback_kind kind, dgraft_time_ns took_ns);
/* Says that a query is postponed, and keeps the request. */
void dgraft_callers_say_not_yet(const struct caller_request *request);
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
