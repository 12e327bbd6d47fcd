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

/* Entry 1 is only the first list of members. */
void dgraft_survey_end_span(struct survey *survey)
{
    struct dgraft_history_spans *earlier = &survey->earlier;
    struct dgraft_history_span span = survey->open;
    span.last = span.last < survey->last ? span.last : survey->last;
    survey->open = (struct dgraft_history_span){.first = 0};
    survey->lost = 0;
    if (span.first == 0 || span.last < span.first || span.last == 1) {
        survey->is_whole = survey->is_whole && earlier->count > 0;
        return;
    }
    if (earlier->count == DGRAFT_HISTORY_SPANS_MAX) {
        memmove(earlier->items, earlier->items + 1, --earlier->count * sizeof span);
        survey->is_whole = false;
    }
    earlier->items[earlier->count++] = span;
    survey->lost = survey->last + 1;
}

bool dgraft_survey_note_follows(struct survey *survey, uint64_t number)
{
    const bool is_missing = survey->number != 0 && number > survey->number;
    if (is_missing) {
        dgraft_survey_end_span(survey);
    }
    survey->number = number;
    return is_missing;
}

/* Joins the last two spans once the entries between them have been written again. */
static void note_repair(struct survey *survey, const struct dgraft_batch *batch)
{
    if (survey->lost == 0 || survey->lost - batch->first >= batch->count) {
        return;
    }
    survey->lost = batch->first + batch->count;
    if (survey->lost >= survey->open.first) {
        const struct dgraft_history_span *before = &survey->earlier.items[--survey->earlier.count];
        survey->open.first = before->first;
        survey->open.first_wall_ns = before->first_wall_ns;
        survey->lost = 0;
    }
}

/* The batches that a format or a restore writes have no time. */
bool dgraft_survey_note_batch(struct survey *survey, const struct dgraft_batch *batch)
{
    struct dgraft_history_span *open = &survey->open;
    const bool is_missing = dgraft_survey_note_follows(survey, batch->number - 1);
    survey->number = batch->number;
    if (batch->mends) {
        note_repair(survey, batch);
        return is_missing;
    }
    if (batch->restart) {
        dgraft_survey_end_span(survey);
        survey->lost = 0;
    }
    if (open->first == 0 && survey->earlier.count == 0) {
        survey->is_whole = batch->keep == 0 || batch->wall_clock_ns == 0;
    }
    if (open->first == 0 || batch->keep < open->first) {
        open->first = batch->keep + 1;
        open->first_wall_ns = batch->wall_clock_ns;
    }
    open->last = batch->commit > open->last ? batch->commit : open->last;
    open->last_wall_ns = batch->count > 0 ? batch->wall_clock_ns : open->last_wall_ns;
    survey->last = batch->keep + batch->count;
    return is_missing;
}

bool dgraft_survey_read(struct survey *survey, struct dgraft_disk *disk, uint64_t disk_id, uint64_t sequence)
{
    struct dgraft_place place = {disk_id, sequence, DGRAFT_BLOCK_BYTES};
    struct dgraft_window window;
    struct dgraft_batch batch;
    const uint8_t *bytes;
    int error;
    bool restarts = false;
    if (sequence != survey->sequence + 1 && !dgraft_history_lacks(disk, sequence - 1)) {
        survey->number = 0; /* the segments between were skipped */
    }
    survey->sequence = sequence;
    const int file = dgraft_history_open(disk, sequence);
    const int64_t size = file < 0 ? 0 : dgraft_disk_size(disk, file);
    dgraft_window_init(&window, disk, DGRAFT_BLOCK_BYTES);
    dgraft_window_switch(&window, file, size > 0 ? (uint64_t)size : 0);
    while ((bytes = dgraft_window_view(&window, place.offset, DGRAFT_BATCH_HEADER_BYTES, &error)) != NULL &&
           dgraft_batch_decode(bytes, &place, &batch) == DGRAFT_ACCEPT && dgraft_scan_fields(&batch) == DGRAFT_ACCEPT &&
           batch.length <= window.file_bytes) {
        (void)dgraft_survey_note_batch(survey, &batch);
        restarts = restarts || batch.restart;
        place.offset += batch.length;
    }
    dgraft_window_free(&window);
    dgraft_disk_close(disk, file);
    return restarts;
}

void dgraft_survey_add_stop(struct survey_stops *stops, uint64_t sequence)
{
    uint32_t at = 0;
    while (at < stops->count && stops->items[at] < sequence) {
        at++;
    }
    if (sequence <= stops->oldest || (at < stops->count && stops->items[at] == sequence)) {
        return;
    }
    memmove(stops->items + at + 1, stops->items + at, (stops->count++ - at) * sizeof sequence);
    stops->items[at] = sequence;
    if (stops->count == SURVEY_STOPS_MAX) {
        stops->oldest = stops->items[0];
        memmove(stops->items, stops->items + 1, --stops->count * sizeof sequence);
    }
}

/* The restart may be a segment's first batch. */
static int stop_at_mark(void *stops, const char *name)
{
    const uint64_t sequence = dgraft_gap_sequence(name);
    if (sequence != 0) {
        dgraft_survey_add_stop(stops, sequence - 1);
        dgraft_survey_add_stop(stops, sequence);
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
            dgraft_survey_add_stop(stops, sequences[i]);
            dgraft_survey_add_stop(stops, later);
        }
        count += sequences[i] < later;
        later = sequences[i] < later ? sequences[i] : later;
    }
    free(sequences);
    *oldest = later;
    return count;
}

bool dgraft_survey_step(struct survey *survey, struct dgraft_disk *disk, uint64_t disk_id, uint64_t oldest,
                        const struct survey_stops *stops)
{
    uint64_t next = oldest > stops->oldest ? oldest : stops->oldest;
    for (uint32_t i = 0; i < stops->count && next <= survey->sequence; i++) {
        next = stops->items[i];
    }
    if (survey->sequence != 0 && survey->open.first == 0 && !dgraft_history_lacks(disk, survey->sequence + 1)) {
        next = survey->sequence + 1; /* that one had no batch */
    }
    if (next <= survey->sequence) {
        return false;
    }
    (void)dgraft_survey_read(survey, disk, disk_id, next);
    return true;
}

uint64_t dgraft_survey_missing_ns(const struct survey *survey, uint64_t keep_ns, uint64_t wall_ns)
{
    uint64_t from_ns = wall_ns > keep_ns ? wall_ns - keep_ns : 0;
    uint64_t missing_ns = 0;
    for (uint32_t i = 0; i <= survey->earlier.count; i++) {
        const struct dgraft_history_span *span = i < survey->earlier.count ? &survey->earlier.items[i] : &survey->open;
        const uint64_t begin_ns = span->first_wall_ns < wall_ns ? span->first_wall_ns : wall_ns;
        missing_ns += begin_ns > from_ns && !(i == 0 && survey->is_whole) ? begin_ns - from_ns : 0;
        from_ns = span->last_wall_ns > from_ns ? span->last_wall_ns : from_ns;
    }
    return missing_ns;
}
