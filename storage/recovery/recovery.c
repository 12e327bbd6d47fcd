/* Reads the batches of a directory's segments in order, and decides by the table which of them to use (recovery.h).
 * recovery_headers.c has read the segments' headers before. Damage in the log is handled in recovery_gap.c. */
#include "recovery_pass.h"
#include "storage/log/batch_run.h"
#include "storage/storage_why.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* The facts that the table was given, and its verdict. */
struct dgraft_judgement {
    struct dgraft_batch_facts facts;
    enum dgraft_batch_verdict verdict;
};

static enum dgraft_status describe(struct dgraft_pass *pass, uint64_t sequence, uint64_t offset, dgraft_index index,
                                   const char *what)
{
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    char path[DGRAFT_DISK_PATH_BYTES];
    dgraft_segment_name(sequence, name);
    dgraft_disk_path(pass->disk, name, path);
    (void)dgraft_why_set(pass->why, DGRAFT_STATUS_DAMAGED, "%.160s, offset %" PRIu64 ", index %" PRIu64 ": %s", path,
                         offset, index, what);
    dgraft_why_place(pass->why, path, offset, index);
    return DGRAFT_STATUS_DAMAGED;
}

void dgraft_pass_note(struct dgraft_pass *pass, uint64_t offset, dgraft_index index, const char *what)
{
    struct dgraft_why *why = pass->why;
    if (pass->out->damage.text[0] == '\0') {
        pass->why = &pass->out->damage;
        (void)describe(pass, pass->scan.sequence, offset, index, what);
        pass->why = why;
    }
}

enum dgraft_status dgraft_pass_damaged(struct dgraft_pass *pass, uint64_t sequence, uint64_t offset, dgraft_index index,
                                       const char *what)
{
    const enum dgraft_status status = describe(pass, sequence, offset, index, what);
    dgraft_why_remedy(pass->why, DGRAFT_WHY_UNCHANGED, dgraft_remedy_for_damage());
    return status;
}

enum dgraft_status dgraft_pass_failed(struct dgraft_pass *pass, uint64_t sequence, int error)
{
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    dgraft_segment_name(sequence, name);
    return dgraft_why_errno(pass->why, pass->disk, "read", name, error);
}

/* Gets the table's verdict on a batch that is not good. */
static enum dgraft_status judge(struct dgraft_pass *pass, uint64_t offset, uint64_t number, uint64_t limit,
                                struct dgraft_judgement *out)
{
    out->facts = (struct dgraft_batch_facts){
        .look = pass->scanned.look, .fenced = number > limit, .required = number <= pass->required};
    if (!out->facts.fenced && (out->facts.look == DGRAFT_LOOK_BROKEN || pass->scanned.behind)) {
        uint64_t later = 0;
        const int error = dgraft_scan_later(&pass->scan, offset + 8, number, &later);
        if (error != 0) {
            return dgraft_pass_failed(pass, pass->scan.sequence, error);
        }
        out->facts.later = later != 0;
    }

    out->verdict = dgraft_decide_batch(&out->facts);
    return DGRAFT_OK;
}

/* Describes what is wrong with the batch. */
static const char *judged(const struct dgraft_pass *pass, const struct dgraft_judgement *judgement)
{
    if (judgement->facts.look == DGRAFT_LOOK_WRONG) {
        return dgraft_refusal_text(pass->scanned.batch.refusal);
    }
    return judgement->facts.later ? "a batch is damaged, but a later one follows it: it was acknowledged"
                                  : "a batch is damaged or missing, but a later segment says it was synced";
}

static enum dgraft_status refuse(struct dgraft_pass *pass, const struct dgraft_judgement *judgement, uint64_t offset,
                                 dgraft_index index)
{
    if (judgement->facts.look == DGRAFT_LOOK_WRONG && pass->scanned.batch.refusal == DGRAFT_REFUSAL_VERSION) {
        char name[DGRAFT_SEGMENT_NAME_BYTES];
        char path[DGRAFT_DISK_PATH_BYTES];
        dgraft_segment_name(pass->scan.sequence, name);
        dgraft_disk_path(pass->disk, name, path);
        return dgraft_why_newer(pass->why, path, offset);
    }
    return dgraft_pass_damaged(pass, pass->scan.sequence, offset, index, judged(pass, judgement));
}

