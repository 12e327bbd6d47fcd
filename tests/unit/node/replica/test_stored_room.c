/* A state on a disk that has no room, and saves that fail or are put off. */
#include "stored_rig.h"

#include <criterion/criterion.h>
#include <string.h>

TestSuite(stored_room, .fini = stored_close);

static dgraft_node_id next_to(dgraft_node_id id)
{
    return id % RIG_NODES + 1;
}

Test(stored_room, a_batch_is_applied_again_and_the_state_is_kept_and_read_meanwhile)
{
    struct stored_call calls[5];
    uint64_t count = 0;
    stored_begin(1);
    members[1].is_full = true;
    for (size_t i = 0; i < 5; i++) {
        stored_submit(&calls[i], 1, NULL, 60000);
    }
    rig_run(&cluster, 20000);
    const struct dgraft_driver_status status = rig_status(&cluster, 1);
    cr_assert(status.health == DGRAFT_HEALTH_NOT_STORED && strstr(status.unhealthy_why, "the map is full") != NULL);
    cr_assert(stored_read_locally(1, &count) == DGRAFT_REPLICA_DONE && count == 1);
    cr_assert(calls[0].ends == 0 && members[1].roll_backs >= 19 && members[1].roll_backs <= 25);
    members[1].is_full = false;
    for (size_t i = 0; i < 5; i++) {
        cr_assert(stored_await(&calls[i], 1100) == DGRAFT_REPLICA_DONE && calls[i].count == 2 + i);
    }
    rig_run(&cluster, 1000);
    cr_assert(rig_status(&cluster, 1).healthy && members[1].replaced == 0 && !stored_has_file(1, "lost.mark"));
}

Test(stored_room, a_retry_gets_no_result_of_a_batch_that_was_rolled_back)
{
    struct stored_call first;
    struct stored_call retry;
    stored_begin(1);
    members[1].is_full = true;
    stored_submit(&first, 1, NULL, 500);
    cr_assert_eq(stored_await(&first, 600), DGRAFT_REPLICA_UNKNOWN);
    stored_submit(&retry, 1, &first, 60000);
    rig_run(&cluster, 3000);
    cr_assert_eq(retry.ends, 0);
    members[1].is_full = false;
    cr_assert(stored_await(&retry, 1100) == DGRAFT_REPLICA_DONE && retry.count == 2);
    rig_run(&cluster, 100);
    cr_assert_eq(members[1].disk.count, 2);
}

Test(stored_room, new_commands_do_not_grow_the_log)
{
    struct stored_call first;
    struct stored_call later;
    stored_begin(1);
    members[1].is_full = true;
    stored_submit(&first, 1, NULL, 500);
    cr_assert_eq(stored_await(&first, 600), DGRAFT_REPLICA_UNKNOWN);
    const dgraft_index last = rig_status(&cluster, 1).core.last.index;
    stored_submit(&later, 1, NULL, 500);
    cr_assert_eq(stored_await(&later, 600), DGRAFT_REPLICA_NOT_DONE);
    cr_assert_eq(rig_status(&cluster, 1).core.last.index, last);
}

/* Returns the member, which has led. */
static dgraft_node_id fill_the_leader(void)
{
    const dgraft_node_id full = stored_begin(3);
    members[full].is_full = true;
    stored_add(next_to(full), 1);
    rig_run(&cluster, 2000);
    cr_assert_neq(rig_lead(&cluster), full);
    return full;
}

Test(stored_room, a_member_hands_over_and_stores_only_while_it_is_needed)
{
    const dgraft_node_id full = fill_the_leader();
    const dgraft_node_id leader = rig_lead(&cluster);
    const dgraft_index last = rig_status(&cluster, full).core.last.index;
    stored_add(leader, 20);
    const uint64_t frames = rig_status(&cluster, leader).frames_sent;
    rig_run(&cluster, 10000);
    cr_assert_eq(rig_status(&cluster, full).core.last.index, last);
    cr_assert_lt(rig_status(&cluster, leader).frames_sent - frames, 2000, "the leader sends again and again");
    stored_kill(leader);
    const dgraft_node_id third = 6 - full - leader;
    stored_add(third, 20); /* needs its vote, and its log */
    cr_assert(rig_status(&cluster, full).core.last.index > last + 40 && members[full].disk.count == 1);
    members[full].is_full = false;
    stored_await_count(full, 42, 1500);
    cr_assert_eq(members[full].replaced, 0);
}

