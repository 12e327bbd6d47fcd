/* Changes, saves and loads the state (sql_state.h). */
#include "sql_state.h"

#include "sql_spool.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define MAGIC       0x71736764u /* "dgsq" */
#define FORMAT      1u
#define PIECE_BYTES 32768u

/* Changes are only appended, so a frozen state can share them. */
struct sql_staged {
    atomic_uint users;
    pthread_mutex_t lock;
    struct sql_spool changes;
};

static void release_staged(struct sql_staged **staged)
{
    if (*staged != NULL && atomic_fetch_sub(&(*staged)->users, 1) == 1) {
        (void)pthread_mutex_destroy(&(*staged)->lock);
        sql_spool_clear(&(*staged)->changes);
        free(*staged);
    }
    *staged = NULL;
}

static int stage_changes(const char *directory, struct sql_staged **staged, const uint8_t *bytes, size_t size)
{
    if (*staged == NULL) {
        if ((*staged = malloc(sizeof **staged)) == NULL) {
            return ENOMEM;
        }
        **staged = (struct sql_staged){1, PTHREAD_MUTEX_INITIALIZER, {.directory = directory}};
    }
    (void)pthread_mutex_lock(&(*staged)->lock);
    const int error = sql_spool_write(&(*staged)->changes, (*staged)->changes.size, bytes, size);
    (void)pthread_mutex_unlock(&(*staged)->lock);
    return error;
}

static int read_staged(struct sql_staged *staged, uint64_t offset, uint8_t *bytes, size_t size)
{
    (void)pthread_mutex_lock(&staged->lock);
    const int error = sql_spool_read(&staged->changes, offset, bytes, size);
    (void)pthread_mutex_unlock(&staged->lock);
    return error;
}

/* Writes the complete changes among the bytes, and sets *used to their size. */
static int write_changes(struct sql_image *image, const uint8_t *bytes, size_t size, size_t *used)
{
    struct sql_change change;
    int error = 0;
    *used = 0;
    for (size_t one; error == 0 && (one = sql_change_decode(bytes + *used, size - *used, &change)) > 0; *used += one) {
        error = sql_image_add(image, &change);
    }
    const int unwritten = sql_image_flush(image);
    return size > 0 && *used == 0 ? EBADMSG : error != 0 ? error : unwritten;
}

static int write_commit(struct sql_state *state, const struct sql_command *command, _Atomic uint64_t *progress)
{
    size_t used = 0;
    int error = 0;
    for (uint64_t at = 0; error == 0 && at < command->staged_bytes; at += used) {
        uint8_t piece[PIECE_BYTES];
        const size_t size = dgraft_min_size(sizeof piece, command->staged_bytes - at);
        error = read_staged(state->staged, at, piece, size);
        if (error == 0) {
            error = write_changes(state->image, piece, size, &used);
        }
        (*progress)++;
    }
    return error != 0 ? error : write_changes(state->image, command->changes, command->change_bytes, &used);
}

/* The changes of an earlier transaction stay until the first ones of this one are staged. */
static int stage_part(struct sql_state *state, const struct sql_command *command)
{
    struct sql_staged *staged = command->staged_bytes == 0 ? NULL : state->staged;
    const int error = stage_changes(state->directory, &staged, command->changes, command->change_bytes);
    if (command->staged_bytes == 0) {
        if (error == 0) {
            release_staged(&state->staged);
            state->staged = staged;
        } else {
            release_staged(&staged);
        }
    }
    return error;
}

int sql_state_store(struct sql_state *state, const struct sql_command *command, _Atomic uint64_t *progress)
{
    return command->kind == SQL_COMMAND_PART     ? stage_part(state, command)
           : command->kind == SQL_COMMAND_COMMIT ? write_commit(state, command, progress)
                                                 : 0;
}

int sql_state_trim(struct sql_state *state, uint64_t old_bytes)
{
    const uint64_t size = state->ledger.file_bytes;
    if (state->ledger.staged_bytes == 0) {
        release_staged(&state->staged);
    }
    return size < old_bytes || size % SQL_BLOCK_BYTES != 0 ? sql_image_shrink(state->image, size, old_bytes) : 0;
}

void sql_state_open_view(const struct sql_state *state, struct sql_view *view)
{
    sql_view_open(view, state->image, state->ledger.version, state->ledger.file_bytes);
}

uint64_t sql_state_digest(const struct sql_state *state)
{
    uint8_t ledger[SQL_LEDGER_BYTES];
    sql_ledger_encode(&state->ledger, ledger);
    return XXH3_64bits(ledger, sizeof ledger) + sql_image_digest(state->image);
}

static int load_ledger(struct sql_ledger *ledger, struct sql_stream stream)
{
    uint8_t bytes[8 + SQL_LEDGER_BYTES];
    const uint8_t *at = bytes;
    const int error = stream.transfer(stream.context, bytes, sizeof bytes);
    if (error != 0 || sql_get(&at, 4) != MAGIC) {
        return error != 0 ? error : EBADMSG;
    }
    if (sql_get(&at, 4) != FORMAT) {
        return ENOTSUP;
    }
    return sql_ledger_decode(at, ledger) ? 0 : EBADMSG;
}

