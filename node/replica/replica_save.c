/* Calls the program's `save`, `load`, `clear`, `is_empty` and `digest` (replica_save.h). */
#include "replica_save.h"

#include "node/replica/calls/replica_call.h"
#include "node/state/snapshot_loader.h"
#include "wire/posix/file_errors.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <string.h>

struct dgraft_replica_reader {
    struct dgraft_replica *replica;
    struct snapshot_loader *loader; /* NULL: the bytes are in memory */
    const uint8_t *bytes;
    size_t size;
    int error; /* errno after the program's function */
};

bool dgraft_replica_is_opener(struct dgraft_replica *replica)
{
    return atomic_load(&replica->opener) == (uintptr_t)pthread_self();
}

/* Only the thread that opens the replica may read `cancel_start`, and only until then. */
static bool is_cancelled(struct dgraft_replica *replica)
{
    return dgraft_replica_is_opener(replica) && replica->program.cancel_start != NULL &&
           __atomic_load_n(replica->program.cancel_start, __ATOMIC_RELAXED) != 0;
}

/* A start that is cancelled, or short of resources, puts its save off, so that the state is not taken for unreadable. */
static bool save_state(struct dgraft_replica *replica, struct dgraft_snapshot_writer *to)
{
    const struct dgraft_replica_options *program = &replica->program;
    struct dgraft_replica_writer writer = {.to = to};

    replica->save_later = is_cancelled(replica);
    if (replica->save_later || atomic_load(&replica->lost)) {
        return false;
    }

    dgraft_replica_enter(replica, "save");
    errno = 0;
    void *view = program->freeze != NULL ? program->freeze(program->state) : program->state;
    const bool saved = (view != NULL || program->freeze == NULL) && program->save(view, &writer);
    dgraft_replica_return(replica);
    if (is_cancelled(replica) || (!saved && file_error_is_shortage(errno) && dgraft_replica_is_opener(replica))) {
        replica->save_later = true;
        return false;
    }
    return saved && !atomic_load(&replica->lost);
}

bool dgraft_replica_call_save(void *context, struct dgraft_snapshot_writer *to)
{
    struct dgraft_replica *replica = context;
    if (dgraft_dispatcher_must_offer(&replica->dispatcher)) {
        return dgraft_replica_relay_save(replica, save_state, to);
    }
    return save_state(replica, to);
}

void dgraft_replica_write(struct dgraft_replica_writer *writer, const void *bytes, size_t size)
{
    (void)dgraft_snapshot_write(writer->to, bytes, size); /* after a failure the node discards the snapshot */
}

bool dgraft_replica_save_is_wanted(const struct dgraft_replica_writer *writer)
{
    if (dgraft_replica_running() != NULL && is_cancelled(dgraft_replica_running())) {
        return false;
    }
    return writer->to->pass_on != NULL ? dgraft_snapshot_write(writer->to, "", 0) : !writer->to->failed;
}

unsigned dgraft_replica_save_version(const struct dgraft_replica_writer *writer)
{
    return writer->to->version;
}

/* Waits for the save of a view, and for the disk. A second call finds nothing to wait for. */
static void prepare_replacing(struct dgraft_replica *replica)
{
    dgraft_replica_enter(replica, "save");
    dgraft_replica_await_thaw(replica);
    atomic_store(&replica->marker.applies, true);
    dgraft_replica_distrust(replica);
    dgraft_replica_return(replica);
}

static void begin_replacing(struct dgraft_replica *replica, const char *function)
{
    prepare_replacing(replica);
    dgraft_callers_replies_clear(&replica->pool->callers.replies);
    atomic_store(&replica->lost, false);
    atomic_store(&replica->batch.lacks_room, false);
    replica->batch.open = replica->batch.replaces = replica->program.commit != NULL;
    dgraft_replica_enter(replica, function);
}

static bool end_replacing(struct dgraft_replica *replica, bool replaced)
{
    dgraft_replica_return(replica);
    if (!replaced || atomic_load(&replica->lost)) {
        dgraft_calls_roll_back(replica);
        return false;
    }
    return true;
}

/* Ends the transaction of a `clear` or `load`. Returns false if that has lost the state. */
static bool commit_without_bookmark(struct dgraft_replica *replica)
{
    if (replica->program.commit != NULL) {
        dgraft_calls_apply_durably(replica, NULL, 0, &(struct dgraft_bookmark){.cluster = 0});
    }
    return !atomic_load(&replica->lost);
}

static bool clear_state(struct dgraft_replica *replica)
{
    begin_replacing(replica, "clear");
    return end_replacing(replica, replica->program.clear(replica->program.state)) && commit_without_bookmark(replica);
}

/* An atomic load needs room beside the old state, which is lost by now. LMDB reuses pages only two commits after they
 * were freed, so this precedes every further try. If it fails, the load may fit all the same. */
static void make_room_for_load(struct dgraft_replica *replica)
{
    if (!atomic_load(&replica->batch.lacks_room) || replica->program.commit == NULL || replica->program.clear == NULL) {
        return;
    }
    if (replica->batch.is_final || replica->private_options.makes_room) {
        return; /* a restore has no lost.mark, and such a program knows when clearing would not help */
    }
    (void)clear_state(replica);
}

