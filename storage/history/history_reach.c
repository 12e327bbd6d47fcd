/* Tells readers of a directory how far back it reaches (history.h, history_tap.h). */
#include "history_span_scan.h"
#include "history_tap.h"
#include "history_view.h"
#include "storage/inspection/inspect_pass.h"
#include "storage/log/disk_format.h"
#include "storage/names/file_names.h"
#include "storage/recovery/recovery.h"
#include "storage/storage_why.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <stdlib.h>

struct reach {
    struct dgraft_disk disk;
    const struct dgraft_inspect_summary *summary;
    struct span_scan span_scan;
    struct span_scan_stops stops;
    uint64_t oldest; /* segment */
    uint64_t log_begin;
    uint64_t log_end;
    uint64_t kept_segments;
    uint64_t checked; /* the last segment that a check has passed; 0: none */
};

static bool list_segments(struct reach *reach, struct dgraft_fs *fs, const char *directory)
{
    uint64_t *sequences = NULL;
    size_t count = 0;
    dgraft_disk_init(&reach->disk, fs, directory);
    const bool has_log = dgraft_recover_list(&reach->disk, &sequences, &count) == 0 && count > 0;
    if (has_log || (dgraft_history_list_after(&reach->disk, 0, &sequences, &count) == 0 && count > 0)) {
        reach->log_end = sequences[count - 1] + 1;
        reach->log_begin = reach->oldest = has_log ? sequences[0] : reach->log_end;
        uint64_t oldest = 0;
        const int64_t kept = dgraft_span_scan_list(&reach->disk, &oldest, reach->log_begin, &reach->stops);
        if (kept > 0) {
            reach->oldest = oldest;
        }
        reach->kept_segments = kept > 0 ? (uint64_t)kept : 0;
    }
    free(sequences);
    return reach->log_begin != 0;
}

/* The batches need not lead to the log's end: the last ones may be damaged, or the node may have received a snapshot, and
 * ended before its log restarted. */
static struct dgraft_history finish_span_scan(struct reach *reach)
{
    const struct dgraft_inspect_summary *summary = reach->summary;
    struct span_scan *span_scan = &reach->span_scan;
    const dgraft_index last = dgraft_max(summary->last.index, summary->snapshot.index);
    const bool is_dropped = summary->first.index == 0 && !summary->refused && span_scan->last != last;
    if (span_scan->count == 0) {
        dgraft_span_scan_restart(span_scan, summary->first.index != 0 ? summary->first.index : last + 1);
    } else if (!summary->running && (span_scan->last < last || is_dropped)) {
        span_scan->damaged = summary->mended > 0 && !is_dropped ? span_scan->newest : 0;
        dgraft_span_scan_restart(span_scan, last + 1);
    }

    const struct dgraft_history_span newest = dgraft_span_scan_newest(span_scan).span;
    return (struct dgraft_history){newest.first, newest.first_wall_ns, reach->kept_segments};
}

/* A file may have any number in its name, so this does not count up to the newest. */
static uint64_t next_segment(struct reach *reach, uint64_t sequence)
{
    uint64_t next = sequence + 1;
    if (!dgraft_history_lacks(&reach->disk, next)) {
        return next;
    }
    if (next < reach->log_begin) {
        return dgraft_span_scan_list(&reach->disk, &next, reach->log_begin, &reach->stops) > 0 ? next
                                                                                               : reach->log_begin;
    }

    uint64_t *sequences = NULL;
    size_t count = 0;
    next = reach->log_end;
    for (bool listed = dgraft_recover_list(&reach->disk, &sequences, &count) == 0; listed && count > 0; count--) {
        if (sequences[count - 1] > sequence) {
            next = sequences[count - 1];
        }
    }
    free(sequences);
    return next;
}

/* The inspection has checked the contents of the log's own segments. */
static enum span_scan_depth depth_for(const struct dgraft_inspect_summary *summary)
{
    return summary->mended > 0 || summary->damages > 0 ? SPAN_SCAN_CONTENTS : SPAN_SCAN_HEADERS;
}

