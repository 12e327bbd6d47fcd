/* Finds runs of ordinary batches (batch_run.h). It compares the fields of their headers in place, and decodes only the
 * newest one. */
#include "batch_run.h"

#include "batch_sums.h"
#include "disk_format.h"
#include "wire/posix/min_max.h"
#include "wire/record/crc32c_short.h"

#include <endian.h>
#include <string.h>

#define XXH_INLINE_ALL /* for a short batch, a call would cost as much as its hash */
#include <xxhash.h>

enum { SHORT_BYTES = 240 }; /* up to this size, XXH3 uses no vectors */

/* What the next ordinary batch must continue. */
struct expected {
    uint64_t offset;
    uint64_t number;
    uint32_t previous;
    struct dgraft_position last;
};

/* Returns whether a header says nothing but that entries were appended, with the same save and term as `first`. */
static inline bool only_appends(const uint8_t *header, const struct expected *next, const struct dgraft_batch *first)
{
    const dgraft_index keep = next->last.index;
    const uint32_t count = dgraft_get_u32(header + BATCH_AT_COUNT);
    return dgraft_get_u32(header) == DGRAFT_BATCH_MAGIC && dgraft_get_u64(header + BATCH_AT_NUMBER) == next->number &&
           next->number <= INT64_MAX && dgraft_get_u32(header + BATCH_AT_PREVIOUS) == next->previous &&
           dgraft_get_u64(header + BATCH_AT_KEEP) == keep && dgraft_get_u64(header + BATCH_AT_FIRST) == keep + 1 &&
           count > 0 && dgraft_get_u32(header + BATCH_AT_KIND) == 0 &&
           dgraft_get_u64(header + BATCH_AT_FLOOR) <= keep &&
           dgraft_get_u64(header + BATCH_AT_COMMIT) <= keep + count &&
           dgraft_get_u64(header + BATCH_AT_MEMBERSHIP) <= keep + count &&
           dgraft_get_u64(header + BATCH_AT_SAVES) == first->saves &&
           dgraft_get_u64(header + BATCH_AT_TERM) == first->term && dgraft_get_u64(header + BATCH_AT_PADDING) == 0;
}

static inline uint32_t header_checksum(const struct dgraft_scan *scan, const uint8_t *header, uint64_t offset)
{
    const uint64_t numbers[3] = {htole64(scan->store), htole64(scan->sequence), htole64(offset)};
    uint8_t place[sizeof numbers];
    memcpy(place, numbers, sizeof place);
    return crc32c_after(crc32c_of(place, sizeof place), header + BATCH_AT_LENGTH,
                        DGRAFT_BATCH_HEADER_BYTES - BATCH_AT_LENGTH);
}

/* As dgraft_batch_matches, for a header that is not decoded. */
static inline bool records_match(const uint8_t *header, const uint8_t *records, size_t size)
{
    const uint64_t hash = dgraft_get_u64(header + BATCH_AT_RECORDS_HASH);
    if (hash != 0) {
        return hash == (size <= SHORT_BYTES ? XXH3_64bits(records, size) : dgraft_records_hash(records, size));
    }
    return crc32c_of(records, size) == dgraft_get_u32(header + BATCH_AT_RECORDS_CHECKSUM);
}

/* Reads the next batch. If it is ordinary and in the window, moves `next` past it and returns its header; otherwise
 * returns NULL. */
static inline const uint8_t *read_ordinary(const struct dgraft_scan *scan, const struct dgraft_batch *first,
                                           struct expected *next)
{
    const struct dgraft_window *window = &scan->window;
    const uint64_t at = next->offset - window->begin; /* wraps around to a large number before the window */
    if (at > window->size || window->size - at < DGRAFT_BATCH_HEADER_BYTES) {
        return NULL;
    }

    const uint8_t *header = window->bytes + at;
    const uint64_t length = dgraft_get_u64(header + BATCH_AT_LENGTH);
    if (length < DGRAFT_BATCH_HEADER_BYTES || length > window->size - at) {
        return NULL;
    }

    const uint8_t *records = header + DGRAFT_BATCH_HEADER_BYTES;
    const size_t size = (size_t)length - DGRAFT_BATCH_HEADER_BYTES;
    const uint32_t checksum = dgraft_get_u32(header + BATCH_AT_CHECKSUM);
    const uint32_t count = dgraft_get_u32(header + BATCH_AT_COUNT);
    const dgraft_term term = next->last.term;
    size_t passed = 0;
    if (header_checksum(scan, header, next->offset) != checksum || !records_match(header, records, size) ||
        !only_appends(header, next, first) ||
        dgraft_record_pass_covered(records, size, count, &next->last, &passed) != count || passed != size ||
        next->last.term != term) {
        return NULL;
    }

    next->offset += length;
    next->number++;
    next->previous = checksum;
    return header;
}

bool dgraft_scan_run(const struct dgraft_scan *scan, const struct dgraft_plan *before, uint64_t end, uint64_t limit,
                     struct dgraft_batch_run *out)
{
    const struct dgraft_batch *first = &before->batch;
    const uint64_t begin = first->offset + first->length;
    struct expected next = {begin, first->number + 1, first->checksum, before->last};
    struct dgraft_place place = {scan->store, scan->sequence, 0};
    const uint8_t *newest = NULL;

    out->bytes = 0;
    out->commit = 0;

    /* The last batch that is read here is read again by the caller, which pays only if batches are small. */
    if (scan->records != DGRAFT_RECORDS_COVERED || first->length > (end - first->offset) / 8) {
        return false;
    }

    /* A batch joins the run when the one after it has turned out to be ordinary, too. */
    for (const uint8_t *waiting = NULL; waiting == NULL || (begin + out->bytes < end && next.number <= limit);) {
        const uint8_t *header = read_ordinary(scan, first, &next);
        if (header == NULL) {
            break;
        }
        if (waiting != NULL) {
            const dgraft_index commit = dgraft_get_u64(waiting + BATCH_AT_COMMIT);
            out->commit = dgraft_max(commit, out->commit);
            place.offset = begin + out->bytes;
            out->bytes += dgraft_get_u64(waiting + BATCH_AT_LENGTH);
            newest = waiting;
        }
        waiting = header;
    }
    return newest != NULL && dgraft_batch_decode(newest, &place, &out->newest) == DGRAFT_ACCEPT;
}
