#include "history_survey.h"

#include "disk_format.h"
#include "file_names.h"
#include "history_view.h"
#include "recovery.h"
#include "segment_scan.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define READ_AHEAD_BYTES (256u * 1024)

/* Entry 1 is only the first list of members. */
static bool is_useful(const struct dgraft_history_span *span)
{
    return span->last >= span->first && span->last != 1;
}

static void remove_part(struct survey *survey, uint32_t at)
{
    memmove(survey->parts + at, survey->parts + at + 1, (--survey->count - at) * sizeof *survey->parts);
}

/* Makes a span part of the gap before it, so that a repair of both its gaps still joins its neighbours. Returns false if
 * no span lies between two such gaps. */
static bool absorb_span(struct survey *survey)
{
    for (uint32_t i = 0; i + 2 < survey->count; i++) {
        struct survey_part *part = &survey->parts[i];
        const struct survey_part *inner = part + 1;
        if (part->lost != 0 && part->lost < inner->span.first && inner->span.first <= inner->lost &&
            inner->lost < inner[1].span.first) {
            part->present += inner->lost - inner->span.first + inner->present;
            part->damaged = inner->damaged > part->damaged ? inner->damaged : part->damaged;
            remove_part(survey, i + 1);
            return true;
        }
    }
    return false;
}

/* `lost` is that of the gap after it. */
static void end_span(struct survey *survey, dgraft_index lost)
{
    struct dgraft_history_span span = survey->open;
    span.last = span.last < survey->last ? span.last : survey->last;
    survey->open = (struct dgraft_history_span){.first = 0};
    survey->unsure = 0;
    if (span.first == 0 || (lost == 0 && !is_useful(&span))) {
        survey->is_whole = survey->is_whole && survey->count > 0;
        return;
    }
    if (survey->count == DGRAFT_HISTORY_SPANS_MAX && !absorb_span(survey)) {
        survey->damaged = survey->parts[0].damaged > survey->damaged ? survey->parts[0].damaged : survey->damaged;
        remove_part(survey, 0);
        survey->is_whole = false;
    }
    survey->parts[survey->count++] = (struct survey_part){.span = span, .lost = lost};
}

void dgraft_survey_end_span(struct survey *survey)
{
    end_span(survey, survey->last + 1);
}

/* No repair reaches back beyond a restart. */
static void note_restart(struct survey *survey)
{
    end_span(survey, 0);
    for (uint32_t i = 0; i < survey->count; i++) {
        survey->parts[i].lost = 0;
    }
}

void dgraft_survey_note_damage(struct survey *survey, uint64_t sequence)
{
    struct survey_part *part = survey->count > 0 ? &survey->parts[survey->count - 1] : NULL;
    *(part != NULL && part->lost != 0 ? &part->damaged : &survey->damaged) = sequence;
}

uint64_t dgraft_survey_damaged(const struct survey *survey)
{
    uint64_t newest = survey->damaged;
    for (uint32_t i = 0; i < survey->count; i++) {
        newest = survey->parts[i].damaged > newest ? survey->parts[i].damaged : newest;
    }
    return newest;
}

struct dgraft_history_spans dgraft_survey_earlier(const struct survey *survey)
{
    struct dgraft_history_spans earlier = {.count = 0};
    for (uint32_t i = 0; i < survey->count; i++) {
        if (is_useful(&survey->parts[i].span)) {
            earlier.items[earlier.count++] = survey->parts[i].span;
        }
    }
    return earlier;
}

static bool note_follows(struct survey *survey, uint64_t number)
{
    const bool is_missing = survey->number != 0 && number > survey->number;
    if (is_missing) {
        dgraft_survey_end_span(survey);
    }
    return is_missing;
}

/* A start may skip numbers between two segments. */
bool dgraft_survey_note_header(struct survey *survey, const struct dgraft_segment_header *header)
{
    const bool is_missing = note_follows(survey, header->follows);
    survey->number = header->first_batch - 1;
    return is_missing;
}