Test(stored_room, a_member_takes_no_snapshot_while_it_is_not_needed)
{
    const dgraft_node_id full = fill_the_leader();
    const dgraft_node_id leader = rig_lead(&cluster);
    stored_add(leader, 20);
    stored_save(leader);
    const dgraft_term term = rig_status(&cluster, leader).core.term;
    rig_run(&cluster, 10000);
    const struct dgraft_driver_status status = rig_status(&cluster, full);
    cr_assert(status.snapshots.chunks_stored == 0 && status.core.leader == leader && status.core.term == term);
    stored_add(leader, 1);
    stored_save(leader); /* it does not wait for that member */
    members[full].is_full = false;
    stored_await_count(full, 23, 3000);
    cr_assert(members[full].replaced == 1 && stored_has_logged(full, "replaces its stored state"));
}

Test(stored_room, members_that_fill_together_all_go_on_storing)
{
    struct stored_call call;
    const dgraft_node_id leader = stored_begin(3);
    members[1].is_full = members[2].is_full = members[3].is_full = true;
    stored_submit(&call, leader, NULL, 60000);
    rig_run(&cluster, 2000);
    stored_start(rig_lead(&cluster));
    rig_run(&cluster, 5000);
    (void)rig_lead(&cluster); /* it has committed an entry of its term */
    members[1].is_full = members[2].is_full = members[3].is_full = false;
    for (dgraft_node_id id = 1; id <= 3; id++) {
        stored_await_count(id, 2, 1500);
        cr_assert_eq(members[id].replaced, 0);
    }
}

Test(stored_room, a_member_with_room_knows_whether_a_majority_has_some)
{
    const dgraft_node_id full = fill_the_leader();
    const dgraft_node_id second = next_to(full);
    const dgraft_node_id third = next_to(second);
    cr_assert_not(rig_status(&cluster, third).majority_lacks_room);
    members[second].is_full = true;
    stored_add(third, 1);
    rig_run(&cluster, 20000);
    cr_assert(rig_status(&cluster, third).majority_lacks_room);
    members[second].is_full = false;
    rig_run(&cluster, 1500);
    cr_assert_not(rig_status(&cluster, third).majority_lacks_room);
}

static bool says_no_room(dgraft_node_id id)
{
    struct dgraft_replica_status status;
    dgraft_replica_describe(&members[id].replica, &status);
    return status.lacks_room;
}

Test(stored_room, a_load_without_room_is_repeated)
{
    stored_begin(1);
    stored_save(1);
    stored_add(1, 2);
    members[1].is_full = true;
    dgraft_replica_state_lost(&members[1].replica, "it is damaged");
    rig_run(&cluster, 35000);
    cr_assert(rig_status(&cluster, 1).health == DGRAFT_HEALTH_STATE_LOST && members[1].replaced >= 2);
    cr_assert(says_no_room(1));
    members[1].is_full = false;
    rig_run(&cluster, 3000);
    cr_assert_not(says_no_room(1));
    cr_assert(rig_status(&cluster, 1).healthy && members[1].disk.count == 3);
}

/* LMDB reuses the pages of the old state only after a second commit. */
Test(stored_room, a_load_without_room_is_repeated_after_clear_every_time)
{
    const dgraft_node_id leader = stored_begin(3);
    const dgraft_node_id id = leader % RIG_NODES + 1;
    stored_kill(id);
    stored_add(leader, 5);
    stored_save(leader);
    members[id].clears_to_fit = 2;
    stored_start(id);
    stored_await_count(id, 6, 10000);
    cr_assert_eq(members[id].replaced, 3);
    dgraft_replica_state_lost(&members[id].replica, "it is damaged");
    rig_run(&cluster, 5000);
    cr_assert(members[id].replaced == 4 && rig_status(&cluster, id).healthy, "a load that fits needs no `clear`");
}

