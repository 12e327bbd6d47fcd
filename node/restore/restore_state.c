/* Writes the term and the snapshot that a restored member begins with (restore_state.h). */
#include "restore_state.h"

#include "machine_stream.h"
#include "sessions.h"

#include <stdlib.h>
#include <time.h>

#define PIECE_BYTES (1024u * 1024)

struct dgraft_log_point dgraft_restore_beginning(const struct dgraft_restore *what)
{
    struct dgraft_log_point point = {{1, 1}, 0}; /* the initial membership */
    if (what->continues.position.index != 0) {
        dgraft_log_point_raise(&point, what->continues.position, what->continues.log_time_ns);
        point.position.index += what->skip;
    }
    return point;
}

/* The snapshot's file, and the bytes that are still to be written to it. */
struct draft {
    struct dgraft_storage *storage;
    struct dgraft_snapshot_writer buffer;
    uint64_t written;
    enum dgraft_status status;
    struct dgraft_why *why;
};

/* Writes the buffer if it has at least so many bytes. Returns false after any failure. */
static bool flush_draft(struct draft *draft, size_t least_bytes)
{
    if (draft->status == DGRAFT_OK && draft->buffer.size >= least_bytes) {
        draft->status = dgraft_storage_snapshot_write(draft->storage, DGRAFT_SNAPSHOT_OWN, draft->written,
                                                      draft->buffer.bytes, draft->buffer.size, draft->why);
        draft->written += draft->buffer.size;
        draft->buffer.size = 0;
    }
    return draft->status == DGRAFT_OK && !draft->buffer.failed;
}

static bool take_bytes(void *context, const uint8_t *bytes, size_t size)
{
    struct draft *draft = context;
    for (size_t at = 0; at < size && flush_draft(draft, PIECE_BYTES); at += PIECE_BYTES) {
        (void)dgraft_snapshot_write(&draft->buffer, bytes + at, size - at < PIECE_BYTES ? size - at : PIECE_BYTES);
    }
    return flush_draft(draft, PIECE_BYTES);
}

static bool save_machine(const struct dgraft_state_machine *machine, uint32_t version, struct draft *draft)
{
    struct dgraft_snapshot_writer writer = {.pass_on = take_bytes, .context = draft, .version = version};
    if (machine->stream == NULL) {
        return machine->snapshot(machine->context, &writer);
    }
    void *saving = machine->stream->save_begin(machine->context);
    enum dgraft_save_step step = DGRAFT_SAVE_MORE;
    if (saving == NULL) {
        return false;
    }
    while ((step == DGRAFT_SAVE_MORE || step == DGRAFT_SAVE_WAIT) && flush_draft(draft, PIECE_BYTES)) {
        step = machine->stream->save_piece(machine->context, saving, &writer);
        if (step == DGRAFT_SAVE_WAIT) {
            (void)nanosleep(&(struct timespec){.tv_nsec = 1000 * 1000}, NULL);
        }
    }
    machine->stream->save_end(machine->context, saving);
    return step == DGRAFT_SAVE_DONE;
}

static struct saved_digest digest_to_save(const struct dgraft_restore *what, dgraft_index index)
{
    const struct dgraft_state_machine *machine = what->machine;
    const uint32_t version = what->version > 1 ? what->version : 1;
    const uint64_t own = machine->digest != NULL ? machine->digest(machine->context, version) : DGRAFT_NO_DIGEST;
    return dgraft_saved_digest(index, own == DGRAFT_NO_DIGEST && what->digest != 0 ? what->digest : own);
}