static struct dgraft_history_span *span_after(struct survey *survey, uint32_t at)
{
    return at + 1 < survey->count ? &survey->parts[at + 1].span : &survey->open;
}

/* A repair writes each entry once, in any order. */
static void note_repair(struct survey *survey, const struct dgraft_batch *batch)
{
    const dgraft_index batch_end = batch->first + batch->count;
    for (uint32_t i = 0; i < survey->count; i++) {
        struct survey_part *part = &survey->parts[i];
        const dgraft_index gap_end = span_after(survey, i)->first;
        const dgraft_index begin = batch->first > part->lost ? batch->first : part->lost;
        const dgraft_index end = gap_end != 0 && gap_end < batch_end ? gap_end : batch_end;
        part->present += begin < end ? end - begin : 0;
        part->precedes_repair = true;
    }
}

/* Joins two spans once a repair has left no entry missing between them. The lost batch may have been a repair itself. */
static void join_repaired(struct survey *survey)
{
    for (uint32_t i = survey->count; i-- > 0;) {
        const struct survey_part *part = &survey->parts[i];
        struct dgraft_history_span *next = span_after(survey, i);
        if (part->precedes_repair && part->lost != 0 && next->first != 0 && part->lost + part->present >= next->first) {
            next->first = part->span.first;
            next->first_wall_ns = part->span.first_wall_ns;
            next->last = next->last > part->span.last ? next->last : part->span.last;
            remove_part(survey, i);
        }
    }
}

/* A span's time ends with a batch that is committed, or a little earlier. */
static void note_time(struct survey *survey, const struct dgraft_batch *batch)
{
    if (survey->unsure != 0 && survey->unsure <= batch->keep && survey->unsure <= batch->commit) {
        survey->open.last_wall_ns = survey->unsure_wall_ns;
    }
    if (survey->unsure > batch->keep || survey->unsure <= batch->commit) {
        survey->unsure = batch->count > 0 ? batch->keep + batch->count : 0;
        survey->unsure_wall_ns = batch->wall_clock_ns;
    }
    if (batch->count > 0 && batch->keep + batch->count <= batch->commit) {
        survey->open.last_wall_ns = batch->wall_clock_ns;
    }
}

/* The batches that a format or a restore writes have no time. */
bool dgraft_survey_note_batch(struct survey *survey, const struct dgraft_batch *batch)
{
    struct dgraft_history_span *open = &survey->open;
    const bool is_missing = note_follows(survey, batch->number - 1);
    survey->number = batch->number;
    if (batch->mends) {
        note_repair(survey, batch);
        join_repaired(survey);
        return is_missing;
    }
    if (batch->restart) {
        note_restart(survey);
    }
    if (open->first == 0 && survey->count == 0) {
        survey->is_whole = batch->keep == 0 || batch->wall_clock_ns == 0;
    }
    if (open->first == 0 || batch->keep < open->first) {
        open->first = batch->keep + 1;
        open->first_wall_ns = open->last_wall_ns = batch->wall_clock_ns;
    }
    open->last = batch->commit > open->last ? batch->commit : open->last;
    note_time(survey, batch);
    survey->last = batch->keep + batch->count;
    join_repaired(survey);
    return is_missing;
}

static bool read_batch(struct dgraft_scan *scan, uint64_t offset, struct dgraft_batch *batch)
{
    const struct dgraft_place place = {scan->store, scan->sequence, offset};
    int error;
    const uint8_t *bytes = dgraft_window_view(&scan->window, offset, DGRAFT_BATCH_HEADER_BYTES, &error);
    return bytes != NULL && dgraft_batch_decode(bytes, &place, batch) == DGRAFT_ACCEPT &&
           dgraft_scan_fields(batch) == DGRAFT_ACCEPT && batch->length <= scan->window.file_bytes;
}

static bool is_intact(struct dgraft_scan *scan, uint64_t offset)
{
    struct dgraft_scanned scanned;
    return dgraft_scan_batch(scan, offset, &scanned, NULL) == 0 && scanned.look == DGRAFT_LOOK_GOOD;
}

