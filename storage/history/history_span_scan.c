#include "history_span_scan.h"

#include "history_view.h"
#include "storage/log/disk_format.h"
#include "storage/log/segment_scan.h"
#include "storage/names/file_names.h"
#include "storage/recovery/recovery.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define READ_AHEAD_BYTES (256u * 1024)

static bool note_intact(void *span_scan, const struct dgraft_salvage *salvage)
{
    dgraft_span_scan_note_intact(span_scan, salvage->first, salvage->last);
    return true;
}

void dgraft_span_scan_date_batch(struct dgraft_batch *batch, const struct dgraft_record *first)
{
    if (!batch->mends && batch->wall_clock_ns != 0) {
        batch->wall_clock_ns = first->log_time_ns;
    }
}

static void take_entry_time(struct dgraft_scan *scan, struct dgraft_batch *batch, uint64_t offset)
{
    struct dgraft_record record;
    int error;
    const uint8_t *bytes =
        dgraft_window_view(&scan->window, offset, DGRAFT_BATCH_HEADER_BYTES + DGRAFT_RECORD_HEADER_BYTES, &error);
    if (batch->count > 0 && bytes != NULL &&
        dgraft_record_decode_header(bytes + DGRAFT_BATCH_HEADER_BYTES, DGRAFT_RECORD_HEADER_BYTES, &record) ==
            DGRAFT_ACCEPT) {
        dgraft_span_scan_date_batch(batch, &record);
    }
}

/* Returns false if the batch's header is bad. */
static bool read_batch(struct span_scan *span_scan, struct dgraft_scan *scan, uint64_t *offset,
                       enum span_scan_depth depth, int *error)
{
    const struct dgraft_place place = {scan->store, scan->sequence, *offset};
    struct dgraft_scanned scanned = {.look = DGRAFT_LOOK_GOOD};
    struct dgraft_plan plan = {.run_count = 0};
    struct dgraft_batch batch;
    const uint8_t *bytes = dgraft_window_view(&scan->window, *offset, DGRAFT_BATCH_HEADER_BYTES, error);
    if (bytes == NULL || dgraft_batch_decode(bytes, &place, &batch) != DGRAFT_ACCEPT ||
        dgraft_scan_fields(&batch) != DGRAFT_ACCEPT || batch.length > UINT64_MAX - *offset) {
        return false;
    }

    take_entry_time(scan, &batch, *offset);
    *error = depth >= SPAN_SCAN_CONTENTS ? dgraft_scan_batch_twice(scan, *offset, &scanned, &plan) : 0;
    if (*error == 0 && scanned.look == DGRAFT_LOOK_GOOD) {
        dgraft_span_scan_note_batch(span_scan, &batch, plan.last.term);
    } else {
        dgraft_span_scan_note_broken(span_scan, &batch);
        if (*error == 0) {
            *error = dgraft_salvage_batch(scan, &scanned, note_intact, span_scan);
        }
    }

    dgraft_plan_free(&plan);
    *offset += batch.length;
    return true;
}

static int read_batches(struct span_scan *span_scan, struct dgraft_scan *scan, uint64_t offset,
                        enum span_scan_depth depth)
{
    int error = 0;
    for (uint64_t later = 0; error == 0 && offset < scan->window.file_bytes;) {
        if (depth == SPAN_SCAN_FIRST_HEADER && span_scan->is_open) {
            span_scan->number = 0;
            break;
        }
        if (read_batch(span_scan, scan, &offset, depth, &error) || error != 0) {
            continue;
        }
        if (later > offset) {
            offset = later;
        } else if (depth == SPAN_SCAN_HEADERS ||
                   (error = dgraft_scan_later(scan, offset + 8, span_scan->number, &later)) != 0 || later == 0) {
            break;
        }
        scan->window.size = 0; /* a running node may have written both batches meanwhile, so the first is read again */
    }
    return error;
}

/* A bad header needs no note, because the next good one shows what is missing. Only the first has nothing before it. */
static int read_segment(struct span_scan *span_scan, struct dgraft_scan *scan, enum span_scan_depth depth)
{
    struct dgraft_segment_header header = {.refusal = DGRAFT_REFUSAL_SHORT};
    int error;
    const uint8_t *bytes = dgraft_window_view(&scan->window, 0, DGRAFT_BLOCK_BYTES, &error);
    if (bytes != NULL) {
        dgraft_segment_decode(bytes, DGRAFT_BLOCK_BYTES, &header);
    }
    if (header.refusal != DGRAFT_ACCEPT || header.identity.store != scan->store || header.sequence != scan->sequence) {
        if (span_scan->count == 0) {
            span_scan->damaged = scan->sequence;
        }
        return error;
    }
    if (header.made_bytes == DGRAFT_PLACEHOLDER_BYTES) {
        return 0;
    }
    if (header.first_batch == 1) {
        span_scan->damaged = scan->sequence; /* unless its first batch is read */
    }

    dgraft_span_scan_note_header(span_scan, &header);
    return depth == SPAN_SCAN_NO_BATCH ? 0 : read_batches(span_scan, scan, DGRAFT_BLOCK_BYTES, depth);
}

/* Reads the scan's current segment, from the batch at `offset` on; 0: from its header on. */
static int read_file(struct span_scan *span_scan, struct dgraft_disk *disk, uint64_t disk_id, uint64_t offset,
                     enum span_scan_depth depth)
{
    struct dgraft_scan scan = {.store = disk_id, .sequence = span_scan->sequence};
    const int file = dgraft_history_open(disk, span_scan->sequence);
    if (file == -ENOENT) {
        return file;
    }

