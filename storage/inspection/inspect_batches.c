/* Inspects the batches of a segment that inspect_segment.c has opened: shows them and their records, adds the good ones
 * to the summary, and reports damage with the entries that it may concern. */
#include "inspect_pass.h"
#include "wire/posix/min_max.h"
#include "wire/posix/plural.h"

#include <inttypes.h>
#include <stdio.h>

/* Visits the records of a good batch, which is in memory and has just been checked with its payloads. */
static void show_good_records(struct dgraft_inspect_pass *pass, const char *path, const struct dgraft_batch *batch,
                              const uint8_t *bytes)
{
    const struct dgraft_inspect_visitor *visitor = pass->visitor;
    size_t at = DGRAFT_BATCH_HEADER_BYTES;
    if (pass->records != NULL) {
        pass->records(visitor->context, bytes + at, dgraft_size_or_max(batch->length) - at, pass->plan.last.term);
    }

    for (uint32_t i = 0; pass->records == NULL && i < batch->count; i++) {
        struct dgraft_record record;
        dgraft_record_view(bytes + at, &record);
        visitor->record(visitor->context, path, batch->offset + at, &record, DGRAFT_ACCEPT);
        at += dgraft_record_bytes(record.entry.payload_bytes);
    }
    pass->summary->records += batch->count;
}

/* Visits the records of a batch, as far as each leads to the next. */
static int show_any_records(struct dgraft_inspect_pass *pass, const char *path, const struct dgraft_scanned *scanned)
{
    const struct dgraft_inspect_visitor *visitor = pass->visitor;
    const struct dgraft_batch *batch = &scanned->batch;
    uint64_t end = batch->length > pass->scan.window.file_bytes - batch->offset ? pass->scan.window.file_bytes
                                                                                : batch->offset + batch->length;
    uint64_t at = batch->offset + DGRAFT_BATCH_HEADER_BYTES;

    for (uint32_t i = 0; i < batch->count && at < end; i++) {
        struct dgraft_record record;
        enum dgraft_refusal refusal;
        size_t size;
        const int error = dgraft_scan_record(&pass->scan, at, end, &record, &size, &refusal);
        if (error != 0) {
            return error;
        }
        if (scanned->fools_crc && refusal == DGRAFT_ACCEPT) {
            refusal = DGRAFT_REFUSAL_CHECKSUM;
            record.payload = NULL;
        }
        pass->summary->records++;
        if (visitor->record != NULL) {
            visitor->record(visitor->context, path, at, &record, refusal);
        }
        if (size == 0) {
            break;
        }
        at += size;
    }
    return 0;
}

static int show_records(struct dgraft_inspect_pass *pass, const char *path, const struct dgraft_scanned *scanned)
{
    const struct dgraft_batch *batch = &scanned->batch;
    const bool good = scanned->look == DGRAFT_LOOK_GOOD;
    int error = 0;
    if (good && pass->visitor->record == NULL) {
        pass->summary->records += batch->count; /* they have been read, but the caller does not visit records */
        return 0;
    }
    if (good && batch->length <= pass->scan.whole_bytes) {
        const uint8_t *bytes =
            dgraft_window_view(&pass->scan.window, batch->offset, dgraft_size_or_max(batch->length), &error);
        if (bytes != NULL) {
            show_good_records(pass, path, batch, bytes);
        }
        return error;
    }
    return scanned->header_good && batch->length >= DGRAFT_BATCH_HEADER_BYTES ? show_any_records(pass, path, scanned)
                                                                              : 0;
}

