/* The leader says which follower is too slow for the load, and blames no other. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <string.h>

static struct rig_cluster cluster;
static unsigned slow_warnings;

static void count_slow_warnings(void *context, enum dgraft_log_level level, const char *line)
{
    (void)context;
    slow_warnings += level == DGRAFT_LOG_WARNING && strstr(line, "node 3 is too slow") != NULL;
}

/* The third stores a part of the newest snapshot. Then the log grows too long for the next one to wait. */
static void outrun_transfer(dgraft_node_id leader)
{
    const uint64_t stored = rig_status(&cluster, 3).snapshots.chunks_stored;
    const uint64_t made = rig_status(&cluster, leader).snapshots.made;
    cluster.nodes[3].files_stall = false;
    while (rig_status(&cluster, 3).snapshots.chunks_stored < stored + 12) {
        rig_run(&cluster, 1);
    }

    cluster.nodes[3].files_stall = true;
    rig_run(&cluster, 100);
    while (rig_status(&cluster, leader).snapshots.made == made) {
        rig_commit(&cluster, 10);
    }
}

Test(snapshot_restarts, two_show_that_the_follower_is_too_slow)
{
    const dgraft_node_id leader = rig_leave_third_behind(&cluster, 50, 100);
    cluster.nodes[leader].driver->base.options.sink.log = count_slow_warnings;
    cluster.cut = 0;
    outrun_transfer(leader);
    cr_assert(rig_status(&cluster, leader).too_slow == 0 && slow_warnings == 0);

    for (int i = 0; i < 2; i++) {
        outrun_transfer(leader);
        cr_assert_eq(rig_status(&cluster, leader).too_slow, dgraft_node_set_of(3));
        cr_assert_eq(slow_warnings, 1);
    }

    cluster.nodes[3].files_stall = false;
    cr_assert(rig_settled(&cluster, 5000));
    rig_run(&cluster, 2100);
    cr_assert_eq(rig_status(&cluster, leader).too_slow, 0);
    rig_close(&cluster);
}

Test(snapshot_restarts, do_not_blame_a_follower_that_had_caught_up_and_was_stopped)
{
    const dgraft_node_id leader = rig_leave_third_behind(&cluster, 50, 100);
    cluster.nodes[leader].driver->base.options.sink.log = count_slow_warnings;
    cluster.nodes[leader].driver->base.options.snapshot_tail_bytes = 500;
    for (int i = 0; i < 3; i++) {
        cluster.cut = 0;
        cluster.nodes[3].stalls = false;
        cr_assert(rig_settled(&cluster, 5000));
        rig_run(&cluster, 2100);

        cluster.nodes[3].stalls = true;
        rig_commit(&cluster, 1100);
    }
    cr_assert(rig_status(&cluster, leader).too_slow == 0 && slow_warnings == 0);
    rig_close(&cluster);
}
