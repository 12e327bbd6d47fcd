/* Makes a backup from memory, without the disk. The state machine writes each piece when the reader asks for it, so the
 * node needs no second copy of the state if the machine has a `stream`. The file's header has the size and the digest,
 * and is read last. */
#include "snapshotter_parts.h"
#include "storage/backup/backup_file.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

static void seal_stream(struct backup_stream *stream)
{
    stream->snapshot.size = stream->offset + stream->buffer.size;
    stream->snapshot.digest = XXH3_64bits_digest(stream->hash);
}

static bool take_bytes(void *context, const uint8_t *bytes, size_t size)
{
    struct snapshotter *snapshotter = context;
    struct backup_stream *stream = &snapshotter->backups.stream;
    dgraft_applier_note_progress(snapshotter->applier);
    (void)XXH3_64bits_update(stream->hash, bytes, size);
    return !atomic_load(&snapshotter->making.stopped) && dgraft_snapshot_write(&stream->buffer, bytes, size);
}

/* Saves all of a machine without a `stream`. That may take long, so it is called as for any other snapshot. */
static bool save_whole(struct snapshotter *snapshotter)
{
    const struct dgraft_state_machine *machine = &snapshotter->base->options.machine;
    struct backup_stream *stream = &snapshotter->backups.stream;
    struct dgraft_snapshot_writer writer = {.pass_on = take_bytes,
                                            .context = snapshotter,
                                            .version = dgraft_sessions_version(&snapshotter->applier->sessions)};
    const bool unlocked = dgraft_snapshotter_calls_like_apply(snapshotter);
    if (unlocked) {
        dgraft_applier_begin_snapshot_call(snapshotter->applier);
    }

    const bool saved = machine->snapshot(machine->context, &writer);
    dgraft_applier_end_snapshot_call(snapshotter->applier);
    stream->buffer.failed = stream->buffer.failed || writer.failed;
    seal_stream(stream);
    return saved && !stream->buffer.failed && !atomic_load(&snapshotter->making.stopped);
}

const char *dgraft_backup_stream_begin(struct snapshotter *snapshotter, struct saved_digest digest)
{
    struct backup_stream *stream = &snapshotter->backups.stream;
    struct applier *applier = snapshotter->applier;
    const struct dgraft_state_machine *machine = &snapshotter->base->options.machine;
    const struct peers_members *members = &snapshotter->peers->members;
    struct dgraft_core_status core;
    if (applier->state_lost || dgraft_applier_rebuilds(applier) || dgraft_applier_machine_ahead(applier) ||
        dgraft_applier_has_unstored_batch(applier) || members->applied_index == 0) {
        return "it has no complete state in memory";
    }

    /* A log that could not be opened again no longer knows the entry's term. A restore does not depend on it. */
    const dgraft_term term = dgraft_log_term_at(snapshotter->log, applier->applied);
    dgraft_core_status(snapshotter->base->core, &core);
    stream->snapshot.position = (struct dgraft_position){applier->applied, term != 0 ? term : core.term};
    stream->trust = applier->checkpoints.diverged_from != 0 ? SNAPSHOT_SUSPECT : SNAPSHOT_TRUSTED;
    stream->hash = XXH3_createState();
    struct sessions sessions = applier->sessions; /* a view */
    sessions.saved = digest;
    if (stream->hash == NULL ||
        !dgraft_snapshot_state_begin(&stream->buffer, members->applied_index, &members->applied, &sessions)) {
        return "it is out of memory";
    }

    (void)XXH3_64bits_reset(stream->hash);
    (void)XXH3_64bits_update(stream->hash, stream->buffer.bytes, stream->buffer.size);
    const bool in_pieces = machine->stream != NULL || dgraft_machine_freezes(machine);
    stream->saving =
        in_pieces ? dgraft_snapshotter_begin_saving(snapshotter, dgraft_sessions_version(&sessions), &stream->buffer)
                  : NULL;
    if (in_pieces ? stream->saving == NULL : !save_whole(snapshotter)) {
        dgraft_backups_stop_stream(snapshotter, dgraft_backups_describe_unsaved(snapshotter));
    }
    if (applier->in_snapshot_call) { /* last, because the requests that waited may read or end this backup */
        dgraft_applier_resume(applier);
    }
    return NULL;
}

static void end_saving(struct snapshotter *snapshotter)
{
    struct backup_stream *stream = &snapshotter->backups.stream;
    if (stream->saving != NULL) {
        dgraft_machine_save_end(&snapshotter->base->options.machine, stream->saving);
        stream->saving = NULL;
    }
}

void dgraft_backup_stream_end(struct snapshotter *snapshotter)
{
    struct backup_stream *stream = &snapshotter->backups.stream;
    end_saving(snapshotter);
    free(stream->buffer.bytes);
    (void)XXH3_freeState(stream->hash);
    *stream = (struct backup_stream){.saving = NULL};
}

/* Makes the state machine write until the buffer has `wanted` bytes, or it pauses. Returns false if it fails. */
static bool fill_buffer(struct snapshotter *snapshotter, size_t wanted)
{
    struct backup_stream *stream = &snapshotter->backups.stream;
    struct dgraft_snapshot_writer *buffer = &stream->buffer;
    enum dgraft_save_step step = DGRAFT_SAVE_MORE;

    while (stream->saving != NULL && step == DGRAFT_SAVE_MORE && buffer->size < wanted) {
        const size_t before = buffer->size;
        step = dgraft_machine_save_piece(&snapshotter->base->options.machine, stream->saving, buffer);
        if (dgraft_snapshotter_piece_failed(step, buffer, before)) {
            return false;
        }
        (void)XXH3_64bits_update(stream->hash, buffer->bytes + before, buffer->size - before);
        snapshotter->backups.steps++;
    }

    if (step == DGRAFT_SAVE_DONE) {
        end_saving(snapshotter);
        seal_stream(stream);
    }
    return true;
}

enum dgraft_status dgraft_backup_stream_read(struct snapshotter *snapshotter, struct backup_piece *piece,
                                             struct dgraft_why *why)
{
    struct backup_stream *stream = &snapshotter->backups.stream;
    struct dgraft_snapshot_writer *buffer = &stream->buffer;
    const uint64_t first = BACKUP_HEADER_BYTES + stream->offset;
    if (piece->offset == 0 && piece->size >= BACKUP_HEADER_BYTES && stream->snapshot.size != 0) {
        dgraft_backup_file_header(&snapshotter->base->identity, &stream->snapshot, stream->trust, piece->bytes);
        piece->size = BACKUP_HEADER_BYTES;
    } else if (piece->offset < first || piece->offset - first > buffer->size) {
        return dgraft_why_set(why, DGRAFT_STATUS_MISUSE, "a backup from memory must be read in order");
    } else {
        size_t at = (size_t)(piece->offset - first);
        if (stream->saving != NULL) { /* the bytes before have arrived; the rest may have to be sent again */
            buffer->size -= at;
            memmove(buffer->bytes, buffer->bytes + at, buffer->size);
            stream->offset += at;
            at = 0;
        }
        if (!fill_buffer(snapshotter, piece->size)) {
            return DGRAFT_STATUS_IO;
        }
        piece->size = dgraft_min_size(buffer->size - at, piece->size);
        if (piece->size > 0) {
            memcpy(piece->bytes, buffer->bytes + at, piece->size);
        }
    }

    piece->file_bytes = stream->snapshot.size != 0 ? BACKUP_HEADER_BYTES + stream->snapshot.size : 0;
    return DGRAFT_OK;
}
