/* The inbox, through which any thread passes requests to the driver, and all that waits for an answer: proposals,
 * reads, changes of the members, and transfers. Each is answered exactly once.
 *
 * Invariants: `unanswered` counts the proposals that are queued, wait as upgrades, are forwarded, or have a slot
 * after the applied index. So none waits at or below that index. */
#ifndef DGRAFT_NODE_REQUESTS_H
#define DGRAFT_NODE_REQUESTS_H

#include "node/driver/send/sender.h"
#include "node/state/sessions.h"

/* How many proposals may be stepped as one event. A larger group spreads the cost of a step over more of them, but
 * needs larger arrays in each node. */
#define PROPOSAL_GROUP_MAX 1024u

/* A queue of proposals or reads, linked by their `next`. */
struct proposal_queue {
    struct dgraft_proposal *first;
    struct dgraft_proposal *last;
    uint32_t count;
};

struct read_queue {
    struct dgraft_read *first;
    struct dgraft_read *last;
    uint32_t count;
};

/* Reads that were passed to the core under one id, and wait for their index. */
struct read_group {
    struct read_queue reads;
    uint64_t id;
};

/* The queues for requests from any thread. They accept requests at any time, even while a callback delays the turn. The
 * lock is held for a few instructions only, and never during a callback. Each turn takes the waiting requests, and does
 * not lock if there are none. */
enum inbox_waiting {
    WAITING_PROPOSALS = 1,
    WAITING_READS = 2,
    WAITING_CHANGES = 4,
    WAITING_TRANSFER = 8,
    WAITING_SNAPSHOT = 16,
};

struct inbox {
    pthread_mutex_t lock;
    atomic_uint waiting; /* bits of enum inbox_waiting for the other fields; written with the lock, read without it */
    bool closed;
    bool transferring;                  /* a transfer was requested, and has not ended */
    bool snapshot;                      /* a snapshot is requested */
    enum dgraft_status snapshot_status; /* the answer to a further request */
    struct proposal_queue proposals;
    struct read_queue reads;
    struct dgraft_change *changes; /* oldest first */
    uint32_t changes_unanswered;   /* these, and those that a turn has taken */
    struct dgraft_transfer *transfer;
};

struct pending_proposals {
    struct proposal_queue queue; /* not stepped yet */
    _Atomic uint32_t unanswered; /* queued or in the log cache; written in turns, read by any thread */
    struct dgraft_proposal *group[PROPOSAL_GROUP_MAX]; /* the proposals of the PROPOSE being stepped */
    struct dgraft_buffer *copies[PROPOSAL_GROUP_MAX];  /* copies of their payloads, except small ones */
    struct dgraft_entry entries[PROPOSAL_GROUP_MAX];
    uint32_t group_count;
    uint32_t plain_count; /* plain proposals at the front of the group, which get their checksums when encoded */
    uint64_t total;
    dgraft_term term;                      /* at the last dgraft_proposals_refuse_stale */
    const struct dgraft_proposal *limited; /* may wait, and must get a log time up to `latest_ns`; NULL: none */
    uint64_t latest_ns;
    struct proposal_queue overwritten; /* answered, but a write under way may still read their payloads */
};

struct pending_reads {
    struct read_queue queue; /* not stepped yet */
    bool is_held;            /* nor now, because a timer is overdue (driver_timer.c) */
    struct read_group *groups;
    uint32_t groups_count;
    uint32_t groups_max;
    struct read_queue indexed;    /* they only wait for the state machine */
    dgraft_index applied;         /* when they were last looked at */
    dgraft_time_ns give_up_at_ns; /* for them, unless this node makes progress */
    struct dgraft_read for_round; /* see dgraft_reads_begin_round; `ready` NULL: it is not in use */
};

struct pending_changes {
    struct dgraft_change *held;    /* waits until enough voters answer, or it is refused */
    struct dgraft_change *asked;   /* being made by the core */
    struct dgraft_change *stepped; /* being stepped: its address is that of a new member */
};

struct pending_transfer {
    struct dgraft_transfer *asked; /* under way */
    uint64_t id;                   /* 0: it waits for its target to answer a round after `round` */
    uint64_t round;
    dgraft_time_ns since_ns;
};

struct pending_upgrades {
    struct dgraft_proposal *asking; /* the members are being asked for these */
    struct dgraft_proposal *later;  /* those that were requested since */
    dgraft_time_ns since_ns;        /* when the asking began, and the term, round and last index at that time */
    dgraft_term term;
    uint64_t round;
    dgraft_index last;
    const struct dgraft_proposal *approved; /* it may be appended, in this turn only */
    uint64_t approved_in_turn;
    struct dgraft_proposal first; /* raises a new cluster to `first_version`; `answered` NULL: it is not in use */
};

struct requests {
    struct base *base;
    struct log *log;
    struct peers *peers;
    struct sender *sender;
    struct inbox inbox;
    struct pending_proposals proposals;
    struct pending_reads reads;
    struct pending_changes changes;
    struct pending_transfer transfer;
    struct pending_upgrades upgrades;
};

