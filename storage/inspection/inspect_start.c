/* Runs recovery on a directory without changing it, to learn what the next start would find (inspect_start.h). */
#include "inspect_start.h"

#include "storage/recovery/recovery_pass.h"
#include "storage/storage_why.h"
#include "wire/posix/min_max.h"

#include <string.h>

/* A node has a new disk id ready in case it forgot its promises. Here any number will do. */
enum { RUNS_MAX = 256, TRIES_MAX = 4, ANY_SUCCESSOR = 1 };

void dgraft_start_free(struct dgraft_inspect_start *start)
{
    if (start->asked) {
        dgraft_recovery_free(&start->recovery);
    }
    memset(start, 0, sizeof *start);
}

/* Adds the last batch to the index, as a start does by writing it again. */
static bool take_last(struct dgraft_recovery *recovery)
{
    if (!recovery->maybe_unsynced) {
        return true;
    }
    if (!dgraft_log_index_reserve(&recovery->log, &recovery->last)) {
        return false;
    }
    dgraft_log_index_apply(&recovery->log, &recovery->last);
    return true;
}

/* Leaves out entries that a snapshot holds, and all others if they do not follow it, as a start does. */
static enum dgraft_status lean_on_snapshot(struct dgraft_inspect_start *start, struct dgraft_disk *disk)
{
    struct dgraft_recovery *recovery = &start->recovery;
    struct dgraft_log_index *log = &recovery->log;
    const struct dgraft_position held = recovery->snapshot.snapshot.position;
    if (recovery->snapshot.refusal != DGRAFT_ACCEPT || held.index == 0) {
        return DGRAFT_OK;
    }

    bool goes_on = held.index <= log->last.index;
    if (goes_on && held.index > log->base.index) {
        struct dgraft_pass pass = {
            .disk = disk, .out = recovery, .why = &start->why, .scan.store = recovery->identity.store};
        const struct dgraft_hole *hole = dgraft_holes_from(&log->holes, held.index);
        const bool there = hole == NULL || hole->first > held.index || held.index == log->last.index;
        dgraft_term term;
        const enum dgraft_status status =
            dgraft_pass_term(&pass, there ? held.index : hole->last + (hole->last < log->last.index ? 1 : 0), &term);
        if (status != DGRAFT_OK) {
            return status;
        }
        goes_on = term == 0 || term == held.term || (!there && term > held.term);
    }
    if (goes_on) {
        dgraft_holes_raise(&log->holes, held.index);
    } else {
        dgraft_log_index_begin(log, held);
    }
    return DGRAFT_OK;
}

static void note_missing(struct dgraft_inspect_start *start)
{
    const struct dgraft_recovery *recovery = &start->recovery;
    start->lost = recovery->log.holes;
    start->missing = recovery->log.holes;
    for (size_t i = 0; i < recovery->salvage_count; i++) {
        dgraft_holes_subtract(&start->missing, recovery->salvage[i].first, recovery->salvage[i].last);
    }
}

void dgraft_start_ask(struct dgraft_inspect_start *start, struct dgraft_disk *disk, bool running)
{
    if (start->asked) {
        return;
    }

    for (int i = 0; i < (running ? TRIES_MAX : 1); i++) {
        dgraft_start_free(start);
        start->asked = true;
        start->status =
            dgraft_recover(disk, &(struct dgraft_storage_options){.runs_max = RUNS_MAX, .successor = ANY_SUCCESSOR},
                           DGRAFT_RECORDS_SUMMED, &start->recovery, &start->why);
        if (start->status == DGRAFT_OK && !take_last(&start->recovery)) {
            start->status = dgraft_why_set(&start->why, DGRAFT_STATUS_NO_MEMORY, "there is no memory to read it");
        }
        if (start->status == DGRAFT_OK) {
            start->status = lean_on_snapshot(start, disk);
        }
        if (start->status == DGRAFT_OK) {
            note_missing(start);
            if (!start->recovery.forgot) { /* a batch that a running node had just begun to write may look the same */
                break;
            }
        }
    }
}

static bool touches(const struct dgraft_holes *holes, dgraft_index first, dgraft_index last)
{
    const struct dgraft_hole *hole = dgraft_holes_from(holes, first);
    return hole != NULL && hole->first <= last;
}

/* Notes the number of the first batch in an extent, if it repairs older entries. */
static void note_repair(const struct dgraft_inspect_start *start, struct dgraft_disk *disk,
                        const struct dgraft_extent *extent, uint64_t repaired[2])
{
    const struct dgraft_place place = {start->recovery.identity.store, extent->sequence, extent->offset};
    uint8_t bytes[DGRAFT_BATCH_HEADER_BYTES];
    struct dgraft_batch batch;
    char name[DGRAFT_SEGMENT_NAME_BYTES];

    dgraft_segment_name(extent->sequence, name);
    const int file = dgraft_disk_open(disk, name, DGRAFT_FS_READ);
    const int64_t got = file < 0 ? file : dgraft_disk_read(disk, file, bytes, sizeof bytes, extent->offset);
    dgraft_disk_close(disk, file);
    if (got == (int64_t)sizeof bytes && dgraft_batch_decode(bytes, &place, &batch) == DGRAFT_ACCEPT && batch.mends) {
        if (repaired[0] == 0 || batch.number < repaired[0]) {
            repaired[0] = batch.number;
        }
        repaired[1] = dgraft_max(batch.number, repaired[1]);
    }
}

enum dgraft_inspect_fate dgraft_start_fate(const struct dgraft_inspect_start *start, struct dgraft_disk *disk,
                                           dgraft_index first, dgraft_index last, uint64_t repaired[2])
{
    const struct dgraft_log_index *log = &start->recovery.log;
    repaired[0] = 0;
    repaired[1] = 0;
    if (start->status != DGRAFT_OK) {
        return DGRAFT_FATE_REFUSED;
    }
    if (start->recovery.forgot && start->recovery.end_damaged && last > log->last.index) {
        return DGRAFT_FATE_FORGOTTEN;
    }
    if (touches(&start->missing, first, last)) {
        return DGRAFT_FATE_MISSING;
    }
    if (touches(&start->lost, first, last)) {
        return DGRAFT_FATE_KEPT;
    }

    for (size_t i = 0; i < log->extent_count; i++) {
        if (log->extents[i].last >= first && log->extents[i].first <= last) {
            note_repair(start, disk, &log->extents[i], repaired);
        }
    }
    return repaired[0] != 0 ? DGRAFT_FATE_REPAIRED : DGRAFT_FATE_GONE;
}
