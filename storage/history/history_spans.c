/* Keeps a log's readable entries as a list of ranges (history_spans.h). */
#include "history_spans.h"

#include "min_max.h"

#include <string.h>

static void remove_part(struct survey *survey, uint32_t at)
{
    memmove(survey->parts + at, survey->parts + at + 1, (--survey->count - at) * sizeof *survey->parts);
}

/* `part` does not begin after `next`. */
static void merge_parts(struct survey_part *part, const struct survey_part *next)
{
    if (part->is_patch) {
        part->span.first_wall_ns = next->span.first_wall_ns;
        part->damaged = part->span.first > 1 ? next->damaged : 0;
    }
    part->span.last = dgraft_max(part->span.last, next->span.last);
    part->span.last_wall_ns = dgraft_max(part->span.last_wall_ns, next->span.last_wall_ns);
    part->end = dgraft_max(part->end, next->end);
    part->is_patch = part->is_patch && next->is_patch;
}

static void add_part(struct survey *survey, const struct survey_part *part)
{
    struct survey_part *parts = survey->parts;
    if (survey->count == SURVEY_PARTS_MAX) {
        remove_part(survey, 0);
        survey->is_whole = false;
    }

    uint32_t at = survey->count;
    while (at > 0 && !parts[at - 1].is_sealed && parts[at - 1].span.first > part->span.first) {
        at--;
    }

    memmove(parts + at + 1, parts + at, (survey->count++ - at) * sizeof *parts);
    parts[at] = *part;
    for (at = 0; at + 1 < survey->count;) {
        if (!parts[at].is_sealed && parts[at].end + 1 >= parts[at + 1].span.first) {
            merge_parts(&parts[at], &parts[at + 1]);
            remove_part(survey, at + 1);
        } else {
            at++;
        }
    }
}

static void add_patch(struct survey *survey, dgraft_index first, dgraft_index last)
{
    add_part(survey,
             &(struct survey_part){.span = {.first = first, .last = survey->commit}, .end = last, .is_patch = true});
}

/* Removes the entries after `keep`. */
static void truncate_parts(struct survey *survey, dgraft_index keep)
{
    while (survey->count > 0 && !survey->parts[survey->count - 1].is_sealed) {
        struct survey_part *part = &survey->parts[survey->count - 1];
        if (part->span.first <= keep + 1) {
            part->end = dgraft_min(part->end, keep);
            return;
        }
        survey->damaged = dgraft_max(survey->damaged, part->damaged);
        survey->is_open = false;
        survey->count--;
    }
}

static void seal_parts(struct survey *survey)
{
    for (uint32_t i = 0; i < survey->count; i++) {
        survey->parts[i].is_sealed = true;
    }
    survey->is_open = false;
}

/* The batches that a format or a restore writes have no time. */
static void open_part(struct survey *survey, dgraft_index keep, uint64_t wall_ns)
{
    if (survey->count == 0) {
        survey->is_whole = keep == 0 || wall_ns == 0;
    }
    add_part(survey, &(struct survey_part){.span = {.first = keep + 1, .first_wall_ns = wall_ns},
                                           .end = keep,
                                           .damaged = keep > 0 ? survey->damaged : 0});
    survey->is_open = true;
    survey->damaged = survey->unsure = 0;
}

void dgraft_survey_restart(struct survey *survey, dgraft_index first)
{
    seal_parts(survey);
    open_part(survey, first - 1, 0);
}

/* Applies what a header says about the log before its entries, and returns the part that they continue. Lost batches may
 * have replaced the entries that were not committed, unless the log still ends in the same term. */
static struct survey_part *begin_batch(struct survey *survey, const struct dgraft_batch *batch)
{
    if (batch->restart) {
        seal_parts(survey);
    } else if (survey->lacks_headers) {
        truncate_parts(survey, batch->floor.term == survey->last_term ? batch->floor.index : survey->commit);
        survey->is_open = false;
    }

    survey->lacks_headers = false;
    truncate_parts(survey, batch->keep);
    if (!survey->is_open) {
        open_part(survey, batch->keep, batch->wall_clock_ns);
    }

    struct survey_part *part = &survey->parts[survey->count - 1];
    survey->commit = dgraft_max(survey->commit, batch->commit);
    survey->last_term = batch->floor.index == batch->keep ? batch->floor.term : 0;
    part->span.last = survey->commit;
    part->end = batch->keep;
    survey->last = batch->keep + (batch->mends ? 0 : batch->count);
    return part;
}

/* Called when a header shows that the batches up to `number` were synced. A broken one that is not among them was torn, or
 * was written again. Any that are lost were in segment `sequence`. */
static void note_synced(struct survey *survey, uint64_t number, uint64_t sequence)
{
    const struct dgraft_batch *broken = &survey->broken;
    if (broken->number != 0 && (broken->number > number || broken->restart || broken->keep < survey->last)) {
        survey->intact_count = 0;
    }
    if (broken->number != 0 && broken->number <= number) {
        (void)begin_batch(survey, broken);
        survey->is_open = false;
        survey->damaged = survey->broken_in;
        survey->number = broken->number;
    }

    survey->broken.number = 0;
    if (survey->number != 0 && survey->number < number) {
        survey->lacks_headers = true;
        survey->damaged = sequence;
    }
    survey->number = number;
}

