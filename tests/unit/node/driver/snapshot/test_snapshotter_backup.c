/* Backups that the driver prepares and keeps (driver_backup.h). */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <dgraft/stored_state.h>
#include <stdlib.h>
#include <unistd.h>

#define ID 7u

static struct rig_cluster cluster;
static struct rig_node *node; /* the follower that makes the backup */
static struct dgraft_why why;
static uint8_t file[4 * 1024 * 1024];
static struct backup_piece piece;

static void open_cluster(void)
{
    rig_open(&cluster, 3, 10, 2, 65536);
    rig_start_all(&cluster);
    rig_commit(&cluster, 5);
    cr_assert(rig_settled(&cluster, 1000));
    node = &cluster.nodes[rig_lead(&cluster) % 3 + 1];
    node->machine.padding = 1500000; /* so large that an old snapshot's file would be shortened */
}

static void close_cluster(void)
{
    rig_close(&cluster);
}

TestSuite(backup, .init = open_cluster, .fini = close_cluster);

static enum dgraft_status read_at(uint64_t id, uint64_t offset, size_t size)
{
    piece = (struct backup_piece){.offset = offset, .bytes = file + offset, .size = size};
    return dgraft_driver_backup_read(node->driver, id, &piece, &why);
}

static enum dgraft_status prepare(uint64_t id, enum backup_method method)
{
    enum dgraft_status status = dgraft_driver_backup_begin(node->driver, id, method, &why);
    cr_assert_eq(status, DGRAFT_OK, "%s", why.text);
    for (int ms = 0; (status = read_at(id, BACKUP_HEADER_BYTES, 0)) == DGRAFT_STATUS_BUSY && ms < 5000; ms++) {
        rig_run(&cluster, 1);
    }
    return status;
}

/* Reads the backup, each piece twice and with commands in between, and returns how many commands it restores. */
static uint64_t restore(uint32_t commands_between)
{
    char path[] = "/tmp/dgraft-backup-XXXXXX";
    struct rig_machine restored = {.padding = node->machine.padding};
    struct dgraft_state_machine machine = node->options.machine;
    struct dgraft_inspect_summary summary;
    struct dgraft_position applied;
    uint64_t offset = BACKUP_HEADER_BYTES;
    for (; piece.file_bytes == 0 || offset < piece.file_bytes; offset += piece.size) {
        cr_assert_eq(read_at(ID, offset, 400000), DGRAFT_OK, "%s", why.text);
        if (commands_between > 0) {
            rig_commit(&cluster, commands_between);
            rig_run(&cluster, 50);
        }
        cr_assert_eq(read_at(ID, offset, 300000), DGRAFT_OK, "%s", why.text);
    }
    cr_assert_eq(read_at(ID, 0, BACKUP_HEADER_BYTES), DGRAFT_OK, "%s", why.text);
    const int descriptor = mkstemp(path);
    cr_assert_eq(write(descriptor, file, offset), (ssize_t)offset);
    (void)close(descriptor);
    machine.context = &restored;
    const enum dgraft_status status =
        dgraft_stored_state_load(dgraft_fs_posix(), path, &machine, &summary, &applied, &why);
    (void)unlink(path);
    cr_assert_eq(status, DGRAFT_OK, "%s", why.text);
    cr_assert_eq(applied.index, piece.index);
    cr_assert(rig_right(&cluster, &restored));
    return restored.count;
}

Test(backup, is_kept_while_newer_snapshots_are_made)
{
    cr_assert_eq(prepare(ID, BACKUP_FROM_DISK), DGRAFT_OK);
    cr_assert_eq(restore(12), 5);
    cr_assert_geq(rig_status(&cluster, node->id).snapshots.made, 3);
}

Test(backup, includes_what_was_confirmed_while_the_node_was_cut_off)
{
    cluster.cut = dgraft_node_set_of(node->id);
    rig_commit(&cluster, 3);
    cr_assert_eq(prepare(1, BACKUP_FROM_DISK), DGRAFT_STATUS_NOT_LEADER);
    cr_assert_eq(dgraft_driver_backup_begin(node->driver, 2, BACKUP_LAST_COPY, &why), DGRAFT_STATUS_MISUSE);
    cluster.cut = 0;
    cr_assert(rig_settled(&cluster, 3000));
    cr_assert_eq(prepare(ID, BACKUP_FROM_DISK), DGRAFT_OK);
    cr_assert_eq(restore(0), 8);
}

Test(backup, from_memory_needs_no_disk_and_delays_snapshots_only_until_it_ends)
{
    cr_assert_eq(prepare(ID, BACKUP_FROM_MEMORY), DGRAFT_OK);
    cr_assert_eq(read_at(ID, sizeof file - 1, 1), DGRAFT_STATUS_MISUSE);
    cr_assert_eq(restore(12), 5);
    cr_assert_eq(rig_status(&cluster, node->id).snapshots.made, 0);
    dgraft_driver_backup_end(node->driver, ID);
    rig_run(&cluster, 50);
    cr_assert_eq(rig_status(&cluster, node->id).snapshots.made, 1);
}

