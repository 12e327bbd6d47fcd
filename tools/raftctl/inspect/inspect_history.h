/* Says what became of each record in a log's files: whether it was committed, replaced, or never applied.
 *
 * Later batches decide this, so the files are read twice. The first pass notes in a history where the log was truncated
 * and how far it is committed. In the second pass, a judge gives each record its status. Both are fed from the
 * callbacks of dgraft_inspect. Memory grows only with the number of truncations and damaged places. */
#ifndef INSPECT_HISTORY_H
#define INSPECT_HISTORY_H

#include <dgraft/inspect.h>

enum inspect_status {
    INSPECT_STATUS_OK = 1,          /* committed, and applied */
    INSPECT_STATUS_UNCOMMITTED = 2, /* these files do not say that it was committed */
    INSPECT_STATUS_REPLACED = 3,    /* truncated from this log */
    INSPECT_STATUS_DUPLICATE = 4,   /* a retry of a command that was applied before */
    INSPECT_STATUS_REJECTED = 5,    /* not applied: its session had ended, or had moved too far past it */
    INSPECT_STATUS_UNVERIFIED = 6,  /* committed, but the files lack the part of its session that would show a retry */
    INSPECT_STATUS_DAMAGED = 7      /* it, or its batch, fails a check */
};

/* Returns "ok", "uncommitted", and so on. */
const char *inspect_status_name(enum inspect_status status);

/* The place of a batch. Places ascend in the order of writing. */
struct inspect_place {
    uint64_t sequence;
    uint64_t offset;
};

static inline bool inspect_place_before(struct inspect_place a, struct inspect_place b)
{
    return a.sequence != b.sequence ? a.sequence < b.sequence : a.offset < b.offset;
}

struct inspect_truncation;

/* An all-zero struct is an empty history. */
struct inspect_history {
    struct inspect_truncation *truncations; /* in the order of their places */
    size_t count;
    size_t capacity;
    bool no_memory;
    struct inspect_place reading;
    struct inspect_place end; /* of the newest intact batch */
    uint64_t number;          /* of that batch */
    bool intact;              /* the batch that is being read is intact, and is no repair */
    bool after_gap;           /* no record was read since batches were missing */
    dgraft_index commit_before_gap;
    struct dgraft_position last; /* term 0: unknown */
    dgraft_index commit;
    struct dgraft_position snapshot;
};

void inspect_history_free(struct inspect_history *history);

/* The first pass. What cannot be read is not known to be committed. */
void inspect_history_snapshot(struct inspect_history *history, const struct dgraft_snapshot_header *header);
void inspect_history_segment(struct inspect_history *history, const struct dgraft_segment_header *header);
void inspect_history_batch(struct inspect_history *history, const struct dgraft_batch *batch);
void inspect_history_close_gap(struct inspect_history *history, const struct dgraft_record *record);

static inline void inspect_history_record(struct inspect_history *history, const struct dgraft_record *record)
{
    if (!history->intact) {
        return;
    }
    if (history->after_gap) {
        inspect_history_close_gap(history, record);
    }
    history->last.term = record->entry.term;
    if (record->entry.index == history->snapshot.index && record->entry.term == history->snapshot.term &&
        record->entry.index > history->commit) {
        history->commit = record->entry.index;
    }
}

struct inspect_sessions;

/* Set `history`, and leave the rest zero. */
struct inspect_judge {
    const struct inspect_history *history;
    struct inspect_place reading;
    bool intact;
    bool repair;
    dgraft_index kept_to;              /* later entries of this batch were replaced */
    dgraft_index committed_to;         /* entries of this batch up to here are committed */
    struct inspect_sessions *sessions; /* NULL: not needed yet */
};

void inspect_judge_free(struct inspect_judge *judge);

/* The second pass. The judge must see every record, also those that are not shown. */
void inspect_judge_snapshot(struct inspect_judge *judge, struct dgraft_fs *fs, const char *path,
                            const struct dgraft_snapshot_header *header);
void inspect_judge_segment(struct inspect_judge *judge, const struct dgraft_segment_header *header);
void inspect_judge_batch(struct inspect_judge *judge, const struct dgraft_batch *batch);
enum inspect_status inspect_judge_record(struct inspect_judge *judge, const struct dgraft_record *record,
                                         enum dgraft_refusal refusal);

#endif