/* Returns false if it is bad. The segment is then lost, unless it is only prepared. */
static bool read_header(struct survey *survey, struct dgraft_scan *scan, enum survey_depth depth)
{
    struct dgraft_segment_header header = {.refusal = DGRAFT_REFUSAL_SHORT};
    struct dgraft_batch batch;
    int error;
    const uint8_t *bytes = dgraft_window_view(&scan->window, 0, DGRAFT_BLOCK_BYTES, &error);
    if (bytes != NULL) {
        dgraft_segment_decode(bytes, DGRAFT_BLOCK_BYTES, &header);
    }
    if (header.refusal == DGRAFT_ACCEPT) {
        (void)dgraft_survey_note_header(survey, &header);
    } else if ((depth == SURVEY_CONTENTS && !dgraft_history_lacks(scan->window.disk, scan->sequence + 1)) ||
               read_batch(scan, DGRAFT_BLOCK_BYTES, &batch)) {
        dgraft_survey_end_span(survey);
    }
    return header.refusal == DGRAFT_ACCEPT;
}

void dgraft_survey_read(struct survey *survey, struct dgraft_disk *disk, uint64_t disk_id, uint64_t sequence,
                        enum survey_depth depth)
{
    struct dgraft_scan scan = {.store = disk_id, .sequence = sequence};
    struct dgraft_batch batch;
    if (sequence != survey->sequence + 1 && !dgraft_history_lacks(disk, sequence - 1)) {
        survey->number = 0; /* the segments between were skipped */
    }
    survey->sequence = sequence;
    const int file = dgraft_history_open(disk, sequence);
    const int64_t size = file < 0 ? 0 : dgraft_disk_size(disk, file);
    dgraft_window_init(&scan.window, disk, depth == SURVEY_CONTENTS ? READ_AHEAD_BYTES : DGRAFT_BLOCK_BYTES);
    dgraft_window_switch(&scan.window, file, size > 0 ? (uint64_t)size : 0);
    for (uint64_t offset = read_header(survey, &scan, depth) ? DGRAFT_BLOCK_BYTES : 0; offset != 0;) {
        if (read_batch(&scan, offset, &batch) && (depth == SURVEY_HEADERS || is_intact(&scan, offset))) {
            (void)dgraft_survey_note_batch(survey, &batch);
            offset += batch.length;
        } else if (depth == SURVEY_HEADERS || dgraft_scan_later(&scan, offset + 8, survey->number, &offset) != 0) {
            break;
        }
    }
    dgraft_window_free(&scan.window);
    dgraft_disk_close(disk, file);
}

static void add_stop(struct survey_stops *stops, uint64_t sequence, enum survey_depth depth)
{
    uint32_t at = 0;
    while (at < stops->count && stops->items[at].sequence < sequence) {
        at++;
    }
    if (at < stops->count && stops->items[at].sequence == sequence) {
        stops->items[at].depth = depth == SURVEY_CONTENTS ? depth : stops->items[at].depth;
    } else if (sequence >= stops->oldest) {
        memmove(stops->items + at + 1, stops->items + at, (stops->count++ - at) * sizeof *stops->items);
        stops->items[at] = (struct survey_stop){sequence, depth};
    }
    if (stops->count == LOG_BREAKS_MAX) {
        memmove(stops->items, stops->items + 1, --stops->count * sizeof *stops->items);
        stops->oldest = stops->items[0].sequence;
    }
}

/* The break may be a segment's first batch. */
void dgraft_survey_add_break(struct survey_stops *stops, uint64_t sequence)
{
    add_stop(stops, sequence - 1, SURVEY_HEADERS);
    add_stop(stops, sequence, SURVEY_CONTENTS);
}

/* Only the next segment shows whether the last batches are missing. */
void dgraft_survey_add_mark(struct survey_stops *stops, uint64_t sequence)
{
    dgraft_survey_add_break(stops, sequence);
    add_stop(stops, sequence + 1, SURVEY_HEADERS);
}

