/* Continues recovery after damage. Acknowledged entries are never truncated: they become a hole in the log, if a later
 * header can say what the log was then.
 *
 * Every batch's header contains the log's last position when it was written (its floor). So the first header after the
 * damage says where the log ended just before it, F = (f, t). S = (s, u) is the last position of the log read so far:
 *
 *     headers    F and S                       what follows
 *     all good                                 the only bad batch says itself what it kept and appended: those are lost
 *     lost       S holds (f, t)                the log was truncated to f meanwhile (Log Matching)
 *     lost       S begins after f              the same: the entries before are removed, and a snapshot has them
 *     lost       a snapshot holds f, and none  the log begins again after f: what it had before was replaced
 *                of the next two
 *     lost       f > s and t = u               entries s + 1 to f are lost: one leader made (s, u) and (f, t), and in
 *                                              one leader's log no earlier entry is ever replaced
 *     lost       otherwise                     the log may have been truncated down to the commit index: all entries
 *                                              after that, up to f, are lost
 *
 * In a broken batch, intact records are used as far as each header leads to the next. After a bad record header nothing
 * is used: bytes there that look like a record may come from a client's payload. Nor is a batch used if a later one's
 * header is lost:
 *   1. Batch 8 wrote entries 5 and 6. Batch 9 truncated them and wrote others.
 *   2. The header of batch 9 is lost. Entry 5 of batch 8 can be read, but nobody knows that it was overwritten. */
#include "recovery_pass.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* More batches than a segment can hold. */
#define NUMBERS_SKIPPED (UINT64_C(1) << 32)

enum { SECTOR_BYTES = 512 };

void dgraft_salvage_clip(struct dgraft_recovery *recovery, dgraft_index keep)
{
    size_t kept = 0;
    for (size_t i = 0; i < recovery->salvage_count; i++) {
        struct dgraft_salvage *salvage = &recovery->salvage[i];
        if (salvage->last <= keep) { /* a range that extends beyond it is fetched again, as a whole */
            recovery->salvage[kept++] = *salvage;
        }
    }
    recovery->salvage_count = kept;
}

static bool salvage_add(void *context, const struct dgraft_salvage *salvage)
{
    struct dgraft_recovery *recovery = context;
    if (recovery->salvage_count == recovery->salvage_capacity) {
        const size_t capacity = recovery->salvage_capacity == 0 ? 16 : recovery->salvage_capacity * 2;
        struct dgraft_salvage *larger = realloc(recovery->salvage, capacity * sizeof *larger);
        if (larger == NULL) {
            return false;
        }
        recovery->salvage = larger;
        recovery->salvage_capacity = capacity;
    }

    recovery->salvage[recovery->salvage_count++] = *salvage;
    return true;
}

/* Finds out whether zeros reach from the last sector of the record that ends at `end` over the next record's header. The
 * disk may have lost that sector, and zeros can have the CRC32C of the rows that were in it. */
static int ends_in_lost_sector(struct dgraft_scan *scan, uint64_t end, bool *is_lost)
{
    const uint64_t sector = (end - 1) / SECTOR_BYTES * SECTOR_BYTES;
    const size_t size = (size_t)(end - sector) + DGRAFT_RECORD_HEADER_BYTES;
    int error = 0;
    const uint8_t *bytes = dgraft_window_view(&scan->window, sector, size, &error);
    *is_lost = bytes != NULL && dgraft_all_zero(bytes, size);
    return error;
}

