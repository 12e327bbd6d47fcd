/* When a node marks the end of its log. Heartbeats are 30 ms apart. */
#include "tests/unit/node/driver/driver_rig.h"

#include <criterion/criterion.h>
#include <dgraft/inspect.h>

static struct rig_cluster cluster;

static struct dgraft_inspect_summary files_of(dgraft_node_id id)
{
    struct dgraft_inspect_summary summary;
    struct dgraft_why why = {.text = ""};
    const struct dgraft_inspect_visitor visitor = {.context = NULL};
    cr_assert_eq(dgraft_inspect(memory_fs_seam(cluster.nodes[id].disk), "node", &visitor, &summary, &why), DGRAFT_OK,
                 "%s", why.text);
    return summary;
}

/* Returns how many nodes' files say that their last entry is durable and committed. */
static unsigned count_marked(void)
{
    unsigned count = 0;
    for (dgraft_node_id id = 1; id <= cluster.count; id++) {
        const struct dgraft_inspect_summary files = files_of(id);
        count += files.floor.index == files.last.index && files.commit == files.last.index ? 1 : 0;
    }
    return count;
}

static void commit_rarely(unsigned commands)
{
    for (unsigned i = 0; i < commands; i++) {
        rig_commit(&cluster, 1);
        rig_run(&cluster, 100);
    }
}

static void open_cluster(void)
{
    rig_open(&cluster, RIG_NODES, 0, 10, 1000);
    rig_start_all(&cluster);
    (void)rig_lead(&cluster);
    rig_run(&cluster, 200);
}

static void close_cluster(void)
{
    rig_close(&cluster);
}

TestSuite(marks, .init = open_cluster, .fini = close_cluster);

Test(marks, are_rare_among_ten_commands_a_second)
{
    commit_rarely(10);
    const uint64_t before = files_of(1).batches;
    commit_rarely(200);
    cr_assert_leq(files_of(1).batches - before, 203);
}

Test(marks, follow_the_first_command_after_a_start_or_a_pause_at_once)
{
    commit_rarely(1);
    cr_assert_eq(count_marked(), RIG_NODES);
    commit_rarely(5);
    rig_run(&cluster, 20000);
    commit_rarely(1);
    cr_assert_eq(count_marked(), RIG_NODES);
}

Test(marks, follow_the_last_command_within_ten_seconds_and_then_end)
{
    commit_rarely(5);
    cr_assert_eq(count_marked(), 0);
    rig_run(&cluster, 10000);
    cr_assert_eq(count_marked(), RIG_NODES);

    const uint64_t batches = files_of(1).batches;
    rig_run(&cluster, 30000);
    cr_assert_eq(files_of(1).batches, batches);
}

Test(marks, of_a_clean_close_have_the_newest_commit_index)
{
    commit_rarely(5);
    for (dgraft_node_id id = 1; id <= RIG_NODES; id++) {
        dgraft_driver_close(cluster.nodes[id].driver);
        cluster.nodes[id].driver = NULL;
    }
    cr_assert_eq(count_marked(), RIG_NODES);
}

Test(marks, restore_the_commit_index_that_a_crash_has_lost)
{
    const dgraft_node_id follower = rig_lead(&cluster) % RIG_NODES + 1;
    struct dgraft_why why = {.text = ""};
    commit_rarely(5);
    rig_kill(&cluster, follower, NULL, NULL);
    cr_assert_lt(files_of(follower).commit, files_of(follower).last.index);

    cr_assert_eq(rig_start(&cluster, follower, &why), DGRAFT_OK, "%s", why.text);
    rig_run(&cluster, 200);
    cr_assert_eq(files_of(follower).commit, files_of(follower).last.index);
}
