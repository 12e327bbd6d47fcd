/* A node that lacks descriptors takes nothing for damaged, and continues when it has them again. */
#include "driver_rig.h"

#include <criterion/criterion.h>
#include <errno.h>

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
