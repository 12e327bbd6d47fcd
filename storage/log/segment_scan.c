/* Reads segments and checks their headers, batches and records (segment_scan.h). */
#include "segment_scan.h"

#include "batch_sums.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <string.h>

#define XXH_STATIC_LINKING_ONLY /* declares the state's type, so that it can be on the stack */
#include <xxhash.h>

enum { STEP_BYTES = 65536 };

enum { RECORD_AT_INDEX = 8, RECORD_AT_TERM = 16, RECORD_AT_HEADER_CHECKSUM = 36 }; /* see record.h */

int dgraft_scan_zeros(struct dgraft_scan *scan, uint64_t offset, uint64_t *nonzero_end)
{
    int error = 0;
    *nonzero_end = offset;
    while (offset < scan->window.file_bytes) {
        const uint64_t left = scan->window.file_bytes - offset;
        const size_t size = dgraft_min_size(left, STEP_BYTES);
        const uint8_t *bytes = dgraft_window_view(&scan->window, offset, size, &error);
        if (bytes == NULL) {
            return error; /* the file became shorter: nothing is there */
        }
        size_t used = size;
        if (dgraft_all_zero(bytes, size)) {
            used = 0;
        }
        while (used > 0 && bytes[used - 1] == 0) {
            used--;
        }
        if (used > 0) {
            *nonzero_end = offset + used;
        }
        offset += size;
    }
    return 0;
}

/* Finds out whether any byte from `offset` on is not zero. In a segment that is used again, one of the first is. */
static int find_nonzero(struct dgraft_scan *scan, uint64_t offset, bool *found)
{
    int error = 0;
    *found = false;
    while (offset < scan->window.file_bytes && !*found && !scan->trusts_ends) {
        const uint64_t left = scan->window.file_bytes - offset;
        const size_t size = dgraft_min_size(left, STEP_BYTES);
        const uint8_t *bytes = dgraft_window_view(&scan->window, offset, size, &error);
        if (bytes == NULL) {
            return error;
        }
        *found = !dgraft_all_zero(bytes, size);
        offset += size;
    }
    return 0;
}

int dgraft_scan_later(struct dgraft_scan *scan, uint64_t offset, uint64_t number, uint64_t *found)
{
    struct dgraft_place place = {scan->store, scan->sequence, 0};
    struct dgraft_batch batch;
    int error = 0;

    *found = 0;
    for (offset = (offset + 7) / 8 * 8;; offset += 8) {
        const uint8_t *bytes = dgraft_window_view(&scan->window, offset, DGRAFT_BATCH_HEADER_BYTES, &error);
        if (bytes == NULL) {
            return error;
        }
        place.offset = offset;
        if (!dgraft_batch_begins(bytes)) {
            continue;
        }
        const enum dgraft_refusal refusal = dgraft_batch_decode(bytes, &place, &batch);
        if ((refusal == DGRAFT_ACCEPT || refusal == DGRAFT_REFUSAL_VERSION) && batch.number > number) {
            *found = offset;
            return 0;
        }
    }
}

int dgraft_scan_open(struct dgraft_scan *scan, const char *name, uint64_t sequence)
{
    struct dgraft_disk *disk = scan->window.disk;
    const int file = dgraft_disk_open(disk, name, DGRAFT_FS_READ);
    const int64_t size = file < 0 ? file : dgraft_disk_size(disk, file);
    if (size < 0) {
        dgraft_disk_close(disk, file);
        return (int)size;
    }
    scan->sequence = sequence;
    dgraft_window_switch(&scan->window, file, (uint64_t)size);
    return 0;
}

void dgraft_scan_close(struct dgraft_scan *scan)
{
    dgraft_disk_close(scan->window.disk, scan->window.file);
    dgraft_window_switch(&scan->window, -1, 0);
}

int dgraft_scan_torn(struct dgraft_scan *scan, const struct dgraft_scanned *torn, uint64_t *end)
{
    const uint64_t offset = torn->batch.offset;
    const uint64_t left = scan->window.file_bytes - offset;
    if (torn->header_good) { /* bytes after it may be from an earlier use of the file */
        *end = offset + dgraft_min(torn->batch.length, left);
        return 0;
    }
    return dgraft_scan_zeros(scan, offset, end);
}

