/* Says what became of each record in a log's files (inspect_history.h). */
#include "inspect_history.h"

#include "inspect_sessions.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>

/* A place after which some earlier entries may no longer be in the log. The limits include those of all later
 * truncations, so one look-up judges a batch. */
struct inspect_truncation {
    struct inspect_place place;
    dgraft_index kept_to; /* earlier records with a higher index were replaced */
    dgraft_index sure_to; /* those with a higher index may have been, by a batch that is missing */
};

const char *inspect_status_name(enum inspect_status status)
{
    switch (status) {
    case INSPECT_STATUS_OK:
        return "ok";
    case INSPECT_STATUS_UNCOMMITTED:
        return "uncommitted";
    case INSPECT_STATUS_REPLACED:
        return "replaced";
    case INSPECT_STATUS_DUPLICATE:
        return "duplicate";
    case INSPECT_STATUS_REJECTED:
        return "rejected";
    case INSPECT_STATUS_UNVERIFIED:
        return "unverified";
    case INSPECT_STATUS_DAMAGED:
        break;
    }
    return "damaged";
}

void inspect_history_free(struct inspect_history *history)
{
    free(history->truncations);
    *history = (struct inspect_history){.commit = 0};
}

static void add_truncation(struct inspect_history *history, dgraft_index kept_to, dgraft_index sure_to)
{
    if (history->count == history->capacity) {
        const size_t capacity = history->capacity == 0 ? 16 : 2 * history->capacity;
        struct inspect_truncation *larger = realloc(history->truncations, capacity * sizeof *larger);
        if (larger == NULL) {
            history->no_memory = true;
            return;
        }
        history->truncations = larger;
        history->capacity = capacity;
    }

    for (size_t i = history->count; i-- > 0;) {
        struct inspect_truncation *earlier = &history->truncations[i];
        if (earlier->kept_to <= kept_to && earlier->sure_to <= sure_to) {
            break;
        }
        earlier->kept_to = dgraft_min(earlier->kept_to, kept_to);
        earlier->sure_to = dgraft_min(earlier->sure_to, sure_to);
    }
    history->truncations[history->count++] = (struct inspect_truncation){history->reading, kept_to, sure_to};
}

void inspect_history_snapshot(struct inspect_history *history, const struct dgraft_snapshot_header *header)
{
    if (header->refusal == DGRAFT_ACCEPT) {
        history->snapshot = header->snapshot.position;
    }
}

void inspect_history_segment(struct inspect_history *history, const struct dgraft_segment_header *header)
{
    history->reading.sequence = header->sequence;
}

void inspect_history_batch(struct inspect_history *history, const struct dgraft_batch *batch)
{
    history->reading.offset = batch->offset;
    history->intact = batch->refusal == DGRAFT_ACCEPT && !batch->mends;
    if (batch->refusal != DGRAFT_ACCEPT) {
        return;
    }
    if (history->number != 0 && !history->after_gap && (batch->restart || batch->number > history->number + 1)) {
        history->after_gap = true;
        history->commit_before_gap = history->commit;
    }
    if (batch->keep < history->last.index) {
        add_truncation(history, batch->keep, UINT64_MAX);
        history->last.term = 0;
    }
    if (history->after_gap && batch->count == 0) { /* no record will say more */
        const struct dgraft_record floor = {.entry = {.term = batch->floor.term}};
        inspect_history_close_gap(history, &floor);
    }

    history->last.index = batch->mends ? batch->keep : batch->keep + batch->count;
    history->commit = dgraft_min(dgraft_max(batch->commit, history->commit), history->last.index);
    history->number = batch->number;
    history->end = history->reading;
}

/* Missing batches, or a restart of the log at a snapshot, may have replaced every entry that was not committed. They
 * have not if the log continues in the same term, because a leader never replaces its own entries [§3.5]. */
void inspect_history_close_gap(struct inspect_history *history, const struct dgraft_record *record)
{
    history->after_gap = false;
    if (record->entry.term != history->last.term || history->last.term == 0) {
        add_truncation(history, UINT64_MAX, history->commit_before_gap);
    }
}

void inspect_judge_free(struct inspect_judge *judge)
{
    inspect_sessions_free(judge->sessions);
    judge->sessions = NULL;
}

void inspect_judge_snapshot(struct inspect_judge *judge, struct dgraft_fs *fs, const char *path,
                            const struct dgraft_snapshot_header *header)
{
    if (header->refusal == DGRAFT_ACCEPT) {
        inspect_sessions_load(&judge->sessions, fs, path, &header->snapshot);
    }
}

void inspect_judge_segment(struct inspect_judge *judge, const struct dgraft_segment_header *header)
{
    judge->reading.sequence = header->sequence;
}

void inspect_judge_batch(struct inspect_judge *judge, const struct dgraft_batch *batch)
{
    const struct inspect_history *history = judge->history;
    size_t begin = 0;
    size_t end = history->count;

    judge->reading.offset = batch->offset;
    judge->intact = batch->refusal == DGRAFT_ACCEPT;
    judge->repair = batch->mends;
    while (begin < end) { /* finds the first truncation after this batch */
        const size_t middle = begin + (end - begin) / 2;
        if (inspect_place_before(judge->reading, history->truncations[middle].place)) {
            end = middle;
        } else {
            begin = middle + 1;
        }
    }

    const bool truncated = begin < history->count;
    judge->kept_to = truncated ? history->truncations[begin].kept_to : UINT64_MAX;
    judge->committed_to = dgraft_min(history->commit, truncated ? history->truncations[begin].sure_to : UINT64_MAX);
    if (history->no_memory || history->after_gap) {
        judge->committed_to = history->no_memory ? 0 : dgraft_min(judge->committed_to, history->commit_before_gap);
    }
}

enum inspect_status inspect_judge_record(struct inspect_judge *judge, const struct dgraft_record *record,
                                         enum dgraft_refusal refusal)
{
    if (refusal != DGRAFT_ACCEPT || !judge->intact) {
        return INSPECT_STATUS_DAMAGED;
    }
    if (record->entry.index > judge->kept_to) {
        return INSPECT_STATUS_REPLACED;
    }

    enum inspect_status status = record->flags != 0 ? INSPECT_STATUS_UNVERIFIED : INSPECT_STATUS_OK;
    if (!judge->repair) { /* repaired entries come out of order */
        status = inspect_sessions_apply(&judge->sessions, record);
    }

    const bool never_applied = status == INSPECT_STATUS_DUPLICATE || status == INSPECT_STATUS_REJECTED;
    return never_applied || record->entry.index <= judge->committed_to ? status : INSPECT_STATUS_UNCOMMITTED;
}
