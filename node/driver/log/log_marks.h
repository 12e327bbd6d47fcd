/* Decides when a node writes a mark: an empty batch that proves the log before it durable, and carries the commit index
 * for the tools and the next start (docs/log-format.md).
 *
 * A mark costs two syncs, and the next batch with entries does the same job for free. So a node waits until writes
 * pause, and in the long run writes at most one mark in ten seconds. */
#ifndef DGRAFT_NODE_LOG_MARKS_H
#define DGRAFT_NODE_LOG_MARKS_H

#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <dgraft/types.h>

/* Marks add at most 0.2 syncs a second. This is also how long the tools may show a committed entry as uncommitted. */
#define LOG_MARK_INTERVAL_NS (10 * NS_PER_S)

/* All zero is a log that needs no mark. */
struct log_marks {
    dgraft_time_ns wanted_at_ns;  /* 0: the newest batch is a mark, or is still being written */
    dgraft_time_ns paid_until_ns; /* each mark adds an interval, so that a node can save up for two in a row */
    dgraft_index commit;          /* the highest commit index in the files */
};

/* Returns when the limit on their rate allows the next mark. It may come an interval early, so that two can follow each
 * other: an election usually takes one just before the first command. */
static inline dgraft_time_ns log_marks_allowed_at(const struct log_marks *marks)
{
    return dgraft_sub_or_zero(marks->paid_until_ns, LOG_MARK_INTERVAL_NS);
}

/* Returns when the next mark is due, or UINT64_MAX. `commit` is the index that it would carry. Even if no mark is
 * wanted, a newer commit index than the files have needs one, as after a crash. */
static inline dgraft_time_ns log_marks_due_at(const struct log_marks *marks, dgraft_index commit)
{
    if (marks->wanted_at_ns != 0) {
        return marks->wanted_at_ns;
    }
    return commit > marks->commit ? log_marks_allowed_at(marks) : UINT64_MAX;
}

/* Asks for a mark by this time, however recent the last ones are. */
static inline void log_marks_want_by(struct log_marks *marks, dgraft_time_ns at_ns)
{
    marks->wanted_at_ns = marks->wanted_at_ns == 0 ? at_ns : dgraft_min(marks->wanted_at_ns, at_ns);
}

/* Notes that a batch is planned. Any batch replaces the mark that was wanted. */
static inline void log_marks_note_batch(struct log_marks *marks, dgraft_index commit)
{
    marks->wanted_at_ns = 0;
    marks->commit = dgraft_max(marks->commit, commit);
}

/* Notes that a mark is planned. The debt is capped, so that even after marks that were asked for early, the next wait
 * is never above an interval. */
static inline void log_marks_note_mark(struct log_marks *marks, dgraft_time_ns now_ns)
{
    const dgraft_time_ns paid_until_ns = dgraft_max(marks->paid_until_ns, now_ns) + LOG_MARK_INTERVAL_NS;
    marks->paid_until_ns = dgraft_min(paid_until_ns, now_ns + 2 * LOG_MARK_INTERVAL_NS);
}

/* Notes that entries are durable. If no batch follows them by `idle_at_ns`, writes have paused. */
static inline void log_marks_note_entries(struct log_marks *marks, dgraft_time_ns idle_at_ns)
{
    log_marks_want_by(marks, dgraft_max(idle_at_ns, log_marks_allowed_at(marks)));
}

#endif
