/* Copies a state and its entries through a temporary file (format_spool.h). */
#include "format_spool.h"

#include "node/directory/marker_files.h"
#include "node/directory/segment_size.h"
#include "tools/common/kv/kv_owner.h"
#include "wire/posix/min_max.h"

#include <dgraft/session_entry.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PIECE_BYTES = 65536, BATCH_BYTES = 1 << 20, BATCH_RECORDS = 32768 };

static bool spool_write(struct spool *spool, const void *bytes, size_t size)
{
    if (size > 0 && fwrite(bytes, size, 1, spool->file) != 1 && spool->error == 0) {
        spool->error = errno != 0 ? errno : EIO;
    }
    return true; /* the caller reports the error with its cause */
}

static bool spool_read(struct spool *spool, void *bytes, size_t size)
{
    return size == 0 || fread(bytes, size, 1, spool->file) == 1;
}

static void spool_entry(struct spool *spool, enum dgraft_entry_kind kind, const struct dgraft_applied *entry)
{
    struct dgraft_record record;
    memset(&record, 0, sizeof record);
    spool->last = entry->position.index;
    record.entry.index = spool->last;
    record.entry.term = entry->position.term;
    record.entry.kind = kind;
    record.entry.payload_bytes = entry->payload_bytes;
    record.entry.checksum = dgraft_crc32c(0, entry->payload, entry->payload_bytes);
    record.tag = entry->tag;
    record.log_time_ns = entry->log_time_ns;
    (void)spool_write(spool, &record, sizeof record);
    (void)spool_write(spool, entry->payload, entry->payload_bytes);
}

/* Each command must be applied with the version that it had in the old log. */
static void spool_upgrade(struct spool *spool, uint32_t version, struct dgraft_applied entry)
{
    uint8_t payload[DGRAFT_SESSION_BYTES];
    dgraft_session_entry_encode(&(struct dgraft_session_entry){.act = DGRAFT_SESSION_UPGRADE, .version = version},
                                payload);
    entry.payload = payload;
    entry.payload_bytes = sizeof payload;
    spool_entry(spool, DGRAFT_ENTRY_SESSION, &entry);
}

/* Members, sessions and commands that had no effect become no-ops. */
static void spool_other_entry(void *context, const struct dgraft_record *record, uint32_t version)
{
    struct spool *spool = context;
    struct dgraft_applied entry = {.position = {record->entry.index, record->entry.term},
                                   .log_time_ns = record->log_time_ns};
    if (entry.position.index <= spool->last) {
        return;
    }
    if (version > spool->observer.base_version && version > spool->version) {
        spool_upgrade(spool, version, entry);
        spool->version = version;
    } else {
        entry.tag =
            record->entry.kind == DGRAFT_ENTRY_NOOP && record->tag != 0 ? record->tag : DGRAFT_RECORD_TAG_INHERITED;
        spool_entry(spool, DGRAFT_ENTRY_NOOP, &entry);
    }
}

static void spool_commands(void *context, const struct dgraft_applied *entries, size_t count)
{
    struct spool *spool = context;
    for (size_t i = 0; i < count; i++) {
        spool_entry(spool, DGRAFT_ENTRY_COMMAND, &entries[i]);
        spool->commands++;
    }
}

/* A running node may make the loading begin again, with a newer snapshot. */
static void *load_begin(void *context, uint64_t size)
{
    struct spool *spool = context;
    spool->has_state = true;
    spool->state_bytes = size;
    spool->commands = 0;
    spool->last = 1;
    spool->version = 0;
    return fseeko(spool->file, 0, SEEK_SET) == 0 ? spool : NULL;
}

static bool load_piece(void *context, void *loading, const uint8_t *bytes, size_t size)
{
    (void)loading;
    return spool_write(context, bytes, size);
}

static bool load_take(void *context, void *loading)
{
    (void)context, (void)loading;
    return true;
}

static void do_nothing(void *context, void *progress)
{
    (void)context, (void)progress;
}

static void *save_begin(void *context)
{
    return context;
}

static enum dgraft_save_step save_piece(void *context, void *saving, struct dgraft_snapshot_writer *writer)
{
    struct spool *spool = context;
    uint8_t piece[PIECE_BYTES];
    const uint64_t left = spool->state_bytes - spool->saved_bytes;
    const size_t size = dgraft_min_size(left, sizeof piece);
    (void)saving;
    if (size > 0 && (!spool_read(spool, piece, size) || !dgraft_snapshot_write(writer, piece, size))) {
        return DGRAFT_SAVE_FAILED;
    }
    spool->saved_bytes += size;
    return size == left ? DGRAFT_SAVE_DONE : DGRAFT_SAVE_MORE;
}

