/* Calls the program's `save`, `load`, `clear` and `digest`, and takes its report of a lost state (replica_save.h). */
#include "replica_save.h"

#include "replica_call.h"
#include "snapshot_loader.h"

#include <stdio.h>

struct dgraft_replica_reader {
    struct dgraft_replica *replica;
    struct snapshot_loader *loader; /* NULL: the bytes are in memory */
    const uint8_t *bytes;
    size_t size;
};

bool dgraft_replica_call_save(void *context, struct dgraft_snapshot_writer *to)
{
    struct dgraft_replica *replica = context;
    const struct dgraft_replica_options *program = &replica->program;
    struct dgraft_replica_writer writer = {.to = to};
    if (atomic_load(&replica->lost)) {
        return false;
    }
    dgraft_replica_enter(replica, "save");
    void *view = program->freeze != NULL ? program->freeze(program->state) : program->state;
    const bool saved = (view != NULL || program->freeze == NULL) && program->save(view, &writer);
    dgraft_replica_return(replica);
    return saved && !atomic_load(&replica->lost);
}

void dgraft_replica_write(struct dgraft_replica_writer *writer, const void *bytes, size_t size)
{
    (void)dgraft_snapshot_write(writer->to, bytes, size); /* after a failure the node discards the snapshot */
}

bool dgraft_replica_save_is_wanted(const struct dgraft_replica_writer *writer)
{
    return writer->to->pass_on != NULL ? dgraft_snapshot_write(writer->to, "", 0) : !writer->to->failed;
}

unsigned dgraft_replica_save_version(const struct dgraft_replica_writer *writer)
{
    return writer->to->version;
}

static void begin_replacing(struct dgraft_replica *replica, const char *function)
{
    dgraft_replica_enter(replica, "save");
    dgraft_replica_await_thaw(replica);
    atomic_store(&replica->lost, false);
    dgraft_replica_enter(replica, function);
}

static bool call_load(struct dgraft_replica_reader *reader)
{
    struct dgraft_replica *replica = reader->replica;
    const struct dgraft_replica_options *program = &replica->program;
    begin_replacing(replica, program->load != NULL ? "load" : "load_from");
    const bool loaded = program->load != NULL ? program->load(program->state, reader->bytes, reader->size)
                                              : program->load_from(program->state, reader);
    dgraft_replica_return(replica);
    return loaded && !atomic_load(&replica->lost);
}

bool dgraft_replica_call_load(void *context, const uint8_t *bytes, size_t size)
{
    return call_load(&(struct dgraft_replica_reader){.replica = context, .bytes = bytes, .size = size});
}

static bool call_load_from(void *context, struct snapshot_loader *loader)
{
    return call_load(&(struct dgraft_replica_reader){.replica = context, .loader = loader});
}

/* Only the thread that opens the replica may read `cancel_start`, and only until then. */
static bool is_cancelled(struct dgraft_replica *replica)
{
    return atomic_load(&replica->opener) == (uintptr_t)pthread_self() && replica->program.cancel_start != NULL &&
           __atomic_load_n(replica->program.cancel_start, __ATOMIC_RELAXED) != 0;
}

size_t dgraft_replica_take(struct dgraft_replica_reader *reader, void *bytes, size_t size)
{
    if (atomic_load(&reader->replica->closing) || is_cancelled(reader->replica)) {
        dgraft_replica_note_loss(reader->replica, "the replica was closed, or its start cancelled, during `load_from`");
        return 0;
    }
    if (reader->loader != NULL) {
        return dgraft_loader_read(reader->loader, bytes, size);
    }
    size = size < reader->size ? size : reader->size;
    if (size > 0) {
        memcpy(bytes, reader->bytes, size);
        reader->bytes += size;
        reader->size -= size;
    }
    return size;
}

uint64_t dgraft_replica_bytes_left(const struct dgraft_replica_reader *reader)
{
    return reader->loader != NULL ? dgraft_loader_bytes_left(reader->loader) : reader->size;
}

static bool call_clear(void *context)
{
    struct dgraft_replica *replica = context;
    begin_replacing(replica, "clear");
    const bool cleared = replica->program.clear(replica->program.state);
    dgraft_replica_return(replica);
    return cleared && !atomic_load(&replica->lost);
}

_Static_assert(DGRAFT_REPLICA_NO_DIGEST == DGRAFT_NO_DIGEST, "the driver understands a failed digest");

uint64_t dgraft_replica_call_digest(void *context, uint32_t version)
{
    struct dgraft_replica *replica = context;
    dgraft_replica_enter(replica, "digest");
    const uint64_t digest = atomic_load(&replica->lost) ? 0 : replica->program.digest(replica->program.state, version);
    dgraft_replica_return(replica);
    return atomic_load(&replica->lost) ? DGRAFT_NO_DIGEST : digest;
}

void dgraft_replica_state_lost(struct dgraft_replica *replica, const char *why)
{
    struct dgraft_replica *running = dgraft_replica_running();
    const char *refusal;
    if (running != NULL && (replica == NULL || replica == running)) {
        dgraft_replica_note_loss(running, why);
    } else if (replica == NULL) { /* there is no `log` to tell, and the damaged state is still served */
        (void)fputs("dgraft_replica_state_lost was ignored: outside your functions, pass the replica\n", stderr);
    } else if (dgraft_replica_begin(replica, &refusal) == DGRAFT_REPLICA_STARTED) {
        dgraft_replica_note_loss(replica, why);
        dgraft_replica_wake(replica);
        dgraft_replica_leave(replica);
    }
}

struct dgraft_state_machine dgraft_replica_machine(struct dgraft_replica *replica)
{
    const struct dgraft_replica_options *program = &replica->program;
    replica->extension =
        (struct dgraft_machine_extension){.restore_from = program->load_from != NULL ? call_load_from : NULL,
                                          .is_lost = dgraft_replica_is_lost,
                                          .clear = program->clear != NULL ? call_clear : NULL};
    if (program->freeze != NULL) {
        dgraft_replica_use_freeze(replica);
    }
    return (struct dgraft_state_machine){.context = replica,
                                         .apply = program->commit == NULL ? dgraft_calls_apply : NULL,
                                         .apply_durably = program->commit != NULL ? dgraft_calls_apply_durably : NULL,
                                         .snapshot = program->save != NULL ? dgraft_replica_call_save : NULL,
                                         .restore = program->save != NULL ? dgraft_replica_call_load : NULL,
                                         .digest = program->digest != NULL ? dgraft_replica_call_digest : NULL,
                                         .version = program->version,
                                         .extension = &replica->extension};
}
