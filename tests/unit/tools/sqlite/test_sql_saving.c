/* When SQLite's state machine writes a checkpoint to free space. The linker puts a failing one in its place. */
#include "tests/support/temp_directory.h"
#include "tools/sqlite/state/sql_machine_parts.h"

#include <criterion/criterion.h>
#include <errno.h>

static struct sql_machine machine;
static unsigned checkpoints;
static uint64_t free_bytes;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
__typeof__(sql_checkpoint_write) __wrap_sql_checkpoint_write;
__typeof__(sql_reserve_free_bytes) __wrap_sql_reserve_free_bytes;
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */

int __wrap_sql_checkpoint_write(const char *directory, struct sql_frozen *frozen,
                                uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES])
{
    (void)directory, (void)frozen, (void)bookmark;
    checkpoints++;
    return EIO;
}

uint64_t __wrap_sql_reserve_free_bytes(const struct sql_reserve *reserve)
{
    (void)reserve;
    return free_bytes;
}

/* Applies a commit that gives the database this size, as a batch of its own. */
static void commit_size(uint64_t file_bytes)
{
    static const uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES] = {1};
    const uint64_t version = machine.state.ledger.version;
    const struct sql_command command = {.kind = SQL_COMMAND_COMMIT,
                                        .member = 1,
                                        .transaction = version + 1,
                                        .version = version,
                                        .file_bytes = file_bytes};
    uint8_t bytes[SQL_COMMAND_HEAD_BYTES];
    uint8_t accepted = 0;

    (void)sql_apply_command(&machine, bytes, sql_command_encode(&command, bytes), &accepted);
    cr_assert_eq(accepted, 1);
    sql_machine_options(&machine).commit(&machine, bookmark);
}

Test(sql_saving, repeats_a_failed_checkpoint_only_when_the_free_space_has_changed)
{
    char directory[] = "/tmp/sql-saving-XXXXXX";
    temp_directory_make(directory);
    cr_assert_eq(sql_machine_open(&machine, directory, NULL, NULL), 0);
    commit_size(UINT64_C(8) << 20);
    machine.unconfirmed = false; /* as when the member has caught up */

    checkpoints = 0;
    commit_size(SQL_BLOCK_BYTES);
    cr_assert_eq(checkpoints, 1);
    commit_size(SQL_BLOCK_BYTES);
    cr_assert_eq(checkpoints, 1);

    free_bytes += SQL_BLOCK_BYTES;
    commit_size(SQL_BLOCK_BYTES);
    cr_assert_eq(checkpoints, 2);

    sql_machine_close(&machine);
    temp_directory_remove(directory);
}