struct dgraft_history dgraft_history_of(struct dgraft_fs *fs, const char *directory,
                                        const struct dgraft_inspect_summary *summary)
{
    struct reach reach = {.summary = summary};
    const uint64_t disk_id = summary->identity.store;
    if (!list_segments(&reach, fs, directory)) {
        return (struct dgraft_history){.first = 0};
    }
    if (depth_for(summary) == SPAN_SCAN_CONTENTS) { /* the log's first segment may be lost */
        dgraft_span_scan_add_break(&reach.stops, reach.log_begin);
    }

    while (reach.kept_segments > 0 &&
           dgraft_span_scan_step(&reach.span_scan, &reach.disk, disk_id, reach.oldest, &reach.stops)) {
    }
    uint64_t sequence = reach.span_scan.sequence < reach.log_begin ? reach.log_begin : reach.span_scan.sequence + 1;
    for (; sequence < reach.log_end; sequence = next_segment(&reach, sequence)) {
        (void)dgraft_span_scan_read(&reach.span_scan, &reach.disk, disk_id, sequence, depth_for(summary));
    }
    return finish_span_scan(&reach);
}

/* A running node removes the oldest segments meanwhile. */
static enum dgraft_status check_segment(struct reach *reach, uint64_t sequence, enum span_scan_depth depth,
                                        struct dgraft_why *why)
{
    struct span_scan *span_scan = &reach->span_scan;
    char name[DGRAFT_KEPT_NAME_BYTES];
    const uint64_t before = span_scan->sequence;
    if (reach->summary->running && before + 1 != sequence && dgraft_history_lacks(&reach->disk, before)) {
        *span_scan = (struct span_scan){.sequence = 0};
    }

    const int error = dgraft_span_scan_read(span_scan, &reach->disk, reach->summary->identity.store, sequence, depth);
    reach->checked = sequence;
    span_scan->sequence = error == -ENOENT ? before : sequence;
    dgraft_kept_name(sequence, name);
    const enum dgraft_status status = error != 0 ? dgraft_why_errno(why, &reach->disk, "read", name, error) : DGRAFT_OK;
    return status == DGRAFT_STATUS_NOT_FOUND || status == DGRAFT_STATUS_IO ? DGRAFT_OK : status;
}

static bool is_history_wanted(struct dgraft_disk *disk)
{
    struct dgraft_disk folder;
    char path[DGRAFT_DISK_PATH_BYTES];
    dgraft_history_folder(disk, path, &folder);
    return dgraft_disk_list(&folder, dgraft_stop_listing, NULL) >= 0;
}

/* Checks the remaining segments before `end`. */
static enum dgraft_status check_segments(struct reach *reach, uint64_t end, struct dgraft_why *why)
{
    enum dgraft_status status = DGRAFT_OK;
    uint64_t at = reach->checked == 0 ? reach->oldest : next_segment(reach, reach->checked);
    for (; status == DGRAFT_OK && at > reach->checked && at < end; at = next_segment(reach, at)) {
        status =
            check_segment(reach, at, at < reach->log_begin ? SPAN_SCAN_WHOLE_BATCHES : depth_for(reach->summary), why);
    }
    return status;
}

static enum dgraft_status finish_check(struct reach *reach, struct dgraft_history_report *report,
                                       struct dgraft_why *why)
{
    const struct dgraft_inspect_summary *summary = reach->summary;
    const enum dgraft_status status = check_segments(reach, reach->log_end, why);

    /* Damage in the log concerns the history once the node no longer needs it repaired. */
    const bool counts_log = summary->mended > 0 && summary->damages == 0 && is_history_wanted(&reach->disk);
    report->unbroken = finish_span_scan(reach);
    report->earlier = dgraft_span_scan_earlier(&reach->span_scan);
    report->damaged_segment =
        dgraft_span_scan_damaged(&reach->span_scan, counts_log ? reach->log_end : reach->log_begin);
    report->is_in_log = report->damaged_segment >= reach->log_begin;
    report->is_missing = report->damaged_segment != 0 && dgraft_history_lacks(&reach->disk, report->damaged_segment);
    return status;
}

enum dgraft_status dgraft_history_check(struct dgraft_fs *fs, const char *directory,
                                        const struct dgraft_inspect_summary *summary,
                                        struct dgraft_history_report *report, struct dgraft_why *why)
{
    struct reach reach = {.summary = summary};
    *report = (struct dgraft_history_report){.damaged_segment = 0};
    return list_segments(&reach, fs, directory) ? finish_check(&reach, report, why) : DGRAFT_OK;
}