Test(stored_room, a_start_goes_on_if_its_load_has_no_room)
{
    stored_begin(1);
    stored_save(1);
    stored_add(1, 2);
    members[1].load_lacks_room = true;
    dgraft_replica_state_lost(&members[1].replica, "it is damaged");
    stored_start(1);
    rig_run(&cluster, 5000);
    cr_assert_eq(rig_status(&cluster, 1).health, DGRAFT_HEALTH_STATE_LOST);
    members[1].load_lacks_room = false;
    rig_run(&cluster, 3000);
    cr_assert(rig_status(&cluster, 1).healthy && members[1].disk.count == 3);
}

Test(stored_room, a_save_that_is_put_off_fails_only_after_a_minute_without_progress)
{
    stored_begin(1);
    members[1].save = SAVE_LATER_WITH_PROGRESS;
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[1].driver), DGRAFT_OK);
    rig_run(&cluster, 70000);
    members[1].save = SAVE_LATER;
    rig_run(&cluster, 59000);
    struct dgraft_driver_status status = rig_status(&cluster, 1);
    cr_assert(status.snapshots.failed == 0 && !status.snapshot_failed && members[1].log[0] == '\0');
    cr_assert_lt(members[1].saves, 600);
    rig_run(&cluster, 2000);
    status = rig_status(&cluster, 1);
    cr_assert(status.snapshots.failed == 1 && status.snapshot_failed && stored_has_logged(1, "put it off"));
    members[1].save = SAVE_WORKS;
    rig_run(&cluster, 6000);
    status = rig_status(&cluster, 1);
    cr_assert(status.snapshots.made == 1 && !status.snapshot_failed);
}

Test(stored_room, a_save_that_fails_is_tried_less_and_less_often)
{
    stored_begin(1);
    members[1].save = SAVE_FAILS;
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[1].driver), DGRAFT_OK);
    rig_run(&cluster, 60000);
    cr_assert_eq(members[1].saves, 4);
}

Test(stored_room, a_save_that_is_asked_for_too_early_is_made_later)
{
    stored_begin(1);
    stored_add(1, 3);
    stored_start(1);
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[1].driver), DGRAFT_OK);
    cluster.nodes[1].stalls = true;
    rig_run(&cluster, 1);
    cluster.nodes[1].stalls = false;
    rig_run(&cluster, 1000);
    cr_assert_eq(rig_status(&cluster, 1).snapshots.made, 1);
}

static uint64_t disk_bytes;

static int64_t free_bytes(struct dgraft_fs *fs, int file)
{
    (void)fs, (void)file;
    return (int64_t)(disk_bytes - memory_fs_used(cluster.nodes[1].disk));
}

static void leave_room(uint64_t bytes)
{
    static struct dgraft_fs_ops ops;
    struct memory_fs *disk = cluster.nodes[1].disk;
    ops = *memory_fs_seam(disk)->ops;
    ops.free_bytes = free_bytes;
    memory_fs_seam(disk)->ops = &ops;
    disk_bytes = memory_fs_used(disk) + bytes;
    memory_fs_free_space(disk, disk_bytes);
}

Test(stored_room, a_save_that_fails_in_the_program_is_tried_soon_after_there_is_room)
{
    stored_begin(1);
    members[1].save = SAVE_FAILS;
    leave_room(50000);
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[1].driver), DGRAFT_OK);
    rig_run(&cluster, 60000);
    leave_room(200000);
    rig_run(&cluster, 1100);
    cr_assert_eq(members[1].saves, 5);
}

Test(stored_room, a_save_without_room_is_made_soon_after_there_is_some)
{
    stored_begin(1);
    members[1].padding = 100000;
    leave_room(50000);
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[1].driver), DGRAFT_OK);
    rig_run(&cluster, 80000);
    cr_assert_eq(rig_status(&cluster, 1).snapshots.failed, 5);
    leave_room(200000);
    rig_run(&cluster, 1100);
    cr_assert_eq(rig_status(&cluster, 1).snapshots.made, 1);
}

