/* Makes a new cluster from another program's files (format_other.h).
 *
 * The old files are loaded into a state machine that only copies what it gets to a temporary file: the snapshot's
 * state, then the commands after it. The state becomes the new snapshot, and the commands become the first entries of
 * the new log, which the program applies when it starts. The old members and sessions are left behind. */
#include "format_other.h"

#include "point_options.h"

#include <cli_escape.h>
#include <dgraft/session_entry.h>
#include <errno.h>
#include <input_files.h>
#include <inttypes.h>
#include <kv_owner.h>
#include <limits.h>
#include <marker_files.h>
#include <restore_finish.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { PIECE_BYTES = 65536, BATCH_BYTES = 1 << 20, BATCH_RECORDS = 4096 };

struct spool {
    FILE *file; /* the state, then a struct dgraft_record and the payload for each entry */
    int error;  /* the first errno; 0: none */
    bool has_state;
    uint64_t state_bytes;
    uint64_t saved_bytes; /* of the state: already in the new snapshot */
    uint64_t commands;
    uint64_t entries;       /* the commands, and those that raise the version */
    uint32_t state_version; /* of the commands: in the new snapshot */
    uint32_t version;       /* the same after the last entry */
    struct dgraft_program program;
};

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
    record.entry.index = 2 + spool->entries++;
    record.entry.term = 1;
    record.entry.kind = kind;
    record.entry.payload_bytes = entry->payload_bytes;
    record.entry.checksum = dgraft_crc32c(0, entry->payload, entry->payload_bytes);
    record.tag = entry->tag;
    record.log_time_ns = entry->log_time_ns;
    (void)spool_write(spool, &record, sizeof record);
    (void)spool_write(spool, entry->payload, entry->payload_bytes);
}

/* Raises the version for what follows. Each command must be applied with the version that it had in the old log. */
static void spool_version(struct spool *spool, uint32_t version, uint64_t log_time_ns)
{
    if (spool->has_state && spool->entries == 0) {
        spool->state_version = version;
    } else if (version > 1 && version > spool->version) {
        uint8_t payload[DGRAFT_SESSION_BYTES];
        dgraft_session_entry_encode(&(struct dgraft_session_entry){.act = DGRAFT_SESSION_UPGRADE, .version = version},
                                    payload);
        spool_entry(
            spool, DGRAFT_ENTRY_SESSION,
            &(struct dgraft_applied){.payload = payload, .payload_bytes = sizeof payload, .log_time_ns = log_time_ns});
    }
    spool->version = version;
}

