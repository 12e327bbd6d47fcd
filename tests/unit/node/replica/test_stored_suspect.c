/* Which snapshots a member that is behind gets while others have a wrong state, and which of them it trusts. */
#include "stored_rig.h"

#include <criterion/criterion.h>
#include <string.h>

TestSuite(stored_suspect, .fini = stored_close);

/* Members 1 and 2 load wrongly while 3 is down. */
static void load_two_wrongly(void)
{
    stored_kill(3);
    for (dgraft_node_id id = 1; id <= 2; id++) {
        stored_save(id);
        members[id].disk = (struct stored_data){.count = 0};
        members[id].load_is_bad = true;
        cluster.nodes[id].options.snapshot_every = 5;
        stored_start(id);
    }
}

/* They then have only suspect snapshots. */
static void strand_the_third(void)
{
    stored_add(1, 30);
    rig_run(&cluster, 1000);
    cr_assert(stored_snapshot_is_suspect(1) && stored_snapshot_is_suspect(2));
}

static void start_the_third_and_see_it_wait(void)
{
    stored_start(3);
    rig_run(&cluster, 20000);
    const struct dgraft_driver_status behind = rig_status(&cluster, 3);
    cr_assert(behind.snapshots.chunks_stored == 0 && strstr(behind.unhealthy_why, "withholds") != NULL, "%s",
              behind.unhealthy_why);
}

static void start_the_third_behind_two_diverged_members(void)
{
    stored_begin(3);
    load_two_wrongly();
    strand_the_third();
    start_the_third_and_see_it_wait();
}

static void expect_way_out(dgraft_node_id id)
{
    const struct dgraft_driver_status status = rig_status(&cluster, id);
    cr_assert(strstr(status.unhealthy_why, "without `digest`") != NULL, "%s", status.unhealthy_why);
}

Test(stored_suspect, both_ends_say_that_a_snapshot_is_withheld)
{
    start_the_third_behind_two_diverged_members();
    const dgraft_node_id leader = rig_status(&cluster, 3).core.leader;
    cr_assert_not_null(strstr(rig_status(&cluster, leader).unhealthy_why, "withholds its snapshot from node 3"));
    expect_way_out(leader);
    expect_way_out(3);
}

Test(stored_suspect, a_start_of_each_member_without_the_digest_ends_the_wait)
{
    start_the_third_behind_two_diverged_members();
    uint64_t (*digest)(void *, unsigned) = members[1].program.digest;
    for (dgraft_node_id id = 1; id <= 3; id++) {
        members[id].load_is_bad = false;
        members[id].program.digest = NULL;
        stored_start(id);
        rig_run(&cluster, 3000);
    }
    stored_add(3, 1);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        stored_await_count(id, 32, 1000);
        stored_save(id);
    }
    for (dgraft_node_id id = 1; id <= 3; id++) {
        members[id].program.digest = digest;
        stored_start(id);
        rig_run(&cluster, 3000);
    }
    stored_add(3, 1);
    rig_run(&cluster, 10000);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        cr_assert(rig_status(&cluster, id).healthy && !stored_snapshot_is_suspect(id), "%s", members[id].log);
    }
}

/* Members 1 and 2 have loaded wrongly, and have not saved since. */
static void strand_the_third_behind_wrong_loads(void)
{
    const dgraft_node_id leader = stored_begin(3);
    stored_await_count(3, 1, 1000);
    rig_run(&cluster, 1000);
    stored_kill(3);
    stored_add(leader != 3 ? leader : 1, 30);
    stored_await_count(1, 31, 3000);
    stored_await_count(2, 31, 3000);
    load_two_wrongly();
    cluster.nodes[1].driver->base.options.snapshot_every = cluster.nodes[2].driver->base.options.snapshot_every = 0;
    rig_run(&cluster, 3000);
}

/* Nobody can tell whether `save` or `load` has the bug. */
Test(stored_suspect, a_snapshot_whose_load_has_differed_is_withheld)
{
    strand_the_third_behind_wrong_loads();
    start_the_third_and_see_it_wait();
    cr_assert(!stored_snapshot_is_suspect(1) && !stored_snapshot_is_suspect(2));
}

static uint64_t (*quick_digest)(void *state, unsigned version);
static dgraft_index unchecked_during_digest;

static uint64_t watched_digest(void *state, unsigned version)
{
    unchecked_during_digest |= cluster.nodes[1].driver->applier.checkpoints.loaded.index;
    return quick_digest(state, version);
}

/* A member goes on leading while a slow `digest` runs. */
Test(stored_suspect, a_snapshot_is_not_sent_until_its_load_is_checked)
{
    stored_begin(3);
    stored_save(1);
    quick_digest = members[1].program.digest;
    members[1].replica.program.digest = watched_digest;
    dgraft_replica_state_lost(&members[1].replica, "it is damaged");
    rig_run(&cluster, 3000);
    cr_assert_neq(unchecked_during_digest, 0u);

    struct dgraft_driver *driver = cluster.nodes[1].driver;
    struct dgraft_action_send send = {.receivers = dgraft_node_set_of(2),
                                      .message.type = DGRAFT_MESSAGE_SNAPSHOT_CHUNK};
    send.message.u.snapshot_chunk =
        (struct dgraft_snapshot_chunk){.snapshot = rig_status(&cluster, 1).core.snapshot, .bytes = 1};
    driver->applier.checkpoints.loaded.index = unchecked_during_digest;
    dgraft_snapshotter_send_chunk(&driver->snapshotter, &send);
    cr_assert_eq(driver->snapshotter.stats.chunks_sent, 0u);
}