/* Each attempt fills the disk, and a state that fails on that could not be rebuilt. */
Test(stored_room, a_first_save_of_earlier_data_is_repeated_only_with_more_room)
{
    stored_open(1);
    members[1].program.is_empty = NULL;
    members[1].may_predate_log = true;
    members[1].padding = 1000000;
    leave_room(500000);
    stored_start(1);
    rig_run(&cluster, 30000);
    cr_assert_eq(members[1].saves, 1);
    leave_room(2000000);
    rig_run(&cluster, 2000);
    cr_assert_eq(rig_status(&cluster, 1).snapshots.made, 1);
}

Test(stored_room, a_save_that_cannot_fit_is_not_begun)
{
    stored_begin(1);
    members[1].padding = 100000;
    members[1].tells_size = true;
    stored_add(1, 1);
    leave_room(50000);
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[1].driver), DGRAFT_OK);
    rig_run(&cluster, 80000);
    cr_assert(rig_status(&cluster, 1).snapshot_failed && members[1].saves == 0);
    leave_room(200000);
    rig_run(&cluster, 1100);
    cr_assert_eq(rig_status(&cluster, 1).snapshots.made, 1);
}

Test(stored_room, a_snapshot_that_cannot_fit_is_not_received_again_and_again)
{
    stored_begin(3);
    stored_kill(1);
    members[2].padding = members[3].padding = 3000000;
    rig_run(&cluster, 2000);
    const dgraft_node_id leader = rig_lead(&cluster);
    stored_add(leader, 20);
    stored_save(leader);
    leave_room(2000000);
    stored_start(1);
    rig_run(&cluster, 10000);
    const struct dgraft_driver_status status = rig_status(&cluster, 1);
    cr_assert(status.lacks_room && strstr(status.unhealthy_why, "free some") != NULL, "%s", status.unhealthy_why);
    cr_assert(status.snapshots.chunks_stored == 0 && status.frames_received < 10000);
    leave_room(8000000);
    stored_await_count(1, 21, 5000);
    cr_assert_not(rig_status(&cluster, 1).lacks_room);
}

Test(stored_room, a_state_that_has_shrunk_is_saved_once)
{
    stored_open(1);
    cluster.nodes[1].options.snapshot_log_bytes = 1 << 30;
    members[1].padding = 2 << 20;
    members[1].tells_size = true;
    stored_start(1);
    stored_add(1, 1);
    stored_save(1);
    members[1].padding = 1 << 20;
    stored_add(1, 5);
    cr_assert_eq(members[1].saves, 1);
    members[1].padding = 1024;
    stored_add(1, 20);
    const struct dgraft_driver_status status = rig_status(&cluster, 1);
    cr_assert(members[1].saves == 2 && status.core.snapshot.size < 10000);
}

static void start_on_small_disk(void)
{
    cluster.nodes[1].options.storage.segment_bytes = 32768;
    cluster.nodes[1].options.snapshot_log_bytes = 1 << 30;
    leave_room(6 * UINT64_C(32768) + 16384);
    stored_start(1);
}

Test(stored_room, a_log_that_fills_its_disk_is_dropped_early)
{
    stored_open(1);
    start_on_small_disk();
    stored_add(1, 3000);
    cr_assert_gt(rig_status(&cluster, 1).snapshots.made, 0);
}

Test(stored_room, a_log_is_dropped_while_a_snapshot_still_fits)
{
    members[1].padding = 40000; /* more than a segment */
    stored_open(1);
    start_on_small_disk();
    stored_add(1, 3000);
    cr_assert_eq(rig_status(&cluster, 1).snapshots.failed, 0);
}

/* Returns how many snapshots have failed after one was asked for on a full disk, with more than a segment of log. */
static uint64_t save_on_full_disk(void)
{
    members[1].padding = 8000;
    cluster.nodes[1].options.storage.segment_bytes = 32768;
    stored_start(1);
    stored_add(1, 700);
    dgraft_driver_spare(cluster.nodes[1].driver);
    leave_room(0);
    cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[1].driver), DGRAFT_OK);
    rig_run(&cluster, 100);
    return rig_status(&cluster, 1).snapshots.failed;
}

/* Otherwise the log would fill that segment, and nothing could ever free it. */
Test(stored_room, a_state_in_memory_is_saved_in_the_room_of_the_prepared_segment)
{
    stored_open(1);
    members[1].program.commit = NULL;
    members[1].program.roll_back = NULL;
    cr_assert(save_on_full_disk() == 0 && rig_status(&cluster, 1).snapshots.made == 1, "%s", members[1].log);
}