/* Returns whether a batch was written into a segment whose header is bad. The place of the first one is cleared when a
 * file is used again; a later one is known by its number. If the header is `empty`, too, the segment was probably never
 * used, and a few wrong bytes are no batch. */
static int find_batches(struct dgraft_scan *scan, uint64_t older, bool empty, bool *found)
{
    bool written;
    uint64_t later = 0;
    int error = find_nonzero(scan, DGRAFT_BLOCK_BYTES, &written);

    *found = false;
    if (error != 0 || !written) {
        return error;
    }

    const uint64_t behind = scan->window.file_bytes - DGRAFT_BLOCK_BYTES;
    const size_t size = dgraft_min_size(behind, DGRAFT_BLOCK_BYTES);
    const uint8_t *bytes = dgraft_window_view(&scan->window, DGRAFT_BLOCK_BYTES, size, &error);
    const bool none = bytes != NULL && (empty ? size < DGRAFT_BATCH_HEADER_BYTES || !dgraft_batch_begins(bytes)
                                              : dgraft_all_zero(bytes, size));
    if (error == 0 && none) {
        error = dgraft_scan_later(scan, DGRAFT_BLOCK_BYTES, older, &later);
        *found = later != 0;
    } else {
        *found = true;
    }
    return error;
}

int dgraft_scan_header(struct dgraft_scan *scan, uint64_t older, enum dgraft_segment_rank rank,
                       struct dgraft_segment_header *out, bool *behind)
{
    const uint64_t file_bytes = scan->window.file_bytes;
    const size_t size = dgraft_min_size(file_bytes, DGRAFT_BLOCK_BYTES);
    *behind = false;
    for (int look = 0; look < 2; look++) {
        int error = 0;
        const size_t read_ahead = scan->window.read_ahead;
        scan->window.size = 0;
        scan->window.read_ahead = DGRAFT_BLOCK_BYTES; /* a start reads all headers first */
        const uint8_t *bytes = dgraft_window_view(&scan->window, 0, size, &error);
        scan->window.read_ahead = read_ahead;
        if (error != 0) {
            return error;
        }
        dgraft_segment_decode(bytes == NULL ? (const uint8_t *)"" : bytes, bytes == NULL ? 0 : size, out);
        if (rank == DGRAFT_RANK_NEWEST && out->refusal == DGRAFT_ACCEPT &&
            out->made_bytes == DGRAFT_PLACEHOLDER_BYTES) {
            *out = (struct dgraft_segment_header){.refusal = DGRAFT_REFUSAL_EMPTY};
        }
        out->file_bytes = file_bytes;
        if (out->refusal == DGRAFT_ACCEPT) {
            *behind = false;
            break;
        }
        error = find_batches(scan, older, out->refusal == DGRAFT_REFUSAL_EMPTY, behind);
        if (error != 0 || (out->refusal == DGRAFT_REFUSAL_EMPTY && !*behind)) {
            return error;
        }
    }
    return 0;
}

int dgraft_scan_record(struct dgraft_scan *scan, uint64_t at, uint64_t end, struct dgraft_record *out, size_t *size,
                       enum dgraft_refusal *refusal)
{
    struct dgraft_record whole;
    int error = 0;
    memset(out, 0, sizeof *out);
    *size = 0;
    *refusal = DGRAFT_REFUSAL_SHORT;
    const uint8_t *bytes = at > end || end - at < DGRAFT_RECORD_HEADER_BYTES
                               ? NULL
                               : dgraft_window_view(&scan->window, at, DGRAFT_RECORD_HEADER_BYTES, &error);
    if (bytes == NULL) {
        return error;
    }

    *refusal = dgraft_record_decode_header(bytes, DGRAFT_RECORD_HEADER_BYTES, out);
    if (*refusal != DGRAFT_ACCEPT) {
        return 0;
    }
    if (dgraft_record_bytes(out->entry.payload_bytes) > end - at) {
        *refusal = DGRAFT_REFUSAL_SHORT;
        return 0;
    }