static int stop_at_mark(void *stops, const char *name)
{
    const uint64_t sequence = dgraft_gap_sequence(name);
    if (sequence != 0) {
        dgraft_survey_add_mark(stops, sequence);
    }
    return 0;
}

int64_t dgraft_survey_list(struct dgraft_disk *disk, uint64_t *oldest, uint64_t end, struct survey_stops *stops)
{
    struct dgraft_disk folder;
    char path[DGRAFT_DISK_PATH_BYTES];
    uint64_t *sequences = NULL;
    size_t listed = 0;
    int64_t count = 0;
    uint64_t later = end;
    dgraft_history_folder(disk, path, &folder);
    *stops = (struct survey_stops){.count = 0};
    int result = dgraft_disk_list(&folder, stop_at_mark, stops);
    result = result != 0 ? result : dgraft_recover_list(&folder, &sequences, &listed);
    if (result != 0 && result != -ENOENT) {
        return result;
    }
    for (size_t i = listed; result == 0 && i-- > 0 && sequences[i] >= *oldest;) {
        if (sequences[i] < later - 1) {
            add_stop(stops, sequences[i], SURVEY_HEADERS);
            add_stop(stops, later, SURVEY_HEADERS);
        }
        count += sequences[i] < later;
        later = sequences[i] < later ? sequences[i] : later;
    }
    free(sequences);
    *oldest = later;
    return count;
}

static enum survey_depth depth_at(const struct survey_stops *stops, uint64_t sequence)
{
    for (uint32_t i = 0; i < stops->count; i++) {
        if (stops->items[i].sequence == sequence) {
            return stops->items[i].depth;
        }
    }
    return SURVEY_HEADERS;
}

/* Reads a segment. If it has no committed batch, as after a crash, it steps back to the last one that has. */
static void skip_to(struct survey *survey, struct dgraft_disk *disk, uint64_t disk_id, uint64_t sequence,
                    enum survey_depth depth)
{
    const struct survey before = *survey;
    dgraft_survey_read(survey, disk, disk_id, sequence, depth);
    while (before.sequence != 0 && survey->open.last_wall_ns == before.open.last_wall_ns &&
           --sequence > before.sequence && !dgraft_history_lacks(disk, sequence)) {
        *survey = before;
        dgraft_survey_read(survey, disk, disk_id, sequence, SURVEY_HEADERS);
    }
}

bool dgraft_survey_step(struct survey *survey, struct dgraft_disk *disk, uint64_t disk_id, uint64_t oldest,
                        const struct survey_stops *stops)
{
    uint64_t next = oldest > stops->oldest ? oldest : stops->oldest;
    for (uint32_t i = 0; i < stops->count && next <= survey->sequence; i++) {
        next = stops->items[i].sequence;
    }
    if (survey->sequence != 0 && survey->open.first == 0 && !dgraft_history_lacks(disk, survey->sequence + 1)) {
        next = survey->sequence + 1; /* that one had no batch */
    }
    if (next <= survey->sequence) {
        return false;
    }
    skip_to(survey, disk, disk_id, next, depth_at(stops, next));
    return true;
}

uint64_t dgraft_survey_missing_ns(const struct survey *survey, uint64_t keep_ns, uint64_t wall_ns)
{
    uint64_t from_ns = wall_ns > keep_ns ? wall_ns - keep_ns : 0;
    uint64_t missing_ns = 0;
    for (uint32_t i = 0; i <= survey->count; i++) {
        const struct dgraft_history_span *span = i < survey->count ? &survey->parts[i].span : &survey->open;
        const uint64_t begin_ns = span->first_wall_ns < wall_ns ? span->first_wall_ns : wall_ns;
        missing_ns += begin_ns > from_ns && !(i == 0 && survey->is_whole) ? begin_ns - from_ns : 0;
        from_ns = span->last_wall_ns > from_ns ? span->last_wall_ns : from_ns;
    }
    return missing_ns;
}