static void spool_commands(void *context, const struct dgraft_applied *entries, size_t count)
{
    struct spool *spool = context;
    for (size_t i = 0; i < count; i++) {
        spool_version(spool, entries[i].version, entries[i].log_time_ns);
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
    spool->entries = 0;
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
    const size_t size = left < sizeof piece ? (size_t)left : sizeof piece;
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

/* Reads the next command, and frames it in memory that the caller frees. Returns false if that fails. */
static bool read_record(struct spool *spool, struct dgraft_entry *entry, struct iovec *framed)
{
    struct dgraft_record record;
    *framed = (struct iovec){.iov_base = NULL};
    if (!spool_read(spool, &record, sizeof record)) {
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

/* Appends the next commands after entry *last, and advances that. Every initial member has them: they are committed. */
static enum dgraft_status append_batch(struct spool *spool, struct dgraft_storage *storage, dgraft_index *last,
                                       struct dgraft_why *why)
{
    static struct dgraft_entry entries[BATCH_RECORDS];
    static struct iovec records[BATCH_RECORDS];
    uint32_t count = 0;
    bool read = true;
    for (size_t bytes = 0; read && count < BATCH_RECORDS && bytes < BATCH_BYTES && *last + count <= spool->entries;
         count++) {
        read = read_record(spool, &entries[count], &records[count]);
        bytes += records[count].iov_len;
    }
    const struct dgraft_storage_write write = {.log = true,
                                               .keep = *last,
                                               .first = *last + 1,
                                               .count = count,
                                               .last = {*last + count, 1},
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

/* Adds the commands, and the mark of the program. */
static enum dgraft_status finish(void *context, const char *directory, struct dgraft_why *why)
{
    struct spool *spool = context;
    struct dgraft_storage *storage = NULL;
    enum dgraft_status status =
        dgraft_storage_open(dgraft_fs_posix(), directory, &(struct dgraft_storage_options){.spares = 0}, &storage, why);
    if (status != DGRAFT_OK) {
        return status;
    }
    for (dgraft_index last = 1; status == DGRAFT_OK && last <= spool->entries;) {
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

/* Opens a file without a name, if possible beside the new directory: /tmp may be too small for the state. */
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

/* Two nodes may hold the same state as different snapshots and commands. Directories made from those have different
 * logs, so they must belong to different clusters. */
static uint64_t origin_of(const struct spool *spool, uint64_t origin)
{
    uint8_t bytes[17] = {[16] = spool->has_state ? 1 : 0};
    dgraft_put_u64(bytes, origin);
    dgraft_put_u64(bytes + 8, spool->entries);
    return spool->has_state && spool->entries == 0 ? origin : dgraft_snapshot_digest(bytes, sizeof bytes) | 1;
}

static enum dgraft_status copy(const struct format_from *what, struct spool *spool, struct dgraft_why *why)
{
    struct dgraft_fs *fs = input_fs();
    struct dgraft_state_machine machine = {
        .context = spool, .apply = spool_commands, .stream = &stream, .version = UINT32_MAX};
    struct dgraft_stored_state state;
    struct dgraft_why doubts;
    enum dgraft_status status = dgraft_program_read(fs, what->source.path, &spool->program, why);
    if (status == DGRAFT_OK) {
        status = dgraft_stored_state_load_to(fs, &what->source, &machine, &state, why);
    }
    if (status == DGRAFT_STATUS_DAMAGED) {
        const struct dgraft_why found = *why;
        return dgraft_why_set(why, status,
                              "%.300s. Only undamaged data of another program can be copied: use a backup, another "
                              "node's directory, or an intact snapshot file with --accept-loss",
                              found.text);
    }
    if (status != DGRAFT_OK) {
        return status;
    }
    spool_version(spool, state.version, state.log_time_ns);
    if (spool->error != 0 || fseeko(spool->file, 0, SEEK_SET) != 0) {
        return dgraft_why_set(why, DGRAFT_STATUS_IO, "cannot write a temporary copy beside %.300s: %s", what->directory,
                              strerror(spool->error != 0 ? spool->error : errno));
    }
    const bool complete = dgraft_restore_is_complete_to(fs, &what->source, &state, &doubts);
    if (!complete && !what->accept_loss) {
        return format_from_refuse_loss(&doubts, why);
    }
    machine.stream = spool->has_state ? &stream : NULL;
    const struct dgraft_restore restore = {
        .directory = what->directory,
        .cluster = what->cluster,
        .members = what->members,
        .node = what->node,
        .machine = &machine,
        .origin = origin_of(spool, dgraft_restore_origin(&state.summary, &state.applied)),
        .fingerprint = dgraft_restore_fingerprint(fs, what->source.path, &state),
        .version = spool->state_version,
        .digest =
            state.saved_version == (spool->state_version > 1 ? spool->state_version : 1) ? state.saved_digest : 0};
    status = dgraft_restore_and_finish(&restore, finish, why);
    if (status == DGRAFT_OK) {
        char escaped[2 * DGRAFT_WHY_BYTES];
        char text[POINT_TEXT_BYTES];
        (void)printf("another program's data: %" PRIu64 " bytes of state and %" PRIu64
                     " commands, as of %s of the old cluster\n",
                     spool->state_bytes, spool->commands,
                     point_text(state.applied.index, point_given(&what->source) ? state.log_time_ns : 0, text));
        if (!complete) {
            (void)printf("  %s\n", cli_escape_text(doubts.text, escaped, sizeof escaped));
        }
    }
    return status;
}

enum dgraft_status format_other(const struct format_from *what, struct dgraft_why *why)
{
    struct spool spool = {.file = open_temporary(what->directory)};
    if (spool.file == NULL) {
        return dgraft_why_set(why, DGRAFT_STATUS_IO, "cannot make a temporary file: %s", strerror(errno));
    }
    const enum dgraft_status status = copy(what, &spool, why);
    (void)fclose(spool.file);
    return status;
}