/* Ends the log before a newest segment that is missing or cannot be read, or not to its end. That is possible only if a
 * new disk id is available. Returns false if not: the directory is then refused. */
static bool lose_end(struct dgraft_pass *pass, const struct dgraft_segment *segment)
{
    const bool gone = segment->use == DGRAFT_USE_SPARE;
    const bool lost = gone || segment->use == DGRAFT_USE_LOST;
    const uint64_t sequence = gone ? segment->sequence - 1 : segment->sequence;
    const uint64_t offset = lost ? 0 : segment->file_bytes;
    const char *what = gone   ? "the segment is missing, and was in use: the one prepared to follow it is there"
                       : lost ? "the segment's header cannot be read, and no newer segment says what was in it"
                              : "the file is shorter than it was made: its end, and what was written there, is missing";
    if (pass->out->successor == 0) {
        (void)dgraft_pass_damaged(pass, sequence, offset, segment->header.first, what);
        return false;
    }

    pass->scan.sequence = sequence;
    dgraft_pass_note(pass, offset, segment->header.first, what); /* only segments before the newest are shortened */
    pass->end_lost = true;
    return true;
}

/* Finds the newest segment with a complete batch. Later ones are void: they have a header, but a crash came before
 * their first batch was complete, so the header's statements about earlier segments are not in force. */
enum dgraft_status dgraft_pass_find_top(struct dgraft_pass *pass, size_t *top)
{
    struct dgraft_recovery *out = pass->out;
    for (size_t i = out->segment_count; i-- > 0;) {
        struct dgraft_segment *segment = &out->segments[i];
        /* A spare segment is made only when the one before it has a durable header. */
        const bool spare = segment->use == DGRAFT_USE_SPARE;
        const bool gap = spare && i > 0 && segment[-1].sequence + 1 != segment->sequence;
        if ((gap || segment->use == DGRAFT_USE_LOST) && !lose_end(pass, segment)) {
            return DGRAFT_STATUS_DAMAGED;
        }
        if (spare || segment->use == DGRAFT_USE_LOST) {
            continue;
        }
        enum dgraft_status status = dgraft_pass_open_segment(pass, segment);
        if (status != DGRAFT_OK) {
            return status;
        }
        const bool shorter = segment->file_bytes < segment->header.made_bytes;
        if (shorter && !lose_end(pass, segment)) {
            dgraft_scan_close(&pass->scan);
            return DGRAFT_STATUS_DAMAGED;
        }
        int error = dgraft_scan_batch_twice(&pass->scan, DGRAFT_BLOCK_BYTES, &pass->scanned, NULL);
        if (error == 0 && pass->scanned.look == DGRAFT_LOOK_GOOD) {
            dgraft_scan_close(&pass->scan);
            *top = i;
            return DGRAFT_OK;
        }
        if (error == 0 && shorter) {
            dgraft_scan_close(&pass->scan);
            segment->use = DGRAFT_USE_LOST;
            continue;
        }
        struct dgraft_judgement judgement = {.verdict = DGRAFT_BATCH_END};
        status = error != 0 ? dgraft_pass_failed(pass, segment->sequence, error) : DGRAFT_OK;
        if (status == DGRAFT_OK) {
            status = judge(pass, DGRAFT_BLOCK_BYTES, segment->header.first_batch, UINT64_MAX, &judgement);
        }
        if (status == DGRAFT_OK && judgement.verdict == DGRAFT_BATCH_DAMAGED) {
            const bool finished = judgement.facts.later || segment->header.first_batch <= out->slot.batch;
            if (judgement.facts.look != DGRAFT_LOOK_WRONG && (finished || out->successor != 0)) {
                dgraft_scan_close(&pass->scan);
                *top = i; /* in force, because its first batch was complete once */
                return DGRAFT_OK;
            }
            status = refuse(pass, &judgement, DGRAFT_BLOCK_BYTES, segment->header.first);
        }
        if (status == DGRAFT_OK && judgement.verdict == DGRAFT_BATCH_TORN) {
            uint64_t end;
            out->torn = true;
            error = dgraft_scan_torn(&pass->scan, &pass->scanned, &end);
            out->torn_bytes += end - DGRAFT_BLOCK_BYTES;
            status = error != 0 ? dgraft_pass_failed(pass, segment->sequence, error) : DGRAFT_OK;
        }
        dgraft_scan_close(&pass->scan);
        if (status != DGRAFT_OK) {
            return status;
        }
        segment->use = DGRAFT_USE_VOID;
        if (segment->header.follows > pass->required) {
            pass->required = segment->header.follows;
        }
        if (segment->header.first_batch >= out->next_number) {
            out->next_number = segment->header.first_batch + 1;
        }
    }