static bool load_state(struct dgraft_replica_reader *reader)
{
    struct dgraft_replica *replica = reader->replica;
    const struct dgraft_replica_options *program = &replica->program;
    make_room_for_load(replica);
    begin_replacing(replica, program->load != NULL ? "load" : "load_from");
    errno = 0;
    const bool loaded = program->load != NULL ? program->load(program->state, reader->bytes, reader->size)
                                              : program->load_from(program->state, reader);
    reader->error = errno;
    return end_replacing(replica, loaded);
}

/* A `load` or `clear`, with all that the program's own loop must not come between. */
struct replacement {
    struct dgraft_replica *replica;
    struct dgraft_replica_reader *reader; /* NULL: the state is cleared */
    bool returns_to_loop;                 /* before the driver commits the load with its bookmark */
    bool is_done;
};

static void run_replacement(void *argument)
{
    struct replacement *replacement = argument;
    if (replacement->reader == NULL) {
        replacement->is_done = clear_state(replacement->replica);
        return;
    }

    replacement->is_done = load_state(replacement->reader);
    if (replacement->is_done && replacement->returns_to_loop) {
        replacement->is_done = commit_without_bookmark(replacement->replica);
    }
}

static bool replace_state(struct dgraft_replica *replica, struct dgraft_replica_reader *reader)
{
    struct replacement replacement = {replica, reader, dgraft_dispatcher_must_offer(&replica->dispatcher), false};
    if (replacement.returns_to_loop) {
        prepare_replacing(replica); /* here, so that it does not hold up the loop */
    }

    dgraft_dispatcher_call(&replica->dispatcher, run_replacement, &replacement);
    if (reader != NULL) {
        errno = reader->error; /* tells the loader of a lack of memory, also on another thread */
    }
    return replacement.is_done;
}

static bool call_clear(void *replica)
{
    return replace_state(replica, NULL);
}

bool dgraft_replica_call_load(void *context, const uint8_t *bytes, size_t size)
{
    return replace_state(context, &(struct dgraft_replica_reader){.replica = context, .bytes = bytes, .size = size});
}

static bool call_load_from(void *context, struct snapshot_loader *loader)
{
    return replace_state(context, &(struct dgraft_replica_reader){.replica = context, .loader = loader});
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

    size = dgraft_min_size(size, reader->size);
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

/* Only the thread that opens or restores calls this. */
static bool call_is_empty(void *context)
{
    struct dgraft_replica *replica = context;
    dgraft_replica_enter(replica, "is_empty");
    const bool is_empty = replica->program.is_empty(replica->program.state);
    dgraft_replica_return(replica);
    return is_empty;
}

_Static_assert(DGRAFT_REPLICA_NO_DIGEST == DGRAFT_NO_DIGEST, "the driver understands a failed digest");

struct digest_call {
    struct dgraft_replica *replica;
    uint32_t version;
    uint64_t digest;
};

static void compute_digest(void *argument)
{
    struct digest_call *call = argument;
    struct dgraft_replica *replica = call->replica;
    dgraft_replica_enter(replica, "digest");
    call->digest = atomic_load(&replica->lost) ? 0 : replica->program.digest(replica->program.state, call->version);
    dgraft_replica_return(replica);
}

uint64_t dgraft_replica_call_digest(void *context, uint32_t version)
{
    struct digest_call call = {.replica = context, .version = version};
    dgraft_dispatcher_call(&call.replica->dispatcher, compute_digest, &call);
    return atomic_load(&call.replica->lost) ? DGRAFT_NO_DIGEST : call.digest;
}

struct dgraft_state_machine dgraft_replica_machine(struct dgraft_replica *replica)
{
    const struct dgraft_replica_options *program = &replica->program;
    replica->extension = (struct dgraft_machine_extension){
        .restore_from = program->load_from != NULL ? call_load_from : NULL,
        .is_lost = dgraft_replica_is_lost,
        .clear = program->clear != NULL ? call_clear : NULL,
        .is_empty = program->is_empty != NULL ? call_is_empty : NULL,
        .rolled_back = dgraft_replica_rolled_back,
        .save_later = dgraft_replica_saves_later,
        .distrust = dgraft_replica_distrust,
        .trust = dgraft_replica_trust,
        .takes_calls = dgraft_replica_takes_calls(replica),
        .is_past_bookmark = replica->private_options.is_past_bookmark,
        .ahead = {replica->private_options.ahead_to, replica->private_options.keep_ahead,
                  replica->private_options.keeper},
        .dispatch = replica->dispatcher.is_on ? &replica->dispatcher.shared : NULL,
        .footprint = replica->private_options.footprint,
        .reserve = replica->private_options.reserve.lend != NULL ? &replica->private_options.reserve : NULL};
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
                                         .extension = &replica->extension,
                                         .feed = replica->feed.bytes_max != 0 ? &replica->feed : NULL,
                                         .state_bytes = dgraft_replica_state_bytes};
}
