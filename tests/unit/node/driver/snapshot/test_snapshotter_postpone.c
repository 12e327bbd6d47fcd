/* Snapshots that wait while the log grows quickly, and the limits of that wait. */
#include "node/driver/snapshot/snapshotter_parts.h"
#include "storage/names/file_names.h"
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <string.h>

#define STATE_BYTES UINT64_C(40000)
#define TOOK_MS     UINT64_C(1000) /* by each snapshot */

static struct rig_cluster cluster;
static struct dgraft_fs_ops disk_ops;
static int64_t disk_free_bytes;

static int64_t tell_free_bytes(struct dgraft_fs *fs, int file)
{
    (void)fs;
    (void)file;
    return disk_free_bytes;
}

static uint64_t made(void)
{
    return rig_status(&cluster, 1).snapshots.made;
}

static bool is_making(void)
{
    return cluster.nodes[1].driver->snapshotter.making.next != MAKE_NONE;
}

static uint64_t log_bytes(void)
{
    return dgraft_storage_bytes_after(cluster.nodes[1].driver->log.storage,
                                      rig_status(&cluster, 1).core.snapshot.position.index);
}

/* Commits until the log after the snapshot has this size, or a snapshot begins. Returns whether one did. */
static bool grow_log(uint64_t bytes)
{
    cluster.nodes[1].files_stall = true;
    while (!is_making() && log_bytes() < bytes) {
        rig_commit(&cluster, 1);
    }
    cluster.nodes[1].files_stall = false;
    return is_making();
}

/* Starts a node whose first snapshot has just taken TOOK_MS. */
static void begin(void)
{
    rig_open(&cluster, 1, 0, 20, 1000);
    struct dgraft_fs *fs = memory_fs_seam(cluster.nodes[1].disk);
    disk_ops = *fs->ops;
    disk_ops.free_bytes = tell_free_bytes;
    fs->ops = &disk_ops;
    disk_free_bytes = 100 * STATE_BYTES;
    cluster.nodes[1].options.snapshot_log_bytes = 10000;
    cluster.nodes[1].machine.padding = STATE_BYTES;
    cluster.payload_bytes = 1000;
    rig_start_all(&cluster);
    cr_assert(grow_log(20000));
    cluster.nodes[1].files_stall = true;
    rig_run(&cluster, TOOK_MS);
    cluster.nodes[1].files_stall = false;
    rig_run(&cluster, 30);
    cr_assert_eq(made(), 1);
}

static void end(void)
{
    rig_close(&cluster);
}

TestSuite(postponed_snapshots, .init = begin, .fini = end);

Test(postponed_snapshots, begin_when_the_log_is_four_times_as_large_as_the_last_one)
{
    cr_assert(grow_log(5 * STATE_BYTES));
    cr_assert_geq(log_bytes(), 4 * STATE_BYTES);
    cr_assert_lt(log_bytes(), 4 * STATE_BYTES + 4000);
}

Test(postponed_snapshots, are_made_by_an_idle_node_that_runs_only_when_it_asks_to)
{
    const dgraft_time_ns begun_ns = cluster.now_ns;
    cr_assert_not(grow_log(2 * STATE_BYTES));
    for (int turns = 0; turns < 1000 && made() == 1; turns++) {
        const dgraft_time_ns at_ns = dgraft_driver_wake_at(cluster.nodes[1].driver);
        cr_assert(is_making() || at_ns < begun_ns + 8 * TOOK_MS * RIG_MS, "it would sleep too long");
        cluster.now_ns = !is_making() && at_ns > cluster.now_ns ? at_ns : cluster.now_ns;
        rig_run(&cluster, 1);
    }
    cr_assert_eq(made(), 2);
    cr_assert_geq(cluster.now_ns - begun_ns, 6 * TOOK_MS * RIG_MS);
}

