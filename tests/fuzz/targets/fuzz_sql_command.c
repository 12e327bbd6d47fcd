/* Commands of replicated SQLite change the file as they change an array, and leave an open view as it was.
 *
 * The input is a series of commands, each after its size in two bytes. */
#include "tests/fuzz/support/input_reader.h"
#include "tests/fuzz/support/scratch_folder.h"
#include "tools/sqlite/program/sql_program.h"
#include "tools/sqlite/state/sql_directory.h"

#define BLOCKS 8u

struct model {
    uint8_t bytes[BLOCKS * SQL_BLOCK_BYTES];
    uint32_t checksums[BLOCKS];
};

static void change_model(struct model *model, const struct sql_command *command)
{
    struct sql_change change;
    for (size_t at = 0, size;
         (size = sql_change_decode(command->changes + at, command->change_bytes - at, &change)) > 0; at += size) {
        model->checksums[change.block] = change.checksum;
        for (size_t line = 0; line < 64; line++) {
            if ((change.lines >> line & 1) != 0) {
                memcpy(model->bytes + sql_block_offset(change.block) + 64 * line, change.bytes, 64);
                change.bytes += 64;
            }
        }
    }
    if (command->kind == SQL_COMMAND_COMMIT) {
        memset(model->bytes + command->file_bytes, 0, sizeof model->bytes - command->file_bytes);
        for (uint32_t block = sql_block_count(command->file_bytes); block < BLOCKS; block++) {
            model->checksums[block] = 0;
        }
    }
}

static void check_and_close(struct sql_view *view, const struct model *model)
{
    for (uint32_t block = 0; block < BLOCKS; block++) {
        uint8_t bytes[SQL_BLOCK_BYTES];
        const int error = sql_view_read(view, block, bytes);
        require(memcmp(bytes, model->bytes + sql_block_offset(block), sizeof bytes) == 0);
        require((error == 0) == (sql_block_checksum(bytes) == model->checksums[block]));
    }
    sql_view_close(view);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static _Atomic uint64_t progress;
    static struct model committed;
    static struct model staged;
    static struct model viewed[2];
    struct sql_view views[2];
    char directory[SCRATCH_PATH_BYTES];
    char text[256];
    struct input input = {data, size};
    struct sql_state state = {.directory = scratch_path("", directory)};
    char *line = input_string(input);
    sql_program_decode_line(line, text, sizeof text);
    free(line);
    require(sql_directory_renew(&state) == 0);
    committed = viewed[0] = viewed[1] = (struct model){.bytes = {0}};
    sql_state_open_view(&state, &views[0]);
    sql_state_open_view(&state, &views[1]);
    for (uint64_t time_ns = 1; input.left > 0; time_ns += 700000000) {
        const size_t low = input_byte(&input);
        const struct input bytes = input_take(&input, low + 256u * input_byte(&input));
        struct sql_command command;
        const uint64_t old_bytes = state.ledger.file_bytes;
        sql_command_describe(bytes.at, bytes.left, text, sizeof text);
        if (!sql_command_decode(bytes.at, bytes.left, &command) || command.file_bytes > sizeof committed.bytes ||
            !sql_rules_apply(&state.ledger, &command, time_ns)) {
            continue;
        }
        require(sql_state_store(&state, &command, &progress) == 0);
        require(sql_state_trim(&state, old_bytes) == 0);
        require(state.ledger.holder != 0 ? !sql_rules_is_waiting(&state.ledger, state.ledger.holder)
                                         : state.ledger.waiting == 0);
        if (command.changes != NULL) {
            staged = command.staged_bytes == 0 ? committed : staged;
            change_model(&staged, &command);
        }
        if (command.kind == SQL_COMMAND_COMMIT) {
            const unsigned which = command.member % 2;
            check_and_close(&views[which], &viewed[which]);
            viewed[which] = committed = staged;
            sql_state_open_view(&state, &views[which]);
        }
    }
    sql_state_clear(&state);
    check_and_close(&views[0], &viewed[0]);
    check_and_close(&views[1], &viewed[1]);
    return 0;
}
