/* A leader with a state on a disk, whose next snapshot waits for a follower that receives the last one. */
#include "stored_rig.h"

#include <criterion/criterion.h>

TestSuite(stored_transfers, .fini = stored_close);

static dgraft_node_id leader;
static dgraft_node_id slow;
static uint64_t disk_bytes;

static int64_t tell_free_bytes(struct dgraft_fs *fs, int file)
{
    (void)fs, (void)file;
    return (int64_t)(disk_bytes - memory_fs_used(cluster.nodes[leader].disk));
}

static void limit_leader(uint64_t free_bytes)
{
    static struct dgraft_fs_ops ops;
    struct memory_fs *disk = cluster.nodes[leader].disk;
    ops = *memory_fs_seam(disk)->ops;
    ops.free_bytes = tell_free_bytes;
    memory_fs_seam(disk)->ops = &ops;

    disk_bytes = memory_fs_used(disk) + free_bytes;
    memory_fs_free_space(disk, disk_bytes);
}

static void begin_slow_transfer(void)
{
    stored_open(3);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        members[id].padding = 40000;
        cluster.nodes[id].options.snapshot_every = 50;
        cluster.nodes[id].options.snapshot_log_bytes = 1 << 20;
        stored_start(id);
    }
    leader = rig_lead(&cluster);
    slow = leader % 3 + 1;
    stored_add(leader, 1);

    stored_kill(slow);
    stored_add(leader, 5);
    stored_save(leader);
    stored_start(slow);
    cluster.nodes[slow].files_stall = true;
    rig_run(&cluster, 300);
}

Test(stored_transfers, are_not_restarted_by_many_small_commands)
{
    begin_slow_transfer();
    stored_add(leader, 500);
    cr_assert_eq(rig_status(&cluster, leader).snapshots.made, 1u);

    cluster.nodes[slow].files_stall = false;
    stored_await_count(slow, 506, 3000);
    cr_assert_eq(rig_status(&cluster, slow).snapshots.installed, 1u, "the log after it was kept, too");
}

Test(stored_transfers, are_awaited_only_while_the_next_snapshot_fits)
{
    begin_slow_transfer();
    limit_leader(150000);
    stored_add(leader, 500);

    const struct dgraft_driver_status status = rig_status(&cluster, leader);
    cr_assert(status.snapshots.made > 1 && status.snapshots.failed == 0 && !status.lacks_room, "%s",
              members[leader].log);
}