    return dgraft_pass_damaged(pass, 1, DGRAFT_BLOCK_BYTES, 1,
                               "no segment holds a batch, but every log begins with one");
}

/* Adds the batch that was read last to the index, because a later one shows that it is durable. */
enum dgraft_status dgraft_pass_index_last(struct dgraft_pass *pass)
{
    struct dgraft_recovery *out = pass->out;
    if (!pass->has_last) {
        return DGRAFT_OK;
    }
    if (!dgraft_log_index_reserve(&out->log, pass->last)) {
        return dgraft_why_errno(pass->why, pass->disk, "read", "", -ENOMEM);
    }
    if (pass->last->batch.keep < out->log.last.index || pass->last->batch.restart) {
        dgraft_salvage_clip(out, pass->last->batch.restart ? 0 : pass->last->batch.keep);
    }

    struct dgraft_plan plan = *pass->last;
    const struct dgraft_position held = out->snapshot.snapshot.position;
    if (plan.batch.restart && plan.batch.floor.index > held.index) { /* its snapshot is damaged, or missing */
        dgraft_log_index_begin(&out->log, held);
        dgraft_log_index_lose(&out->log, plan.batch.floor);
        dgraft_log_index_note_break(&out->log, plan.sequence);
        plan.batch.restart = false;
    }

    dgraft_log_index_apply(&out->log, &plan);
    pass->has_last = false;
    return DGRAFT_OK;
}

/* Reads the batches of a file from `offset` on, up to the one that holds the entry. */
static int walk_to(struct dgraft_pass *pass, const struct dgraft_extent *extent, dgraft_index index, dgraft_term *term)
{
    struct dgraft_scan scan = {.store = pass->scan.store};
    struct dgraft_plan found;
    uint64_t offset = extent->offset;
    char name[DGRAFT_SEGMENT_NAME_BYTES];

    memset(&found, 0, sizeof found);
    dgraft_segment_name(extent->sequence, name);
    dgraft_window_init(&scan.window, pass->disk, RECOVERY_WINDOW_BYTES);
    int error = dgraft_scan_open(&scan, name, extent->sequence);
    while (error == 0 && *term == 0) {
        struct dgraft_scanned scanned;
        error = dgraft_scan_batch_twice(&scan, offset, &scanned, &found);
        if (error != 0 || scanned.look != DGRAFT_LOOK_GOOD) {
            break;
        }
        if (scanned.batch.first <= index && found.last.index >= index) {
            for (size_t i = 0; i < found.run_count; i++) {
                if (found.runs[i].first <= index) {
                    *term = found.runs[i].term;
                }
            }
        }
        offset += scanned.batch.length;
    }

    dgraft_scan_close(&scan);
    dgraft_window_free(&scan.window);
    dgraft_plan_free(&found);
    return error;
}

enum dgraft_status dgraft_pass_term(struct dgraft_pass *pass, dgraft_index index, dgraft_term *term)
{
    const struct dgraft_log_index *log = &pass->out->log;
    *term = dgraft_log_index_term(log, index);

    /* Entries before the log's beginning are in a snapshot, and their terms are not needed. */
    if (*term != 0 || index <= log->base.index || index > log->last.index || dgraft_holes_have(&log->holes, index)) {
        return DGRAFT_OK;
    }

