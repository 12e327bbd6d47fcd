/* Passes a machine's state to the storage in pieces, and waits for each (whole_snapshot.h). */
#include "whole_snapshot.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <time.h>

#define PIECE_BYTES (1024u * 1024)

/* The snapshot's file, and the bytes that are still to be written to it. */
struct draft {
    struct dgraft_storage *storage;
    struct dgraft_snapshot_writer buffer;
    uint64_t written;
    enum dgraft_status status;
    struct dgraft_why *why;
};

/* Writes the buffer if it has at least so many bytes. Returns false after any failure. */
static bool flush_draft(struct draft *draft, size_t min_bytes)
{
    if (draft->status == DGRAFT_OK && draft->buffer.size >= min_bytes) {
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
        (void)dgraft_snapshot_write(&draft->buffer, bytes + at, dgraft_min_size(size - at, PIECE_BYTES));
    }
    return flush_draft(draft, PIECE_BYTES);
}

static bool save_machine(const struct dgraft_state_machine *machine, uint32_t version, struct draft *draft)
{
    struct dgraft_snapshot_writer writer = {.pass_on = take_bytes, .context = draft, .version = version};
    if (machine->stream == NULL) {
        const bool saved = machine->snapshot(machine->context, &writer);
        draft->buffer.failed = draft->buffer.failed || writer.failed;
        return saved;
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

static enum dgraft_status write_contents(struct draft *draft, const struct dgraft_state_machine *machine,
                                         const struct dgraft_members *members, const struct sessions *sessions)
{
    const bool saved = dgraft_machine_saves(machine) &&
                       dgraft_snapshot_state_begin(&draft->buffer, 1, members, sessions) &&
                       save_machine(machine, dgraft_sessions_version(sessions), draft) && flush_draft(draft, 1);
    free(draft->buffer.bytes);
    if (saved || draft->status != DGRAFT_OK) {
        return draft->status;
    }
    return draft->buffer.failed
               ? dgraft_why_set(draft->why, DGRAFT_STATUS_NO_MEMORY, "there is no memory to save the state")
               : dgraft_why_set(draft->why, DGRAFT_STATUS_UNSUPPORTED, "the state machine could not save its state");
}

enum dgraft_status dgraft_whole_snapshot_draft(struct dgraft_storage *storage,
                                               const struct dgraft_state_machine *machine,
                                               const struct dgraft_members *members, const struct sessions *sessions,
                                               struct dgraft_snapshot *snapshot, struct dgraft_why *why)
{
    bool done = false;
    enum dgraft_status status = dgraft_storage_snapshot_begin(storage, DGRAFT_SNAPSHOT_OWN, snapshot, PIECE_BYTES, why);
    if (status == DGRAFT_OK) {
        status = write_contents(&(struct draft){.storage = storage, .why = why}, machine, members, sessions);
    }
    if (status == DGRAFT_OK) {
        status = dgraft_storage_snapshot_seal(storage, DGRAFT_SNAPSHOT_OWN, snapshot, why);
    }

    while (status == DGRAFT_OK && !done) {
        status = dgraft_storage_snapshot_check(storage, DGRAFT_SNAPSHOT_OWN, &done, why);
    }
    return status;
}

enum dgraft_status dgraft_write_at_once(struct dgraft_storage *storage, const struct dgraft_storage_write *write,
                                        struct dgraft_why *why)
{
    const enum dgraft_status status = dgraft_storage_prepare(storage, write);
    if (status != DGRAFT_OK) {
        return dgraft_why_set(why, status, "the log cannot be begun: %s", dgraft_status_text(status));
    }
    dgraft_storage_perform(storage);
    return dgraft_storage_complete(storage, why);
}

enum dgraft_status dgraft_whole_snapshot_begin_log(struct dgraft_storage *storage,
                                                   const struct dgraft_state_machine *machine,
                                                   const struct dgraft_members *members,
                                                   const struct sessions *sessions, struct dgraft_position position,
                                                   struct dgraft_why *why)
{
    struct dgraft_snapshot snapshot = {.position = position};
    enum dgraft_status status = dgraft_whole_snapshot_draft(storage, machine, members, sessions, &snapshot, why);
    if (status == DGRAFT_OK) {
        status = dgraft_storage_snapshot_publish(storage, DGRAFT_SNAPSHOT_OWN, why);
    }
    if (status != DGRAFT_OK) {
        return status;
    }

    dgraft_storage_snapshot_adopt(storage, DGRAFT_SNAPSHOT_OWN);
    if (dgraft_sessions_version(sessions) > 1) {
        (void)dgraft_storage_note_upgrade(storage); /* unless the log has an upgrade, the directory is not valid yet */
    }

    const struct dgraft_storage_write restart = {.log = true,
                                                 .keep = position.index,
                                                 .restart = position.term,
                                                 .first = position.index + 1,
                                                 .last = position,
                                                 .commit = position.index};
    return dgraft_write_at_once(storage, &restart, why);
}
