/* Loads a snapshot in pieces (snapshot_loader.h). */
#include "snapshot_loader.h"
#include "wire/posix/min_max.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define SLICE_BYTES    ((size_t)1024 * 1024)
#define PREAMBLE_BYTES ((size_t)64 * 1024) /* usually enough for the members and sessions */

bool dgraft_loader_begin(struct snapshot_loader *loader, const struct dgraft_state_machine *machine,
                         const struct dgraft_snapshot *snapshot)
{
    const size_t size = dgraft_min_size(snapshot->size, machine != NULL ? SLICE_BYTES : PREAMBLE_BYTES);
    *loader = (struct snapshot_loader){.machine = machine,
                                       .snapshot = *snapshot,
                                       .bytes = malloc(size + 1),
                                       .capacity = size,
                                       .size = size,
                                       .piece_max = SLICE_BYTES};
    return loader->bytes != NULL;
}

/* Members and sessions take more than was read, so all of them are read again. Their size is limited by the largest
 * number of sessions; a snapshot that claims more is refused before memory is allocated for it. */
static enum loader_step grow_preamble(struct snapshot_loader *loader, uint64_t preamble_bytes)
{
    if (preamble_bytes > loader->snapshot.size || preamble_bytes > SNAPSHOT_STATE_FRONT_MAX + SESSIONS_ENCODED_MAX) {
        loader->refusal = DGRAFT_REFUSAL_LENGTH;
        return LOADER_REFUSED;
    }

    uint8_t *larger = realloc(loader->bytes, (size_t)preamble_bytes);
    if (larger == NULL) {
        return LOADER_NO_MEMORY;
    }

    loader->bytes = larger;
    loader->capacity = (size_t)preamble_bytes;
    loader->size = (size_t)preamble_bytes;
    return LOADER_MORE;
}

static bool reads_by_itself(const struct dgraft_state_machine *machine)
{
    return machine->extension != NULL && machine->extension->restore_from != NULL;
}

/* Reads the members and sessions. Returns DONE if they are complete, and the state machine is ready for its part. */
static enum loader_step parse_preamble(struct snapshot_loader *loader)
{
    const struct dgraft_snapshot *snapshot = &loader->snapshot;
    struct snapshot_state *state = &loader->state;
    assert(loader->at == 0);

    loader->refusal = dgraft_snapshot_members_decode(loader->bytes, loader->size, snapshot->position.index,
                                                     &state->members, &state->members_index);
    if (loader->refusal != DGRAFT_ACCEPT) {
        return LOADER_REFUSED;
    }

    const uint64_t preamble_bytes = dgraft_snapshot_front_bytes(loader->bytes);
    if (preamble_bytes > loader->size) {
        return grow_preamble(loader, preamble_bytes);
    }

    loader->refusal =
        dgraft_snapshot_state_decode(loader->bytes, loader->size, snapshot->size, snapshot->position.index, state);
    if (loader->refusal == DGRAFT_REFUSAL_MEMORY) {
        return LOADER_NO_MEMORY; /* nothing is wrong with the snapshot */
    }
    if (loader->refusal != DGRAFT_ACCEPT) {
        return LOADER_REFUSED;
    }
    if (loader->machine == NULL) {
        return LOADER_DONE;
    }
    if (!dgraft_machine_understands(loader->machine, dgraft_sessions_version(&state->sessions), &loader->too_old)) {
        return LOADER_TOO_OLD;
    }
    if (reads_by_itself(loader->machine)) {
        loader->at = loader->size;
        loader->unread = loader->size - state->front_bytes;
        return LOADER_DONE;
    }

    loader->loading = dgraft_machine_load_begin(loader->machine, snapshot->size - state->front_bytes);
    if (loader->loading != NULL) {
        return LOADER_DONE;
    }
    return loader->machine->stream != NULL ? LOADER_NOT_NOW : LOADER_NO_MEMORY;
}

static void plan_read(struct snapshot_loader *loader)
{
    loader->size = dgraft_min_size(loader->snapshot.size - loader->at, dgraft_min(loader->capacity, loader->piece_max));
}