/* Adds a good batch of the log to the summary. */
static void take(struct dgraft_inspect_pass *pass, const struct dgraft_batch *batch)
{
    struct dgraft_inspect_summary *summary = pass->summary;
    struct dgraft_plan *plan = &pass->plan;
    if (batch->restart) {
        plan->keep_term = batch->floor.term;
    } else if (!pass->log.open && !batch->mends) {
        plan->keep_term =
            batch->keep == pass->log.last.index ? pass->log.last.term : dgraft_log_index_term(&pass->log, batch->keep);
    }

    pass->mends = pass->mends || batch->mends;
    if (batch->restart || batch->keep < summary->first.index) {
        summary->first = (struct dgraft_position){0, 0};
    }

    /* The index lacks this term if the older segments were removed, or only one file is read. */
    if (plan->keep_term == 0 && batch->floor.index == batch->keep) {
        plan->keep_term = batch->floor.term;
    }
    if (batch->count == 0) {
        plan->last = (struct dgraft_position){batch->keep, plan->keep_term};
    } else if (summary->first.index == 0 && plan->run_count > 0 && !batch->mends) {
        summary->first = (struct dgraft_position){batch->first, plan->runs[0].term};
    }

    const bool anew = batch->restart || pass->log.open;
    if (!pass->broken && (anew || batch->keep <= pass->log.last.index) && dgraft_log_index_reserve(&pass->log, plan)) {
        dgraft_log_index_apply(&pass->log, plan);
    }

    /* A repair replaces entries inside the log, so its last entry need not be the log's. */
    summary->last = batch->mends ? batch->floor : plan->last;
    summary->floor = batch->floor.index < summary->last.index ? batch->floor : summary->last;
    if (batch->commit > summary->commit) {
        summary->commit = batch->commit;
    }

    pass->number = batch->number;
    pass->chain = batch->checksum;
    pass->outdated = false;
    if (batch->saves > pass->saves) {
        pass->saves = batch->saves;
        pass->saved_term = batch->term;
    }
}

/* Checks whether a good batch follows the one before it. That is unknown for the first batch of a single file, and
 * after damage. */
static void check_follows(struct dgraft_inspect_pass *pass, struct dgraft_scanned *scanned, uint64_t number)
{
    enum dgraft_refusal refusal = DGRAFT_ACCEPT;
    if (!pass->broken) {
        refusal = dgraft_scan_follows(&pass->log, &scanned->batch, &pass->plan, number, pass->chain);
    } else if (scanned->batch.number != number || scanned->batch.previous != pass->chain) {
        refusal = DGRAFT_REFUSAL_CHAIN;
    }
    if (refusal != DGRAFT_ACCEPT) {
        scanned->batch.refusal = refusal;
        scanned->look = DGRAFT_LOOK_WRONG;
    }
}

/* Reads the batch at an offset. A bad one is read again, because a node may have been writing it. */
static int look(struct dgraft_inspect_pass *pass, uint64_t offset, uint64_t number, struct dgraft_scanned *scanned)
{
    int error = 0;
    for (int glance = 0; glance < 2; glance++) {
        error = dgraft_scan_batch(&pass->scan, offset, scanned, &pass->plan);
        if (error != 0) {
            break;
        }
        if (scanned->look == DGRAFT_LOOK_GOOD) {
            check_follows(pass, scanned, number);
        }
        if (scanned->look == DGRAFT_LOOK_GOOD || (scanned->look == DGRAFT_LOOK_NOTHING && !scanned->behind)) {
            break;
        }
        const int64_t size = dgraft_disk_size(&pass->disk, pass->scan.window.file);
        dgraft_window_switch(&pass->scan.window, pass->scan.window.file,
                             size < 0 ? pass->scan.window.file_bytes : (uint64_t)size);
    }
    return error;
}

/* Determines which entries a damaged batch of the log held, or may have held if its header is lost. `later` is the
 * offset of a later header in the same file (0: none), which says where the log ended then. */
static int may_have_held(struct dgraft_inspect_pass *pass, const struct dgraft_scanned *scanned, uint64_t number,
                         uint64_t later, struct dgraft_hole *held)
{
    const struct dgraft_inspect_summary *summary = pass->summary;
    struct dgraft_scanned behind;
    if (scanned->look == DGRAFT_LOOK_BROKEN && scanned->header_good && scanned->batch.number == number) {
        *held = (struct dgraft_hole){scanned->batch.first, scanned->batch.first + scanned->batch.count - 1};
        return 0;
    }

    /* The batch may have truncated any entry that was not known to be committed. */
    const dgraft_index sure = dgraft_max(summary->commit, summary->snapshot.index);
    *held = (struct dgraft_hole){dgraft_min(sure, summary->last.index) + 1, UINT64_MAX};
    const int error = later == 0 ? 0 : dgraft_scan_batch(&pass->scan, later, &behind, NULL);
    if (later != 0 && error == 0 && behind.header_good) {
        held->last = behind.batch.floor.index;
    }
    return error;
}