/* Writes all of the snapshot's bytes: the members, no sessions, and the machine's state. */
static enum dgraft_status write_state(struct dgraft_storage *storage, const struct dgraft_members *members,
                                      const struct dgraft_restore *what, const struct dgraft_log_point *at,
                                      struct dgraft_why *why)
{
    const struct dgraft_state_machine *machine = what->machine;
    const struct sessions none = {.upgraded_to = what->version > 1 ? what->version : 0,
                                  .saved = digest_to_save(what, at->position.index),
                                  .log_time_ns = at->log_time_ns};
    struct draft draft = {.storage = storage, .why = why};
    const bool saved = dgraft_snapshot_state_begin(&draft.buffer, 1, members, &none) &&
                       save_machine(machine, dgraft_sessions_version(&none), &draft) && flush_draft(&draft, 1);
    free(draft.buffer.bytes);
    return saved || draft.status != DGRAFT_OK ? draft.status
                                              : dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                                                               "the state machine could not save its state, or there "
                                                               "is no memory for it");
}

static enum dgraft_status store_write(struct dgraft_storage *storage, const struct dgraft_storage_write *write,
                                      struct dgraft_why *why)
{
    const enum dgraft_status status = dgraft_storage_prepare(storage, write);
    if (status != DGRAFT_OK) {
        return dgraft_why_set(why, status, "the log cannot be begun: %s", dgraft_status_text(status));
    }
    dgraft_storage_perform(storage);
    return dgraft_storage_complete(storage, why);
}

/* The log then begins after the snapshot, as if a leader had sent it: no node may receive the earlier entries without
 * the state. */
static enum dgraft_status write_snapshot(struct dgraft_storage *storage, const struct dgraft_members *members,
                                         const struct dgraft_restore *what, const struct dgraft_log_point *at,
                                         struct dgraft_why *why)
{
    struct dgraft_snapshot snapshot = {.position = at->position};
    bool done = false;
    enum dgraft_status status =
        dgraft_storage_snapshot_begin(storage, DGRAFT_SNAPSHOT_OWN, &snapshot, PIECE_BYTES, why);
    if (status == DGRAFT_OK) {
        status = write_state(storage, members, what, at, why);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_storage_snapshot_seal(storage, DGRAFT_SNAPSHOT_OWN, &snapshot, why);
    }
    while (status == DGRAFT_OK && !done) {
        status = dgraft_storage_snapshot_check(storage, DGRAFT_SNAPSHOT_OWN, &done, why);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_storage_snapshot_publish(storage, DGRAFT_SNAPSHOT_OWN, why);
    }
    if (status != DGRAFT_OK) {
        return status;
    }
    dgraft_storage_snapshot_adopt(storage, DGRAFT_SNAPSHOT_OWN);
    if (what->version > 1) {
        (void)dgraft_storage_note_upgrade(storage); /* the directory is not valid before the next write */
    }
    const struct dgraft_storage_write restart = {.log = true,
                                                 .keep = at->position.index,
                                                 .restart = at->position.term,
                                                 .first = at->position.index + 1,
                                                 .last = at->position,
                                                 .commit = at->position.index};
    return store_write(storage, &restart, why);
}

enum dgraft_status dgraft_restore_write_state(const char *directory, const struct dgraft_members *members,
                                              const struct dgraft_restore *what, const struct dgraft_log_point *at,
                                              struct dgraft_why *why)
{
    const struct dgraft_storage_options options = {.segment_bytes = 0};
    const struct dgraft_position end = dgraft_restore_beginning(what).position;
    struct dgraft_storage *storage = NULL;
    enum dgraft_status status = dgraft_storage_open(dgraft_fs_posix(), directory, &options, &storage, why);
    if (status != DGRAFT_OK) {
        return status;
    }
    if (what->continues.position.index != 0) {
        status = store_write(
            storage, &(struct dgraft_storage_write){.state = true, .term = end.term, .inherited = end.index}, why);
    }
    if (status == DGRAFT_OK && dgraft_machine_saves(what->machine)) {
        status = write_snapshot(storage, members, what, at, why);
    }
    if (status != DGRAFT_OK) {
        dgraft_storage_abandon(storage);
        return status;
    }
    return dgraft_storage_close(storage, why);
}