void dgraft_loader_limit(struct snapshot_loader *loader, size_t piece_max)
{
    loader->piece_max = piece_max < LOADER_PIECE_MIN ? LOADER_PIECE_MIN : dgraft_min_size(piece_max, SLICE_BYTES);
    if (loader->loading != NULL) { /* members and sessions are read as a whole */
        plan_read(loader);
    }
}

enum loader_step dgraft_loader_take(struct snapshot_loader *loader)
{
    size_t preamble_bytes = 0;
    if (loader->loading == NULL) {
        const enum loader_step step = parse_preamble(loader);
        if (step != LOADER_DONE || loader->loading == NULL) {
            return step;
        }
        preamble_bytes = loader->state.front_bytes;
    }

    const size_t piece = dgraft_min_size(loader->size - preamble_bytes, loader->piece_max);
    errno = 0;
    if (piece > 0 &&
        !dgraft_machine_load_piece(loader->machine, loader->loading, loader->bytes + preamble_bytes, piece)) {
        return errno == ENOMEM ? LOADER_MACHINE_MEMORY : LOADER_MACHINE;
    }

    loader->at += preamble_bytes + piece;
    plan_read(loader);
    return loader->size > 0 ? LOADER_MORE : LOADER_DONE;
}

static bool read_planned(struct snapshot_loader *loader)
{
    loader->unreadable =
        loader->unreadable || !loader->source.read(loader->source.context, loader->at, loader->bytes, loader->size);
    return !loader->unreadable;
}

enum loader_step dgraft_loader_take_all(struct snapshot_loader *loader)
{
    enum loader_step step = LOADER_MORE;
    while (step == LOADER_MORE && read_planned(loader)) {
        step = dgraft_loader_take(loader);
    }
    return step;
}

uint64_t dgraft_loader_bytes_left(const struct snapshot_loader *loader)
{
    return loader->snapshot.size - loader->at + loader->unread;
}

size_t dgraft_loader_read(struct snapshot_loader *loader, uint8_t *bytes, size_t size)
{
    size_t done = 0;
    while (done < size && dgraft_loader_bytes_left(loader) > 0) {
        if (loader->unread == 0) {
            loader->size = dgraft_min_size(loader->snapshot.size - loader->at, loader->capacity);
            if (!read_planned(loader)) {
                break;
            }
            loader->at += loader->size;
            loader->unread = loader->size;
        }
        const size_t part = dgraft_min_size(size - done, loader->unread);
        memcpy(bytes + done, loader->bytes + loader->size - loader->unread, part);
        loader->unread -= part;
        done += part;
    }
    return done;
}

enum loader_step dgraft_loader_restore(struct snapshot_loader *loader)
{
    void *loading = loader->loading;
    loader->loading = NULL;
    errno = 0;
    const struct dgraft_state_machine *machine = loader->machine;
    if (reads_by_itself(machine) ? machine->extension->restore_from(machine->context, loader) && !loader->unreadable
                                 : dgraft_machine_load_take(machine, loading)) {
        return LOADER_DONE;
    }
    return errno == ENOMEM ? LOADER_MACHINE_MEMORY : LOADER_MACHINE;
}

/* With 32 bits, a process has 2 to 4 GiB of addresses, and seldom half of them in one range. */
bool dgraft_loader_exceeds_addresses(const struct snapshot_loader *loader)
{
    return sizeof(size_t) < sizeof(uint64_t) && loader->snapshot.size > SIZE_MAX / 4;
}

const char *dgraft_loader_memory_remedy(const struct snapshot_loader *loader)
{
    if (dgraft_loader_exceeds_addresses(loader)) {
        return "the state is too large for the address space of a 32-bit process: run this member with 64 bits";
    }
    return "give this process more memory, and start it again";
}

void dgraft_loader_end(struct snapshot_loader *loader)
{
    if (loader->loading != NULL) {
        dgraft_machine_load_drop(loader->machine, loader->loading);
    }
    dgraft_sessions_free(&loader->state.sessions);
    free(loader->bytes);
    *loader = (struct snapshot_loader){.bytes = NULL};
}