    *size = dgraft_record_bytes(out->entry.payload_bytes);
    bytes = dgraft_window_view(&scan->window, at, *size, &error);
    *refusal = bytes == NULL ? DGRAFT_REFUSAL_SHORT : dgraft_record_decode(bytes, *size, &whole, NULL);
    if (*refusal == DGRAFT_ACCEPT) {
        *out = whole;
    }
    return error;
}

enum dgraft_refusal dgraft_scan_fields(const struct dgraft_batch *batch)
{
    if (batch->length < DGRAFT_BATCH_HEADER_BYTES || batch->length % 8 != 0 || batch->length > INT64_MAX) {
        return DGRAFT_REFUSAL_LENGTH;
    }
    if (batch->count > (batch->length - DGRAFT_BATCH_HEADER_BYTES) / DGRAFT_RECORD_HEADER_BYTES) {
        return DGRAFT_REFUSAL_COUNT;
    }
    if (batch->number == 0 || batch->number > INT64_MAX || batch->saves > INT64_MAX || batch->keep > INT64_MAX) {
        return DGRAFT_REFUSAL_FIELD;
    }

    const bool valid_repair = batch->first > 0 && batch->count > 0 && batch->first <= batch->keep &&
                              batch->count - 1 <= batch->keep - batch->first;
    if (batch->mends ? !valid_repair : batch->first != batch->keep + 1) {
        return DGRAFT_REFUSAL_FIELD;
    }
    if (batch->restart && (batch->floor.index != batch->keep || batch->keep == 0 || batch->floor.term == 0)) {
        return DGRAFT_REFUSAL_FIELD;
    }

    const dgraft_index last = batch->mends ? batch->keep : batch->keep + batch->count;
    if (batch->commit > last || batch->membership > last) {
        return DGRAFT_REFUSAL_FIELD;
    }
    return DGRAFT_ACCEPT;
}

/* Computes both sums over all records of a batch, as they are in the file, a step at a time. */
static int sum_in_steps(struct dgraft_scan *scan, const struct dgraft_batch *batch, uint32_t *checksum, uint64_t *hash)
{
    const uint64_t end = batch->offset + batch->length;
    uint64_t at = batch->offset + DGRAFT_BATCH_HEADER_BYTES;
    XXH3_state_t state;
    int error = 0;

    *checksum = 0;
    (void)XXH3_64bits_reset(&state);
    while (at < end) {
        const size_t size = dgraft_min_size(end - at, STEP_BYTES);
        const uint8_t *bytes = dgraft_window_view(&scan->window, at, size, &error);
        if (bytes == NULL) {
            return error != 0 ? error : -EIO;
        }
        *checksum = dgraft_crc32c(*checksum, bytes, size);
        (void)XXH3_64bits_update(&state, bytes, size);
        at += size;
    }

    *hash = XXH3_64bits_digest(&state);
    return 0;
}

/* Returns a view of the record at an offset; only of its header if the length in it is impossible. */
static const uint8_t *view_record(struct dgraft_scan *scan, uint64_t at, uint64_t left, size_t *size, int *error)
{
    *size = DGRAFT_RECORD_HEADER_BYTES;
    const uint8_t *bytes = left < *size ? NULL : dgraft_window_view(&scan->window, at, *size, error);
    if (bytes == NULL) {
        return NULL;
    }
    const uint32_t payload_bytes = dgraft_get_u32(bytes);
    if (payload_bytes > DGRAFT_RECORD_PAYLOAD_MAX || dgraft_record_bytes(payload_bytes) > left) {
        return bytes;
    }
    *size = dgraft_record_bytes(payload_bytes);
    return dgraft_window_view(&scan->window, at, *size, error);
}