/* A start may skip numbers between two segments. */
static void apply_header(struct survey *survey)
{
    if (survey->header.first_batch != 0) {
        note_synced(survey, survey->header.follows, survey->header.lost_in);
        survey->number = survey->header.first_batch - 1;
        survey->header.first_batch = 0;
    }
}

/* A header counts only once its segment has had a batch. After a crash before that, the next one replaces it. */
void dgraft_survey_note_header(struct survey *survey, const struct dgraft_segment_header *header)
{
    if (header->follows >= survey->header.first_batch) {
        apply_header(survey);
        survey->header.lost_in = survey->sequence - 1;
    }
    survey->header.follows = header->follows;
    survey->header.first_batch = header->first_batch;
    survey->newest = survey->sequence;
}

/* Recovery uses a broken batch's intact entries only if the next header confirms them, and no truncation touches them. */
static void note_predecessors(struct survey *survey, const struct dgraft_batch *batch)
{
    apply_header(survey);
    note_synced(survey, batch->number - 1, survey->sequence);
    for (uint32_t i = 0; i < survey->intact_count && !survey->lacks_headers && !batch->restart; i++) {
        if (survey->intact[i].last <= survey->commit) {
            add_patch(survey, survey->intact[i].first, survey->intact[i].last);
        }
    }
    survey->intact_count = 0;
}

void dgraft_survey_note_broken(struct survey *survey, const struct dgraft_batch *batch)
{
    note_predecessors(survey, batch);
    survey->broken = *batch;
    survey->broken_in = survey->sequence;
}

void dgraft_survey_note_intact(struct survey *survey, dgraft_index first, dgraft_index last)
{
    if (survey->intact_count < sizeof survey->intact / sizeof *survey->intact) {
        survey->intact[survey->intact_count++] = (struct dgraft_inspect_stretch){first, last};
    }
}

/* A span's time ends with a batch that is committed, or a little earlier. */
static void note_time(struct survey *survey, struct dgraft_history_span *span, const struct dgraft_batch *batch)
{
    if (survey->unsure != 0 && survey->unsure <= batch->keep && survey->unsure <= batch->commit) {
        span->last_wall_ns = survey->unsure_wall_ns;
    }
    if (survey->unsure > batch->keep || survey->unsure <= batch->commit) {
        survey->unsure = batch->count > 0 ? batch->keep + batch->count : 0;
        survey->unsure_wall_ns = batch->wall_clock_ns;
    }
    if (batch->count > 0 && batch->keep + batch->count <= batch->commit) {
        span->last_wall_ns = batch->wall_clock_ns;
    }
}

void dgraft_survey_note_batch(struct survey *survey, const struct dgraft_batch *batch, dgraft_term last_term)
{
    note_predecessors(survey, batch);
    survey->number = batch->number;
    struct survey_part *part = begin_batch(survey, batch);
    if (batch->mends) {
        add_patch(survey, batch->first, batch->first + batch->count - 1);
        return;
    }

    /* A start gives its own batch the time from before the gap, and entries may be older than the restart before them. */
    if (part->end < part->span.first && (part->damaged != 0 || batch->wall_clock_ns < part->span.first_wall_ns)) {
        part->span.first_wall_ns = batch->wall_clock_ns;
    }

    part->end = survey->last;
    if (batch->count > 0) {
        survey->last_term = last_term;
    }
    note_time(survey, &part->span, batch);
}

/* Entry 1 is only the first list of members. */
struct dgraft_history_spans dgraft_survey_earlier(const struct survey *survey)
{
    struct dgraft_history_spans earlier = {.count = 0};
    for (uint32_t i = 0; i + 1 < survey->count; i++) {
        struct dgraft_history_span span = survey->parts[i].span;
        span.last = dgraft_min(span.last, survey->parts[i].end);
        span.last_wall_ns = dgraft_max(span.last_wall_ns, span.first_wall_ns);
        if (survey->parts[i].is_patch || span.last < span.first || span.last == 1) {
            continue;
        }
        if (earlier.count == DGRAFT_HISTORY_SPANS_MAX) {
            memmove(earlier.items, earlier.items + 1, --earlier.count * sizeof span);
        }
        earlier.items[earlier.count++] = span;
    }
    return earlier;
}

uint64_t dgraft_survey_damaged(const struct survey *survey, uint64_t end)
{
    uint64_t newest = 0;
    for (uint32_t i = 0; i < survey->count; i++) {
        if (survey->parts[i].damaged < end) {
            newest = dgraft_max(newest, survey->parts[i].damaged);
        }
    }
    return newest;
}

uint64_t dgraft_survey_missing_ns(const struct survey *survey, uint64_t keep_ns, uint64_t wall_ns)
{
    const struct dgraft_history_spans earlier = dgraft_survey_earlier(survey);
    uint64_t from_ns = dgraft_sub_or_zero(wall_ns, keep_ns);
    uint64_t missing_ns = 0;

    for (uint32_t i = 0; i <= earlier.count; i++) {
        const struct dgraft_history_span span =
            i < earlier.count ? earlier.items[i] : dgraft_survey_newest(survey).span;
        const bool is_beginning = span.first == 1 || (survey->is_whole && span.first == survey->parts[0].span.first);
        const uint64_t begin_ns = dgraft_min(span.first_wall_ns, wall_ns);
        missing_ns += begin_ns > from_ns && !is_beginning ? begin_ns - from_ns : 0;
        from_ns = dgraft_max(span.last_wall_ns, from_ns);
    }
    return missing_ns;
}