static int load_block(struct sql_image *image, uint32_t block, enum sql_contents contents, struct sql_stream stream)
{
    uint8_t bytes[4 + SQL_BLOCK_BYTES];
    const uint8_t *at = bytes;
    const int error = stream.transfer(stream.context, bytes, contents == SQL_CONTENTS_ALL ? sizeof bytes : 4);
    if (error != 0) {
        return error;
    }

    const uint32_t checksum = (uint32_t)sql_get(&at, 4);
    if (contents == SQL_CONTENTS_CHECKSUMS) {
        return sql_image_expect(image, block, checksum);
    }

    const struct sql_change change = {block, checksum, UINT64_MAX, at};
    return sql_block_checksum(at) == checksum ? sql_image_change(image, &change) : EBADMSG;
}

int sql_state_load(struct sql_state *state, enum sql_contents contents, struct sql_stream stream)
{
    int error = load_ledger(&state->ledger, stream);
    for (uint64_t at = 0; error == 0 && at < state->ledger.staged_bytes; at += PIECE_BYTES) {
        uint8_t piece[PIECE_BYTES];
        const size_t size = dgraft_min_size(sizeof piece, state->ledger.staged_bytes - at);
        error = stream.transfer(stream.context, piece, size);
        if (error == 0) {
            error = stage_changes(state->directory, &state->staged, piece, size);
        }
    }

    for (uint32_t block = 0; error == 0 && block < sql_block_count(state->ledger.file_bytes); block++) {
        error = load_block(state->image, block, contents, stream);
    }

    return error != 0 || contents == SQL_CONTENTS_CHECKSUMS ? error
                                                            : sql_image_resize(state->image, state->ledger.file_bytes);
}

int sql_state_peek(struct sql_stream stream, struct sql_peek *peek)
{
    uint8_t skipped[SQL_BLOCK_BYTES];
    uint8_t checksum[4];
    *peek = (struct sql_peek){.staged_bytes = 0};
    int error = load_ledger(&peek->ledger, stream);
    const uint64_t staged = error == 0 ? peek->ledger.staged_bytes : 0;
    peek->staged_bytes = dgraft_min_size(sizeof peek->staged, staged);
    if (staged != 0) {
        error = stream.transfer(stream.context, peek->staged, peek->staged_bytes);
    }

    for (uint64_t at = peek->staged_bytes; error == 0 && at < staged; at += sizeof skipped) {
        error = stream.transfer(stream.context, skipped, dgraft_min_size(sizeof skipped, staged - at));
    }

    if (error != 0 || peek->ledger.file_bytes == 0) {
        return error;
    }

    error = stream.transfer(stream.context, checksum, sizeof checksum);
    if (error == 0) {
        error = stream.transfer(stream.context, peek->first, sizeof peek->first);
    }
    return error == 0 && sql_block_checksum(peek->first) != sql_get(&(const uint8_t *){checksum}, 4) ? EBADMSG : error;
}

void sql_state_clear(struct sql_state *state)
{
    release_staged(&state->staged);
    sql_image_close(state->image);
    *state = (struct sql_state){.directory = state->directory};
}

void sql_state_freeze(const struct sql_state *state, struct sql_frozen *frozen)
{
    frozen->ledger = state->ledger;
    frozen->staged = state->staged;
    if (frozen->staged != NULL) {
        atomic_fetch_add(&frozen->staged->users, 1);
    }
    sql_state_open_view(state, &frozen->view);
}

static int save_block(struct sql_view *view, uint32_t block, enum sql_contents contents, struct sql_stream stream)
{
    uint8_t bytes[4 + SQL_BLOCK_BYTES];
    uint8_t *at = bytes;
    uint32_t checksum;
    int error = sql_view_checksum(view, block, &checksum);
    sql_put(&at, 4, checksum);
    if (error == 0 && contents == SQL_CONTENTS_ALL) {
        error = sql_view_read(view, block, at);
        at += SQL_BLOCK_BYTES;
    }
    return error != 0 ? error : stream.transfer(stream.context, bytes, (size_t)(at - bytes));
}

int sql_frozen_save(struct sql_frozen *frozen, enum sql_contents contents, struct sql_stream stream)
{
    uint8_t piece[PIECE_BYTES];
    uint8_t *head = piece;
    sql_put(&head, 4, MAGIC);
    sql_put(&head, 4, FORMAT);
    sql_ledger_encode(&frozen->ledger, head);
    int error = stream.transfer(stream.context, piece, 8 + SQL_LEDGER_BYTES);
    for (uint64_t at = 0; error == 0 && at < frozen->ledger.staged_bytes; at += sizeof piece) {
        const size_t size = dgraft_min_size(sizeof piece, frozen->ledger.staged_bytes - at);
        error = read_staged(frozen->staged, at, piece, size);
        if (error == 0) {
            error = stream.transfer(stream.context, piece, size);
        }
    }

    for (uint32_t block = 0; error == 0 && block < sql_block_count(frozen->ledger.file_bytes); block++) {
        error = save_block(&frozen->view, block, contents, stream);
    }
    return error;
}

void sql_frozen_free(struct sql_frozen *frozen)
{
    release_staged(&frozen->staged);
    sql_view_close(&frozen->view);
}