struct history_tap {
    struct reach reach;
    struct dgraft_inspect_summary assumed; /* what the inspection is expected to find */
    bool is_valid;                         /* no read has failed, and the segments came in order */
    uint64_t offset;                       /* of the next batch that the scan needs; 0: none in this segment */
    struct dgraft_batch undated;           /* waits for its first record; count 0: none does */
};

struct history_tap *dgraft_history_tap_new(struct dgraft_fs *fs, const char *directory)
{
    struct history_tap *tap = calloc(1, sizeof *tap);
    if (tap == NULL) {
        return NULL;
    }

    struct reach *reach = &tap->reach;
    reach->summary = &tap->assumed;
    if (list_segments(reach, fs, directory) && dgraft_recover_identity(&reach->disk, &tap->assumed.identity) > 0) {
        tap->assumed.running = dgraft_inspect_is_running(&reach->disk);
        tap->is_valid = check_segments(reach, reach->log_begin, NULL) == DGRAFT_OK;
    }
    return tap;
}

void dgraft_history_tap_free(struct history_tap *tap)
{
    free(tap);
}

static void finish_segment(struct history_tap *tap)
{
    if (tap->offset != 0) {
        dgraft_span_scan_read_rest(&tap->reach.span_scan, &tap->reach.disk, tap->assumed.identity.store, tap->offset);
    }
    tap->offset = 0;
}

/* The newest segment may be unused, and then has no header yet. */
void dgraft_history_tap_segment(struct history_tap *tap, const struct dgraft_segment_header *header)
{
    struct reach *reach = &tap->reach;
    if (header->refusal != DGRAFT_ACCEPT) {
        return;
    }

    finish_segment(tap);
    tap->is_valid = tap->is_valid && header->sequence > reach->checked &&
                    check_segments(reach, header->sequence, NULL) == DGRAFT_OK &&
                    check_segment(reach, header->sequence, SPAN_SCAN_NO_BATCH, NULL) == DGRAFT_OK;
    if (tap->is_valid && reach->span_scan.newest == header->sequence) {
        tap->offset = DGRAFT_BLOCK_BYTES;
    }
}

static void take_batch(struct history_tap *tap, const struct dgraft_batch *batch)
{
    dgraft_span_scan_note_batch(&tap->reach.span_scan, batch, 0);
    tap->offset += batch->length;
}

void dgraft_history_tap_batch(struct history_tap *tap, const struct dgraft_batch *batch)
{
    tap->undated.count = 0;
    if (batch->refusal != DGRAFT_ACCEPT || batch->offset != tap->offset) {
        return;
    }
    if (batch->count == 0) {
        take_batch(tap, batch);
    } else {
        tap->undated = *batch;
    }
}

void dgraft_history_tap_record(struct history_tap *tap, const struct dgraft_record *record)
{
    if (tap->undated.count != 0) {
        dgraft_span_scan_date_batch(&tap->undated, record);
        take_batch(tap, &tap->undated);
        tap->undated.count = 0;
    }
}

enum dgraft_status dgraft_history_tap_finish(struct history_tap *tap, const struct dgraft_inspect_summary *summary,
                                             struct dgraft_history_report *report, struct dgraft_why *why)
{
    struct reach *reach = &tap->reach;
    struct dgraft_fs *fs = reach->disk.fs;
    const char *directory = reach->disk.directory;
    const bool is_as_assumed = depth_for(summary) == depth_for(&tap->assumed) &&
                               summary->running == tap->assumed.running &&
                               summary->identity.store == tap->assumed.identity.store;

    /* A running node has added and dropped segments meanwhile. */
    if (tap->is_valid && is_as_assumed && list_segments(reach, fs, directory)) {
        finish_segment(tap);
        reach->summary = summary;
        const enum dgraft_status status = finish_check(reach, report, why);

        /* A segment that was dropped before its end was read looks like a gap. */
        if (report->damaged_segment == 0) {
            return status;
        }
    }
    return dgraft_history_check(fs, directory, summary, report, why);
}
