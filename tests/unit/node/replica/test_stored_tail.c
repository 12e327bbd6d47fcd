/* The long tail of the log that a state on a disk keeps before its snapshot. */
#include "stored_rig.h"

#include <criterion/criterion.h>

TestSuite(stored_tail, .fini = stored_close);

enum { USUAL_ENTRIES = 5, LONG_BYTES = 20000, MISSED = 50, PLENTY_BYTES = 1 << 30 };

static int64_t free_bytes = PLENTY_BYTES;
static dgraft_node_id leader;
static dgraft_node_id other;
static dgraft_node_id absent;

static int64_t tell_free_bytes(struct dgraft_fs *fs, int file)
{
    (void)fs, (void)file;
    return free_bytes;
}

static void start_member(dgraft_node_id id)
{
    static struct dgraft_fs_ops ops;
    stored_kill(id); /* this replaces its disk by a copy */

    struct dgraft_fs *fs = memory_fs_seam(cluster.nodes[id].disk);
    ops = *fs->ops;
    ops.free_bytes = tell_free_bytes;
    fs->ops = &ops;
    stored_start(id);
}

static void open_members(uint32_t count, uint32_t state_bytes)
{
    stored_open(count);
    for (dgraft_node_id id = 1; id <= count; id++) {
        struct dgraft_driver_options *options = &cluster.nodes[id].options;
        options->core.compact_tail = options->core.compact_slow_max = USUAL_ENTRIES;
        options->snapshot_tail_bytes = options->snapshot_long_tail_bytes = LONG_BYTES;
        members[id].padding = state_bytes;
    }
}

static void miss_commands_and_snapshot(unsigned commands)
{
    for (dgraft_node_id id = 1; id <= 3; id++) {
        start_member(id);
    }
    leader = rig_lead(&cluster);
    other = leader % 3 + 1;
    absent = other % 3 + 1;
    stored_add(leader, 1);
    rig_run(&cluster, 200);

    stored_kill(absent);
    stored_add(leader, commands);
    rig_run(&cluster, 200);
    stored_save(leader);
    stored_save(other);
    rig_run(&cluster, 500);
}

/* Starts the absent member, and returns how many snapshots it needs to catch up. */
static uint64_t catch_up(void)
{
    start_member(absent);
    stored_await_count(absent, members[leader].disk.count, 20000);
    return rig_status(&cluster, absent).snapshots.installed;
}

static uint64_t tail_entries(dgraft_node_id id)
{
    const struct dgraft_core_status core = rig_status(&cluster, id).core;
    return core.snapshot.position.index - core.compacted.index;
}

Test(stored_tail, spares_a_member_the_snapshot_after_a_short_absence)
{
    open_members(3, 0);
    miss_commands_and_snapshot(MISSED);
    cr_assert_eq(catch_up(), 0u);
}

Test(stored_tail, is_limited_by_its_bytes)
{
    open_members(3, 0);
    miss_commands_and_snapshot(4 * MISSED);
    cr_assert_gt(tail_entries(leader), (uint64_t)MISSED);
    cr_assert_eq(catch_up(), 1u);
}

Test(stored_tail, grows_with_the_snapshot)
{
    open_members(3, 4 * 16 * LONG_BYTES);
    miss_commands_and_snapshot(4 * MISSED);
    cr_assert_eq(catch_up(), 0u);
}

Test(stored_tail, is_kept_by_the_next_leader)
{
    open_members(3, 0);
    miss_commands_and_snapshot(MISSED);
    stored_kill(leader);
    cr_assert_eq(catch_up(), 0u);
}

Test(stored_tail, outlasts_a_restart)
{
    open_members(3, 0);
    miss_commands_and_snapshot(MISSED);
    start_member(leader);
    start_member(other);
    leader = rig_lead(&cluster);
    stored_add(leader, 1);
    rig_run(&cluster, 2000);
    cr_assert_eq(catch_up(), 0u);
}

Test(stored_tail, is_the_usual_one_on_a_tight_disk)
{
    open_members(3, 100000);
    free_bytes = 150000;
    miss_commands_and_snapshot(MISSED);
    cr_assert_eq(tail_entries(leader), (uint64_t)USUAL_ENTRIES);
}

Test(stored_tail, yields_its_room_while_the_next_snapshot_still_fits)
{
    open_members(3, 100000);
    miss_commands_and_snapshot(MISSED);
    const uint64_t used_bytes = memory_fs_used(cluster.nodes[other].disk);

    free_bytes = 150000;
    rig_run(&cluster, 200);
    cr_assert(tail_entries(leader) == USUAL_ENTRIES && tail_entries(other) == USUAL_ENTRIES);
    cr_assert_lt(memory_fs_used(cluster.nodes[other].disk), used_bytes);
}

Test(stored_tail, never_has_the_first_entry_if_the_state_may_be_older)
{
    open_members(3, 0);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        members[id].program.is_empty = NULL;
    }
    miss_commands_and_snapshot(MISSED);
    cr_assert_eq(rig_status(&cluster, leader).core.compacted.index, 1u);
}

Test(stored_tail, is_not_kept_for_a_state_in_memory)
{
    open_members(3, 0);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        members[id].program.commit = NULL;
        members[id].program.roll_back = NULL;
    }
    miss_commands_and_snapshot(MISSED);
    cr_assert_eq(tail_entries(leader), (uint64_t)USUAL_ENTRIES);
}

Test(stored_tail, is_not_kept_by_an_only_member)
{
    open_members(1, 0);
    start_member(1);
    stored_add(1, MISSED);
    stored_save(1);
    cr_assert_eq(tail_entries(1), (uint64_t)USUAL_ENTRIES);
}