/* How many of the waiting proposals to take, and what is needed to answer retries at once. */
struct proposal_round {
    uint32_t left;
    size_t budget; /* in bytes; the other proposals wait for the next turn */
    bool recorded; /* the events go into a flight record, which needs their checksums */
    dgraft_index applied;
    const struct sessions *sessions; /* after entry `applied` */
};

/* requests.c */

/* Returns false if there is no memory. It must be closed in any case. */
bool dgraft_requests_open(struct requests *requests, struct sender *sender, struct peers *peers);
/* Returns whether a change of members or a transfer is under way. */
bool dgraft_requests_have_operation(const struct requests *requests);
/* Returns whether a request waits that has not been passed to the core. */
bool dgraft_requests_wait_for_step(const struct requests *requests);
/* Passes an OUTCOME to the request that it is for. */
void dgraft_requests_take_outcome(struct requests *requests, const struct dgraft_action_outcome *outcome);
/* Answers everything that depended on the log, before the storage is opened again. */
void dgraft_requests_reset(struct requests *requests);
/* Answers everything, because the node closes. */
void dgraft_requests_end(struct requests *requests);
void dgraft_requests_close(struct requests *requests);
dgraft_time_ns dgraft_requests_wake_at(const struct requests *requests);
/* `forwarded` is the number of proposals that the forwarder holds. */
const char *dgraft_requests_check(const struct requests *requests, dgraft_index applied, uint32_t forwarded);

/* requests_inbox.c */

/* Returns how many proposals are in the inbox. */
uint32_t dgraft_inbox_proposals(const struct requests *requests);
/* Refuses all further requests. */
void dgraft_inbox_close(struct requests *requests);
/* Returns whether a request waits that the next turn can handle. */
bool dgraft_inbox_waits(const struct requests *requests);
/* Returns whether a change of members, a transfer or a snapshot was requested, and is not taken yet. */
bool dgraft_inbox_has_operation(const struct requests *requests);
/* As dgraft_driver_snapshot. */
enum dgraft_status dgraft_inbox_ask_snapshot(struct requests *requests);
/* Returns whether a snapshot was requested, and sets the answer to the next request: BUSY if one was, otherwise
 * `status`. */
bool dgraft_inbox_take_snapshot(struct requests *requests, enum dgraft_status status);

/* requests_proposals.c */

/* As dgraft_driver_propose. */
enum dgraft_status dgraft_proposals_submit(struct requests *requests, struct dgraft_proposal *proposal);
/* Takes the proposals from the inbox. Returns how many wait. */
uint32_t dgraft_proposals_take_in(struct requests *requests);
/* Removes the commands from the waiting proposals, and returns them as a list. The caller answers them. */
struct dgraft_proposal *dgraft_proposals_take_commands(struct requests *requests);
/* See dgraft_driver_propose_until. */
enum dgraft_status dgraft_proposals_submit_until(struct requests *requests, struct dgraft_proposal *proposal,
                                                 uint64_t latest_ns);
/* If the term has changed since the last call, refuses the waiting commands and the proposals that close sessions:
 * another leader may have refused such a command, or used such a session. Also refuses a proposal that has waited
 * beyond its `latest_ns`. */
void dgraft_proposals_refuse_stale(struct requests *requests, dgraft_term term);
/* Lets threads propose again after the turn has answered them. `unanswered` is how many proposals had no answer
 * before. */
void dgraft_proposals_let_propose(const struct requests *requests, uint32_t unanswered);
/* As dgraft_driver_answers_many. */
bool dgraft_proposals_answers_many(const struct requests *requests);

/* requests_group.c */

/* Returns how many of the waiting proposals should be sent before the others are encoded. */
uint32_t dgraft_proposals_ahead(const struct requests *requests);
/* Returns the next PROPOSE, as far as the round allows, and subtracts from it. */
bool dgraft_proposals_next_event(struct requests *requests, struct proposal_round *round, struct dgraft_event *event);

/* requests_answers.c */

/* Removes the entries after `keep` from the log cache, and answers their proposals. */
void dgraft_proposals_overwrite_after(struct requests *requests, dgraft_index keep);
/* The same for all entries. */
void dgraft_proposals_drop(struct requests *requests);
/* Answers UNKNOWN for the entries after `durable`: others may commit them, but this node will not apply them. */
void dgraft_proposals_give_up_after(struct requests *requests, dgraft_index durable);
/* Answers a proposal that is not in the log cache, and returns its payload to the program. */
void dgraft_proposals_end(struct requests *requests, struct dgraft_proposal *proposal,
                          const struct dgraft_proposal_answer *reply);
/* Returns the payloads of overwritten proposals to the program, after the write that read them has ended. */
void dgraft_proposals_release_written(struct requests *requests);

/* Only one thread at a time changes the number. */
static inline void dgraft_proposals_count(struct requests *requests, uint32_t more)
{
    const uint32_t before = atomic_load_explicit(&requests->proposals.unanswered, memory_order_relaxed);
    atomic_store_explicit(&requests->proposals.unanswered, before + more, memory_order_relaxed);
}

