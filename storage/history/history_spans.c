/* Keeps a log's readable entries as a list of ranges (history_spans.h). */
#include "history_spans.h"

#include "wire/posix/min_max.h"

#include <string.h>

static void remove_part(struct span_scan *span_scan, uint32_t at)
{
    memmove(span_scan->parts + at, span_scan->parts + at + 1, (--span_scan->count - at) * sizeof *span_scan->parts);
}

/* `part` does not begin after `next`. */
static void merge_parts(struct span_scan_part *part, const struct span_scan_part *next)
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

static void add_part(struct span_scan *span_scan, const struct span_scan_part *part)
{
    struct span_scan_part *parts = span_scan->parts;
    if (span_scan->count == SPAN_SCAN_PARTS_MAX) {
        remove_part(span_scan, 0);
        span_scan->is_whole = false;
    }

    uint32_t at = span_scan->count;
    while (at > 0 && !parts[at - 1].is_sealed && parts[at - 1].span.first > part->span.first) {
        at--;
    }

    memmove(parts + at + 1, parts + at, (span_scan->count++ - at) * sizeof *parts);
    parts[at] = *part;
    for (at = 0; at + 1 < span_scan->count;) {
        if (!parts[at].is_sealed && parts[at].end + 1 >= parts[at + 1].span.first) {
            merge_parts(&parts[at], &parts[at + 1]);
            remove_part(span_scan, at + 1);
        } else {
            at++;
        }
    }
}

static void add_patch(struct span_scan *span_scan, dgraft_index first, dgraft_index last)
{
    add_part(span_scan, &(struct span_scan_part){
                            .span = {.first = first, .last = span_scan->commit}, .end = last, .is_patch = true});
}

/* Removes the entries after `keep`. */
static void truncate_parts(struct span_scan *span_scan, dgraft_index keep)
{
    while (span_scan->count > 0 && !span_scan->parts[span_scan->count - 1].is_sealed) {
        struct span_scan_part *part = &span_scan->parts[span_scan->count - 1];
        if (part->span.first <= keep + 1) {
            part->end = dgraft_min(part->end, keep);
            return;
        }
        span_scan->damaged = dgraft_max(span_scan->damaged, part->damaged);
        span_scan->is_open = false;
        span_scan->count--;
    }
}

static void seal_parts(struct span_scan *span_scan)
{
    for (uint32_t i = 0; i < span_scan->count; i++) {
        span_scan->parts[i].is_sealed = true;
    }
    span_scan->is_open = false;
}

/* The batches that a format or a restore writes have no time. */
static void open_part(struct span_scan *span_scan, dgraft_index keep, uint64_t wall_ns)
{
    if (span_scan->count == 0) {
        span_scan->is_whole = keep == 0 || wall_ns == 0;
    }
    add_part(span_scan, &(struct span_scan_part){.span = {.first = keep + 1, .first_wall_ns = wall_ns},
                                                 .end = keep,
                                                 .damaged = keep > 0 ? span_scan->damaged : 0});
    span_scan->is_open = true;
    span_scan->damaged = span_scan->unsure = 0;
}

void dgraft_span_scan_restart(struct span_scan *span_scan, dgraft_index first)
{
    seal_parts(span_scan);
    open_part(span_scan, first - 1, 0);
}

/* Applies what a header says about the log before its entries, and returns the part that they continue. Lost batches may
 * have replaced the entries that were not committed, unless the log still ends in the same term. */
static struct span_scan_part *begin_batch(struct span_scan *span_scan, const struct dgraft_batch *batch)
{
    if (batch->restart) {
        seal_parts(span_scan);
    } else if (span_scan->lacks_headers) {
        truncate_parts(span_scan, batch->floor.term == span_scan->last_term ? batch->floor.index : span_scan->commit);
        span_scan->is_open = false;
    }

    span_scan->lacks_headers = false;
    truncate_parts(span_scan, batch->keep);
    if (!span_scan->is_open) {
        open_part(span_scan, batch->keep, batch->wall_clock_ns);
    }

    struct span_scan_part *part = &span_scan->parts[span_scan->count - 1];
    span_scan->commit = dgraft_max(span_scan->commit, batch->commit);
    span_scan->last_term = batch->floor.index == batch->keep ? batch->floor.term : 0;
    part->span.last = span_scan->commit;
    part->end = batch->keep;
    span_scan->last = batch->keep + (batch->mends ? 0 : batch->count);
    return part;
}

/* Called when a header shows that the batches up to `number` were synced. A broken one that is not among them was torn, or
 * was written again. Any that are lost were in segment `sequence`. */
static void note_synced(struct span_scan *span_scan, uint64_t number, uint64_t sequence)
{
    const struct dgraft_batch *broken = &span_scan->broken;
    if (broken->number != 0 && (broken->number > number || broken->restart || broken->keep < span_scan->last)) {
        span_scan->intact_count = 0;
    }
    if (broken->number != 0 && broken->number <= number) {
        (void)begin_batch(span_scan, broken);
        span_scan->is_open = false;
        span_scan->damaged = span_scan->broken_in;
        span_scan->number = broken->number;
    }

    span_scan->broken.number = 0;
    if (span_scan->number != 0 && span_scan->number < number) {
        span_scan->lacks_headers = true;
        span_scan->damaged = sequence;
    }
    span_scan->number = number;
}

/* A start may skip numbers between two segments. */
static void apply_header(struct span_scan *span_scan)
{
    if (span_scan->header.first_batch != 0) {
        note_synced(span_scan, span_scan->header.follows, span_scan->header.lost_in);
        span_scan->number = span_scan->header.first_batch - 1;
        span_scan->header.first_batch = 0;
    }
}