int dgraft_salvage_batch(struct dgraft_scan *scan, const struct dgraft_scanned *scanned, dgraft_salvage_found *found,
                         void *context)
{
    if (scanned->fools_crc) {
        return 0;
    }

    const struct dgraft_batch *batch = &scanned->batch;
    const uint64_t left = scan->window.file_bytes - batch->offset;
    const uint64_t end = batch->offset + dgraft_min(batch->length, left);
    uint64_t at = batch->offset + DGRAFT_BATCH_HEADER_BYTES;
    struct dgraft_salvage stretch = {.first = 0};

    for (uint32_t i = 0; i <= batch->count; i++) {
        struct dgraft_record record;
        enum dgraft_refusal refusal = DGRAFT_REFUSAL_SHORT;
        size_t size = 0;
        const dgraft_index index = batch->first + i;
        bool is_lost = false;
        int error = i == batch->count ? 0 : dgraft_scan_record(scan, at, end, &record, &size, &refusal);
        if (error == 0 && refusal == DGRAFT_ACCEPT && at + size < end) {
            error = ends_in_lost_sector(scan, at + size, &is_lost);
        }
        if (error != 0) {
            return error;
        }
        if (size != 0 && record.entry.index != index) {
            size = 0;
        }
        const bool whole = size != 0 && refusal == DGRAFT_ACCEPT && !is_lost;
        if (whole && stretch.first == 0) {
            stretch = (struct dgraft_salvage){
                .first = index, .sequence = scan->sequence, .batch = batch->offset, .offset = at};
        }
        if (whole) {
            stretch.last = index;
            stretch.bytes += size;
        } else if (stretch.first != 0) {
            if (!found(context, &stretch)) {
                return -ENOMEM;
            }
            stretch.first = 0;
        }
        if (size == 0) {
            break;
        }
        at += size;
    }
    return 0;
}

/* Returns whether the header of a broken batch follows the log: the checks of dgraft_scan_follows without those of
 * records. */
static bool header_follows(const struct dgraft_pass *pass, const struct dgraft_batch *batch, uint64_t number)
{
    const struct dgraft_log_index *log = &pass->out->log;
    const bool anew = batch->restart || log->open;
    return batch->number == number && batch->previous == pass->chain && batch->saves >= log->newest.saves &&
           batch->term >= log->newest.term && batch->count > 0 && (anew || batch->keep <= log->last.index) &&
           (!batch->mends || batch->keep == log->last.index || log->open);
}

/* Truncates the log to `keep`. */
static enum dgraft_status cut_to(struct dgraft_pass *pass, dgraft_index keep)
{
    struct dgraft_recovery *out = pass->out;
    dgraft_term term = 0;
    const enum dgraft_status status = dgraft_pass_term(pass, keep, &term);
    if (status == DGRAFT_OK && keep < out->log.last.index) {
        dgraft_salvage_clip(out, keep);
        dgraft_log_index_truncate(&out->log, keep, term);
    }
    return status;
}

void dgraft_pass_begin(struct dgraft_pass *pass, const struct dgraft_batch *first)
{
    struct dgraft_log_index *log = &pass->out->log;
    const struct dgraft_position held = pass->out->snapshot.snapshot.position;
    if (!log->open || first->restart || first->keep <= held.index) {
        return; /* the batch itself says where the log begins */
    }
    dgraft_log_index_begin(log, held);
    /* The log extended to the batch's floor, and the batch may have truncated it. */
    dgraft_log_index_lose(log,
                          first->floor.index >= first->keep ? first->floor : (struct dgraft_position){first->keep, 0});
}

/* Applies what the header of the only broken batch says. */
static enum dgraft_status lose_batch(struct dgraft_pass *pass, struct dgraft_position floor)
{
    struct dgraft_recovery *out = pass->out;
    const struct dgraft_batch *batch = &pass->gap.batch;
    enum dgraft_status status = DGRAFT_OK;

    dgraft_pass_begin(pass, batch);
    if (batch->restart) {
        dgraft_salvage_clip(out, 0);
        dgraft_log_index_begin(&out->log, batch->floor);
    } else if (out->log.open) {
        dgraft_log_index_begin(&out->log, (struct dgraft_position){batch->keep, 0});
    } else {
        status = cut_to(pass, batch->keep);
    }
    if (status != DGRAFT_OK) {
        return status;
    }
    if (batch->mends) {
        out->log.last = floor;
    } else {
        dgraft_log_index_lose(&out->log, floor);
    }

    out->log.newest = *batch;
    out->log.commit = dgraft_max(batch->commit, out->log.commit);
    return DGRAFT_OK;
}

/* Begins a log whose first segments were removed, and from which no batch was read yet. It may lack what a snapshot
 * holds. */
static void lose_beginning(struct dgraft_log_index *log, struct dgraft_position held, struct dgraft_position floor)
{
    dgraft_log_index_begin(log, floor.index <= held.index ? floor : held);
    if (floor.index > held.index) {
        dgraft_log_index_lose(log, floor);
    }
}

