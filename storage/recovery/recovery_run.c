/* Runs the steps of a recovery, for a start or for a span of the history (recovery.h). */
#include "recovery_pass.h"
#include "storage/storage_why.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <stdlib.h>

enum { WHOLE_BATCH_BYTES = 8 << 20, SPAN_RUNS_MAX = 256 };

/* The last batch is treated as durable only if it marks the floor, because then nothing depends on it. */
static enum dgraft_status finish(struct dgraft_pass *pass)
{
    struct dgraft_recovery *out = pass->out;
    const struct dgraft_batch *batch = &pass->last->batch;
    out->maybe_unsynced = batch->count > 0 || batch->restart || batch->keep < out->log.last.index;
    if (!out->maybe_unsynced) {
        const enum dgraft_status status = dgraft_pass_index_last(pass);
        if (status != DGRAFT_OK) {
            return status;
        }
    }

    const struct dgraft_position last = out->maybe_unsynced && !batch->mends ? pass->last->last : out->log.last;
    const bool whole_log =
        out->maybe_unsynced && (batch->restart || out->log.open || batch->keep < out->log.base.index);
    const dgraft_index base = whole_log ? batch->keep : out->log.base.index;
    const struct dgraft_snapshot *snapshot = &out->snapshot.snapshot;
    if (base > snapshot->position.index) {
        return dgraft_pass_damaged(
            pass, out->segments[0].sequence, 0, snapshot->position.index + 1,
            "the log begins later than the newest snapshot ends: entries between them are missing");
    }
    if (last.index > base && last.index > snapshot->position.index && last.term == 0) {
        return dgraft_pass_damaged(pass, pass->scan.sequence, batch->offset, last.index,
                                   "the log was truncated after a damaged entry, whose term is lost");
    }

    const dgraft_term term = dgraft_max(last.term, snapshot->position.term);
    dgraft_decide_term(&out->slot, out->saves, out->term, term, &out->choice);
    return DGRAFT_OK;
}

static enum dgraft_status open_pass(struct dgraft_pass *pass, uint32_t runs_max, enum dgraft_scan_records records)
{
    pass->scan.records = records;
    pass->scan.whole_bytes = WHOLE_BATCH_BYTES;
    pass->plan = &pass->plans[0];
    pass->last = &pass->plans[1];
    dgraft_window_init(&pass->scan.window, pass->disk, RECOVERY_WINDOW_BYTES);
    return dgraft_log_index_init(&pass->out->log, runs_max)
               ? DGRAFT_OK
               : dgraft_why_errno(pass->why, pass->disk, "read", "", -ENOMEM);
}

static void close_pass(struct dgraft_pass *pass)
{
    dgraft_plan_free(pass->plan);
    pass->out->last = *pass->last;
    dgraft_window_free(&pass->scan.window);
}

enum dgraft_status dgraft_recover(struct dgraft_disk *disk, const struct dgraft_storage_options *options,
                                  enum dgraft_scan_records records, struct dgraft_recovery *out, struct dgraft_why *why)
{
    struct dgraft_pass pass = {.disk = disk, .out = out, .why = why};
    size_t top = 0;
    *out = (struct dgraft_recovery){.successor = options->successor};
    enum dgraft_status status = open_pass(&pass, options->runs_max, records);
    if (status == DGRAFT_OK) {
        status = dgraft_pass_state(&pass);
        pass.scan.store = out->identity.store;
    }
    if (status == DGRAFT_OK) {
        struct dgraft_why found = {.text = ""};
        status = dgraft_recover_snapshot(disk, &out->identity, options->unchecked_to, &out->snapshot,
                                         &out->damaged_snapshot, &found);
        if (status != DGRAFT_OK && why != NULL) {
            *why = found;
        } else if (out->damaged_snapshot.index != 0) {
            out->damage = found;
        }
    }
    if (status == DGRAFT_OK) {
        status = dgraft_pass_read_headers(&pass);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_pass_find_top(&pass, &top);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_pass_read_log(&pass, top);
    }
    if (status == DGRAFT_OK) {
        status = finish(&pass);
    }

    close_pass(&pass);
    return status;
}

/* Whatever ends the reading, the committed entries before it are right. */
enum dgraft_status dgraft_recover_span(struct dgraft_disk *disk, const struct dgraft_identity *identity,
                                       dgraft_index after, struct dgraft_recovery *out, struct dgraft_why *why)
{
    struct dgraft_pass pass = {
        .disk = disk, .out = out, .why = why, .scan.store = identity->store, .is_span = true, .after = after};
    *out = (struct dgraft_recovery){.identity = *identity, .successor = 1 /* the log's end may be lost */};
    enum dgraft_status status = open_pass(&pass, SPAN_RUNS_MAX, DGRAFT_RECORDS_SUMMED);
    if (status == DGRAFT_OK) {
        status = dgraft_pass_read_headers(&pass);
    }
    if (status == DGRAFT_OK) {
        size_t top = out->segment_count - 1;
        (void)!dgraft_pass_find_top(&pass, &top);
        status = dgraft_pass_read_log(&pass, top);
    }
    if (status != DGRAFT_STATUS_NO_MEMORY && status != DGRAFT_STATUS_IO) {
        if (pass.gap.open && !pass.gap.lost) {
            out->salvage_count = pass.gap.salvage_count;
        }
        status = dgraft_pass_index_last(&pass);
    }

    close_pass(&pass);
    return status;
}

void dgraft_recovery_free(struct dgraft_recovery *recovery)
{
    dgraft_log_index_free(&recovery->log);
    dgraft_plan_free(&recovery->last);
    free(recovery->segments);
    free(recovery->salvage);
    recovery->segments = NULL;
    recovery->salvage = NULL;
}