    const struct dgraft_extent *extent = dgraft_log_index_extent(log, index);
    const int error = extent == NULL ? 0 : walk_to(pass, extent, index, term);
    if (error != 0) {
        return dgraft_pass_failed(pass, extent->sequence, error);
    }
    if (*term == 0) {
        return dgraft_pass_damaged(pass, pass->scan.sequence, 0, index, "an entry can no longer be read");
    }
    return DGRAFT_OK;
}

/* Finds the term of the entry at `keep`. */
static enum dgraft_status resolve_keep(struct dgraft_pass *pass, struct dgraft_plan *plan)
{
    enum dgraft_status status = DGRAFT_OK;
    if (plan->batch.restart) {
        plan->keep_term = plan->batch.floor.term;
    } else if (!pass->out->log.open) {
        status = dgraft_pass_term(pass, plan->batch.keep, &plan->keep_term);
    }
    if (plan->batch.count == 0) {
        plan->last = (struct dgraft_position){plan->batch.keep, plan->keep_term};
    }
    return status;
}

/* Adds a good batch to the log. */
static enum dgraft_status accept(struct dgraft_pass *pass, size_t at)
{
    struct dgraft_recovery *out = pass->out;
    struct dgraft_batch *batch = &pass->scanned.batch;
    enum dgraft_status status = dgraft_pass_index_last(pass);
    if (status == DGRAFT_OK) {
        status = resolve_keep(pass, pass->plan);
    }
    if (status != DGRAFT_OK) {
        return status;
    }

    struct dgraft_plan *const old = pass->last;
    pass->last = pass->plan;
    pass->plan = old;
    pass->has_last = true;
    out->tail = at;
    out->tail_end = batch->offset + batch->length;
    out->segments[at].end = out->tail_end;
    out->saves = batch->saves;
    out->term = batch->term;
    pass->number = batch->number;
    pass->chain = batch->checksum;
    return DGRAFT_OK;
}

/* Adds the batch at an offset if it is good. *look becomes WRONG if it does not follow the previous batch. */
static enum dgraft_status take_batch(struct dgraft_pass *pass, size_t at, uint64_t *number)
{
    struct dgraft_batch *batch = &pass->scanned.batch;
    enum dgraft_status status = dgraft_pass_index_last(pass);
    if (status == DGRAFT_OK && pass->gap.open) {
        status = dgraft_gap_close(pass, batch, number);
    }
    if (status != DGRAFT_OK) {
        return status;
    }

    dgraft_pass_begin(pass, batch);
    batch->refusal = dgraft_scan_follows(&pass->out->log, batch, pass->plan, *number, pass->chain);
    if (batch->refusal != DGRAFT_ACCEPT) {
        pass->scanned.look = DGRAFT_LOOK_WRONG;
        return DGRAFT_OK;
    }
    return accept(pass, at);
}

/* Moves on from the batch that was added last. Adds the ordinary batches after it at once, except the last of them. */
static enum dgraft_status take_run(struct dgraft_pass *pass, uint64_t limit, uint64_t *offset, uint64_t *number)
{
    struct dgraft_log_index *log = &pass->out->log;
    struct dgraft_batch_run run;
    const uint64_t end = dgraft_log_index_extent_end(log, pass->last);

    *offset += pass->scanned.batch.length;
    (*number)++;
    if (end == 0 || pass->gap.open || !dgraft_scan_run(&pass->scan, pass->last, end, limit, &run)) {
        return DGRAFT_OK;
    }

    const enum dgraft_status status = dgraft_pass_index_last(pass);
    if (status == DGRAFT_OK) {
        dgraft_log_index_extend(log, &run);
        pass->number = run.newest.number;
        pass->chain = run.newest.checksum;
        *offset += run.bytes;
        *number = run.newest.number + 1;
    }
    return status;
}

/* Ends the batches before damage in the segment that is being read. */
static enum dgraft_status begin_damage(struct dgraft_pass *pass)
{
    const enum dgraft_status status = dgraft_pass_index_last(pass);
    dgraft_log_index_note_break(&pass->out->log, pass->scan.sequence);
    pass->out->log.breaks.follows_damage = true;
    return status;
}

