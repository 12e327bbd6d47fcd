/* Finds runs of ordinary batches (batch_run.h). */
#include "batch_run.h"

#include "disk_format.h"

/* Returns whether a header says nothing but that entries were appended after `last`, the end of the batch before it. */
static bool only_appends(const struct dgraft_batch *batch, const struct dgraft_batch *before, dgraft_index last)
{
    return batch->number == before->number + 1 && batch->previous == before->checksum && !batch->restart &&
           !batch->mends && batch->count > 0 && batch->keep == last && batch->floor.index <= last &&
           batch->saves == before->saves && batch->term == before->term;
}

/* Reads the batch after `before`, whose last entry is *last. If it is ordinary and in the window, sets *last to its own
 * last entry, and returns true. */
static bool read_ordinary(const struct dgraft_scan *scan, const struct dgraft_batch *before,
                          struct dgraft_position *last, struct dgraft_batch *batch)
{
    const struct dgraft_window *window = &scan->window;
    const struct dgraft_place place = {scan->store, scan->sequence, before->offset + before->length};
    const uint64_t at = place.offset - window->begin; /* wraps around to a large number before the window */
    if (at > window->size || window->size - at < DGRAFT_BATCH_HEADER_BYTES ||
        dgraft_batch_decode(window->bytes + at, &place, batch) != DGRAFT_ACCEPT ||
        dgraft_scan_fields(batch) != DGRAFT_ACCEPT || !only_appends(batch, before, last->index) ||
        batch->length > window->size - at) {
        return false;
    }
    const uint8_t *records = window->bytes + at + DGRAFT_BATCH_HEADER_BYTES;
    const size_t size = (size_t)batch->length - DGRAFT_BATCH_HEADER_BYTES;
    const dgraft_term term = last->term;
    size_t passed = 0;
    return dgraft_crc32c(0, records, size) == batch->records_checksum &&
           dgraft_record_pass_covered(records, size, batch->count, last, &passed) == batch->count && passed == size &&
           last->term == term;
}

bool dgraft_scan_run(const struct dgraft_scan *scan, const struct dgraft_plan *before, uint64_t end, uint64_t limit,
                     struct dgraft_batch_run *out)
{
    struct dgraft_batch batches[3]; /* in turns: the newest of the run, the one after it, and the one being read */
    const struct dgraft_batch *newest = &before->batch;
    struct dgraft_batch *next = &batches[0];
    struct dgraft_position last = before->last;
    out->bytes = 0;
    out->commit = 0;
    /* The last batch that is read here is read again by the caller, which pays only if batches are small. */
    if (scan->records != DGRAFT_RECORDS_COVERED || newest->length > (end - newest->offset) / 8 ||
        !read_ordinary(scan, newest, &last, next)) {
        return false;
    }
    for (unsigned place = 1; next->offset < end && next->number < limit; place = place == 2 ? 0 : place + 1) {
        if (!read_ordinary(scan, next, &last, &batches[place])) {
            break;
        }
        out->bytes += next->length;
        out->commit = next->commit > out->commit ? next->commit : out->commit;
        newest = next;
        next = &batches[place];
    }
    out->newest = *newest;
    return out->bytes > 0;
}
