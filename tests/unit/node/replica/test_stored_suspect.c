/* Which snapshots a member that is behind gets while others have a wrong state, and which of them it trusts. */
#include "file_names.h"
#include "stored_strand.h"

#include <dgraft/inspect.h>

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

TestSuite(stored_suspect, .fini = stored_close);

static uint64_t no_digest(void *state, unsigned version)
{
    (void)state, (void)version;
    return DGRAFT_REPLICA_NO_DIGEST;
}

Test(stored_suspect, a_member_that_is_behind_takes_a_suspect_snapshot_if_there_is_no_other)
{
    stored_begin(3);
    load_two_wrongly();
    strand_the_third();
    stored_start(3);
    stored_await_count(3, 31, 5000);
    stored_add(1, 1);
    rig_run(&cluster, 10000); /* the others have the same state, and know it to be wrong */
    cr_assert(stored_snapshot_is_suspect(3) && stored_has_file(3, "aside.first") &&
              rig_status(&cluster, 3).wrong_from != 0);
    cluster.cut = dgraft_node_set_of(3);
    stored_start(3);
    cr_assert_neq(rig_status(&cluster, 3).wrong_from, 0);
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
Test(stored_suspect, a_snapshot_whose_load_has_differed_replaces_a_right_state_only_after_that_is_saved)
{
    strand_the_third_behind_wrong_loads();
    stored_start(3);
    stored_await_count(3, 31, 10000);
    cr_assert(!stored_snapshot_is_suspect(1) && !stored_snapshot_is_suspect(2));
    cr_assert(stored_has_file(3, "aside.first"));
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

Test(stored_suspect, a_suspect_snapshot_without_a_digest_is_not_confirmed_by_those_that_it_came_from)
{
    stored_begin(3);
    load_two_wrongly();
    rig_run(&cluster, 1000);
    members[1].replica.program.digest = members[2].replica.program.digest = no_digest;
    strand_the_third();
    members[1].replica.program.digest = members[2].replica.program.digest = members[3].program.digest;
    stored_start(3);
    stored_await_count(3, 31, 5000);
    stored_add(1, 1);
    rig_run(&cluster, 10000);
    cr_assert(rig_status(&cluster, 3).wrong_from != 0 && rig_status(&cluster, 3).comparison.load_differs == 0);
}

static dgraft_index index_in(dgraft_node_id id, const char *path)
{
    struct dgraft_inspect_summary summary;
    cr_assert_eq(dgraft_inspect(memory_fs_seam(cluster.nodes[id].disk), path,
                                &(struct dgraft_inspect_visitor){.context = NULL}, &summary, NULL),
                 DGRAFT_OK);
    cr_assert_not(summary.refused);
    return summary.snapshot.index;
}

static int is_copy_of(void *index, const char *name)
{
    char path[MEMORY_PATH_BYTES];
    (void)snprintf(path, sizeof path, "node/%s", name);
    return strstr(name, DGRAFT_ASIDE_STATE_PREFIX) == name && stored_has_logged(3, path) &&
           index_in(3, path) == *(dgraft_index *)index;
}

/* Returns whether it has one, and has logged its name. */
static bool has_copy_of_state(dgraft_index index)
{
    struct dgraft_fs *fs = memory_fs_seam(cluster.nodes[3].disk);
    return fs->ops->list(fs, "node", is_copy_of, &index) == 1;
}

/* Member 3 is killed before it has stored that its last command is committed, so it cannot make a snapshot. Returns the
 * last entry of its state. */
static dgraft_index catch_up_from_ahead_of_the_log(void)
{
    stored_add(stored_begin(3), 20);
    stored_await_count(3, 21, 1000);
    const dgraft_index applied = rig_status(&cluster, 3).core.applied;
    load_two_wrongly();
    strand_the_third();
    stored_start(3);
    cr_assert(dgraft_applier_machine_ahead(&cluster.nodes[3].driver->applier));
    stored_await_count(3, 51, 5000);
    return applied;
}

Test(stored_suspect, a_right_state_that_is_ahead_of_its_log_is_saved_before_it_is_replaced)
{
    cr_assert(has_copy_of_state(catch_up_from_ahead_of_the_log()));
}

Test(stored_suspect, a_wrong_state_that_has_lost_its_marks_does_not_replace_the_copy_of_the_right_one)
{
    (void)catch_up_from_ahead_of_the_log();
    cluster.nodes[3].driver->base.options.snapshot_every = 0;
    stored_add(1, 2);
    stored_await_count(3, 53, 1000);
    const struct dgraft_position snapshot = rig_status(&cluster, 3).core.snapshot.position;
    stored_kill(3);
    damage_header_of(snapshot);
    delete_file("node/" DGRAFT_SUSPECT_FILE);
    delete_file("node/" DGRAFT_LOST_FILE);
    strand_the_third();
    stored_start(3);
    stored_await_count(3, 83, 10000);
    cr_assert_eq(count_names(DGRAFT_ASIDE_STATE_PREFIX), 2u);
}

/* Member 3 has applied nothing since its snapshot. Returns the last entry of that. */
static dgraft_index catch_up_with_damaged_snapshot(bool in_header)
{
    char path[MEMORY_PATH_BYTES];
    uint64_t size = 0;
    stored_add(stored_begin(3), 20);
    stored_await_count(3, 21, 1000);
    members[3].padding = 10000;
    stored_save(3);
    const struct dgraft_position position = rig_status(&cluster, 3).core.snapshot.position;
    load_two_wrongly();
    strand_the_third();
    (void)snprintf(path, sizeof path, "node/" DGRAFT_SNAPSHOT_FORMAT, position.index, position.term);
    memory_fs_bytes(cluster.nodes[3].disk, path, &size)[20] ^= in_header;
    stored_start(3);
    uint8_t *bytes = memory_fs_bytes(cluster.nodes[3].disk, path, &size);
    bytes[size - 1000] ^= 1;
    stored_await_count(3, 51, 5000);
    return position.index;
}

/* The member then knows no members, and not the cluster's version. */
Test(stored_suspect, a_right_state_whose_snapshot_has_a_damaged_header_is_saved_before_it_is_replaced)
{
    const dgraft_index saved = catch_up_with_damaged_snapshot(true);
    cr_assert(has_copy_of_state(saved));
}

Test(stored_suspect, a_right_state_whose_snapshot_is_damaged_unnoticed_is_saved_before_it_is_replaced)
{
    const dgraft_index saved = catch_up_with_damaged_snapshot(false);
    cr_assert(has_copy_of_state(saved) || index_in(3, "node/aside.first") == saved);
}

static void see_the_third_wait_for_its_save(enum stored_save save)
{
    start_the_third_behind(save);
    rig_run(&cluster, 70000);
    cr_assert(members[3].replaced == 0 && strstr(rig_status(&cluster, 3).unhealthy_why, "saved its own") != NULL);
    members[3].save = SAVE_WORKS;
    stored_await_count(3, 31, 5000);
    cr_assert(stored_has_file(3, "aside.first"));
}

Test(stored_suspect, a_save_that_fails_is_made_before_the_state_is_replaced)
{
    see_the_third_wait_for_its_save(SAVE_FAILS);
}

Test(stored_suspect, a_save_that_is_put_off_is_made_before_the_state_is_replaced)
{
    see_the_third_wait_for_its_save(SAVE_LATER);
}

/* Member 3 loses its state when it is behind, and at first has no room to load its snapshot. Returns the last entry that
 * its log gives. */
static dgraft_index catch_up_after_a_loss(unsigned idle_ms)
{
    const dgraft_node_id leader = stored_begin(3);
    stored_await_count(3, 1, 1000);
    stored_save(3);
    stored_add(leader, 20);
    stored_await_count(3, 21, 1000);
    rig_run(&cluster, idle_ms);
    load_two_wrongly();
    strand_the_third();
    cluster.cut = dgraft_node_set_of(3);
    stored_start(3);
    rig_run(&cluster, 100);
    const dgraft_index last = cluster.nodes[3].driver->applier.to;
    members[3].load_lacks_room = true;
    dgraft_replica_state_lost(&members[3].replica, "it is damaged");
    cluster.cut = 0;
    rig_run(&cluster, 10000);
    cr_assert_not(stored_snapshot_is_suspect(3));
    members[3].load_lacks_room = false;
    stored_await_count(3, 51, 10000);
    return last;
}

Test(stored_suspect, a_lost_state_is_rebuilt_and_saved_before_its_log_is_replaced)
{
    const dgraft_index last = catch_up_after_a_loss(1000);
    cr_assert_eq(index_in(3, "node/aside.first"), last);
}

/* Its log does not say that the last command is committed, so that rebuild cannot end. */
Test(stored_suspect, a_lost_state_that_was_ahead_of_its_log_is_copied_before_the_log_is_replaced)
{
    const dgraft_index last = catch_up_after_a_loss(0);
    cr_assert(has_copy_of_state(last));
}

static enum dgraft_status keeping;
static unsigned kept;

static enum dgraft_status keep(void *context, dgraft_index last, bool is_saved, struct dgraft_why *why)
{
    (void)context, (void)last;
    cr_assert_not(is_saved);
    kept += keeping == DGRAFT_OK;
    *why = (struct dgraft_why){.code = keeping, .text = "the files cannot be kept"};
    return keeping;
}

static void give_the_third_a_keeper(void)
{
    members[3].replica.extension.keeper.keep = keep;
}

Test(stored_suspect, a_keeper_stands_in_for_a_save_that_is_put_off)
{
    start_the_third_behind(SAVE_LATER);
    give_the_third_a_keeper();
    keeping = DGRAFT_STATUS_FULL;
    rig_run(&cluster, 30000);
    cr_assert(members[3].replaced == 0 && rig_status(&cluster, 3).lacks_room && stored_has_logged(3, "cannot be kept"));
    cr_assert_not_null(strstr(rig_status(&cluster, 3).unhealthy_why, "saved its own data"));
    const uint64_t chunks = rig_status(&cluster, 3).snapshots.chunks_stored;
    keeping = DGRAFT_OK;
    stored_await_count(3, 31, 3000);
    cr_assert(kept == 1 && rig_status(&cluster, 3).snapshots.chunks_stored == chunks);
}

Test(stored_suspect, a_keeper_is_told_of_entries_that_the_save_lacks)
{
    (void)strand_the_third_with_entries(1);
    stored_start(3);
    give_the_third_a_keeper();
    stored_await_count(3, members[1].now.count, 5000);
    cr_assert(kept == 1 && count_names(DGRAFT_ASIDE_LOG_PREFIX) == 0);
}

/* As if the leader had loaded that snapshot again, and rightly. It then sends the same one without an offer. */
Test(stored_suspect, a_snapshot_whose_offer_has_ended_is_not_held_for_ever)
{
    strand_the_third_behind_wrong_loads();
    members[3].save = SAVE_LATER;
    stored_start(3);
    give_the_third_a_keeper();
    keeping = DGRAFT_STATUS_IO;
    rig_run(&cluster, 10000);
    cr_assert_not_null(strstr(rig_status(&cluster, 3).unhealthy_why, "has received a snapshot"));
    struct apply_checkpoints *leader = &cluster.nodes[rig_status(&cluster, 3).core.leader].driver->applier.checkpoints;
    leader->load_differs = leader->wrong_from = 0;
    stored_await_count(3, 31, 70000);
    cr_assert_not(stored_snapshot_is_suspect(3));
}

/* Each such copy would take more of the room that the load lacks. */
Test(stored_suspect, a_suspect_snapshot_that_could_not_be_loaded_is_not_kept_for_the_next)
{
    start_the_third_behind(SAVE_LATER);
    give_the_third_a_keeper();
    members[3].load_lacks_room = true;
    rig_run(&cluster, 3000);
    const dgraft_index first = rig_status(&cluster, 3).core.snapshot.position.index;
    cr_assert(kept == 1 && stored_snapshot_is_suspect(3));
    stored_kill(3);
    stored_add(1, 30);
    rig_run(&cluster, 1000);
    stored_start(3);
    give_the_third_a_keeper();
    rig_run(&cluster, 10000);
    cr_assert_gt(rig_status(&cluster, 3).core.snapshot.position.index, first);
    cr_assert_eq(kept, 1u);
}

/* As if the member had accepted while `save` ran, which then put itself off. */
Test(stored_suspect, a_snapshot_that_has_arrived_waits_for_the_save)
{
    start_the_third_behind(SAVE_LATER);
    rig_run(&cluster, 1000);
    const dgraft_node_id leader = rig_status(&cluster, 3).core.leader;
    dgraft_peers_send_consent(&cluster.nodes[3].driver->peers, leader,
                              (struct dgraft_consent){.snapshot = rig_status(&cluster, leader).core.snapshot.digest,
                                                      .kind = DGRAFT_CONSENT_SUSPECT_ACCEPTED});
    rig_run(&cluster, 5000);
    cr_assert(members[3].replaced == 0 && rig_status(&cluster, 3).snapshots.chunks_stored > 0);
    members[3].save = SAVE_WORKS;
    stored_await_count(3, 31, 10000);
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

static void start_the_third_and_see_it_wait(void)
{
    stored_start(3);
    rig_run(&cluster, 3000);
    cr_assert_not_null(strstr(rig_status(&cluster, 3).unhealthy_why, "withholds"));
}

Test(stored_suspect, a_member_that_is_behind_does_not_wait_for_a_voter_that_stays_full)
{
    leave_only_a_full_voter_right();
    start_the_third_and_see_it_wait();
    stored_await_count(3, 31, 5000);
    cr_assert(stored_snapshot_is_suspect(3) && rig_status(&cluster, 3).wrong_from != 0);
}

Test(stored_suspect, a_voter_that_is_full_for_a_moment_lets_no_wrong_state_spread)
{
    leave_only_a_full_voter_right();
    start_the_third_and_see_it_wait();
    members[2].is_full = false;
    stored_await_count(3, 31, 60000);
    cr_assert(members[3].now.error == 0 && rig_status(&cluster, 3).wrong_from == 0);
}

Test(stored_suspect, a_voter_that_has_room_again_lets_no_wrong_state_spread)
{
    leave_only_a_full_voter_right();
    rig_run(&cluster, 8000);
    members[2].is_full = false;
    stored_await_count(2, 31, 3000);
    rig_run(&cluster, 50);
    stored_start(3);
    stored_await_count(3, 31, 60000);
    cr_assert(members[3].now.error == 0 && rig_status(&cluster, 3).wrong_from == 0);
}

/* Member 3 has the whole suspect snapshot, and cannot keep its own files yet, when member 2 has room again. */
static void hold_a_snapshot_until_a_voter_is_back(void)
{
    leave_only_a_full_voter_right();
    members[3].save = SAVE_LATER;
    stored_start(3);
    give_the_third_a_keeper();
    keeping = DGRAFT_STATUS_IO;
    rig_run(&cluster, 50000);
    cr_assert_not_null(strstr(rig_status(&cluster, 3).unhealthy_why, "has received a snapshot"));
    members[2].is_full = false;
    stored_await_count(2, 31, 3000);
    rig_run(&cluster, 2000);
    cr_assert_eq(rig_status(&cluster, 3).core.leader, 1u);
}

Test(stored_suspect, a_snapshot_that_has_waited_is_not_taken_once_a_trusted_voter_is_back)
{
    hold_a_snapshot_until_a_voter_is_back();
    cluster.nodes[3].driver->peers.of[1].suspect.at_ns -= 10000 * RIG_MS; /* as after a cut of its network */
    cluster.cut = dgraft_node_set_of(3);
    keeping = DGRAFT_OK;
    rig_run(&cluster, 50);
    cluster.cut = 0;
    stored_await_count(3, 31, 120000);
    rig_run(&cluster, 5000);
    cr_assert(members[3].now.error == 0 && rig_status(&cluster, 3).healthy && kept == 0, "%s", members[3].log);
    cr_assert(stored_has_logged(3, "is dropped") && !stored_has_file(3, "snapshot.part"));
}

/* By then the leader asks only about once a minute whether it would take over. */
Test(stored_suspect, a_member_that_is_behind_does_not_wait_for_a_voter_that_has_room_only_for_moments)
{
    leave_only_a_full_voter_right();
    rig_run(&cluster, 50000);
    members[2].is_full = false;
    rig_run(&cluster, 6000);
    cr_assert_eq(rig_status(&cluster, 1).core.leader, 1u);
    for (int rounds = 0; rounds < 3; rounds++) {
        members[2].is_full = true;
        stored_add(1, 1);
        if (rounds == 0) {
            stored_start(3);
        }
        rig_run(&cluster, 3000);
        members[2].is_full = false;
        stored_await_count(2, members[1].now.count, 2000);
    }
    cr_assert_eq(members[3].replaced, 1u);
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
    stored_kill(id);
    stored_damage_last_command(id);
    stored_start(id);
    rig_run(&cluster, 5000);
    cr_assert(rig_status(&cluster, id).snapshots.received == 1 && members[id].replaced == 0, "%s", members[id].log);
    return id;
}

Test(stored_suspect, a_wrong_state_does_not_make_a_snapshot_suspect_that_it_has_not_loaded)
{
    const dgraft_node_id id = receive_without_loading();
    cr_assert_eq(rig_status(&cluster, id).comparison.load_differs, 0u);
    cr_assert(!stored_snapshot_is_suspect(id) && rig_status(&cluster, id).wrong_from != 0);
    cluster.cut = dgraft_node_set_of(id);
    stored_start(id);
    rig_run(&cluster, 1000);
    cr_assert(!stored_snapshot_is_suspect(id) && rig_status(&cluster, id).wrong_from != 0);
}

/* Member 3 gets it in place of a damaged entry, and it ends at that member's bookmark. */
Test(stored_suspect, a_state_is_not_judged_by_a_suspect_snapshot_that_it_has_not_loaded)
{
    stored_begin(3);
    load_two_wrongly();
    stored_start(3);
    rig_run(&cluster, 3000);
    struct dgraft_core_status wrong;
    do {
        stored_add(3, 1);
        rig_run(&cluster, 300);
        wrong = rig_status(&cluster, 1).core;
    } while (wrong.snapshot.position.index != wrong.applied && wrong.applied < 100);
    stored_kill(3);
    stored_damage_last_command(3);
    stored_start(3);
    rig_run(&cluster, 10000);
    cr_assert(stored_snapshot_is_suspect(3) && rig_status(&cluster, 3).core.snapshot.position.index == wrong.applied);
    cr_assert(members[3].replaced == 0 && rig_status(&cluster, 3).comparison.load_differs == 0, "%s", members[3].log);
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
Test(stored_suspect, a_right_state_is_not_judged_by_a_wrong_snapshot_that_it_has_not_loaded)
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

Test(stored_suspect, both_ends_say_that_a_snapshot_is_withheld)
{
    stored_begin(3);
    load_two_wrongly();
    strand_the_third();
    members[3].program.digest = NULL;
    stored_start(3);
    rig_run(&cluster, 20000);
    const struct dgraft_driver_status behind = rig_status(&cluster, 3);
    cr_assert(members[3].replaced == 0 && strstr(behind.unhealthy_why, "withholds") != NULL, "%s",
              behind.unhealthy_why);
    cr_assert_not_null(
        strstr(rig_status(&cluster, behind.core.leader).unhealthy_why, "withholds its snapshot from node 3"));
}