/* The caller counts the proposal for the metrics. */
static inline void dgraft_proposals_answer_uncounted(struct requests *requests, struct dgraft_proposal *proposal,
                                                     const struct dgraft_proposal_answer *reply)
{
    assert(requests->proposals.unanswered > 0);
    dgraft_proposals_count(requests, UINT32_MAX); /* one less */
    proposal->under_way = 0;
    dgraft_base_call_answered(requests->base, proposal, reply);
}

static inline void dgraft_proposals_answer(struct requests *requests, struct dgraft_proposal *proposal,
                                           const struct dgraft_proposal_answer *reply)
{
    dgraft_metrics_count_proposal(&requests->base->metrics, reply->fate);
    dgraft_proposals_answer_uncounted(requests, proposal, reply);
}

/* Answers the proposal of a slot, if it has one. */
static inline void dgraft_proposals_answer_slot(struct requests *requests, struct log_cache_slot *slot,
                                                const struct dgraft_proposal_answer *reply)
{
    struct dgraft_proposal *proposal = slot->proposal;
    if (proposal != NULL) {
        slot->proposal = NULL;
        dgraft_proposals_answer(requests, proposal, reply);
    }
}

/* requests_encode.c */

/* Encodes the proposals of the PROPOSE being stepped, and adds them to the log cache. */
void dgraft_proposals_encode(struct requests *requests, const struct dgraft_action_write *write);
/* Returns a payload to the program. */
void dgraft_proposals_release(struct requests *requests, const struct dgraft_proposal *proposal);

/* requests_sessions.c */

/* As dgraft_driver_session_open and dgraft_driver_session_close. */
enum dgraft_status dgraft_proposals_open_session(struct requests *requests, struct dgraft_proposal *proposal,
                                                 uint64_t timeout_ns);
enum dgraft_status dgraft_proposals_close_session(struct requests *requests, struct dgraft_proposal *proposal,
                                                  dgraft_index session);
enum dgraft_status dgraft_proposals_upgrade(struct requests *requests, struct dgraft_proposal *proposal,
                                            uint32_t version);
/* Fills in the answer for a command that is not applied. Returns false for FRESH. */
bool dgraft_proposals_set_verdict(enum session_verdict verdict, const struct session_done *done,
                                  struct dgraft_proposal_answer *reply);

/* requests_upgrade.c */

/* Before proposals are stepped: asks the members, and answers or releases the upgrades that wait.
 * `sessions` are those after entry `applied`. */
void dgraft_upgrades_decide(struct requests *requests, dgraft_index applied, const struct sessions *sessions);
/* Call it when this node has just been elected. If the cluster is new and is to begin above version 1, puts that
 * upgrade at the front of the proposals and returns true: step it before any other event. */
bool dgraft_upgrades_queue_first(struct requests *requests);

/* requests_reads.c */

/* As dgraft_driver_read. */
enum dgraft_status dgraft_reads_submit(struct requests *requests, struct dgraft_read *read);
/* Returns a READ for all reads that wait. */
bool dgraft_reads_next_event(struct requests *requests, struct dgraft_event *event);
/* Instead of that: leaves them waiting, without asking for a turn. */
void dgraft_reads_hold(struct requests *requests);
void dgraft_reads_take_index(struct requests *requests, const struct dgraft_action_read_ready *ready);
/* Notes that this node comes closer to the index of the reads that wait. */
void dgraft_reads_note_progress(struct requests *requests);
uint32_t dgraft_reads_waiting(const struct requests *requests);
/* Answers the reads whose index is applied. */
void dgraft_reads_answer(struct requests *requests, dgraft_index applied);

/* requests_changes.c */

/* As dgraft_driver_change. */
enum dgraft_status dgraft_changes_submit(struct requests *requests, struct dgraft_change *change);
/* Return lists of changes: those that waited for voters, and those in the inbox. */
struct dgraft_change *dgraft_changes_take_held(struct requests *requests);
struct dgraft_change *dgraft_changes_take_in(struct requests *requests);
/* Takes changes from such a list until one can be stepped, and returns its CHANGE. Call it until it returns false. */
bool dgraft_changes_next_event(struct requests *requests, struct dgraft_change **list, struct dgraft_event *event);
/* Returns a CHANGE that only writes addresses into the log, if one is due. */
bool dgraft_changes_address_event(struct requests *requests, struct dgraft_event *event);
/* Encodes the membership that the core made, adds it to the log cache, and writes it to `named`. */
void dgraft_changes_encode(struct requests *requests, const struct dgraft_action_write *write,
                           struct frame_memberships *named);

/* requests_transfer.c */

/* As dgraft_driver_transfer. */
enum dgraft_status dgraft_transfer_submit(struct requests *requests, struct dgraft_transfer *transfer);
bool dgraft_transfer_next_event(struct requests *requests, struct dgraft_event *event);

#endif
