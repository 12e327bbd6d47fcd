/* Saves and loads the state in the process of a run (replica_check.h). Saved bytes go to the check's memory file. */
#include "replica_check.h"

#include "node/replica/replica_save.h"
#include "node/state/snapshot_state.h"
#include "wire/posix/min_max.h"
#include "wire/posix/write_all.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { BUFFER_BYTES = 65536 };

struct save_buffer {
    const struct check *check;
    size_t used;
    uint8_t bytes[BUFFER_BYTES];
};

static void *allocate_or_exit(const struct check *check, size_t size)
{
    void *memory = malloc(size != 0 ? size : 1);
    if (memory == NULL) {
        dgraft_check_end_run(check, CHECK_NO_RESOURCES);
    }
    return memory;
}

void *dgraft_check_freeze(const struct check *check, size_t point)
{
    struct dgraft_replica *replica = check->replica;
    dgraft_check_enter(check, CHECK_IN_FREEZE, point);
    replica->save_later = false;
    dgraft_replica_enter(replica, "freeze");
    void *view = replica->program.freeze(replica->program.state);
    dgraft_replica_return(replica);
    dgraft_check_end_if_failed(check);

    if (view == NULL && !replica->save_later) {
        dgraft_check_note_failure(check);
    }
    return view;
}

static bool save_view(struct dgraft_replica *replica, void *view, struct dgraft_snapshot_writer *writer)
{
    dgraft_replica_enter(replica, "save");
    const bool saved = replica->program.save(view, &(struct dgraft_replica_writer){.to = writer});
    dgraft_replica_return(replica);
    return saved;
}

static bool call_save(const struct check *check, size_t point, void *view, struct dgraft_snapshot_writer writer)
{
    if (view == NULL && check->replica->program.freeze != NULL) {
        view = dgraft_check_freeze(check, point);
        if (view == NULL) {
            return false;
        }
    }

    writer.version = dgraft_check_version_at(check, point);
    dgraft_check_enter(check, CHECK_IN_SAVE, point);
    const bool saved =
        view != NULL ? save_view(check->replica, view, &writer) : dgraft_replica_call_save(check->replica, &writer);
    dgraft_check_end_if_failed(check);

    const bool is_postponed = view == NULL && check->replica->save_later; /* the save of a view cannot be */
    if (!saved && !is_postponed) {
        dgraft_check_note_failure(check);
    }
    return saved;
}

static void write_buffer(struct save_buffer *buffer)
{
    const struct check *check = buffer->check;
    if (!dgraft_write_all_at(check->file, buffer->bytes, buffer->used, check->shared->file_bytes)) {
        dgraft_check_end_run(check, CHECK_NO_RESOURCES);
    }
    check->shared->file_bytes += buffer->used;
    buffer->used = 0;
}

static bool buffer_bytes(void *context, const uint8_t *bytes, size_t size)
{
    struct save_buffer *buffer = context;
    for (size_t done = 0; done < size;) {
        const size_t room = BUFFER_BYTES - buffer->used;
        const size_t piece = dgraft_min_size(size - done, room);
        memcpy(buffer->bytes + buffer->used, bytes + done, piece);
        buffer->used += piece;
        done += piece;
        if (buffer->used == BUFFER_BYTES) {
            write_buffer(buffer);
        }
    }
    return true;
}

struct check_saved dgraft_check_save(const struct check *check, size_t point, void *view)
{
    struct check_saved saved = {.point = point, .offset = check->shared->file_bytes};
    struct save_buffer *buffer = allocate_or_exit(check, sizeof *buffer);
    buffer->check = check;
    buffer->used = 0;
    saved.exists =
        call_save(check, point, view, (struct dgraft_snapshot_writer){.pass_on = buffer_bytes, .context = buffer});
    write_buffer(buffer);
    free(buffer);
    saved.size = dgraft_size_or_max(check->shared->file_bytes - saved.offset);
    return saved;
}

struct tally {
    uint64_t sum;
    size_t size;
    uint8_t first[2];
    uint8_t last;
};

/* Unset bytes count as 0, because a right program may save the padding of its structs. */
static bool tally_bytes(void *context, const uint8_t *bytes, size_t size)
{
    struct tally *tally = context;
    for (size_t i = 0; i < size; i++, tally->size++) {
        const bool is_unset = bytes[i] == CHECK_FILL_SECOND || bytes[i] == CHECK_FILL_OTHERS;
        tally->sum += dgraft_check_mix(is_unset ? 1 : 1 + (uint64_t)bytes[i]);
        tally->last = bytes[i];
        if (tally->size < sizeof tally->first) {
            tally->first[tally->size] = bytes[i];
        }
    }
    return true;
}

/* From protocol 2 on, a pickle begins with the opcode PROTO and its number, and ends with STOP. */
static bool is_pickle(const struct tally *tally)
{
    return tally->first[0] == 0x80 && tally->first[1] >= 2 && tally->last == '.';
}

uint64_t dgraft_check_tally_save(const struct check *check, size_t point)
{
    struct tally tally = {.sum = 0};
    if (!call_save(check, point, NULL, (struct dgraft_snapshot_writer){.pass_on = tally_bytes, .context = &tally})) {
        return DGRAFT_NO_DIGEST;
    }
    check->shared->coverage.saves_no_pickle |= !is_pickle(&tally);
    return tally.sum;
}

void dgraft_check_load(const struct check *check, size_t point, const uint8_t *bytes, size_t size)
{
    dgraft_check_enter(check, CHECK_IN_LOAD, point);
    const bool loaded = dgraft_replica_call_load(check->replica, bytes, size);
    if (dgraft_check_is_on_disk(check)) {
        dgraft_check_end_if_failed(check); /* a full disk is no fault of `load` */
    }
    if (!loaded) {
        dgraft_check_end_run(check, CHECK_LOAD_REFUSED);
    }
    dgraft_check_commit(check, point);
}

/* The bytes are overwritten afterwards, in case `load` has kept a pointer to them. */
void dgraft_check_load_saved(const struct check *check, const struct check_saved *saved)
{
    uint8_t *bytes = allocate_or_exit(check, saved->size);
    for (size_t done = 0; done < saved->size;) {
        const ssize_t got = pread(check->file, bytes + done, saved->size - done, (off_t)(saved->offset + done));
        if (got <= 0) {
            dgraft_check_end_run(check, CHECK_NO_RESOURCES);
        }
        done += (size_t)got;
    }

    check->shared->outcome.loaded = true;
    dgraft_check_load(check, saved->point, bytes, saved->size);
    explicit_bzero(bytes, saved->size);
    free(bytes);
}