/* Skips damage, if a later header can say what the log was then. *offset is 0 if that header is in a later segment. */
static enum dgraft_status pass_over(struct dgraft_pass *pass, const struct dgraft_judgement *judgement,
                                    uint64_t *offset, uint64_t *number)
{
    const dgraft_index index = (pass->has_last ? pass->last->last.index : pass->out->log.last.index) + 1;
    if (judgement->facts.look == DGRAFT_LOOK_WRONG) {
        return refuse(pass, judgement, *offset, index);
    }
    dgraft_pass_note(pass, *offset, index, judged(pass, judgement));
    const enum dgraft_status status = begin_damage(pass);
    return status == DGRAFT_OK ? dgraft_gap_pass(pass, offset, number) : status;
}

/* Handles a bad batch at the end of a log. */
static enum dgraft_status end_batches(struct dgraft_pass *pass, enum dgraft_batch_verdict verdict, uint64_t offset,
                                      uint64_t *number)
{
    if (verdict == DGRAFT_BATCH_TORN) {
        uint64_t end;
        const int error = dgraft_scan_torn(&pass->scan, &pass->scanned, &end);
        if (error != 0) {
            return dgraft_pass_failed(pass, pass->scan.sequence, error);
        }
        pass->out->torn = true;
        pass->out->torn_bytes += end - offset;
        (*number)++; /* the torn batch used this number, so it is never used again */
    }
    return DGRAFT_OK;
}

/* Reads a segment's batches up to the one with the number `limit`. */
static enum dgraft_status read_batches(struct dgraft_pass *pass, size_t at, uint64_t limit)
{
    struct dgraft_recovery *out = pass->out;
    uint64_t offset = DGRAFT_BLOCK_BYTES;
    uint64_t number = out->segments[at].header.first_batch;
    enum dgraft_status status = DGRAFT_OK;

    for (;;) {
        int error = 0;
        if (number > limit) {
            pass->scanned.look = DGRAFT_LOOK_NOTHING;
        } else {
            error = dgraft_scan_batch_twice(&pass->scan, offset, &pass->scanned, pass->plan);
        }
        if (error != 0) {
            return dgraft_pass_failed(pass, pass->scan.sequence, error);
        }
        if (pass->is_span && pass->scanned.look != DGRAFT_LOOK_NOTHING && pass->scanned.header_good &&
            pass->scanned.batch.restart && pass->scanned.batch.keep > pass->after) {
            return DGRAFT_STATUS_GONE;
        }
        /* After lost headers `number` may be too low, so compare the batch's own number with the limit. */
        const bool behind_limit = pass->gap.lost && pass->scanned.header_good && pass->scanned.batch.number > limit;
        if (pass->scanned.look == DGRAFT_LOOK_GOOD && !behind_limit) {
            status = take_batch(pass, at, &number);
            /* take_batch changes the look to WRONG if the batch does not follow the previous one. */
            if (status == DGRAFT_OK && pass->scanned.look == DGRAFT_LOOK_GOOD) {
                status = take_run(pass, limit, &offset, &number);
            }
            if (status != DGRAFT_OK) {
                return status;
            }
            if (pass->scanned.look == DGRAFT_LOOK_GOOD) {
                continue;
            }
        }
        struct dgraft_judgement judgement;
        status = judge(pass, offset, behind_limit ? limit + 1 : number, limit, &judgement);
        if (status == DGRAFT_OK && judgement.verdict == DGRAFT_BATCH_DAMAGED) {
            status = pass_over(pass, &judgement, &offset, &number);
            if (status == DGRAFT_OK && offset != 0) {
                continue;
            }
        } else if (status == DGRAFT_OK) {
            status = end_batches(pass, judgement.verdict, offset, &number);
        }
        if (limit == UINT64_MAX && number > out->next_number) {
            out->next_number = number;
        }
        return status;
    }
}

/* Handles a segment that follows a missing batch: the segments with the batches in between are missing or lost. */
static enum dgraft_status lose_segments(struct dgraft_pass *pass, const struct dgraft_segment *behind)
{
    pass->scan.sequence = behind->sequence - 1;
    dgraft_pass_note(pass, 0, 0, "this segment is missing, but a later one is there");
    if (pass->gap.open) { /* no later header can confirm what the previous batch did */
        pass->out->salvage_count = pass->gap.salvage_count;
    }
    pass->gap.open = true;
    pass->gap.lost = true;
    return begin_damage(pass);
}

