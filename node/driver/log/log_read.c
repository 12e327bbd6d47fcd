/* Reads entries from the storage. Each caller decides what a failure means. */
#include "log.h"
#include "storage/history/storage_replay.h"
#include "wire/advice/words.h"

#include <stdlib.h>

/* Space for any entry but a command. */
#define SMALL_RECORD_BYTES LOG_CORE_ENTRY_BYTES

struct read_request {
    dgraft_index first;
    dgraft_index last;
    size_t room;
    bool replays;
};

/* If the first record does not fit, the storage says how large it is, and a second attempt reads it alone. Other
 * threads are told that the turn waits for the disk, so that they do not blame the program for a stall. */
static enum dgraft_status read_records(const struct log *log, struct read_request request, struct bytes *buffer,
                                       struct log_read *read, struct dgraft_why *why)
{
    enum dgraft_status status = DGRAFT_STATUS_TOO_LARGE;
    *read = (struct log_read){.count = 0};
    for (int attempt = 0; attempt < 2 && status == DGRAFT_STATUS_TOO_LARGE; attempt++) {
        if (!dgraft_bytes_reserve(buffer, request.room)) {
            return dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "out of memory");
        }
        atomic_store(&log->base->health.turn_waits_for_disk, true);
        status = (request.replays ? dgraft_storage_replay : dgraft_storage_read)(
            log->storage, request.first, request.last, buffer->bytes, request.room, &read->count, &read->bytes, why);
        atomic_store(&log->base->health.turn_waits_for_disk, false);
        request.room = read->bytes; /* of the first record, if that is too large */
        request.last = request.first;
    }
    return status;
}

enum dgraft_status dgraft_log_read(const struct log *log, dgraft_index first, dgraft_index last, size_t room,
                                   struct bytes *buffer, struct log_read *read, struct dgraft_why *why)
{
    return read_records(log, (struct read_request){first, last, room, .replays = false}, buffer, read, why);
}

enum dgraft_status dgraft_log_replay(const struct log *log, dgraft_index first, dgraft_index last, struct bytes *buffer,
                                     struct log_read *read, struct dgraft_why *why)
{
    return read_records(log, (struct read_request){first, last, buffer->capacity, .replays = true}, buffer, read, why);
}

enum dgraft_status dgraft_log_read_header(const struct log *log, dgraft_index index, struct dgraft_record *record,
                                          struct dgraft_why *why)
{
    struct bytes buffer = {.bytes = NULL};
    struct log_read read;
    enum dgraft_status status = dgraft_log_read(log, index, index, SMALL_RECORD_BYTES, &buffer, &read, why);
    if (status == DGRAFT_OK && dgraft_record_decode_header(buffer.bytes, read.bytes, record) != DGRAFT_ACCEPT) {
        status = DGRAFT_STATUS_DAMAGED; /* never: the storage has checked it */
    }
    record->payload = NULL; /* it would point into the buffer */
    free(buffer.bytes);
    return status;
}

static enum dgraft_status decode_members(const struct log *log, dgraft_index index, const struct iovec *bytes,
                                         struct dgraft_members *members, struct dgraft_why *why)
{
    struct dgraft_record record;
    enum dgraft_refusal refusal = dgraft_record_decode(bytes->iov_base, bytes->iov_len, &record, NULL);
    if (refusal == DGRAFT_ACCEPT && record.entry.kind == DGRAFT_ENTRY_MEMBERSHIP) {
        refusal = dgraft_membership_decode(record.payload, record.entry.payload_bytes, members);
    }
    if (refusal == DGRAFT_REFUSAL_VERSION) {
        return dgraft_why_set(why, DGRAFT_STATUS_TOO_NEW,
                              "%s: a newer version has written who the members are: start that version of the program",
                              log->base->options.directory);
    }
    if (refusal != DGRAFT_ACCEPT || record.entry.kind != DGRAFT_ENTRY_MEMBERSHIP) {
        return dgraft_why_set(why, DGRAFT_STATUS_DAMAGED,
                              "%s: the entry at index %llu should say who the members are, and does not; "
                              "keep this directory as it is, and make the node a new one with %s",
                              log->base->options.directory, (unsigned long long)index, dgraft_words()->replace);
    }
    return DGRAFT_OK;
}

enum dgraft_status dgraft_log_read_members(const struct log *log, dgraft_index index, struct dgraft_members *members,
                                           struct dgraft_why *why)
{
    struct bytes buffer = {.bytes = NULL};
    struct log_read read;
    enum dgraft_status status = dgraft_log_read(log, index, index, SMALL_RECORD_BYTES, &buffer, &read, why);
    if (status == DGRAFT_OK) {
        status = decode_members(log, index, &(struct iovec){buffer.bytes, read.bytes}, members, why);
    }
    free(buffer.bytes);
    return status;
}

enum dgraft_status dgraft_log_load_time(struct log *log, dgraft_index last, struct dgraft_why *why)
{
    struct dgraft_record record = {0};
    const enum dgraft_status status = dgraft_log_read_header(log, last, &record, why);
    if (status == DGRAFT_OK) {
        dgraft_log_see_time(log, record.log_time_ns);
    }
    return status;
}

/* The cache comes first, because it also has the entries that are not written yet. */
dgraft_term dgraft_log_term_at(const struct log *log, dgraft_index index)
{
    const struct log_cache_slot *slot = dgraft_log_cache_at(&log->cache, index);
    return slot != NULL ? slot->entry.term : dgraft_storage_term_at(log->storage, index);
}

/* An entry that cannot be read may be a command. */
bool dgraft_log_has_command(const struct log *log, const struct dgraft_found *found)
{
    struct dgraft_record record = {.entry.kind = DGRAFT_ENTRY_NOOP};
    struct dgraft_why why;
    for (dgraft_index index = 1; index <= found->last.index; index++) {
        if (dgraft_log_read_header(log, index, &record, &why) != DGRAFT_OK ||
            record.entry.kind == DGRAFT_ENTRY_COMMAND) {
            return true;
        }
    }
    return false;
}
