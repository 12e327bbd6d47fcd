/* Turns what SQLite writes into commands (sql_transaction.h). */
#include "sql_transaction.h"

#include "sql_process.h"
#include "sql_space.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/min_max.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

/* Offsets in SQLite's header. */
#define AT_PAGE_BYTES    16u
#define AT_WRITE_VERSION 18u /* 2 in WAL mode, like the next byte */
#define AT_COUNTER       24u
#define AT_PAGE_COUNT    28u
#define AT_VALID_FOR     92u

static uint32_t header_field(const uint8_t *header, size_t at)
{
    uint32_t field;
    memcpy(&field, header + at, sizeof field);
    return be32toh(field);
}

uint32_t sql_header_counter(const uint8_t header[SQL_LINE_BYTES])
{
    return header_field(header, AT_COUNTER);
}

bool sql_header_has_magic(const uint8_t header[SQL_HEADER_BYTES])
{
    return memcmp(header, "SQLite format 3", 16) == 0;
}

uint32_t sql_header_counter_copy(const uint8_t header[SQL_HEADER_BYTES])
{
    return header_field(header, AT_VALID_FOR);
}

void sql_header_rewrite(uint8_t header[SQL_HEADER_BYTES], uint32_t counter)
{
    const uint32_t field = htobe32(counter);
    header[AT_WRITE_VERSION] = header[AT_WRITE_VERSION + 1] = 1;
    memcpy(header + AT_COUNTER, &field, sizeof field);
    memcpy(header + AT_VALID_FOR, &field, sizeof field);
}

static int read_base(struct sql_transaction *transaction, uint32_t block, uint8_t *bytes, struct sql_why *why)
{
    struct sql_view *view = &transaction->view;
    return sql_cluster_fail_read(transaction->queue->cluster, view, sql_view_read(view, block, bytes), why);
}

static int read_block(struct sql_transaction *transaction, uint32_t block, uint8_t *bytes, struct sql_why *why)
{
    const uint32_t slot = sql_map_get(&transaction->slots, block);
    if (slot == 0) {
        return read_base(transaction, block, bytes, why);
    }
    return sql_fail_io(why, sql_spool_read(&transaction->written, sql_block_offset(slot - 1), bytes, SQL_BLOCK_BYTES),
                       "cannot read the transaction's temporary file");
}

static int write_block(struct sql_transaction *transaction, uint32_t block, const uint8_t *bytes, struct sql_why *why)
{
    const uint32_t known = sql_map_get(&transaction->slots, block);
    const uint32_t slot = known != 0 ? known : sql_block_count(transaction->written.size) + 1;
    const int error = sql_spool_write(&transaction->written, sql_block_offset(slot - 1), bytes, SQL_BLOCK_BYTES);
    return sql_fail_io(why, error != 0 ? error : sql_map_set(&transaction->slots, block, slot),
                       "cannot write the transaction's temporary file");
}

static int check_extent(uint64_t offset, uint64_t size, struct sql_why *why)
{
    if (offset > SQL_FILE_BYTES_MAX || size > SQL_FILE_BYTES_MAX - offset) {
        return SQL_FAIL(why, SQLITE_FULL, "a replicated database has at most %u GiB",
                        (unsigned)(SQL_FILE_BYTES_MAX >> 30));
    }
    return SQLITE_OK;
}

int sql_transaction_read(struct sql_transaction *transaction, uint64_t offset, uint8_t *bytes, size_t size,
                         struct sql_why *why)
{
    int code = check_extent(offset, size, why);
    for (size_t part; code == SQLITE_OK && size > 0; offset += part, bytes += part, size -= part) {
        uint8_t block[SQL_BLOCK_BYTES];
        part = sql_block_part(offset, size);
        code = read_block(transaction, (uint32_t)(offset / SQL_BLOCK_BYTES), part < sizeof block ? block : bytes, why);
        if (code == SQLITE_OK && part < sizeof block) {
            memcpy(bytes, block + offset % SQL_BLOCK_BYTES, part);
        }
    }
    return code;
}

int sql_transaction_write(struct sql_transaction *transaction, uint64_t offset, const uint8_t *bytes, size_t size,
                          struct sql_why *why)
{
    int code = check_extent(offset, size, why);
    for (size_t part; code == SQLITE_OK && size > 0; offset += part, bytes += part, size -= part) {
        const uint32_t number = (uint32_t)(offset / SQL_BLOCK_BYTES);
        uint8_t block[SQL_BLOCK_BYTES];
        part = sql_block_part(offset, size);
        if (part == sizeof block) {
            code = write_block(transaction, number, bytes, why);
        } else if ((code = read_block(transaction, number, block, why)) == SQLITE_OK) {
            memcpy(block + offset % SQL_BLOCK_BYTES, bytes, part);
            code = write_block(transaction, number, block, why);
        }
    }
    return code;
}

/* Only a commit raises the header's counter. In an empty file, SQLite counts on from a commit that has failed. It
 * truncates the file only after the sync, so the size comes from the header, too. */