/* Returns the index up to which the log read so far is known to be committed. */
static dgraft_index committed(const struct dgraft_log_index *log)
{
    return dgraft_max(log->commit, log->base.index);
}

/* Gets the table's verdict on what a header after the gap says about the log before it. */
static enum dgraft_status ask(struct dgraft_pass *pass, const struct dgraft_batch *behind, bool lost,
                              enum dgraft_gap_verdict *verdict)
{
    const struct dgraft_log_index *log = &pass->out->log;
    const struct dgraft_batch *batch = &pass->gap.batch;
    const struct dgraft_position floor = behind->floor;
    const dgraft_index held = pass->out->snapshot.snapshot.position.index;
    const dgraft_index said = batch->mends ? batch->keep : batch->keep + batch->count;
    dgraft_term term = 0;
    const bool compared = lost && !behind->restart && !log->open && floor.index <= log->last.index;
    const enum dgraft_status status = compared ? dgraft_pass_term(pass, floor.index, &term) : DGRAFT_OK;
    const struct dgraft_gap_facts facts = {
        .followed = true,
        .restarts = behind->restart,
        .one_batch = !lost,
        .as_said = floor.index == said && floor.term != 0,
        .held = compared && (term != 0 ? term == floor.term : floor.index <= log->base.index),
        .lengthened = floor.index > log->last.index && floor.term == log->last.term && floor.term != 0,
        /* A start marks a log that begins at its floor before it has read the term from the snapshot. */
        .uncommitted = floor.index > committed(log) && (floor.term != 0 || (log->open && floor.index <= held)),
        .covered = compared && floor.term != 0 && floor.index <= held,
    };

    *verdict = dgraft_decide_gap(&facts);
    return status;
}

/* Forgets what was read: the log begins again after this position. */
static enum dgraft_status begin_after(struct dgraft_pass *pass, struct dgraft_position floor)
{
    dgraft_salvage_clip(pass->out, floor.index);
    dgraft_log_index_begin(&pass->out->log, floor);
    return DGRAFT_OK;
}

enum dgraft_status dgraft_gap_close(struct dgraft_pass *pass, const struct dgraft_batch *behind, uint64_t *number)
{
    struct dgraft_log_index *log = &pass->out->log;
    const bool lost = pass->gap.lost;
    enum dgraft_gap_verdict verdict = DGRAFT_GAP_REFUSE;
    if (lost && behind->number > *number) {
        *number = behind->number;
    }
    if (lost && behind->offset != DGRAFT_BLOCK_BYTES) { /* its predecessor is in another segment */
        pass->number = behind->number - 1;
        pass->chain = behind->previous;
    }

    pass->gap.open = false;
    pass->gap.lost = false;
    log->cut = true; /* even if no entry is lost, because reading cannot continue across a broken batch */
    enum dgraft_status status = ask(pass, behind, lost, &verdict);
    if (status != DGRAFT_OK) {
        return status;
    }
    if (lost) { /* the next batch follows the one before this header, whatever that was */
        log->newest.number = pass->number;
        log->newest.checksum = pass->chain;
    }

    switch (verdict) {
    case DGRAFT_GAP_RESTART:
        return DGRAFT_OK;
    case DGRAFT_GAP_BATCH:
        return lose_batch(pass, behind->floor);
    case DGRAFT_GAP_CUT:
        return behind->floor.index >= log->base.index ? cut_to(pass, behind->floor.index)
                                                      : begin_after(pass, behind->floor);
    case DGRAFT_GAP_BEGIN:
        return begin_after(pass, behind->floor);
    case DGRAFT_GAP_TAIL:
        dgraft_log_index_lose(log, behind->floor);
        return DGRAFT_OK;
    case DGRAFT_GAP_COMMITTED:
        if (log->open) {
            lose_beginning(log, pass->out->snapshot.snapshot.position, behind->floor);
            return DGRAFT_OK;
        }
        status = cut_to(pass, committed(log));
        if (status == DGRAFT_OK) {
            dgraft_log_index_lose(log, behind->floor);
        }
        return status;
    case DGRAFT_GAP_REFUSE:
    case DGRAFT_GAP_UNKNOWN:
        break;
    }