Test(postponed_snapshots, begin_as_soon_as_the_disk_gets_short)
{
    cr_assert_not(grow_log(2 * STATE_BYTES));
    disk_free_bytes = 7 * STATE_BYTES;
    rig_run(&cluster, 150);
    cr_assert_eq(made(), 2);
}

Test(postponed_snapshots, begin_when_they_are_requested)
{
    cr_assert_not(grow_log(2 * STATE_BYTES));
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[1].driver), DGRAFT_OK);
    rig_run(&cluster, 30);
    cr_assert_eq(made(), 2);
}

static uint64_t draft_bytes;

static int describe_draft(struct dgraft_fs *fs, const char *path, struct dgraft_fs_stat *facts)
{
    (void)fs;
    *facts = (struct dgraft_fs_stat){.allocated_bytes = strstr(path, DGRAFT_SNAPSHOT_DRAFT) != NULL ? draft_bytes : 0};
    return 0;
}

static bool is_short_with(int64_t free_bytes)
{
    disk_free_bytes = free_bytes;
    rig_run(&cluster, 1500);
    rig_commit(&cluster, 1);
    return rig_status(&cluster, 1).room_is_short;
}

Test(postponed_snapshots, are_reported_while_the_next_one_would_not_fit)
{
    disk_ops.describe = describe_draft;
    cr_assert(is_short_with(STATE_BYTES / 2));
    cr_assert_not(is_short_with(2 * STATE_BYTES));
    draft_bytes = STATE_BYTES;
    cr_assert_not(is_short_with(STATE_BYTES / 2));
}

Test(postponed_snapshots, do_not_occur_if_the_free_space_is_unknown)
{
    disk_ops.free_bytes = NULL;
    cr_assert(grow_log(STATE_BYTES + 4000));
}

Test(postponed_snapshots, do_not_occur_if_asking_for_the_free_space_fails)
{
    disk_free_bytes = -1;
    cr_assert(grow_log(STATE_BYTES + 4000));
}

Test(postponed_snapshots, do_not_occur_if_the_log_grows_slowly)
{
    rig_run(&cluster, 8 * TOOK_MS);
    cr_assert(grow_log(STATE_BYTES + 4000));
}

static void stage_parts(uint64_t bytes)
{
    static struct dgraft_machine_footprint footprint = {.saved_bytes = STATE_BYTES};
    static const struct dgraft_machine_extension extension = {.footprint = &footprint};
    footprint.staged_bytes = bytes;
    cluster.nodes[1].driver->base.options.machine.extension = &extension;
    dgraft_base_note_change(&cluster.nodes[1].driver->base); /* as the command does that changes a footprint */
}

Test(postponed_snapshots, wait_for_the_end_of_a_large_commit_but_not_for_ever)
{
    rig_run(&cluster, 8 * TOOK_MS);
    stage_parts(1000);
    cr_assert_not(grow_log(2 * STATE_BYTES));
    stage_parts(0);
    rig_run(&cluster, 50);
    cr_assert_eq(made(), 2);

    rig_run(&cluster, 8 * TOOK_MS);
    stage_parts(1000);
    cr_assert_not(grow_log(STATE_BYTES * 29 / 10));
    cr_assert(grow_log(STATE_BYTES * 32 / 10));
}

/* A save that failed beside them would make the member refuse commits. */
Test(postponed_snapshots, of_a_state_on_a_short_disk_wait_until_the_old_files_are_gone)
{
    struct dgraft_driver *driver = cluster.nodes[1].driver;
    stage_parts(0);
    rig_run(&cluster, 50);

    driver->compactor.drop_due = true;
    cr_assert_not(dgraft_bound_delays_making(&driver->snapshotter));
    disk_free_bytes = STATE_BYTES / 2;
    cr_assert(dgraft_bound_delays_making(&driver->snapshotter));
    driver->compactor.drop_due = false;
    cr_assert_not(dgraft_bound_delays_making(&driver->snapshotter));
}