/* Skips consecutive commands, which are most of a log, as far as they are in the window. Returns how many. */
static uint32_t walk_commands(const struct dgraft_window *window, uint64_t *at, uint64_t end, uint64_t count,
                              struct dgraft_position *last)
{
    const uint64_t begin = *at - window->begin; /* wraps around to a large number for offsets before the window */
    if (begin >= window->size) {
        return 0;
    }
    const uint64_t held = window->size - begin;
    const size_t size = dgraft_min_size(held, end - *at);
    size_t passed = 0;
    const uint32_t commands = dgraft_record_pass_covered(window->bytes + begin, size, (uint32_t)count, last, &passed);
    *at += passed;
    return commands;
}

/* Returns whether an intact record is refused because a newer version wrote it. */
static bool is_newer(enum dgraft_refusal refusal, const uint8_t *bytes)
{
    return refusal == DGRAFT_REFUSAL_TYPE || (dgraft_record_flags(bytes) & ~DGRAFT_RECORD_IN_SESSION) != 0;
}

/* Returns whether the place of the record after `last` holds what was there before the batch: zeros, or the intact
 * header of an entry that cannot follow. A lost sector explains that, but a flipped bit or a newer version does not. */
static bool is_left_over(const uint8_t *header, struct dgraft_position last)
{
    if (dgraft_get_u32(header + RECORD_AT_HEADER_CHECKSUM) != dgraft_record_header_checksum(header)) {
        return dgraft_all_zero(header, DGRAFT_RECORD_HEADER_BYTES);
    }
    return dgraft_get_u64(header + RECORD_AT_INDEX) != last.index + 1 ||
           dgraft_get_u64(header + RECORD_AT_TERM) < last.term;
}

/* Checks the record after `last`, and notes in the batch if it is refused. */
static int walk_record(struct dgraft_scan *scan, struct dgraft_scanned *scanned, uint64_t *at,
                       struct dgraft_position *last, struct dgraft_entry *entry)
{
    struct dgraft_batch *batch = &scanned->batch;
    const uint64_t end = batch->offset + batch->length;
    size_t size = 0;
    int error = 0;
    const uint8_t *bytes = view_record(scan, *at, end - *at, &size, &error);
    if (bytes == NULL) {
        batch->refusal = DGRAFT_REFUSAL_COUNT;
        return error;
    }

    /* Only the hash tells a torn batch from a whole one. Without it, the records may still give the tear away. */
    if (!dgraft_batch_has_hash(batch) && is_left_over(bytes, *last)) {
        batch->refusal = DGRAFT_REFUSAL_ORDER;
        scanned->fools_crc = true;
        return 0;
    }

    batch->refusal = scan->records == DGRAFT_RECORDS_SUMMED ? dgraft_record_check(bytes, size, entry, &size)
                                                            : dgraft_record_check_covered(bytes, size, entry, &size);
    if (batch->refusal == DGRAFT_REFUSAL_SHORT) {
        batch->refusal = DGRAFT_REFUSAL_LENGTH;
    } else if (batch->refusal != DGRAFT_ACCEPT && batch->refusal != DGRAFT_REFUSAL_CHECKSUM &&
               is_newer(batch->refusal, bytes)) {
        batch->refusal = DGRAFT_REFUSAL_VERSION;
    } else if (batch->refusal == DGRAFT_ACCEPT && (entry->index != last->index + 1 || entry->term < last->term)) {
        batch->refusal = DGRAFT_REFUSAL_ORDER;
    }

    *last = (struct dgraft_position){entry->index, entry->term};
    *at += size;
    return 0;
}

/* Reads the records of a batch whose checksum is correct. */
static int walk_records(struct dgraft_scan *scan, struct dgraft_scanned *scanned, struct dgraft_plan *plan)
{
    struct dgraft_batch *batch = &scanned->batch;
    const uint64_t end = batch->offset + batch->length;
    const dgraft_index behind = batch->first + batch->count;
    struct dgraft_position last = {batch->first - 1, 0};
    uint64_t at = batch->offset + DGRAFT_BATCH_HEADER_BYTES;

    while (last.index + 1 < behind) {
        struct dgraft_entry entry = {.index = last.index + 1, .kind = DGRAFT_ENTRY_COMMAND};
        if (scan->records == DGRAFT_RECORDS_COVERED &&
            walk_commands(&scan->window, &at, end, behind - entry.index, &last) > 0) {
            entry.term = last.term;
        } else {
            const int error = walk_record(scan, scanned, &at, &last, &entry);
            if (error != 0 || batch->refusal != DGRAFT_ACCEPT) {
                return error;
            }
        }
        if (plan != NULL) {
            if (!dgraft_plan_entry(plan, &entry)) {
                return -ENOMEM;
            }
            plan->last = last;
        }
    }

    if (at != end) {
        batch->refusal = DGRAFT_REFUSAL_LENGTH;
    }
    return 0;
}