    return dgraft_pass_damaged(pass, pass->scan.sequence, behind->offset, behind->floor.index,
                               "what this batch says of the log before it cannot be, so far as that can be read");
}

/* Makes the next write begin a new segment, after the damage. It is unknown how many batches were lost, and they may be
 * readable another time, so their numbers are skipped. */
static void end_damaged(struct dgraft_pass *pass, uint64_t newest)
{
    struct dgraft_recovery *out = pass->out;
    const uint64_t next_number = newest + NUMBERS_SKIPPED;
    out->next_number = dgraft_max(out->next_number, next_number);
    pass->last->batch = (struct dgraft_batch){.keep = out->log.last.index};
    out->end_damaged = true;
    out->torn = true;
}

bool dgraft_gap_forget(struct dgraft_pass *pass)
{
    struct dgraft_recovery *out = pass->out;
    struct dgraft_log_index *log = &out->log;
    const uint64_t newest = dgraft_max(pass->required, pass->number);
    if (log->open || log->last.term == 0) {
        return false;
    }
    if (!pass->gap.lost) {
        out->salvage_count = pass->gap.salvage_count;
    }

    pass->gap = (struct dgraft_gap){.open = false};
    log->cut = true;
    end_damaged(pass, newest);
    dgraft_pass_forget(pass);
    return true;
}

enum dgraft_status dgraft_gap_end(struct dgraft_pass *pass)
{
    struct dgraft_recovery *out = pass->out;
    const struct dgraft_batch known = {.number = out->slot.batch + 1, .floor = out->slot.floor};
    uint64_t number = 0;
    const enum dgraft_status status = dgraft_gap_close(pass, &known, &number);
    if (status != DGRAFT_OK) {
        return status;
    }
    end_damaged(pass, known.number);
    return DGRAFT_OK;
}

/* Skips a broken batch whose header is good. */
static enum dgraft_status pass_batch(struct dgraft_pass *pass, uint64_t *offset, uint64_t *number)
{
    const struct dgraft_batch *batch = &pass->scanned.batch;
    if (pass->gap.open) {
        const enum dgraft_status status = dgraft_gap_close(pass, batch, number);
        if (status != DGRAFT_OK) {
            return status;
        }
    }
    if (!header_follows(pass, batch, *number)) {
        return dgraft_pass_damaged(pass, pass->scan.sequence, *offset, batch->first,
                                   "a batch is damaged, and its header does not follow the batch before it");
    }

    const bool fits = batch->length <= pass->scan.window.file_bytes - *offset;
    pass->gap = (struct dgraft_gap){.open = true, .batch = *batch, .salvage_count = pass->out->salvage_count};
    const int error = dgraft_salvage_batch(&pass->scan, &pass->scanned, salvage_add, pass->out);
    pass->number = batch->number;
    pass->chain = batch->checksum;
    pass->out->saves = batch->saves;
    pass->out->term = batch->term;
    *offset = fits ? *offset + batch->length : 0;
    *number = batch->number + 1;
    return error != 0 ? dgraft_pass_failed(pass, pass->scan.sequence, error) : DGRAFT_OK;
}

enum dgraft_status dgraft_gap_pass(struct dgraft_pass *pass, uint64_t *offset, uint64_t *number)
{
    if (pass->scanned.header_good) {
        return pass_batch(pass, offset, number);
    }
    if (pass->gap.open && !pass->gap.lost) { /* no later header can confirm what the previous batch did */
        struct dgraft_log_index *log = &pass->out->log;
        const struct dgraft_batch *batch = &pass->gap.batch;
        pass->out->salvage_count = pass->gap.salvage_count;
        if (!batch->restart && !log->open) { /* the batch's header still says what was committed */
            const dgraft_index known = dgraft_min(batch->commit, batch->keep);
            log->commit = dgraft_max(known, log->commit);
        }
    }

    pass->gap.open = true;
    pass->gap.lost = true;
    const int error = dgraft_scan_later(&pass->scan, *offset + 8, *number, offset);
    return error != 0 ? dgraft_pass_failed(pass, pass->scan.sequence, error) : DGRAFT_OK;
}