    const int64_t size = file < 0 ? file : dgraft_disk_size(disk, file);
    dgraft_window_init(&scan.window, disk, depth >= SPAN_SCAN_CONTENTS ? READ_AHEAD_BYTES : DGRAFT_BLOCK_BYTES);
    dgraft_window_switch(&scan.window, file, size > 0 ? (uint64_t)size : 0);
    if (depth == SPAN_SCAN_WHOLE_BATCHES) {
        scan.whole_bytes = DGRAFT_WHOLE_BATCH_BYTES;
        scan.window.slides = true;
    }

    const int error =
        offset == 0 ? read_segment(span_scan, &scan, depth) : read_batches(span_scan, &scan, offset, depth);
    dgraft_window_free(&scan.window);
    dgraft_disk_close(disk, file);
    return size < 0 ? (int)size : error;
}

void dgraft_span_scan_read_rest(struct span_scan *span_scan, struct dgraft_disk *disk, uint64_t disk_id,
                                uint64_t offset)
{
    (void)read_file(span_scan, disk, disk_id, offset, SPAN_SCAN_HEADERS);
}

int dgraft_span_scan_read(struct span_scan *span_scan, struct dgraft_disk *disk, uint64_t disk_id, uint64_t sequence,
                          enum span_scan_depth depth)
{
    if (sequence != span_scan->sequence + 1 && !dgraft_history_lacks(disk, sequence - 1)) {
        span_scan->number = span_scan->header.first_batch = span_scan->broken.number = span_scan->intact_count =
            0; /* the segments between were skipped */
    }
    span_scan->sequence = sequence;
    return read_file(span_scan, disk, disk_id, 0, depth);
}

static void add_stop(struct span_scan_stops *stops, uint64_t sequence)
{
    uint32_t at = 0;
    while (at < stops->count && stops->items[at] < sequence) {
        at++;
    }

    if (sequence >= stops->oldest && (at == stops->count || stops->items[at] != sequence)) {
        memmove(stops->items + at + 1, stops->items + at, (stops->count++ - at) * sizeof *stops->items);
        stops->items[at] = sequence;
    }
    if (stops->count == LOG_BREAKS_MAX) {
        memmove(stops->items, stops->items + 1, --stops->count * sizeof *stops->items);
        stops->oldest = stops->items[0];
    }
}

/* The break may be a segment's first batch. */
void dgraft_span_scan_add_break(struct span_scan_stops *stops, uint64_t sequence)
{
    add_stop(stops, sequence - 1);
    add_stop(stops, sequence);
}

/* Only the next segment shows whether the last batches are missing. */
void dgraft_span_scan_add_mark(struct span_scan_stops *stops, uint64_t sequence)
{
    dgraft_span_scan_add_break(stops, sequence);
    add_stop(stops, sequence + 1);
}

static int stop_at_mark(void *stops, const char *name)
{
    const uint64_t sequence = dgraft_gap_sequence(name);
    if (sequence != 0) {
        dgraft_span_scan_add_mark(stops, sequence);
    }
    return 0;
}

int64_t dgraft_span_scan_list(struct dgraft_disk *disk, uint64_t *oldest, uint64_t end, struct span_scan_stops *stops)
{
    struct dgraft_disk folder;
    char path[DGRAFT_DISK_PATH_BYTES];
    uint64_t *sequences = NULL;
    size_t listed = 0;
    int64_t count = 0;
    uint64_t later = end;

    dgraft_history_folder(disk, path, &folder);
    *stops = (struct span_scan_stops){.count = 0};
    int result = dgraft_disk_list(&folder, stop_at_mark, stops);
    if (result == 0) {
        result = dgraft_recover_list(&folder, &sequences, &listed);
    }
    if (result != 0 && result != -ENOENT) {
        return result;
    }

    for (size_t i = listed; result == 0 && i-- > 0 && sequences[i] >= *oldest;) {
        if (sequences[i] < later - 1) {
            add_stop(stops, sequences[i]);
            add_stop(stops, later);
        }
        count += sequences[i] < later;
        later = dgraft_min(sequences[i], later);
    }

    free(sequences);
    *oldest = later;
    return count;
}

/* Reads a segment. If it has no committed batch, as after a crash, it steps back to the last one that has. */
static void skip_to(struct span_scan *span_scan, struct dgraft_disk *disk, uint64_t disk_id, uint64_t sequence,
                    enum span_scan_depth depth)
{
    const struct span_scan before = *span_scan;
    (void)dgraft_span_scan_read(span_scan, disk, disk_id, sequence, depth);
    while (before.sequence != 0 &&
           dgraft_span_scan_newest(span_scan).span.last_wall_ns == dgraft_span_scan_newest(&before).span.last_wall_ns &&
           --sequence > before.sequence && !dgraft_history_lacks(disk, sequence)) {
        *span_scan = before;
        (void)dgraft_span_scan_read(span_scan, disk, disk_id, sequence, depth);
    }
}

bool dgraft_span_scan_step(struct span_scan *span_scan, struct dgraft_disk *disk, uint64_t disk_id, uint64_t oldest,
                           const struct span_scan_stops *stops)
{
    uint64_t next = dgraft_max(oldest, stops->oldest);
    for (uint32_t i = 0; i < stops->count && next <= span_scan->sequence; i++) {
        next = stops->items[i];
    }

    if (span_scan->sequence != 0 && (!span_scan->is_open || span_scan->header.first_batch != 0) &&
        !dgraft_history_lacks(disk, span_scan->sequence + 1)) {
        next = span_scan->sequence + 1; /* that one had no batch */
    }
    if (next <= span_scan->sequence) {
        return false;
    }

    const bool meets_break = span_scan->sequence != 0 || (stops->count > 0 && next <= stops->items[stops->count - 1]);
    skip_to(span_scan, disk, disk_id, next, meets_break ? SPAN_SCAN_CONTENTS : SPAN_SCAN_FIRST_HEADER);
    return true;
}
