/* A node that lacks descriptors or space takes nothing for damaged, and continues when the shortage has ended. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <limits.h>

static struct rig_cluster cluster;

static struct {
    const struct dgraft_fs_ops *right;
    struct dgraft_fs_ops ops;
    unsigned left; /* opens that still succeed */
    unsigned refused;
} limit;

static int open_within_limit(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode)
{
    if (limit.left == 0) {
        limit.refused++;
        return -EMFILE;
    }
    limit.left--;
    return limit.right->open(fs, path, mode);
}

static int create_nothing(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode)
{
    return mode == DGRAFT_FS_CREATE ? -EMFILE : limit.right->open(fs, path, mode);
}

static void limit_opens(dgraft_node_id id, unsigned count)
{
    struct dgraft_fs *fs = memory_fs_seam(cluster.nodes[id].disk);
    limit.right = fs->ops;
    limit.ops = *fs->ops;
    limit.ops.open = open_within_limit;
    limit.left = count;
    limit.refused = 0;
    fs->ops = &limit.ops;
}

static void lift_limit(dgraft_node_id id)
{
    memory_fs_seam(cluster.nodes[id].disk)->ops = limit.right;
}

/* Returns a follower. */
static dgraft_node_id begin(uint64_t snapshot_every)
{
    rig_open(&cluster, 3, snapshot_every, 0, 1000);
    rig_start_all(&cluster);
    cluster.payload_bytes = 1000;
    rig_commit(&cluster, 30);
    cr_assert(rig_settled(&cluster, 1000));
    return rig_lead(&cluster) % 3 + 1;
}

Test(shortages, may_strike_at_any_point_while_the_storage_is_opened_again)
{
    unsigned stalls = 0;
    for (unsigned opens = 0; opens == 0 || limit.refused > 0; opens++) {
        const dgraft_node_id id = begin(0);
        dgraft_health_notice_damage(&cluster.nodes[id].driver->base, &(struct dgraft_why){.text = "a misread"});
        limit_opens(id, opens);
        rig_run(&cluster, 1500);
        const struct dgraft_driver_status status = rig_status(&cluster, id);
        cr_assert_eq(status.poisoned, status.waits_for_room, "%u opens: %s", opens, status.poisoned_why.text);
        stalls += status.poisoned;
        lift_limit(id);
        rig_commit(&cluster, 3);
        cr_assert(rig_settled(&cluster, 4000), "%u opens", opens);
        rig_close(&cluster);
    }
    cr_assert_geq(stalls, 8u);
}

Test(shortages, do_not_make_unread_entries_a_failed_disk)
{
    const dgraft_node_id id = begin(0);
    struct dgraft_why why;
    rig_kill(&cluster, id, NULL, NULL);
    cluster.nodes[id].machine = (struct rig_machine){.count = 0};
    cr_assert_eq(rig_start(&cluster, id, &why), DGRAFT_OK, "%s", why.text);
    limit_opens(id, 0);
    rig_run(&cluster, 35000);
    cr_assert_lt(cluster.nodes[id].machine.count, 30u);
    lift_limit(id);
    cr_assert(rig_settled(&cluster, 4000));
    cr_assert_not(rig_status(&cluster, id).poisoned);
    rig_close(&cluster);
}

Test(shortages, put_off_the_check_of_a_snapshot)
{
    const dgraft_node_id id = begin(10);
    struct snapshotter *snapshotter = &cluster.nodes[id].driver->snapshotter;
    rig_run(&cluster, 1000);
    limit_opens(id, 0);
    snapshotter->unverified = true;
    rig_run(&cluster, 2500);
    cr_assert(snapshotter->unverified && !snapshotter->making.replace);
    cr_assert(limit.refused > 0 && limit.refused < 20, "%u", limit.refused);
    lift_limit(id);
    rig_run(&cluster, 1500);
    cr_assert_not(snapshotter->unverified || snapshotter->making.replace);
    rig_close(&cluster);
}

Test(shortages, of_descriptors_cost_no_kept_history)
{
    rig_open(&cluster, 3, 10, 0, 1000);
    cluster.payload_bytes = 1000;
    for (dgraft_node_id each = 1; each <= 3; each++) {
        cluster.nodes[each].options.storage.keep_log_ns = 1000000 * RIG_MS;
    }
    rig_start_all(&cluster);
    rig_commit(&cluster, 60);
    const dgraft_node_id id = rig_lead(&cluster) % 3 + 1;
    uint64_t size;
    limit_opens(id, UINT_MAX);
    limit.ops.open = create_nothing;
    rig_commit(&cluster, 30);
    rig_run(&cluster, 3000);
    cr_assert(rig_status(&cluster, id).waits_for_room);
    lift_limit(id);
    cr_assert(rig_settled(&cluster, 5000));
    cr_assert_not_null(memory_fs_bytes(cluster.nodes[id].disk, "node/kept/log-0000000000000002", &size));
    rig_close(&cluster);
}

#define VOLUME_BYTES 170000u

static struct memory_fs *volume;

static int64_t tell_free_bytes(struct dgraft_fs *fs, int file)
{
    (void)fs, (void)file;
    return (int64_t)(VOLUME_BYTES - memory_fs_used(volume));
}

Test(shortages, never_leave_a_follower_with_a_log_that_no_snapshot_can_shorten)
{
    rig_open(&cluster, 3, 10, 0, 4000);
    cluster.payload_bytes = 1000;
    for (dgraft_node_id each = 1; each <= 3; each++) {
        cluster.nodes[each].machine.padding = 40000;
    }
    rig_start_all(&cluster);
    rig_commit(&cluster, 12);
    rig_run(&cluster, 500);
    const dgraft_node_id id = rig_lead(&cluster) % 3 + 1;
    limit_opens(id, UINT_MAX);
    limit.ops.free_bytes = tell_free_bytes;
    volume = cluster.nodes[id].disk;
    memory_fs_free_space(volume, VOLUME_BYTES);
    cluster.nodes[id].files_stall = true;
    rig_commit(&cluster, 150);
    cr_assert_not(rig_status(&cluster, id).poisoned); /* it only takes no entries */
    cr_assert(dgraft_log_is_at_bound(&cluster.nodes[id].driver->log));
    cluster.nodes[id].files_stall = false;
    cr_assert(rig_settled(&cluster, 20000));
    rig_close(&cluster);
}
