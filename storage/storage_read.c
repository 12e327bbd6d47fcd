/* Reads the log: the index in memory leads to a batch, and each record is checked before it is returned. */
#include "storage/history/storage_replay.h"
#include "storage/log/batch_sums.h"
#include "storage_private.h"
#include "wire/posix/min_max.h"
#include "wire/posix/plural.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

enum { READ_AHEAD_BYTES = 16384 };

/* A read verifies the hash of a batch up to this size. Reading all of a larger one could delay a leader's heartbeats. */
#define VERIFIED_BYTES_MAX (UINT64_C(2) << 20)

void dgraft_reader_init(struct dgraft_reader *reader, struct dgraft_disk *disk)
{
    *reader = (struct dgraft_reader){.sequence = 0};
    dgraft_window_init(&reader->window, disk, READ_AHEAD_BYTES);
}

void dgraft_reader_close(struct dgraft_reader *reader)
{
    dgraft_disk_close(reader->window.disk, reader->window.file);
    dgraft_window_free(&reader->window);
    reader->window.file = -1;
    reader->sequence = 0;
    dgraft_reader_restart(reader);
}

void dgraft_reader_forget(struct dgraft_reader *reader)
{
    reader->window.size = 0;
}

void dgraft_reader_restart(struct dgraft_reader *reader)
{
    for (uint32_t i = 0; i < DGRAFT_READER_CURSORS; i++) {
        reader->cursors[i].valid = false;
    }
}

/* Returns where the nearest earlier read of the same extent ended, at or before an entry; NULL if none did. */
static const struct dgraft_cursor *nearest_cursor(const struct dgraft_reader *reader,
                                                  const struct dgraft_extent *extent, dgraft_index index)
{
    const struct dgraft_cursor *nearest = NULL;
    for (uint32_t i = 0; i < DGRAFT_READER_CURSORS; i++) {
        const struct dgraft_cursor *cursor = &reader->cursors[i];
        if (cursor->valid && cursor->sequence == extent->sequence && cursor->batch.offset >= extent->offset &&
            cursor->index <= index && cursor->index >= extent->first &&
            (nearest == NULL || cursor->index > nearest->index)) {
            nearest = cursor;
        }
    }
    return nearest;
}

/* Returns the cursor for a read that begins with this entry: that of the read which it continues. */
static struct dgraft_cursor *own_cursor(struct dgraft_reader *reader, dgraft_index first)
{
    for (uint32_t i = 0; i < DGRAFT_READER_CURSORS; i++) {
        if (reader->cursors[i].valid && reader->cursors[i].index == first) {
            return &reader->cursors[i];
        }
    }
    return &reader->cursors[reader->next_cursor++ % DGRAFT_READER_CURSORS];
}

static enum dgraft_status damaged(const struct dgraft_storage *storage, uint64_t offset, dgraft_index index,
                                  enum dgraft_refusal refusal, struct dgraft_why *why)
{
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    char path[DGRAFT_DISK_PATH_BYTES];
    dgraft_segment_name(storage->reader.sequence, name);
    dgraft_disk_path(&storage->disk, name, path);
    return dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%.160s, offset %" PRIu64 ", index %" PRIu64 ": %s", path, offset,
                          index, dgraft_refusal_text(refusal));
}

static enum dgraft_status failed(const struct dgraft_storage *storage, int error, struct dgraft_why *why)
{
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    dgraft_segment_name(storage->reader.sequence, name);
    return dgraft_why_errno(why, &storage->disk, "read", name, error);
}

/* Opens the segment, unless it is already open. */
static enum dgraft_status switch_to_segment(struct dgraft_storage *storage, uint64_t sequence, struct dgraft_why *why)
{
    struct dgraft_reader *reader = &storage->reader;
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    if (reader->sequence == sequence) {
        return DGRAFT_OK;
    }

    dgraft_segment_name(sequence, name);
    const int file = dgraft_disk_open(&storage->disk, name, DGRAFT_FS_READ);
    if (file == -ENOENT) {
        return dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%.160s/%.60s: the file is missing", storage->directory,
                              name);
    }
    if (file < 0) {
        return dgraft_why_errno(why, &storage->disk, "open", name, file) == DGRAFT_STATUS_NO_MEMORY
                   ? DGRAFT_STATUS_NO_MEMORY
                   : DGRAFT_STATUS_IO;
    }

    dgraft_disk_close(&storage->disk, reader->window.file);
    dgraft_window_switch(&reader->window, file, INT64_MAX);
    reader->sequence = sequence;
    return DGRAFT_OK;
}

