/* Saves and loads a state machine's state in pieces, even if the machine does it as a whole (machine_stream.h). */
#include "machine_stream.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>
#include <string.h>

/* How many bytes of a whole state are passed on at once. */
#define PIECE_BYTES ((size_t)1024 * 1024)

/* The complete state of a machine that does not support pieces. */
struct whole {
    struct dgraft_snapshot_writer writer;
    size_t at; /* how much was passed on, or filled in */
};

bool dgraft_machine_saves(const struct dgraft_state_machine *machine)
{
    return machine->stream != NULL || machine->snapshot != NULL;
}

bool dgraft_machine_loads(const struct dgraft_state_machine *machine)
{
    return machine->stream != NULL || machine->restore != NULL;
}

bool dgraft_machine_understands(const struct dgraft_state_machine *machine, uint32_t version, struct dgraft_why *why)
{
    if (version <= dgraft_machine_version(machine)) {
        return true;
    }
    (void)dgraft_why_set(why, DGRAFT_STATUS_TOO_NEW,
                         "this program is too old: it understands version %u of the commands, and the cluster uses "
                         "version %u",
                         dgraft_machine_version(machine), version);
    dgraft_why_remedy(why, "; ", "start a newer program with the same directory");
    return false;
}

static void free_whole(struct whole *whole)
{
    free(whole->writer.bytes);
    free(whole);
}

void *dgraft_machine_save_begin(const struct dgraft_state_machine *machine, uint32_t version,
                                struct dgraft_snapshot_writer *writer)
{
    if (dgraft_machine_freezes(machine)) {
        return machine->extension->freeze(machine->context, version, writer);
    }
    if (machine->stream != NULL) {
        return machine->stream->save_begin(machine->context);
    }

    struct whole *whole = calloc(1, sizeof *whole);
    if (whole == NULL) {
        writer->failed = true;
        return NULL;
    }

    whole->writer.version = version;
    if (!machine->snapshot(machine->context, &whole->writer) && !whole->writer.failed) {
        free_whole(whole);
        return NULL;
    }
    return whole;
}

enum dgraft_save_step dgraft_machine_save_piece(const struct dgraft_state_machine *machine, void *saving,
                                                struct dgraft_snapshot_writer *writer)
{
    if (dgraft_machine_freezes(machine)) {
        return machine->extension->save_piece(machine->context, saving, writer);
    }
    if (machine->stream != NULL) {
        return machine->stream->save_piece(machine->context, saving, writer);
    }

    struct whole *whole = saving;
    const size_t left = whole->writer.size - whole->at;
    const size_t size = dgraft_min_size(left, PIECE_BYTES);
    writer->failed = writer->failed || whole->writer.failed;
    if (whole->writer.failed || (size > 0 && !dgraft_snapshot_write(writer, whole->writer.bytes + whole->at, size))) {
        return DGRAFT_SAVE_FAILED;
    }

    whole->at += size;
    return size == left ? DGRAFT_SAVE_DONE : DGRAFT_SAVE_MORE;
}

void dgraft_machine_save_end(const struct dgraft_state_machine *machine, void *saving)
{
    if (dgraft_machine_freezes(machine)) {
        machine->extension->save_end(machine->context, saving);
    } else if (machine->stream != NULL) {
        machine->stream->save_end(machine->context, saving);
    } else {
        free_whole(saving);
    }
}

void *dgraft_machine_load_begin(const struct dgraft_state_machine *machine, uint64_t size)
{
    if (machine->stream != NULL) {
        return machine->stream->load_begin(machine->context, size);
    }

    struct whole *whole = size <= SIZE_MAX / 2 ? calloc(1, sizeof *whole) : NULL;
    if (whole == NULL) {
        return NULL;
    }

    whole->writer.size = (size_t)size;
    whole->writer.bytes = malloc(whole->writer.size + 1); /* so that an empty state is not NULL */
    if (whole->writer.bytes == NULL) {
        free_whole(whole);
        return NULL;
    }
    return whole;
}

bool dgraft_machine_load_piece(const struct dgraft_state_machine *machine, void *loading, const uint8_t *bytes,
                               size_t size)
{
    if (machine->stream != NULL) {
        return machine->stream->load_piece(machine->context, loading, bytes, size);
    }
    struct whole *whole = loading;
    memcpy(whole->writer.bytes + whole->at, bytes, size);
    whole->at += size;
    return true;
}

bool dgraft_machine_load_take(const struct dgraft_state_machine *machine, void *loading)
{
    if (machine->stream != NULL) {
        return machine->stream->load_take(machine->context, loading);
    }
    struct whole *whole = loading;
    const bool taken =
        machine->restore != NULL && machine->restore(machine->context, whole->writer.bytes, whole->writer.size);
    free_whole(whole);
    return taken;
}

void dgraft_machine_load_drop(const struct dgraft_state_machine *machine, void *loading)
{
    if (machine->stream != NULL) {
        machine->stream->load_drop(machine->context, loading);
    } else {
        free_whole(loading);
    }
}

bool dgraft_machine_save_is_urgent(const struct dgraft_state_machine *machine, void *saving)
{
    return saving != NULL && machine->stream != NULL && machine->stream->save_is_urgent != NULL &&
           machine->stream->save_is_urgent(machine->context, saving);
}

bool dgraft_machine_state_is_lost(const struct dgraft_state_machine *machine)
{
    return machine->stream != NULL && machine->stream->state_is_lost != NULL &&
           machine->stream->state_is_lost(machine->context);
}