static const struct dgraft_state_stream stream = {.save_begin = save_begin,
                                                  .save_piece = save_piece,
                                                  .save_end = do_nothing,
                                                  .load_begin = load_begin,
                                                  .load_piece = load_piece,
                                                  .load_take = load_take,
                                                  .load_drop = do_nothing};

/* Reads or makes the next entry, and frames it in memory that the caller frees. Returns false if that fails. */
static bool read_record(struct spool *spool, dgraft_index index, struct dgraft_entry *entry, struct iovec *framed)
{
    struct dgraft_record record = {
        .entry = {.index = index, .term = spool->end.position.term, .kind = DGRAFT_ENTRY_NOOP},
        .tag = DGRAFT_RECORD_TAG_DROPPED,
        .log_time_ns = spool->end.log_time_ns};
    *framed = (struct iovec){.iov_base = NULL};
    if (index <= spool->last && !spool_read(spool, &record, sizeof record)) {
        return false;
    }

    *entry = record.entry;
    framed->iov_len = dgraft_record_bytes(entry->payload_bytes);
    framed->iov_base = calloc(1, framed->iov_len);
    if (framed->iov_base == NULL) {
        return false;
    }

    dgraft_record_encode_header(&record, framed->iov_base);
    return spool_read(spool, (uint8_t *)framed->iov_base + DGRAFT_RECORD_HEADER_BYTES, entry->payload_bytes);
}

/* Appends the next entries after entry *last, and advances that. Every initial member has them: they are committed. */
static enum dgraft_status append_batch(struct spool *spool, struct dgraft_storage *storage, dgraft_index *last,
                                       struct dgraft_why *why)
{
    static struct dgraft_entry entries[BATCH_RECORDS];
    static struct iovec records[BATCH_RECORDS];
    uint32_t count = 0;
    bool read = true;

    for (size_t bytes = 0;
         read && count < BATCH_RECORDS && bytes < BATCH_BYTES && *last + count < spool->end.position.index; count++) {
        read = read_record(spool, *last + count + 1, &entries[count], &records[count]);
        bytes += records[count].iov_len;
    }

    const struct dgraft_storage_write write = {.log = true,
                                               .keep = *last,
                                               .first = *last + 1,
                                               .count = count,
                                               .last = {*last + count, count > 0 ? entries[count - 1].term : 0},
                                               .records = records,
                                               .record_pieces = count,
                                               .commit = *last + count,
                                               .membership = spool->has_state ? 0 : 1,
                                               .entries = entries};
    enum dgraft_status status = read ? dgraft_storage_prepare(storage, &write) : DGRAFT_STATUS_IO;
    if (status == DGRAFT_OK) {
        dgraft_storage_perform(storage);
        status = dgraft_storage_complete(storage, why);
    } else {
        (void)dgraft_why_set(why, status, "the commands cannot be copied: %s", dgraft_status_text(status));
    }

    *last += count;
    while (count > 0) {
        free(records[--count].iov_base);
    }
    return status;
}

enum dgraft_status spool_finish(void *context, const char *directory, struct dgraft_why *why)
{
    struct spool *spool = context;
    struct dgraft_storage *storage = NULL;
    const struct dgraft_storage_options options = {
        .segment_bytes = dgraft_fitting_segment_bytes(dgraft_fs_posix(), directory, NULL)};
    enum dgraft_status status = dgraft_storage_open(dgraft_fs_posix(), directory, &options, &storage, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    struct dgraft_found found;
    dgraft_storage_found(storage, &found);
    for (dgraft_index last = found.last.index; status == DGRAFT_OK && last < spool->end.position.index;) {
        status = append_batch(spool, storage, &last, why);
    }

    if (status != DGRAFT_OK) {
        dgraft_storage_abandon(storage);
        return status;
    }

    status = dgraft_storage_close(storage, why);
    const char *name = strcmp(spool->program.name, KV_PROGRAM) != 0 ? spool->program.name : "";
    return status != DGRAFT_OK ? status : dgraft_program_claim(dgraft_fs_posix(), directory, name, why);
}

static FILE *open_temporary(const char *directory)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s.XXXXXX", directory);
    const int file = mkstemp(path);
    if (file < 0) {
        return tmpfile();
    }
    (void)unlink(path);
    return fdopen(file, "w+");
}

bool spool_open(struct spool *spool, const char *directory, struct dgraft_state_machine *machine)
{
    *machine = (struct dgraft_state_machine){
        .context = spool, .apply = spool_commands, .stream = &stream, .version = UINT32_MAX};
    spool->observer = (struct load_observer){.context = spool, .passed = spool_other_entry};
    spool->last = 1;
    spool->file = open_temporary(directory);
    return spool->file != NULL;
}