/* Reports a damaged batch. Whether any action is needed depends on what became of its entries. */
static void tell_damaged(struct dgraft_inspect_pass *pass, const char *path, const struct dgraft_batch *batch,
                         const char *what, const struct dgraft_hole *held)
{
    enum dgraft_severity severity = DGRAFT_SEVERITY_DAMAGE;
    const char *remedy =
        pass->single ? "inspect the directory: a younger batch may have repaired it since" : dgraft_remedy_for_damage();
    char became[128] = "";
    uint64_t repaired[2];
    if (!pass->single) {
        dgraft_start_ask(&pass->start, &pass->disk, pass->summary->running);
        switch (dgraft_start_fate(&pass->start, &pass->disk, held->first, held->last, repaired)) {
        case DGRAFT_FATE_REFUSED:
            break;
        case DGRAFT_FATE_FORGOTTEN:
            remedy = dgraft_inspect_forget_remedy(pass);
            break;
        case DGRAFT_FATE_MISSING:
            remedy = pass->summary->running ? FETCHING_NOW_TEXT : dgraft_remedy_for_fetching();
            break;
        case DGRAFT_FATE_KEPT:
            remedy = START_REWRITES_TEXT;
            break;
        case DGRAFT_FATE_REPAIRED:
            severity = DGRAFT_SEVERITY_NOTE;
            (void)snprintf(became, sizeof became,
                           repaired[0] == repaired[1] ? "; repaired since by batch %" PRIu64
                                                      : "; repaired since by batches %" PRIu64 " to %" PRIu64,
                           repaired[0], repaired[1]);
            break;
        case DGRAFT_FATE_GONE:
            severity = DGRAFT_SEVERITY_NOTE;
            (void)snprintf(became, sizeof became, "; nothing that it held is part of the log any more");
            break;
        }
    }

    pass->summary->mended += severity == DGRAFT_SEVERITY_NOTE ? 1 : 0;
    dgraft_inspect_tell(pass, path, batch->offset, severity,
                        severity == DGRAFT_SEVERITY_NOTE ? WATCH_DISK_TEXT : remedy, "%s%s", what, became);
}

/* Searches for a batch after a place where none can be read. A running node may have written both meanwhile: then
 * *there becomes true, and the place must be read again. */
static int find_later(struct dgraft_inspect_pass *pass, uint64_t offset, uint64_t number, uint64_t *later, bool *there)
{
    struct dgraft_scanned again;
    *there = false;
    int error = dgraft_scan_later(&pass->scan, offset + 8, number, later);
    if (error == 0 && *later != 0 && pass->summary->running) {
        pass->scan.window.size = 0;
        error = dgraft_scan_batch(&pass->scan, offset, &again, NULL);
        *there = again.look == DGRAFT_LOOK_GOOD && again.batch.number == number;
    }
    return error;
}

