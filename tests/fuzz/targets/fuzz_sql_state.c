/* A saved state of replicated SQLite that loads is saved with the same bytes, and survives a checkpoint. The input is
 * also tried as a checkpoint. It continues with zeros, which are valid blocks. */
#include "tests/fuzz/support/input_reader.h"
#include "tests/fuzz/support/scratch_folder.h"
#include "tools/sqlite/state/sql_directory.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <fcntl.h>

static int read_input(void *input, uint8_t *bytes, size_t size)
{
    const struct input taken = input_take(input, size);
    memcpy(bytes, taken.at, taken.left);
    return taken.left == size ? 0 : ENODATA;
}

static int compare_input(void *input, uint8_t *bytes, size_t size)
{
    const struct input taken = input_take(input, size);
    require(taken.left == size && memcmp(bytes, taken.at, size) == 0);
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static _Atomic uint64_t progress;
    uint8_t padded[5 * SQL_BLOCK_BYTES] = {0};
    uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES] = {1};
    char directory[SCRATCH_PATH_BYTES];
    struct sql_state state = {.directory = scratch_path("", directory)};
    struct input input = {memcpy(padded, data, dgraft_min(size, sizeof padded)), sizeof padded};
    struct input again = input;
    struct input beginning = input;
    struct sql_peek peek;
    const int peeked = sql_state_peek((struct sql_stream){read_input, &beginning}, &peek);
    require(sql_directory_renew(&state) == 0);
    if (sql_state_load(&state, SQL_CONTENTS_ALL, (struct sql_stream){read_input, &input}) == 0) {
        require(peeked == 0 && peek.ledger.version == state.ledger.version);
        struct sql_frozen frozen;
        const uint64_t digest = sql_state_digest(&state);
        sql_state_freeze(&state, &frozen);
        const int error = sql_frozen_save(&frozen, SQL_CONTENTS_ALL, (struct sql_stream){compare_input, &again});
        require(error == 0 ? again.left == input.left : state.ledger.file_bytes % SQL_BLOCK_BYTES != 0);
        require(sql_checkpoint_write(directory, &frozen, bookmark) == 0);
        sql_frozen_free(&frozen);
        sql_state_clear(&state);
        require(sql_checkpoint_read(&state, O_RDWR, bookmark) == 0 && sql_state_digest(&state) == digest);
        (void)sql_state_store(&state,
                              &(struct sql_command){.kind = SQL_COMMAND_COMMIT,
                                                    .file_bytes = SQL_FILE_BYTES_MAX,
                                                    .staged_bytes = state.ledger.staged_bytes,
                                                    .changes = padded},
                              &progress);
    }
    sql_state_clear(&state);
    require(sql_directory_renew(&state) == 0);
    sql_state_clear(&state);
    scratch_write(SQL_CHECKPOINT_NAME, data, size);
    (void)sql_checkpoint_read(&state, O_RDWR, bookmark);
    sql_state_clear(&state);
    return 0;
}
