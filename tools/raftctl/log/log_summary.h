/* The summary is the first pass over a log. It learns the history (inspect_history.h), reports damage, counts, and
 * finds out whether any entry can match. */
#ifndef LOG_SUMMARY_H
#define LOG_SUMMARY_H

#include "log_conditions.h"
#include "log_show.h"
#include "log_stats.h"
#include "storage/inspection/inspect_bulk.h"

/* The entries of an intact repair batch. */
struct log_repair {
    struct inspect_place place;
    struct dgraft_inspect_stretch entries;
    uint64_t first_ns;
};

struct log_summary {
    /* Set by the caller, who leaves the rest zero */
    const struct log_options *options;
    struct dgraft_fs *fs;
    const char *path;
    struct log_filter needle;          /* log_grep.h */
    struct log_conditions *conditions; /* gets the keys of conditions that may be shown */
    struct log_stats *stats;           /* NULL: this pass does not count */
    enum log_owner owner;              /* becomes OTHER at a command that is not raftd's */

    /* The results */
    struct inspect_history history;
    bool may_match;
    bool has_keys;
    bool has_gap;
    bool damaged;
    bool other_store;       /* the directory was replaced */
    bool interrupted;       /* the last poll found a truncation or a gap */
    dgraft_index inherited; /* the end of the log that this member was restored with; 0: none */
    dgraft_index first;     /* repairs count only if they lead up to the other entries */
    uint64_t first_ns;
    dgraft_index first_in_order;       /* the first entry that is not from a repair */
    struct inspect_place before_since; /* of the newest batch that begins before --since */
    uint64_t first_segment;
    struct log_repair *repairs; /* in the order of their first entries; the caller frees them */
    size_t repair_count;

    uint64_t store;
    bool following;            /* only new batches are read */
    bool has_bad_header;       /* the segment that is being read has one, and no finding has said so yet */
    struct dgraft_batch batch; /* that is being read */
    bool skipping;             /* its records */
    bool accepts_gap;
    bool stalled; /* at a gap */
};

/* Read the whole log, or what was written since the last call. Both return as dgraft_inspect does. */
enum dgraft_status log_summary_read(struct log_summary *summary, struct dgraft_why *why);
enum dgraft_status log_summary_poll(struct log_summary *summary, struct dgraft_why *why);

/* Visits what the summary covers: the whole log, or some pieces of an archive. `records` may be NULL. Returns as
 * dgraft_inspect_bulk does. */
enum dgraft_status log_summary_visit(const struct log_summary *summary, const struct dgraft_inspect_visitor *visitor,
                                     dgraft_inspect_records *records, struct dgraft_inspect_summary *inspected,
                                     struct dgraft_why *why);

/* A damaged batch may show records from an earlier use of its file. */
static inline bool log_batch_has(const struct dgraft_batch *batch, const struct dgraft_record *record)
{
    return record->entry.index != 0 && record->entry.index - batch->first < batch->count;
}

#endif
