#include "sql_command.h"
#include "wire/posix/plural.h"

#include <dgraft/record.h>
#include <dgraft/session_entry.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define FORMAT            1u
#define SHORT_HEAD_BYTES  8u
#define CHANGE_HEAD_BYTES (SQL_CHANGE_BYTES_MAX - SQL_BLOCK_BYTES)

static bool has_changes(const struct sql_command *command)
{
    return command->kind == SQL_COMMAND_PART || command->kind == SQL_COMMAND_COMMIT;
}

size_t sql_command_encode(const struct sql_command *command, uint8_t bytes[SQL_COMMAND_HEAD_BYTES])
{
    uint8_t *at = bytes;
    sql_put(&at, 1, FORMAT);
    sql_put(&at, 1, command->kind);
    sql_put(&at, 1, command->member);
    sql_put(&at, 1, command->flags);
    sql_put(&at, 4, command->epoch);
    if (has_changes(command)) {
        sql_put(&at, 8, command->transaction);
        sql_put(&at, 8, command->version);
        sql_put(&at, 8, command->file_bytes);
        sql_put(&at, 8, command->staged_bytes);
    }
    return (size_t)(at - bytes);
}

/* Returns -1 if a change is invalid. */
static long count_changes(const struct sql_command *command)
{
    long count = 0;
    for (size_t at = 0, size; at < command->change_bytes; at += size, count++) {
        struct sql_change change;
        size = sql_change_decode(command->changes + at, command->change_bytes - at, &change);
        if (size == 0 || change.block >= sql_block_count(command->file_bytes)) {
            return -1;
        }
    }
    return count;
}

bool sql_command_decode(const uint8_t *bytes, size_t size, struct sql_command *command)
{
    if (size < SHORT_HEAD_BYTES || bytes[0] != FORMAT || bytes[1] < SQL_COMMAND_TAKE || bytes[1] > SQL_COMMAND_COMMIT ||
        bytes[2] < 1 || bytes[2] > SQL_MEMBERS_MAX || bytes[3] > (SQL_KEEPS_WRITE_TOKEN | SQL_WANTS_AGAIN)) {
        return false;
    }

    const uint8_t *at = bytes + 4;
    *command = (struct sql_command){
        .kind = bytes[1], .member = bytes[2], .flags = bytes[3], .epoch = (uint32_t)sql_get(&at, 4)};
    if (!has_changes(command)) {
        return size == SHORT_HEAD_BYTES;
    }
    if (size < SQL_COMMAND_HEAD_BYTES) {
        return false;
    }

    command->transaction = sql_get(&at, 8);
    command->version = sql_get(&at, 8);
    command->file_bytes = sql_get(&at, 8);
    command->staged_bytes = sql_get(&at, 8);
    command->changes = at;
    command->change_bytes = size - SQL_COMMAND_HEAD_BYTES;
    return command->transaction != 0 && command->file_bytes <= SQL_FILE_BYTES_MAX &&
           command->staged_bytes <= 2 * SQL_FILE_BYTES_MAX && count_changes(command) >= 0;
}

bool sql_command_decode_record(const struct dgraft_record *record, struct sql_command *command)
{
    const size_t head = (record->flags & DGRAFT_RECORD_IN_SESSION) != 0 ? DGRAFT_SESSION_BYTES : 0;
    return record->entry.kind == DGRAFT_ENTRY_COMMAND && record->payload != NULL &&
           record->entry.payload_bytes >= head &&
           sql_command_decode(record->payload + head, record->entry.payload_bytes - head, command);
}

void sql_command_describe(const uint8_t *bytes, size_t size, char *text, size_t text_bytes)
{
    static const char *const names[] = {"", "TAKE", "GIVE", "KEEP", "FENCE", "PART", "COMMIT"};
    struct sql_command command;
    if (!sql_command_decode(bytes, size, &command)) {
        (void)snprintf(text, text_bytes, "unknown command of %zu byte%s", size, plural_s(size));
    } else if (has_changes(&command)) {
        (void)snprintf(text, text_bytes, "%s member=%u base=%" PRIu64 " blocks=%ld staged=%" PRIu64 " size=%" PRIu64,
                       names[command.kind], command.member, command.version, count_changes(&command),
                       command.staged_bytes, command.file_bytes);
    } else {
        (void)snprintf(text, text_bytes, "%s member=%u", names[command.kind], command.member);
    }
}

size_t sql_change_encode(uint32_t block, const uint8_t *before, const uint8_t *after, uint8_t *bytes)
{
    uint64_t lines = 0;
    size_t size = CHANGE_HEAD_BYTES;
    for (size_t at = 0; at < SQL_BLOCK_BYTES; at += SQL_LINE_BYTES) {
        if (memcmp(before + at, after + at, SQL_LINE_BYTES) != 0) {
            lines |= UINT64_C(1) << (at / SQL_LINE_BYTES);
            memcpy(bytes + size, after + at, SQL_LINE_BYTES);
            size += SQL_LINE_BYTES;
        }
    }

    sql_put(&bytes, 4, block);
    sql_put(&bytes, 4, sql_block_checksum(after));
    sql_put(&bytes, 8, lines);
    return lines != 0 ? size : 0;
}

size_t sql_change_decode(const uint8_t *bytes, size_t size, struct sql_change *change)
{
    if (size < CHANGE_HEAD_BYTES) {
        return 0;
    }
    change->block = (uint32_t)sql_get(&bytes, 4);
    change->checksum = (uint32_t)sql_get(&bytes, 4);
    change->lines = sql_get(&bytes, 8);
    change->bytes = bytes;
    const size_t whole = CHANGE_HEAD_BYTES + SQL_LINE_BYTES * (size_t)__builtin_popcountll(change->lines);
    return whole <= size && change->lines != 0 && change->block < sql_block_count(SQL_FILE_BYTES_MAX) ? whole : 0;
}