/* Finds the batch that holds an entry, starting from the nearest known place before it. */
static enum dgraft_status find_batch(struct dgraft_storage *storage, dgraft_index index, struct dgraft_cursor *out,
                                     struct dgraft_why *why)
{
    struct dgraft_reader *reader = &storage->reader;
    const struct dgraft_extent *extent = dgraft_log_index_extent(&storage->log, index);
    if (extent == NULL) {
        return dgraft_why_set(why, DGRAFT_STATUS_NOT_FOUND, "no entry of index %" PRIu64 " is in the log", index);
    }

    const enum dgraft_status status = switch_to_segment(storage, extent->sequence, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    const struct dgraft_cursor *cursor = nearest_cursor(reader, extent, index);
    uint64_t offset = extent->offset;
    if (cursor != NULL) {
        if (index - cursor->batch.first < cursor->batch.count) {
            *out = *cursor;
            return DGRAFT_OK;
        }
        offset = cursor->batch.offset + cursor->batch.length;
    }

    for (;;) {
        const struct dgraft_place place = {storage->identity.store, extent->sequence, offset};
        int error = 0;
        const uint8_t *bytes = dgraft_window_view(&reader->window, offset, DGRAFT_BATCH_HEADER_BYTES, &error);
        if (error != 0) {
            return failed(storage, error, why);
        }
        const enum dgraft_refusal refusal =
            bytes == NULL ? DGRAFT_REFUSAL_SHORT : dgraft_batch_decode(bytes, &place, &out->batch);
        if (refusal != DGRAFT_ACCEPT) {
            return damaged(storage, offset, index, refusal, why);
        }
        if (out->batch.length < DGRAFT_BATCH_HEADER_BYTES || out->batch.length > INT64_MAX / 2) {
            return damaged(storage, offset, index, DGRAFT_REFUSAL_LENGTH, why);
        }
        if (index - out->batch.first < out->batch.count) { /* wraps around to a large number below `first` */
            out->sequence = extent->sequence;
            out->offset = offset + DGRAFT_BATCH_HEADER_BYTES;
            out->index = out->batch.first;
            out->valid = true;
            out->is_verified = false;
            return DGRAFT_OK;
        }
        if (out->batch.first > index) {
            return damaged(storage, offset, index, DGRAFT_REFUSAL_ORDER, why);
        }
        offset += out->batch.length;
    }
}

/* Finds an entry's record, and checks its header. */
static enum dgraft_status find_record(struct dgraft_storage *storage, dgraft_index index, struct dgraft_cursor *at,
                                      struct dgraft_record *record, struct dgraft_why *why)
{
    const enum dgraft_status status = find_batch(storage, index, at, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    const uint64_t end = at->batch.offset + at->batch.length;
    for (;; at->index++) {
        int error = 0;
        const uint8_t *bytes = NULL;
        if (end - at->offset >= DGRAFT_RECORD_HEADER_BYTES) {
            bytes = dgraft_window_view(&storage->reader.window, at->offset, DGRAFT_RECORD_HEADER_BYTES, &error);
        }
        if (error != 0) {
            return failed(storage, error, why);
        }
        enum dgraft_refusal refusal = bytes == NULL
                                          ? DGRAFT_REFUSAL_SHORT
                                          : dgraft_record_decode_header(bytes, DGRAFT_RECORD_HEADER_BYTES, record);
        if (refusal == DGRAFT_ACCEPT && record->entry.index != at->index) {
            refusal = DGRAFT_REFUSAL_ORDER;
        }
        if (refusal == DGRAFT_ACCEPT && dgraft_record_bytes(record->entry.payload_bytes) > end - at->offset) {
            refusal = DGRAFT_REFUSAL_LENGTH;
        }
        if (refusal != DGRAFT_ACCEPT) {
            return damaged(storage, at->offset, at->index, refusal, why);
        }
        if (at->index == index) {
            return DGRAFT_OK;
        }
        at->offset += dgraft_record_bytes(record->entry.payload_bytes);
    }
}

/* Verifies the hash of the cursor's batch, because damage can leave a record's CRC32Cs valid (batch_sums.h). The caller
 * has just read `size` bytes at the cursor. */
static enum dgraft_status verify_batch(struct dgraft_storage *storage, struct dgraft_cursor *at, const uint8_t *bytes,
                                       size_t size, struct dgraft_why *why)
{
    const struct dgraft_batch *batch = &at->batch;
    if (at->is_verified || !dgraft_batch_has_hash(batch) || batch->length > VERIFIED_BYTES_MAX) {
        return DGRAFT_OK;
    }
    if (storage->reader.replays && batch->number <= storage->reader.opened_batch) {
        return DGRAFT_OK;
    }

    const size_t records_bytes = dgraft_size_or_max(batch->length) - DGRAFT_BATCH_HEADER_BYTES;
    if (size == records_bytes) {
        at->is_verified = dgraft_batch_matches(batch, bytes, size);
    } else {
        uint8_t *records = malloc(records_bytes);
        const int64_t got = records == NULL
                                ? -ENOMEM
                                : dgraft_disk_read(&storage->disk, storage->reader.window.file, records, records_bytes,
                                                   batch->offset + DGRAFT_BATCH_HEADER_BYTES);
        at->is_verified = got >= 0 && dgraft_batch_matches(batch, records, (size_t)got);
        free(records);
        if (got < 0) {
            return failed(storage, (int)got, why);
        }
    }
    return at->is_verified ? DGRAFT_OK : damaged(storage, batch->offset, at->index, DGRAFT_REFUSAL_CHECKSUM, why);
}

/* Copies records of one batch from the cursor on, and moves the cursor. */
static enum dgraft_status copy_batch(struct dgraft_storage *storage, struct dgraft_cursor *at, dgraft_index last,
                                     uint8_t *bytes, size_t size, uint32_t *count, size_t *used, struct dgraft_why *why)
{
    const uint64_t left = at->batch.offset + at->batch.length - at->offset;
    const size_t wanted = dgraft_min_size(left, size);
    const int64_t got = dgraft_disk_read(&storage->disk, storage->reader.window.file, bytes, wanted, at->offset);
    if (got < 0) {
        return failed(storage, (int)got, why);
    }

    const enum dgraft_status status = verify_batch(storage, at, bytes, (size_t)got, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    while (at->index <= last && at->index - at->batch.first < at->batch.count) {
        struct dgraft_record record;
        size_t consumed = 0;
        const size_t rest = (size_t)got - *used;
        enum dgraft_refusal refusal = dgraft_record_decode_header(bytes + *used, rest, &record);
        if (refusal == DGRAFT_ACCEPT && dgraft_record_bytes(record.entry.payload_bytes) > rest) {
            refusal = DGRAFT_REFUSAL_SHORT;
        }
        if (refusal == DGRAFT_REFUSAL_SHORT && wanted < left && (size_t)got == wanted) {
            return DGRAFT_OK; /* this record does not fit into the caller's buffer */
        }
        if (refusal == DGRAFT_ACCEPT) {
            refusal = dgraft_record_decode(bytes + *used, rest, &record, &consumed);
        }
        if (refusal == DGRAFT_ACCEPT && record.entry.index != at->index) {
            refusal = DGRAFT_REFUSAL_ORDER;
        }
        if (refusal != DGRAFT_ACCEPT) {
            return damaged(storage, at->offset, at->index, refusal, why);
        }
        *used += consumed;
        at->offset += consumed;
        at->index++;
        (*count)++;
    }
    return DGRAFT_OK;
}

enum dgraft_status dgraft_storage_read(struct dgraft_storage *storage, dgraft_index first, dgraft_index last,
                                       uint8_t *bytes, size_t size, uint32_t *count, size_t *used,
                                       struct dgraft_why *why)
{
    *count = 0;
    *used = 0;
    if (last > storage->log.last.index) {
        last = storage->log.last.index;
    }
    if (first != 0 && first <= storage->log.base.index && storage->log.base.index != 0) {
        return dgraft_why_set(why, DGRAFT_STATUS_GONE, "the entry of index %" PRIu64 " is compacted", first);
    }
    if (first == 0 || first > last) {
        return dgraft_why_set(why, DGRAFT_STATUS_NOT_FOUND, "no entry of index %" PRIu64 " is durable here", first);
    }

    const struct dgraft_hole *hole = dgraft_holes_from(&storage->log.holes, first);
    if (hole != NULL && hole->first <= first) {
        return dgraft_why_set(why, DGRAFT_STATUS_DAMAGED,
                              "the entry of index %" PRIu64 " is damaged, and no peer has supplied it yet", first);
    }

    atomic_store_explicit(&storage->writer.log_was_read, true, memory_order_relaxed);
    if (hole != NULL && hole->first <= last) {
        last = hole->first - 1;
    }

    while (first <= last) {
        struct dgraft_cursor at = {.valid = false};
        struct dgraft_record record = {0};
        enum dgraft_status status = find_record(storage, first, &at, &record, why);
        if (status == DGRAFT_OK && dgraft_record_bytes(record.entry.payload_bytes) > size - *used) {
            if (*count > 0) {
                return DGRAFT_OK;
            }
            *used = dgraft_record_bytes(record.entry.payload_bytes);
            return dgraft_why_set(why, DGRAFT_STATUS_TOO_LARGE, "the entry of index %" PRIu64 " takes %zu byte%s",
                                  first, *used, plural_s(*used));
        }
        uint32_t copied = 0;
        size_t taken = 0;
        if (status == DGRAFT_OK) {
            const struct dgraft_extent *extent = dgraft_log_index_extent(&storage->log, first);
            const dgraft_index end = dgraft_min(extent->last, last);
            status = copy_batch(storage, &at, end, bytes + *used, size - *used, &copied, &taken, why);
        }
        if (copied > 0) {
            /* After a batch that repaired older entries, the log does not continue with the entry after those. */
            at.valid = !at.batch.mends || at.index - at.batch.first < at.batch.count;
            *own_cursor(&storage->reader, first) = at;
            *count += copied;
            *used += taken;
            first += copied;
        }
        if (status != DGRAFT_OK || copied == 0) {
            /* The records before the damage are good. */
            return *count > 0 ? DGRAFT_OK : status;
        }
    }
    return DGRAFT_OK;
}

enum dgraft_status dgraft_storage_replay(struct dgraft_storage *storage, dgraft_index first, dgraft_index last,
                                         uint8_t *bytes, size_t size, uint32_t *count, size_t *used,
                                         struct dgraft_why *why)
{
    storage->reader.replays = true;
    const enum dgraft_status status = dgraft_storage_read(storage, first, last, bytes, size, count, used, why);
    storage->reader.replays = false;
    return status;
}

uint64_t dgraft_storage_bytes_after(const struct dgraft_storage *storage, dgraft_index index)
{
    return dgraft_log_index_bytes_after(&storage->log, index);
}

/* Finds an entry's term. *term 0: the entry is damaged, or not in the log. Returns as find_record if the disk must be
 * read. */
static enum dgraft_status find_term(struct dgraft_storage *storage, dgraft_index index, dgraft_term *term,
                                    struct dgraft_why *why)
{
    const struct dgraft_log_index *log = &storage->log;
    *term = dgraft_log_index_term(log, index);
    if (*term != 0 || index <= log->base.index || index > log->last.index || dgraft_holes_have(&log->holes, index)) {
        return DGRAFT_OK;
    }
    struct dgraft_cursor at = {.valid = false};
    struct dgraft_record record = {0};
    const enum dgraft_status status = find_record(storage, index, &at, &record, why);
    *term = status == DGRAFT_OK ? record.entry.term : 0;
    return status;
}

dgraft_term dgraft_storage_term_at(struct dgraft_storage *storage, dgraft_index index)
{
    dgraft_term term;
    (void)find_term(storage, index, &term, NULL);
    return term;
}

enum dgraft_status dgraft_storage_start_term(struct dgraft_storage *storage, dgraft_index index, dgraft_term *term,
                                             struct dgraft_why *why)
{
    const enum dgraft_status status = find_term(storage, index, term, why);
    if (status != DGRAFT_STATUS_DAMAGED) {
        return status;
    }
    char name[DGRAFT_SEGMENT_NAME_BYTES];
    dgraft_segment_name(dgraft_log_index_extent(&storage->log, index)->sequence, name);
    return dgraft_why_errno(why, &storage->disk, "read", name, -EIO);
}