static int finish_file(struct sql_transaction *transaction, uint64_t *file_bytes, struct sql_why *why)
{
    static const uint8_t zeros[SQL_BLOCK_BYTES];
    struct sql_view *view = &transaction->view;
    uint8_t before[SQL_HEADER_BYTES] = {0};
    uint8_t after[SQL_HEADER_BYTES] = {0};
    int code = sql_cluster_fail_read(transaction->queue->cluster, view, sql_view_read_header(view, before), why);
    if (code != SQLITE_OK || (code = sql_transaction_read(transaction, 0, after, sizeof after, why)) != SQLITE_OK) {
        return code;
    }

    const uint32_t counter = header_field(after, AT_COUNTER);
    if (view->size > 0 ? counter != header_field(before, AT_COUNTER) + 1 : counter == 0) {
        return SQLITE_EMPTY;
    }

    const uint64_t page_bytes = (uint64_t)after[AT_PAGE_BYTES] << 8 | (uint64_t)after[AT_PAGE_BYTES + 1] << 16;
    *file_bytes = page_bytes * header_field(after, AT_PAGE_COUNT);
    if (*file_bytes == 0 || !sql_header_has_magic(after)) {
        return SQL_FAIL(why, SQL_NOT_DONE, "not committed: the file's header is invalid or encrypted");
    }
    if (after[AT_WRITE_VERSION] == 2 || after[AT_WRITE_VERSION + 1] == 2) {
        sql_header_rewrite(after, counter + 1); /* so that this connection drops its cache, too */
        code = sql_transaction_write(transaction, 0, after, sizeof after, why);
    }

    return code != SQLITE_OK ? code
                             : sql_transaction_write(transaction, *file_bytes, zeros, -*file_bytes % sizeof zeros, why);
}

/* A COMMIT with parts is not timed, because it has to write them all. */
static int submit_changes(struct sql_transaction *transaction, struct sql_command *command, uint8_t *bytes,
                          struct sql_why *why)
{
    struct sql_cluster *cluster = transaction->queue->cluster;
    int code = command->staged_bytes > 0 ? sql_space_check(cluster, command->change_bytes, command->file_bytes, why)
                                         : SQLITE_OK;
    sql_queue_stamp(transaction->queue, command);
    const uint64_t begin_ns = sql_now_ns();
    if (code == SQLITE_OK) {
        code = sql_cluster_submit(cluster, command, bytes, &transaction->view, transaction->caller, why);
    }
    if (code == SQLITE_OK && (command->kind == SQL_COMMAND_PART || command->staged_bytes == 0)) {
        sql_pace_note(&transaction->queue->pace, command->change_bytes, begin_ns, sql_now_ns());
    }

    command->staged_bytes += command->change_bytes;
    command->change_bytes = 0;
    return code;
}

int sql_transaction_commit(struct sql_transaction *transaction, struct sql_why *why)
{
    struct sql_command command = {.kind = SQL_COMMAND_PART, .version = transaction->view.version};
    int code = finish_file(transaction, &command.file_bytes, why);
    if (code != SQLITE_OK || (code = sql_space_check(transaction->queue->cluster, transaction->written.size,
                                                     command.file_bytes, why)) != SQLITE_OK) {
        return code;
    }

    const size_t room = dgraft_min_size((uint64_t)sql_block_count(transaction->written.size) * SQL_CHANGE_BYTES_MAX,
                                        DGRAFT_REPLICA_COMMAND_BYTES_MAX - SQL_COMMAND_HEAD_BYTES);
    uint8_t *bytes = malloc(SQL_COMMAND_HEAD_BYTES + room);
    if (bytes == NULL || getrandom(&command.transaction, sizeof command.transaction, 0) < 0) {
        free(bytes);
        return SQL_FAIL(why, SQL_NOT_DONE, "not committed: %s", dgraft_errno_text(errno));
    }

    command.transaction |= 1;
    const uint32_t count = sql_block_count(command.file_bytes);
    size_t part_bytes = sql_pace_first_bytes(&transaction->queue->pace, sql_now_ns());
    for (uint32_t block = 0; code == SQLITE_OK && sql_map_find(&transaction->slots, &block) && block < count; block++) {
        uint8_t before[SQL_BLOCK_BYTES];
        uint8_t after[SQL_BLOCK_BYTES];
        if (command.change_bytes + SQL_CHANGE_BYTES_MAX > part_bytes) {
            code = submit_changes(transaction, &command, bytes, why);
            part_bytes = sql_pace_part_bytes(&transaction->queue->pace, sql_now_ns());
        }
        if (code == SQLITE_OK && (code = read_base(transaction, block, before, why)) == SQLITE_OK &&
            (code = read_block(transaction, block, after, why)) == SQLITE_OK) {
            uint8_t *end = bytes + SQL_COMMAND_HEAD_BYTES + command.change_bytes;
            command.change_bytes += sql_change_encode(block, before, after, end);
        }
    }

    command.kind = SQL_COMMAND_COMMIT;
    if (code == SQLITE_OK) {
        code = submit_changes(transaction, &command, bytes, why);
    }

    free(bytes);
    return code;
}

void sql_transaction_discard(struct sql_transaction *transaction)
{
    sql_spool_clear(&transaction->written);
    sql_map_clear(&transaction->slots);
}