/* Member 3 has their state, as after a snapshot from version 0.4.0, and a mark that makes it distrust that. */
Test(stored_suspect, diverged_members_do_not_confirm_a_copy_of_their_state)
{
    stored_begin(3);
    load_two_wrongly();
    rig_run(&cluster, 3000);
    members[3].disk.error = members[1].now.error;
    memory_fs_put(cluster.nodes[3].disk, "node", "node/suspect.mark", (const uint8_t *)"junk", 4);
    stored_start(3);
    stored_add(1, 1);
    rig_run(&cluster, 10000);
    cr_assert(rig_status(&cluster, 3).wrong_from != 0 && rig_status(&cluster, 3).comparison.load_differs == 0);
}

/* Member 1 leads with a suspect snapshot, which 3 needs. Member 2 is right, and has no room. */
static void leave_only_a_full_voter_right(void)
{
    stored_begin(3);
    stored_save(1);
    stored_kill(3);
    members[1].load_is_bad = true;
    members[2].is_full = true;
    cluster.nodes[1].driver->base.options.snapshot_every = 5;
    dgraft_replica_state_lost(&members[1].replica, "it is damaged");
    rig_run(&cluster, 3000);
    stored_add(1, 30);
    for (int tries = 0; tries < 20 && rig_status(&cluster, 1).core.leader != 1; tries++) {
        stored_start(2);
        rig_run(&cluster, 3000);
    }
    cr_assert(rig_status(&cluster, 1).core.leader == 1 && stored_snapshot_is_suspect(1));
    stored_start(2);
}

Test(stored_suspect, a_member_that_is_behind_waits_until_the_right_voter_has_room)
{
    leave_only_a_full_voter_right();
    start_the_third_and_see_it_wait();
    members[2].is_full = false;
    stored_await_count(3, 31, 60000);
    cr_assert(members[3].now.error == 0 && rig_status(&cluster, 3).wrong_from == 0);
}

/* An outvoted member gets a snapshot in place of damaged entries that its state has already applied. */
static dgraft_node_id receive_without_loading(void)
{
    const dgraft_node_id leader = stored_begin(3);
    const dgraft_node_id id = leader % RIG_NODES + 1;
    stored_save(id);
    members[id].apply_is_bad = true;
    stored_add(leader, 10);
    rig_run(&cluster, 4000);
    members[id].apply_is_bad = false;
    stored_add(leader, 10);
    rig_run(&cluster, 1000);
    stored_save(leader);
    stored_save(id % RIG_NODES + 1);
    rig_run(&cluster, 10000); /* until the last command is marked */
    stored_kill(id);
    stored_damage_last_command(id);
    stored_start(id);
    rig_run(&cluster, 5000);
    cr_assert(rig_status(&cluster, id).snapshots.received == 1 && members[id].replaced == 0, "%s", members[id].log);
    return id;
}

Test(stored_suspect, a_diverged_state_does_not_make_a_snapshot_suspect_that_it_has_not_loaded)
{
    const dgraft_node_id id = receive_without_loading();
    cr_assert_eq(rig_status(&cluster, id).comparison.load_differs, 0u);
    cr_assert(!stored_snapshot_is_suspect(id) && rig_status(&cluster, id).wrong_from != 0);
    cluster.cut = dgraft_node_set_of(id);
    stored_start(id);
    cr_assert_neq(rig_status(&cluster, id).wrong_from, 0u); /* before any digest could show it */
    rig_run(&cluster, 1000);
    cr_assert(!stored_snapshot_is_suspect(id) && rig_status(&cluster, id).wrong_from != 0);
}

/* As after a wrong load by version 0.3.0, which left no mark. */
Test(stored_suspect, a_state_that_differs_from_its_snapshot_is_distrusted_and_kept)
{
    stored_begin(3);
    rig_run(&cluster, 1000);
    stored_save(3);
    stored_kill(3);
    members[3].disk.error = 1;
    cluster.cut = dgraft_node_set_of(3);
    stored_start(3);
    rig_run(&cluster, 1000);
    cr_assert(rig_status(&cluster, 3).wrong_from != 0 && members[3].replaced == 0 && !stored_snapshot_is_suspect(3));
}

/* The others have the same error, and do not know it. */
Test(stored_suspect, a_right_state_is_not_judged_by_a_suspect_snapshot_that_it_has_not_loaded)
{
    const dgraft_node_id leader = stored_begin(3);
    const dgraft_node_id id = leader % RIG_NODES + 1;
    stored_add(leader, 10);
    rig_run(&cluster, 1000);
    stored_kill(id);
    for (dgraft_node_id other = id % RIG_NODES + 1; other != id; other = other % RIG_NODES + 1) {
        members[other].now.error = members[other].disk.error = 1;
        stored_save(other);
    }
    stored_damage_last_command(id);
    for (int starts = 0; starts < 2; starts++) {
        stored_start(id);
        rig_run(&cluster, 3000);
        cr_assert_eq(rig_status(&cluster, id).core.snapshot.position.index,
                     rig_status(&cluster, leader).core.snapshot.position.index);
        cr_assert(rig_status(&cluster, id).comparison.load_differs == 0 && members[id].replaced == 0);
    }
}
