/* The histograms and counters that a driver records for its metrics, besides those of its status.
 *
 * Only the thread that runs a turn records, unless a function says otherwise, so a load and a store suffice: there is
 * no lock, no allocation and no further reading of the clock. Any thread may read the atomic fields. */
#ifndef DGRAFT_NODE_METRICS_RECORD_H
#define DGRAFT_NODE_METRICS_RECORD_H

#include <dgraft/driver.h>

#include <stdatomic.h>

#define HISTOGRAM_BUCKETS 20u
#define APPEND_MARKS_MAX  64u

/* The inclusive upper bound of each bucket. The last one is UINT64_MAX. */
extern const dgraft_time_ns dgraft_histogram_bounds_ns[HISTOGRAM_BUCKETS];

struct histogram {
    _Atomic uint64_t counts[HISTOGRAM_BUCKETS]; /* not cumulative */
    _Atomic double sum_ns;                      /* an integer would overflow within days under full load */
};

/* Entries that a leader appended in one turn. */
struct append_mark {
    dgraft_index first;
    dgraft_index last;
    dgraft_time_ns at_ns;
};

/* The entries that a leader has yet to commit, or to apply. A ring; if it is full, the newest mark grows. */
struct append_marks {
    uint32_t first;
    uint32_t count;
    struct append_mark items[APPEND_MARKS_MAX];
};

/* The program's functions for which commands wait. LOOK includes `done`, and the `ready` of reads. SAVE
 * includes `freeze`, `load` and `digest`, but not the saving of a frozen view. DISPATCH is the wait for the
 * program's own loop, which the others leave out. */
enum callback_kind {
    CALLBACK_APPLY,
    CALLBACK_ACCEPT,
    CALLBACK_QUERY,
    CALLBACK_LOOK,
    CALLBACK_SAVE,
    CALLBACK_DISPATCH,
    CALLBACK_KINDS
};

static inline const char *dgraft_callback_name(enum callback_kind kind)
{
    static const char *const names[CALLBACK_KINDS] = {"apply", "accept", "query", "look", "save", "dispatch"};
    return names[kind];
}

#define CALLER_KINDS 4u /* OPEN, CLOSE, SUBMIT and QUERY */

enum caller_outcome { CALLER_OUTCOME_DONE, CALLER_OUTCOME_REFUSED, CALLER_OUTCOME_BUSY, CALLER_OUTCOMES };

struct metrics {
    struct histogram sync;
    struct histogram commit;
    struct histogram applied;
    struct histogram apply;
    struct histogram timer_lateness; /* written by the background thread */
    _Atomic uint64_t applied_bytes;
    _Atomic uint64_t callbacks_ns[CALLBACK_KINDS];             /* written by the thread that calls the program */
    _Atomic uint64_t proposals[DGRAFT_PROPOSAL_FORGOTTEN + 1]; /* by fate */
    _Atomic uint64_t calls;                                    /* of a replica, under way; written with its lock */
    _Atomic uint64_t caller_requests[CALLER_KINDS][CALLER_OUTCOMES];
    _Atomic uint64_t caller_evictions;
    _Atomic uint64_t caller_sessions;
    _Atomic uint64_t queries_waiting;
    _Atomic uint64_t leader_changes;
    _Atomic uint64_t damaged_openings;
    _Atomic uint64_t start_wall_ns; /* 0: there was no turn yet */

    dgraft_term leader_term; /* of the last leader that was counted */
    struct append_marks uncommitted;
    struct append_marks unapplied;

    struct histogram round_trips[DGRAFT_NODE_ID_MAX + 1]; /* by peer */
};

static inline void dgraft_counter_add(_Atomic uint64_t *counter, uint64_t count)
{
    atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) + count, memory_order_relaxed);
}

/* Counts a proposal that has ended. Any thread may count one that was not COMMITTED. */
static inline void dgraft_metrics_count_proposal(struct metrics *metrics, enum dgraft_proposal_fate fate)
{
    if (fate == DGRAFT_PROPOSAL_COMMITTED) {
        dgraft_counter_add(&metrics->proposals[fate], 1);
    } else {
        atomic_fetch_add_explicit(&metrics->proposals[fate], 1, memory_order_relaxed);
    }
}

/* Records `count` events that each took this long. */
void dgraft_histogram_add(struct histogram *histogram, dgraft_time_ns took_ns, uint64_t count);

/* Notes that this node, as the leader, has appended entries. */
void dgraft_metrics_note_append(struct metrics *metrics, const struct append_mark *appended);

/* Notes that the entries up to `index` were applied by this time. */
void dgraft_metrics_note_applied(struct metrics *metrics, dgraft_index index, dgraft_time_ns now_ns);

/* Stops timing the appended entries, because another leader may replace them. */
void dgraft_metrics_forget_appends(struct metrics *metrics);

static inline void dgraft_metrics_time_callback(struct metrics *metrics, enum callback_kind kind,
                                                dgraft_time_ns took_ns)
{
    dgraft_counter_add(&metrics->callbacks_ns[kind], took_ns);
}

/* Follows the commit index, the role and the leader. */
void dgraft_metrics_take_notice(struct metrics *metrics, const struct dgraft_core *core,
                                const struct dgraft_action_notice *notice, dgraft_time_ns now_ns);

#endif