/* Ends a log whose last batches are damaged. */
static enum dgraft_status end_log(struct dgraft_pass *pass)
{
    const struct dgraft_recovery *out = pass->out;
    const bool known = out->slot.floor.term != 0 && pass->required == out->slot.batch && !pass->end_lost;
    enum dgraft_status status = DGRAFT_OK;
    if (pass->end_lost && !pass->gap.open) {
        pass->gap = (struct dgraft_gap){.open = true, .lost = true};
        status = begin_damage(pass);
    }
    if (status == DGRAFT_OK && pass->gap.open && known && pass->number <= out->slot.batch) {
        status = dgraft_gap_end(pass);
    }
    if (status != DGRAFT_OK || !pass->gap.open || (out->successor != 0 && dgraft_gap_forget(pass))) {
        return status;
    }

    (void)dgraft_why_set(pass->why, DGRAFT_STATUS_DAMAGED,
                         "%.300s, and nothing readable after it says where the log ended", out->damage.text);
    dgraft_why_remedy(pass->why, DGRAFT_WHY_UNCHANGED, dgraft_remedy_for_damage());
    return DGRAFT_STATUS_DAMAGED;
}

/* Reads the segments in force, from the first one on. Each later header gives the limit for the segments before it: the
 * batch after which it continues. */
enum dgraft_status dgraft_pass_read_log(struct dgraft_pass *pass, size_t top)
{
    struct dgraft_recovery *out = pass->out;
    uint64_t *limits = calloc(top + 1, sizeof *limits);
    if (limits == NULL) {
        return dgraft_why_errno(pass->why, pass->disk, "read", "", -ENOMEM);
    }

    uint64_t limit = UINT64_MAX;
    for (size_t i = top + 1; i-- > 0;) {
        struct dgraft_segment *segment = &out->segments[i];
        limits[i] = limit;
        if (segment->use == DGRAFT_USE_LOST || segment->use == DGRAFT_USE_SPARE) {
            continue;
        }
        segment->use = segment->header.first_batch > limit ? DGRAFT_USE_ABANDONED : DGRAFT_USE_FORCE;
        if (segment->header.follows > pass->required) {
            pass->required = segment->header.follows;
        }
        if (segment->use == DGRAFT_USE_FORCE) {
            limit = segment->header.follows;
        }
    }

    enum dgraft_status status = DGRAFT_OK;
    bool dropped = out->segments[0].sequence != 1;
    out->log.open = dropped;
    for (size_t i = 0; i <= top && status == DGRAFT_OK; i++) {
        struct dgraft_segment *segment = &out->segments[i];
        if (segment->use == DGRAFT_USE_LOST) {
            pass->scan.sequence = segment->sequence;
            status = begin_damage(pass);
        }
        if (segment->use != DGRAFT_USE_FORCE) {
            continue;
        }
        if (dropped) { /* its predecessor was removed: a snapshot holds it */
            pass->number = out->log.newest.number = segment->header.follows;
            pass->chain = out->log.newest.checksum = segment->header.chain;
            dropped = false;
        }
        if (!pass->gap.lost && segment->header.follows > pass->number) {
            status = lose_segments(pass, segment);
        }
        if (pass->gap.lost && segment->header.follows >= pass->number) { /* it says how many are missing */
            pass->number = segment->header.follows;
            pass->chain = segment->header.chain;
        }
        if (status != DGRAFT_OK) {
            break;
        }
        if (!dgraft_segment_follows(&segment->header, pass->number, pass->chain)) {
            status = dgraft_pass_damaged(pass, segment->sequence, 0, segment->header.first,
                                         "it does not follow the batch before it: batches are missing");
            break;
        }
        pass->chain = segment->header.chain;
        status = dgraft_pass_open_segment(pass, segment);
        if (status == DGRAFT_OK) {
            status = read_batches(pass, i, limits[i]);
            dgraft_scan_close(&pass->scan);
        }
    }

    free(limits);
    return status == DGRAFT_OK && !pass->is_span ? end_log(pass) : status;
}