/* Checks whether other bytes follow a header of zeros, or the last bytes of a file, in which no header fits. */
static int look_behind(struct dgraft_scan *scan, uint64_t offset, struct dgraft_scanned *out)
{
    const int error = find_nonzero(scan, offset, &out->behind);
    if (!out->behind || out->batch.refusal == DGRAFT_REFUSAL_EMPTY) {
        out->look = DGRAFT_LOOK_NOTHING;
        out->batch.refusal = DGRAFT_REFUSAL_EMPTY;
    }
    return error;
}

/* A batch is read twice, so this keeps all of it in memory if it may, and returns a view of it. After a large batch only
 * the next header is read ahead: a part of the next batch would have to be read again. */
static const uint8_t *load_batch(struct dgraft_scan *scan, const struct dgraft_batch *batch, int *error)
{
    const size_t read_ahead = scan->window.read_ahead;
    const uint8_t *bytes = NULL;
    if (batch->length >= STEP_BYTES / 2 && batch->length <= scan->whole_bytes) {
        scan->window.read_ahead = (size_t)batch->length + DGRAFT_BATCH_HEADER_BYTES;
    }
    if (batch->length <= scan->window.read_ahead) {
        bytes = dgraft_window_view(&scan->window, batch->offset, (size_t)batch->length, error);
    }
    scan->window.read_ahead = read_ahead;
    return bytes;
}

/* Compares a batch's records with the sums in its header, and notes in the batch if they differ. */
static int compare_sums(struct dgraft_scan *scan, struct dgraft_scanned *scanned)
{
    struct dgraft_batch *batch = &scanned->batch;
    int error = 0;
    const uint8_t *bytes = load_batch(scan, batch, &error);
    if (error != 0) {
        return error;
    }
    if (bytes != NULL && dgraft_batch_matches(batch, bytes + DGRAFT_BATCH_HEADER_BYTES,
                                              (size_t)batch->length - DGRAFT_BATCH_HEADER_BYTES)) {
        return 0;
    }

    /* The batch is broken, or too large for the window. */
    uint32_t checksum;
    uint64_t hash;
    error = sum_in_steps(scan, batch, &checksum, &hash);
    if (error != 0) {
        return error;
    }

    const bool crc_matches = checksum == batch->records_checksum;
    if (dgraft_batch_has_hash(batch) ? hash != batch->records_hash : !crc_matches) {
        batch->refusal = DGRAFT_REFUSAL_CHECKSUM;
        scanned->fools_crc = crc_matches;
    }
    return 0;
}

