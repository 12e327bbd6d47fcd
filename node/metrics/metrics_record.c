/* Records durations in histograms, and times a leader's entries until they are committed and applied (metrics_record.h). */
#include "metrics_record.h"

#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

const dgraft_time_ns dgraft_histogram_bounds_ns[HISTOGRAM_BUCKETS] = {
    10 * NS_PER_US,  25 * NS_PER_US,   50 * NS_PER_US,   100 * NS_PER_US,   250 * NS_PER_US,
    500 * NS_PER_US, 1 * NS_PER_MS,    2500 * NS_PER_US, 5 * NS_PER_MS,     10 * NS_PER_MS,
    25 * NS_PER_MS,  50 * NS_PER_MS,   100 * NS_PER_MS,  250 * NS_PER_MS,   500 * NS_PER_MS,
    NS_PER_S,        2500 * NS_PER_MS, 5000 * NS_PER_MS, 10000 * NS_PER_MS, UINT64_MAX};

void dgraft_histogram_add(struct histogram *histogram, dgraft_time_ns took_ns, uint64_t count)
{
    size_t bucket = 0;
    while (took_ns > dgraft_histogram_bounds_ns[bucket]) {
        bucket++;
    }
    dgraft_counter_add(&histogram->counts[bucket], count);
    const double sum_ns = atomic_load_explicit(&histogram->sum_ns, memory_order_relaxed);
    atomic_store_explicit(&histogram->sum_ns, sum_ns + (double)took_ns * (double)count, memory_order_relaxed);
}

static struct append_mark *mark_at(struct append_marks *marks, uint32_t position)
{
    return &marks->items[(marks->first + position) % APPEND_MARKS_MAX];
}

/* Entries share a mark if they follow it within a sixteenth of the time that the oldest one has waited. So the marks
 * last on a path with a long round trip, too, and an entry seems at most that much slower than it was. */
static void add_mark(struct append_marks *marks, const struct append_mark *appended)
{
    if (marks->count > 0) {
        struct append_mark *newest = mark_at(marks, marks->count - 1);
        const dgraft_time_ns waited_ns = appended->at_ns - mark_at(marks, 0)->at_ns;
        if (appended->at_ns - newest->at_ns <= waited_ns / 16 || marks->count == APPEND_MARKS_MAX) {
            newest->last = appended->last;
            return;
        }
    }
    *mark_at(marks, marks->count++) = *appended;
}

/* Each has marks of its own, or a slow `apply` would make the commits seem slower. */
void dgraft_metrics_note_append(struct metrics *metrics, const struct append_mark *appended)
{
    add_mark(&metrics->uncommitted, appended);
    add_mark(&metrics->unapplied, appended);
}

static void time_entries(struct append_marks *marks, struct histogram *histogram, dgraft_index up_to,
                         dgraft_time_ns now_ns)
{
    while (marks->count > 0 && mark_at(marks, 0)->first <= up_to) {
        struct append_mark *oldest = mark_at(marks, 0);
        const dgraft_index last = dgraft_min(oldest->last, up_to);
        dgraft_histogram_add(histogram, now_ns - oldest->at_ns, last + 1 - oldest->first);
        oldest->first = last + 1;
        if (last == oldest->last) {
            marks->first = (marks->first + 1) % APPEND_MARKS_MAX;
            marks->count--;
        }
    }
}

void dgraft_metrics_note_applied(struct metrics *metrics, dgraft_index index, dgraft_time_ns now_ns)
{
    time_entries(&metrics->unapplied, &metrics->applied, index, now_ns);
}

void dgraft_metrics_forget_appends(struct metrics *metrics)
{
    metrics->uncommitted.count = 0;
    metrics->unapplied.count = 0;
}

/* A follower that loses its leader and finds it again in the same term has seen no change. */
__attribute__((noinline)) static void note_leader(struct metrics *metrics, const struct dgraft_core *core)
{
    struct dgraft_core_status status;
    dgraft_core_status(core, &status);
    dgraft_counter_add(&metrics->leader_changes, status.term != metrics->leader_term);
    metrics->leader_term = status.term;
}

void dgraft_metrics_take_notice(struct metrics *metrics, const struct dgraft_core *core,
                                const struct dgraft_action_notice *notice, dgraft_time_ns now_ns)
{
    if (notice->kind == DGRAFT_NOTICE_COMMIT) {
        time_entries(&metrics->uncommitted, &metrics->commit, notice->after, now_ns);
    } else if (notice->kind == DGRAFT_NOTICE_ROLE) {
        dgraft_metrics_forget_appends(metrics);
    } else if (notice->kind == DGRAFT_NOTICE_LEADER && notice->after != 0) {
        note_leader(metrics, core);
    }
}