Test(stored_room, a_state_on_a_disk_leaves_the_prepared_segment_to_the_log)
{
    stored_open(1);
    cr_assert(save_on_full_disk() == 1 && !rig_status(&cluster, 1).lacks_room, "%s", members[1].log);
}

/* A member that has only missed an election needs no snapshot, for which it may have no room. */
static void expect_short_tail(void)
{
    const struct dgraft_core_status core = rig_status(&cluster, 1).core;
    const uint64_t tail = core.snapshot.position.index - core.compacted.index;
    cr_assert(tail >= 2 && tail < 40, "%llu", (unsigned long long)tail);
}

Test(stored_room, a_snapshot_that_is_to_free_space_keeps_little_log_before_it)
{
    stored_open(1);
    cluster.nodes[1].options.core.compact_tail = cluster.nodes[1].options.core.compact_slow_max = 100000;
    start_on_small_disk();
    for (int i = 0; i < 3000 && rig_status(&cluster, 1).snapshots.made == 0; i++) {
        stored_add(1, 1);
    }
    const struct dgraft_driver_status status = rig_status(&cluster, 1);
    cr_assert(status.snapshots.made == 1 && !status.lacks_room, "%s", members[1].log);
    expect_short_tail();
}

Test(stored_room, a_snapshot_that_leaves_little_room_keeps_little_log_before_it)
{
    stored_open(1);
    cluster.nodes[1].options.core.compact_tail = cluster.nodes[1].options.core.compact_slow_max = 100000;
    stored_start(1);
    stored_add(1, 60);
    leave_room(16000);
    stored_save(1);
    cr_assert_not(rig_status(&cluster, 1).lacks_room);
    expect_short_tail();
}

Test(stored_room, a_disk_that_fills_up_later_keeps_little_log_before_the_snapshot)
{
    struct stored_call call;
    stored_open(1);
    cluster.nodes[1].options.core.compact_tail = cluster.nodes[1].options.core.compact_slow_max = 100000;
    stored_start(1);
    stored_add(1, 60);
    stored_save(1);
    leave_room(0);
    members[1].is_full = true;
    stored_submit(&call, 1, NULL, 500);
    cr_assert_eq(stored_await(&call, 600), DGRAFT_REPLICA_UNKNOWN);
    expect_short_tail();
}

Test(stored_room, a_member_that_is_killed_with_a_full_log_starts_and_saves)
{
    stored_open(1);
    cluster.nodes[1].options.storage.segment_bytes = 1 << 19;
    cluster.nodes[1].options.snapshot_log_bytes = 1 << 30;
    members[1].save = SAVE_FAILS;
    stored_start(1);
    stored_add(1, 3000);
    stored_kill(1);
    members[1].save = SAVE_WORKS;
    leave_room(200000);
    stored_start(1);
    stored_add(1, 3000);
}

Test(stored_room, a_member_whose_log_has_run_full_saves_and_goes_on)
{
    struct stored_call call = {.end = DGRAFT_REPLICA_DONE};
    stored_open(1);
    start_on_small_disk();
    members[1].save = SAVE_FAILS;
    while (call.end == DGRAFT_REPLICA_DONE) {
        stored_submit(&call, 1, NULL, 2000);
        (void)stored_await(&call, 2010);
    }
    cr_assert(rig_status(&cluster, 1).waits_for_room);
    members[1].save = SAVE_WORKS;
    rig_run(&cluster, 20000);
    stored_add(1, 1);
}

/* The others have only a snapshot of that entry. */
Test(stored_room, a_member_does_not_pause_the_repair_of_the_entry_that_it_must_apply_again)
{
    const dgraft_node_id full = fill_the_leader();
    stored_add(next_to(full), 10);
    stored_save(next_to(full));
    stored_save(next_to(next_to(full)));
    stored_damage_last_command(full);
    dgraft_health_notice_damage(&cluster.nodes[full].driver->base, &(struct dgraft_why){.text = "a read has failed"});
    rig_run(&cluster, 10);
    members[full].is_full = false;
    stored_await_count(full, 12, 5000);
}