int dgraft_scan_batch(struct dgraft_scan *scan, uint64_t offset, struct dgraft_scanned *out, struct dgraft_plan *plan)
{
    const struct dgraft_place place = {scan->store, scan->sequence, offset};
    struct dgraft_batch *batch = &out->batch;
    int error = 0;

    out->header_good = false;
    out->behind = false;
    out->fools_crc = false;
    out->look = DGRAFT_LOOK_BROKEN;
    const uint8_t *bytes = dgraft_window_view(&scan->window, offset, DGRAFT_BATCH_HEADER_BYTES, &error);
    if (bytes == NULL) {
        memset(batch, 0, sizeof *batch);
    }
    if (error != 0) {
        return error;
    }

    batch->offset = offset;
    const enum dgraft_refusal refusal =
        bytes == NULL ? DGRAFT_REFUSAL_SHORT : dgraft_batch_decode(bytes, &place, batch);
    batch->refusal = refusal;
    if (refusal == DGRAFT_REFUSAL_SHORT || refusal == DGRAFT_REFUSAL_EMPTY) {
        return look_behind(scan, offset, out);
    }
    if (refusal != DGRAFT_ACCEPT && refusal != DGRAFT_REFUSAL_VERSION) {
        return 0;
    }

    /* The header's checksum is correct, so a torn write cannot explain a bad field: the batch is WRONG, not BROKEN. */
    out->header_good = refusal == DGRAFT_ACCEPT;
    batch->refusal = out->header_good ? dgraft_scan_fields(batch) : refusal;
    if (batch->refusal != DGRAFT_ACCEPT) {
        out->look = DGRAFT_LOOK_WRONG;
        return 0;
    }
    if (batch->length > scan->window.file_bytes - offset) {
        batch->refusal = DGRAFT_REFUSAL_SHORT;
        return 0;
    }

    /* Compare the checksum before parsing the records, or a torn batch would look WRONG and recovery would refuse
     * it. */
    error = compare_sums(scan, out);
    if (error != 0 || batch->refusal != DGRAFT_ACCEPT) {
        return error;
    }
    if (plan != NULL) {
        dgraft_plan_read(plan, batch, scan->sequence);
    }

    error = walk_records(scan, out, plan);
    if (!out->fools_crc) {
        out->look = batch->refusal == DGRAFT_ACCEPT ? DGRAFT_LOOK_GOOD : DGRAFT_LOOK_WRONG;
    }
    return error;
}

int dgraft_scan_batch_twice(struct dgraft_scan *scan, uint64_t offset, struct dgraft_scanned *out,
                            struct dgraft_plan *plan)
{
    const int error = dgraft_scan_batch(scan, offset, out, plan);
    if (error != 0 || out->look == DGRAFT_LOOK_GOOD || (out->look == DGRAFT_LOOK_NOTHING && !out->behind)) {
        return error;
    }
    scan->window.size = 0;
    return dgraft_scan_batch(scan, offset, out, plan);
}

/* Returns the term of an entry beside a batch, if the log itself has it; otherwise 0. The log's base may come from a
 * newer snapshot, while these entries belong to a history that later batches replaced. */
static dgraft_term term_beside(const struct dgraft_log_index *log, dgraft_index index)
{
    return index > log->base.index ? dgraft_log_index_term(log, index) : 0;
}

/* Checks that entries which replace damaged ones fit between their neighbours. */
static enum dgraft_refusal repair_fits(const struct dgraft_log_index *log, const struct dgraft_batch *batch,
                                       const struct dgraft_plan *plan)
{
    if (batch->keep != log->last.index || batch->floor.index != batch->keep) {
        return DGRAFT_REFUSAL_FIELD;
    }
    const dgraft_term behind = term_beside(log, plan->last.index + 1);
    const bool ends = plan->last.index == batch->keep && plan->last.term != batch->floor.term;
    if (ends || plan->runs[0].term < term_beside(log, batch->first - 1) || (behind != 0 && plan->last.term > behind)) {
        return DGRAFT_REFUSAL_ORDER;
    }
    return DGRAFT_ACCEPT;
}

enum dgraft_refusal dgraft_scan_follows(const struct dgraft_log_index *log, const struct dgraft_batch *batch,
                                        const struct dgraft_plan *plan, uint64_t number, uint32_t chain)
{
    if (batch->number != number || batch->previous != chain) {
        return DGRAFT_REFUSAL_CHAIN;
    }
    if (batch->saves < log->newest.saves || batch->term < log->newest.term) {
        return DGRAFT_REFUSAL_FIELD;
    }
    if (batch->mends && !log->open) {
        return repair_fits(log, batch, plan);
    }

    const bool anew = batch->restart || log->open; /* the earlier log does not matter */
    if (!anew && (batch->keep > log->last.index || batch->floor.index > log->last.index)) {
        return DGRAFT_REFUSAL_FIELD;
    }

    const dgraft_term before = batch->restart ? batch->floor.term : log->open ? 0 : term_beside(log, batch->keep);
    if (batch->count > 0 && plan->runs[0].term < before) {
        return DGRAFT_REFUSAL_ORDER;
    }
    return DGRAFT_ACCEPT;
}
