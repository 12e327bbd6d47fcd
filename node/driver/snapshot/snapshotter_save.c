/* Saves the state of a machine that writes it in one long call of `snapshot` (SNAPSHOT_CALLS_LIKE_APPLY).
 *
 * The calling thread itself writes each full slice to the disk, so memory is bounded, and the call never waits for the
 * loop. It has the snapshot files to itself: no job is under way when it begins, and brief turns plan none. The parts
 * of a leader's snapshot that arrive meanwhile wait in their queue. */
#include "snapshotter_parts.h"
#include "storage/room/log_space.h"
#include "wire/posix/min_max.h"

#include <assert.h>
#include <string.h>

struct save_call {
    struct snapshotter *snapshotter;
    struct job_result *written; /* of the writes so far */
    bool has_file; /* a state that fits one slice is written by jobs afterwards, so that no command waits for that */
};

enum dgraft_status dgraft_snapshotter_begin_file(struct snapshotter *snapshotter, struct dgraft_why *why)
{
    struct dgraft_storage *storage = snapshotter->log->storage;
    if (snapshotter->making.clears_reserve) {
        (void)dgraft_log_space_yield_to(storage, DGRAFT_SNAPSHOT_OWN);
    }
    return dgraft_storage_snapshot_begin(storage, DGRAFT_SNAPSHOT_OWN, &snapshotter->making.snapshot,
                                         SNAPSHOT_SLICE_BYTES, why);
}

/* Writes the buffer's whole slices. It has several only if the sessions before the machine's state are large. */
static enum dgraft_status store_slices(struct save_call *call)
{
    struct snapshotter *snapshotter = call->snapshotter;
    struct snapshot_making *making = &snapshotter->making;
    const size_t rest = making->buffer.size % SNAPSHOT_SLICE_BYTES;
    const size_t size = making->buffer.size - rest;
    enum dgraft_status status =
        call->has_file ? DGRAFT_OK : dgraft_snapshotter_begin_file(snapshotter, &call->written->why);

    call->has_file = true;
    if (status == DGRAFT_OK) {
        status = dgraft_storage_snapshot_write(snapshotter->log->storage, DGRAFT_SNAPSHOT_OWN, making->written,
                                               making->buffer.bytes, size, &call->written->why);
    }

    memmove(making->buffer.bytes, making->buffer.bytes + size, rest);
    making->buffer.size = rest;
    making->written += size;
    return status;
}

static bool is_abandoned(const struct save_call *call)
{
    const struct snapshotter *snapshotter = call->snapshotter;
    return call->written->status != DGRAFT_OK || snapshotter->making.buffer.failed ||
           atomic_load(&snapshotter->making.stopped);
}

static bool take_bytes(void *context, const uint8_t *bytes, size_t size)
{
    struct save_call *call = context;
    struct snapshotter *snapshotter = call->snapshotter;
    struct dgraft_snapshot_writer *buffer = &snapshotter->making.buffer;

    while (size > 0) {
        dgraft_applier_note_progress(snapshotter->applier);
        if (is_abandoned(call)) {
            return false;
        }
        if (buffer->size >= SNAPSHOT_SLICE_BYTES) {
            dgraft_jobs_begin_wait(snapshotter->jobs);
            call->written->status = store_slices(call);
            dgraft_jobs_end_wait(snapshotter->jobs);
            continue;
        }
        const size_t room = SNAPSHOT_SLICE_BYTES - buffer->size;
        const size_t part = dgraft_min_size(size, room);
        (void)dgraft_snapshot_write(buffer, bytes, part); /* sets `failed` */
        bytes += part;
        size -= part;
    }
    return !is_abandoned(call);
}

enum make_step dgraft_snapshotter_save_unlocked(struct snapshotter *snapshotter, struct job_result *written)
{
    const struct dgraft_state_machine *machine = &snapshotter->base->options.machine;
    struct save_call call = {.snapshotter = snapshotter, .written = written};
    struct dgraft_snapshot_writer writer = {
        .pass_on = take_bytes, .context = &call, .version = snapshotter->making.version};
    assert(dgraft_jobs_idle(snapshotter->jobs));

    written->status = DGRAFT_OK;
    dgraft_applier_begin_snapshot_call(snapshotter->applier);
    const bool saved = machine->snapshot(machine->context, &writer) && !is_abandoned(&call);
    snapshotter->making.buffer.failed = snapshotter->making.buffer.failed || writer.failed;
    if (!saved && call.has_file && written->status == DGRAFT_OK) {
        /* This frees the file's space, as a failed write does. */
        written->status = dgraft_snapshotter_begin_file(snapshotter, &written->why);
    }

    dgraft_applier_end_snapshot_call(snapshotter->applier);
    dgraft_applier_resume(snapshotter->applier);
    if (!saved) {
        return MAKE_NONE;
    }
    return call.has_file ? MAKE_WRITE : MAKE_BEGIN;
}

void *dgraft_snapshotter_begin_saving(struct snapshotter *snapshotter, uint32_t version,
                                      struct dgraft_snapshot_writer *writer)
{
    const struct dgraft_state_machine *machine = &snapshotter->base->options.machine;
    if (!dgraft_machine_freezes(machine)) {
        return dgraft_machine_save_begin(machine, version, writer);
    }

    dgraft_applier_begin_snapshot_call(snapshotter->applier);
    void *saving = dgraft_machine_save_begin(machine, version, writer);
    dgraft_applier_end_snapshot_call(snapshotter->applier);
    return saving;
}