Test(backup, is_released_after_a_silence)
{
    cr_assert_eq(prepare(1, BACKUP_FROM_DISK), DGRAFT_OK);
    cr_assert_eq(prepare(2, BACKUP_FROM_DISK), DGRAFT_OK);
    for (int i = 0; i < 2; i++) {
        cluster.now_ns += BACKUP_SILENCE_NS / 2;
        rig_run(&cluster, 5);
        cr_assert_eq(read_at(1, 0, 1), DGRAFT_OK);
    }
    cr_assert_eq(read_at(2, 0, 1), DGRAFT_STATUS_GONE);
}

Test(backup, takes_the_place_of_an_abandoned_one)
{
    for (uint64_t id = 1; id <= BACKUPS_MAX; id++) {
        cr_assert_eq(prepare(id, id == BACKUPS_MAX ? BACKUP_FROM_MEMORY : BACKUP_FROM_DISK), DGRAFT_OK);
    }
    cr_assert_eq(dgraft_driver_backup_begin(node->driver, 99, BACKUP_FROM_MEMORY, &why), DGRAFT_STATUS_BUSY);
    rig_run(&cluster, 3000);
    cr_assert_eq(prepare(99, BACKUP_FROM_MEMORY), DGRAFT_OK);
    cr_assert_eq(prepare(100, BACKUP_FROM_DISK), DGRAFT_OK);
}

Test(backup, saves_the_memory_of_a_node_whose_files_are_lost)
{
    (void)dgraft_why_set(&why, DGRAFT_STATUS_NOT_FOUND, "deleted");
    dgraft_driver_lose_files(node->driver, &why);
    rig_commit(&cluster, 3);
    cr_assert_eq(prepare(1, BACKUP_FROM_MEMORY), DGRAFT_STATUS_NOT_LEADER);
    cr_assert_eq(prepare(ID, BACKUP_LAST_COPY), DGRAFT_OK);
    cr_assert_eq(restore(0), 5);
}

static struct dgraft_state_machine plain; /* the rig's functions */

static bool save_slowly(void *context, struct dgraft_snapshot_writer *writer)
{
    const struct snapshotter *snapshotter = &node->driver->snapshotter;
    rig_run(&cluster, 2100);
    cr_assert_not(dgraft_applier_save_advances(snapshotter->applier));
    cr_assert(dgraft_snapshot_write(writer, "x", 1));
    rig_run(&cluster, 5);
    cr_assert(dgraft_applier_save_advances(snapshotter->applier));
    return plain.snapshot(context, writer);
}

static void pass(void *context)
{
    (void)context;
}

Test(backup, shows_that_a_long_save_advances)
{
    const struct driver_threads threads = {.leave = pass, .reenter = pass, .snapshot_calls = SNAPSHOT_CALLS_LIKE_APPLY};
    plain = node->options.machine;
    node->driver->base.options.machine.snapshot = save_slowly;
    dgraft_driver_set_threads(node->driver, &threads);
    for (enum backup_method method = BACKUP_FROM_DISK; method <= BACKUP_FROM_MEMORY; method++) {
        cr_assert_eq(prepare(method, method), DGRAFT_OK);
        cr_assert_not(dgraft_applier_save_advances(&node->driver->applier));
        dgraft_driver_backup_end(node->driver, method);
    }
}

Test(backup, drops_no_log_and_puts_off_no_snapshot)
{
    cr_assert_eq(prepare(ID, BACKUP_FROM_DISK), DGRAFT_OK, "%s", why.text);
    cr_assert_eq(restore(0), 5u);
    rig_run(&cluster, 100);
    cr_assert_eq(rig_status(&cluster, node->id).core.snapshot.position.index, 0u);
    rig_commit(&cluster, 3);
    rig_run(&cluster, 200);
    cr_assert_geq(rig_status(&cluster, node->id).core.snapshot.position.index, 10u);
}

Test(backup, that_fails_leaves_the_health_alone)
{
    node->machine.refuses = true;
    cr_assert_eq(prepare(1, BACKUP_FROM_DISK), DGRAFT_STATUS_IO);
    rig_run(&cluster, 100);
    cr_assert_not(rig_status(&cluster, node->id).snapshot_failed);
    cr_assert_eq(rig_status(&cluster, node->id).snapshots.failed, 1);

    node->machine.refuses = false;
    cr_assert_eq(prepare(ID, BACKUP_FROM_DISK), DGRAFT_OK, "%s", why.text);
}

Test(backup, neither_hides_a_failed_snapshot_nor_delays_its_retry)
{
    node->machine.refuses = true;
    cr_assert_eq(dgraft_driver_snapshot(node->driver), DGRAFT_OK);
    rig_run(&cluster, 100);
    cr_assert_eq(prepare(1, BACKUP_FROM_DISK), DGRAFT_STATUS_IO);

    node->machine.refuses = false;
    cr_assert_eq(prepare(ID, BACKUP_FROM_DISK), DGRAFT_OK, "%s", why.text);
    rig_run(&cluster, 100);
    cr_assert(rig_status(&cluster, node->id).snapshot_failed);
    rig_run(&cluster, 5000);
    cr_assert_not(rig_status(&cluster, node->id).snapshot_failed);
    cr_assert_eq(rig_status(&cluster, node->id).snapshots.made, 1);
}
