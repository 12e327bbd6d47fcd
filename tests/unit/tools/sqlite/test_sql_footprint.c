/* The sizes by which SQLite's state machine has its log bounded. */
#include "tests/support/temp_directory.h"
#include "tools/sqlite/state/sql_machine_parts.h"

#include <criterion/criterion.h>
#include <string.h>

#define DATABASE_BYTES (UINT64_C(300) * SQL_BLOCK_BYTES)

static char directory[] = "/tmp/sql-footprint-XXXXXX";
static struct sql_machine machine;

/* Applies the first command of a transaction, which changes one block. Returns the size of that change. */
static uint64_t apply_change(enum sql_command_kind kind, uint64_t file_bytes)
{
    static const uint8_t before[SQL_BLOCK_BYTES];
    uint8_t after[SQL_BLOCK_BYTES];
    uint8_t bytes[SQL_COMMAND_HEAD_BYTES + SQL_CHANGE_BYTES_MAX];
    const struct sql_command command = {
        .kind = kind, .member = 1, .transaction = 1, .version = machine.state.ledger.version, .file_bytes = file_bytes};
    memset(after, 1, sizeof after);
    const size_t head_bytes = sql_command_encode(&command, bytes);
    const size_t change_bytes = sql_change_encode(1, before, after, bytes + head_bytes);

    uint8_t accepted = 0;
    (void)sql_apply_command(&machine, bytes, head_bytes + change_bytes, &accepted);
    cr_assert_eq(accepted, 1);
    sql_apply_measure(&machine);
    return change_bytes;
}

static void open_database(void)
{
    temp_directory_make(directory);
    cr_assert_eq(sql_machine_open(&machine, directory, NULL, NULL), 0);
    (void)apply_change(SQL_COMMAND_COMMIT, DATABASE_BYTES);
}

static void close_database(void)
{
    sql_machine_close(&machine);
    temp_directory_remove(directory);
}

TestSuite(sql_footprint, .init = open_database, .fini = close_database);

Test(sql_footprint, counts_staged_parts_as_lasting_only_if_they_enlarge_the_file)
{
    const uint64_t stored_bytes = machine.footprint.stored_bytes;
    const uint64_t saved_bytes = machine.footprint.saved_bytes;
    cr_assert_gt(stored_bytes, DATABASE_BYTES + (4u << 20));
    cr_assert(saved_bytes > DATABASE_BYTES && saved_bytes < DATABASE_BYTES + SQL_BLOCK_BYTES);

    const uint64_t staged_bytes = apply_change(SQL_COMMAND_PART, DATABASE_BYTES / 4 * 3);
    cr_assert(machine.footprint.staged_bytes == staged_bytes && machine.footprint.saved_bytes == saved_bytes);

    (void)apply_change(SQL_COMMAND_PART, 2 * DATABASE_BYTES);
    cr_assert(machine.footprint.staged_bytes == 0);
    cr_assert(machine.footprint.stored_bytes == stored_bytes + staged_bytes);
    cr_assert(machine.footprint.saved_bytes == saved_bytes + staged_bytes);
}

Test(sql_footprint, lifts_the_bound_only_during_a_commit_that_shrinks_the_database_by_a_third)
{
    (void)apply_change(SQL_COMMAND_PART, DATABASE_BYTES / 3 * 2);
    cr_assert(machine.footprint.stored_bytes == 0);

    (void)apply_change(SQL_COMMAND_COMMIT, DATABASE_BYTES);
    cr_assert(machine.footprint.stored_bytes > DATABASE_BYTES);
}