/* A header counts only once its segment has had a batch. After a crash before that, the next one replaces it. */
void dgraft_span_scan_note_header(struct span_scan *span_scan, const struct dgraft_segment_header *header)
{
    if (header->follows >= span_scan->header.first_batch) {
        apply_header(span_scan);
        span_scan->header.lost_in = span_scan->sequence - 1;
    }
    span_scan->header.follows = header->follows;
    span_scan->header.first_batch = header->first_batch;
    span_scan->newest = span_scan->sequence;
}

/* Recovery uses a broken batch's intact entries only if the next header confirms them, and no truncation touches them. */
static void note_predecessors(struct span_scan *span_scan, const struct dgraft_batch *batch)
{
    apply_header(span_scan);
    note_synced(span_scan, batch->number - 1, span_scan->sequence);
    for (uint32_t i = 0; i < span_scan->intact_count && !span_scan->lacks_headers && !batch->restart; i++) {
        if (span_scan->intact[i].last <= span_scan->commit) {
            add_patch(span_scan, span_scan->intact[i].first, span_scan->intact[i].last);
        }
    }
    span_scan->intact_count = 0;
}

void dgraft_span_scan_note_broken(struct span_scan *span_scan, const struct dgraft_batch *batch)
{
    note_predecessors(span_scan, batch);
    span_scan->broken = *batch;
    span_scan->broken_in = span_scan->sequence;
}

void dgraft_span_scan_note_intact(struct span_scan *span_scan, dgraft_index first, dgraft_index last)
{
    if (span_scan->intact_count < sizeof span_scan->intact / sizeof *span_scan->intact) {
        span_scan->intact[span_scan->intact_count++] = (struct dgraft_inspect_stretch){first, last};
    }
}

/* A span's time ends with a batch that is committed, or a little earlier. */
static void note_time(struct span_scan *span_scan, struct dgraft_history_span *span, const struct dgraft_batch *batch)
{
    if (span_scan->unsure != 0 && span_scan->unsure <= batch->keep && span_scan->unsure <= batch->commit) {
        span->last_wall_ns = span_scan->unsure_wall_ns;
    }
    if (span_scan->unsure > batch->keep || span_scan->unsure <= batch->commit) {
        span_scan->unsure = batch->count > 0 ? batch->keep + batch->count : 0;
        span_scan->unsure_wall_ns = batch->wall_clock_ns;
    }
    if (batch->count > 0 && batch->keep + batch->count <= batch->commit) {
        span->last_wall_ns = batch->wall_clock_ns;
    }
}

void dgraft_span_scan_note_batch(struct span_scan *span_scan, const struct dgraft_batch *batch, dgraft_term last_term)
{
    note_predecessors(span_scan, batch);
    span_scan->number = batch->number;
    struct span_scan_part *part = begin_batch(span_scan, batch);
    if (batch->mends) {
        add_patch(span_scan, batch->first, batch->first + batch->count - 1);
        return;
    }

    /* A start gives its own batch the time from before the gap, and entries may be older than the restart before them. */
    if (part->end < part->span.first && (part->damaged != 0 || batch->wall_clock_ns < part->span.first_wall_ns)) {
        part->span.first_wall_ns = batch->wall_clock_ns;
    }

    part->end = span_scan->last;
    if (batch->count > 0) {
        span_scan->last_term = last_term;
    }
    note_time(span_scan, &part->span, batch);
}

/* Entry 1 is only the first list of members. */
struct dgraft_history_spans dgraft_span_scan_earlier(const struct span_scan *span_scan)
{
    struct dgraft_history_spans earlier = {.count = 0};
    for (uint32_t i = 0; i + 1 < span_scan->count; i++) {
        struct dgraft_history_span span = span_scan->parts[i].span;
        span.last = dgraft_min(span.last, span_scan->parts[i].end);
        span.last_wall_ns = dgraft_max(span.last_wall_ns, span.first_wall_ns);
        if (span_scan->parts[i].is_patch || span.last < span.first || span.last == 1) {
            continue;
        }
        if (earlier.count == DGRAFT_HISTORY_SPANS_MAX) {
            memmove(earlier.items, earlier.items + 1, --earlier.count * sizeof span);
        }
        earlier.items[earlier.count++] = span;
    }
    return earlier;
}

uint64_t dgraft_span_scan_damaged(const struct span_scan *span_scan, uint64_t end)
{
    uint64_t newest = 0;
    for (uint32_t i = 0; i < span_scan->count; i++) {
        if (span_scan->parts[i].damaged < end) {
            newest = dgraft_max(newest, span_scan->parts[i].damaged);
        }
    }
    return newest;
}

uint64_t dgraft_span_scan_missing_ns(const struct span_scan *span_scan, uint64_t keep_ns, uint64_t wall_ns)
{
    const struct dgraft_history_spans earlier = dgraft_span_scan_earlier(span_scan);
    uint64_t from_ns = dgraft_sub_or_zero(wall_ns, keep_ns);
    uint64_t missing_ns = 0;

    for (uint32_t i = 0; i <= earlier.count; i++) {
        const struct dgraft_history_span span =
            i < earlier.count ? earlier.items[i] : dgraft_span_scan_newest(span_scan).span;
        const bool is_beginning =
            span.first == 1 || (span_scan->is_whole && span.first == span_scan->parts[0].span.first);
        const uint64_t begin_ns = dgraft_min(span.first_wall_ns, wall_ns);
        missing_ns += begin_ns > from_ns && !is_beginning ? begin_ns - from_ns : 0;
        from_ns = dgraft_max(span.last_wall_ns, from_ns);
    }
    return missing_ns;
}