/* Reports a place in the log that is not a good batch. *resume becomes the offset at which to continue; 0: nowhere. */
static int tell_bad(struct dgraft_inspect_pass *pass, const char *path, uint64_t offset, uint64_t number,
                    const struct dgraft_scanned *scanned, uint64_t *resume)
{
    struct dgraft_batch_facts facts = {.look = scanned->look, .required = number <= pass->required && !pass->newer};
    struct dgraft_batch batch = scanned->batch;
    struct dgraft_hole held;
    char what[DGRAFT_WHY_BYTES];
    uint64_t end = offset;

    *resume = 0;
    batch.offset = offset;
    bool there = false;
    int error = 0;
    if (facts.look == DGRAFT_LOOK_BROKEN) {
        error = dgraft_scan_torn(&pass->scan, scanned, &end);
    }
    if (error == 0 && (facts.look != DGRAFT_LOOK_NOTHING || scanned->behind)) {
        error = find_later(pass, offset, number, resume, &there);
        facts.later = *resume != 0;
    }
    if (error != 0 || there) {
        *resume = there ? offset : 0;
        return error;
    }

    switch (dgraft_decide_batch(&facts)) {
    case DGRAFT_BATCH_ACCEPT:
    case DGRAFT_BATCH_END:
        *resume = 0;
        break;
    case DGRAFT_BATCH_TORN:
        *resume = 0;
        /* A segment has its full size before a batch is written, so a crash leaves no batch that exceeds it. */
        if (pass->single &&
            pass->scan.window.file_bytes - offset < (scanned->header_good ? batch.length : DGRAFT_BATCH_HEADER_BYTES)) {
            pass->summary->incomplete = true;
            break;
        }
        pass->summary->torn_bytes += end - offset;
        dgraft_inspect_tell(pass, path, offset, DGRAFT_SEVERITY_NOTE,
                            pass->summary->running ? "nothing: the running node is writing it, or will cut it"
                                                   : "nothing: the next start cuts it",
                            "a write that never finished (batch %" PRIu64 ", %" PRIu64 " byte%s)", number, end - offset,
                            plural_s(end - offset));
        break;
    case DGRAFT_BATCH_DAMAGED:
        if (scanned->batch.refusal == DGRAFT_REFUSAL_VERSION) {
            pass->broken = true;
            dgraft_inspect_tell_newer(pass, path, offset);
            *resume = 0;
            break;
        }
        error = may_have_held(pass, scanned, number, *resume, &held);
        pass->broken = true;
        (void)snprintf(what, sizeof what, "batch %" PRIu64 ", from index %" PRIu64 " on: %s; it was acknowledged%s",
                       number,
                       scanned->batch.mends && held.last != UINT64_MAX ? held.first : pass->summary->last.index + 1,
                       dgraft_refusal_text(scanned->batch.refusal), facts.later ? ": a later batch follows it" : "");
        if (error == 0) {
            tell_damaged(pass, path, &batch, what, &held);
        }
        break;
    }
    return error;
}

int dgraft_inspect_batches(struct dgraft_inspect_pass *pass, const char *path,
                           const struct dgraft_inspect_segment *segment)
{
    const struct dgraft_inspect_visitor *visitor = pass->visitor;
    uint64_t offset = DGRAFT_BLOCK_BYTES;
    uint64_t number = segment->header.first_batch;

    for (;;) {
        struct dgraft_scanned scanned;
        int error = look(pass, offset, number, &scanned);
        if (error != 0) {
            return error;
        }
        const bool fenced = number > segment->limit;
        const bool there = scanned.look != DGRAFT_LOOK_NOTHING;
        if (there) {
            pass->summary->batches++;
            if (visitor->batch != NULL) {
                visitor->batch(visitor->context, path, &scanned.batch);
            }
            error = show_records(pass, path, &scanned);
        }
        if (error != 0) {
            return error;
        }
        if (scanned.look == DGRAFT_LOOK_GOOD && fenced) {
            dgraft_inspect_tell(pass, path, offset, DGRAFT_SEVERITY_NOTE, NOTHING_TO_DO_TEXT,
                                "batch %" PRIu64 " is not part of the log: a later segment holds it again", number);
            return 0;
        }
        if (scanned.look == DGRAFT_LOOK_GOOD) {
            take(pass, &scanned.batch);
            offset += scanned.batch.length;
            number++;
            continue;
        }
        if (fenced) {
            return 0;
        }
        uint64_t resume;
        error = tell_bad(pass, path, offset, number, &scanned, &resume);
        if (error != 0 || resume == 0) {
            return error;
        }
        /* Continue after the damage, at a header that can be read. */
        error = dgraft_scan_batch(&pass->scan, resume, &scanned, NULL);
        if (error != 0 || !scanned.header_good) {
            return error;
        }
        offset = resume;
        number = scanned.batch.number;
        pass->chain = scanned.batch.previous;
    }
}
