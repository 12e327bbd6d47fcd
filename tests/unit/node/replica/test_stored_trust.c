/* A state on a disk is not erased unless it can be rebuilt, and is not trusted once it was lost or wrong. */
#include "stored_rig.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

TestSuite(stored_trust, .fini = stored_close);

static const char *refused_name;
static const struct dgraft_fs_ops *real_ops;

static int open_or_refuse(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode)
{
    const bool refused = refused_name != NULL && mode == DGRAFT_FS_CREATE && strstr(path, refused_name) != NULL;
    return refused ? -ENOSPC : real_ops->open(fs, path, mode);
}

/* Until the member is killed, its disk makes no file with this name. */
static void refuse_file(dgraft_node_id id, const char *name)
{
    static struct dgraft_fs_ops ops;
    struct dgraft_fs *fs = memory_fs_seam(cluster.nodes[id].disk);
    real_ops = fs->ops;
    ops = *fs->ops;
    ops.open = open_or_refuse;
    fs->ops = &ops;
    refused_name = name;
}

Test(stored_trust, data_from_before_the_first_start_is_refused_or_left_alone)
{
    struct dgraft_why why;
    stored_open(1);
    members[1].disk.count = 1000;
    cr_assert(stored_try_start(1, &why) == DGRAFT_STATUS_FOREIGN && strstr(why.text, "add the others") != NULL);
    members[1].program.is_empty = NULL;
    for (int starts = 0; starts < 3; starts++) {
        stored_start(1);
        rig_run(&cluster, 1000);
    }
    cr_assert(members[1].replaced == 0 && members[1].now.count == 1000);
}

/* As in a directory of version 0.3.0, the first start has not saved the state. */
Test(stored_trust, an_only_member_that_may_have_earlier_data_saves_it_before_it_needs_it)
{
    stored_open(1);
    members[1].disk.count = 1000;
    members[1].program.is_empty = NULL;
    members[1].save = SAVE_FAILS;
    members[1].may_predate_log = true;
    stored_start(1);
    rig_run(&cluster, 1000);
    stored_add(1, 20);
    cr_assert_eq(members[1].saves, 1);
    members[1].save = SAVE_WORKS;
    rig_run(&cluster, 6000);
    dgraft_replica_state_lost(&members[1].replica, "a commit has failed");
    rig_run(&cluster, 2000);
    cr_assert(members[1].replaced == 1 && members[1].disk.count == 1020 && members[1].saves == 2);
}

static void open_with_long_tail(void)
{
    stored_open(1);
    cluster.nodes[1].options.core.compact_tail = cluster.nodes[1].options.core.compact_slow_max = 1000;
}

Test(stored_trust, a_log_that_may_lack_earlier_data_is_not_replicated_from_its_first_entry)
{
    open_with_long_tail();
    members[1].program.is_empty = NULL;
    members[1].may_predate_log = true;
    stored_start(1);
    rig_run(&cluster, 1000);
    cr_assert(rig_status(&cluster, 1).core.compacted.index != 0 && members[1].saves == 1);
}

/* As if version 0.3.0 had made the snapshot, or a crash had come before the first segment was removed. */
Test(stored_trust, a_start_does_not_bring_that_entry_back)
{
    open_with_long_tail();
    stored_start(1);
    stored_add(1, 1);
    stored_save(1);
    cr_assert_eq(rig_status(&cluster, 1).core.compacted.index, 0);
    members[1].program.is_empty = NULL;
    stored_start(1);
    cr_assert(rig_status(&cluster, 1).core.compacted.index != 0 && members[1].saves == 1);
}

/* The first start was one of version 0.3.0, which did not ask. */
Test(stored_trust, a_program_that_has_gained_is_empty_still_saves_its_earlier_data)
{
    stored_open(1);
    bool (*is_empty)(void *) = members[1].program.is_empty;
    members[1].program.is_empty = NULL;
    members[1].disk.count = 1000;
    stored_start(1);
    stored_add(1, 1);
    members[1].program.is_empty = is_empty;
    members[1].may_predate_log = true;
    stored_start(1);
    rig_run(&cluster, 1000);
    dgraft_replica_state_lost(&members[1].replica, "a commit has failed");
    rig_run(&cluster, 2000);
    cr_assert(members[1].replaced == 1 && members[1].disk.count == 1001);
}

Test(stored_trust, a_state_that_began_empty_needs_no_first_snapshot)
{
    stored_open(1);
    members[1].may_predate_log = true;
    for (int starts = 0; starts < 2; starts++) {
        stored_start(1);
        stored_add(1, 1);
    }
    dgraft_replica_state_lost(&members[1].replica, "a commit has failed");
    rig_run(&cluster, 2000);
    cr_assert(members[1].saves == 0 && members[1].replaced == 1 && members[1].disk.count == 2);
}

Test(stored_trust, one_of_several_members_is_rebuilt_from_the_log_alone)
{
    stored_begin(3);
    members[1].may_predate_log = true;
    members[1].save = SAVE_FAILS;
    stored_await_count(1, 1, 1000);
    stored_start(1);
    dgraft_replica_state_lost(&members[1].replica, "a commit has failed");
    rig_run(&cluster, 3000);
    cr_assert(members[1].replaced == 1 && members[1].disk.count == 1);
}

Test(stored_trust, a_state_that_could_never_be_saved_is_not_cleared)
{
    struct dgraft_why why;
    stored_open(1);
    members[1].disk.count = 1000;
    members[1].program.is_empty = NULL;
    members[1].save = SAVE_FAILS;
    members[1].may_predate_log = true;
    stored_start(1);
    rig_run(&cluster, 1000);
    stored_add(1, 1);
    dgraft_replica_state_lost(&members[1].replica, "a commit has failed");
    rig_run(&cluster, 2000);
    cr_assert_not_null(strstr(rig_status(&cluster, 1).unhealthy_why, "rename unsaved.mark to empty.mark"));
    stored_kill(1);
    cr_assert(stored_try_start(1, &why) == DGRAFT_STATUS_FOREIGN && strstr(why.text, "keep it") != NULL);
    cr_assert(members[1].replaced == 0 && members[1].disk.count == 1001);

    struct dgraft_fs *fs = memory_fs_seam(cluster.nodes[1].disk);
    cr_assert_eq(fs->ops->rename(fs, "node/" DGRAFT_UNSAVED_FILE, "node/" DGRAFT_EMPTY_FILE), 0);
    stored_start(1);
    stored_await_count(1, 1, 2000);
}

Test(stored_trust, a_missing_state_that_was_never_saved_is_not_built_from_the_log)
{
    struct dgraft_why why;
    stored_open(1);
    members[1].program.is_empty = members[1].program.clear = NULL;
    members[1].save = SAVE_FAILS;
    members[1].may_predate_log = true;
    stored_start(1);
    stored_add(1, 1);
    stored_kill(1);
    memset(&members[1].disk, 0, sizeof members[1].disk);
    cr_assert(stored_try_start(1, &why) == DGRAFT_STATUS_FOREIGN && strstr(why.text, "unsaved.mark") != NULL);
}

/* The directory is one of version 0.3.0, which does not say how its state began. */
Test(stored_trust, a_state_that_is_built_from_the_log_alone_counts_as_having_begun_empty)
{
    stored_open(1);
    members[1].program.is_empty = NULL;
    stored_start(1);
    stored_add(1, 1);
    stored_kill(1);
    memset(&members[1].disk, 0, sizeof members[1].disk);
    members[1].may_predate_log = true;
    stored_start(1);
    cr_assert(stored_has_logged(1, "from the log alone") && stored_has_file(1, "empty.mark"));
    rig_run(&cluster, 1000);
    cr_assert(members[1].saves == 0 && members[1].disk.count == 1);
}

/* Version 0.4.0 flipped that bit in a state that it had built from the log alone. */
Test(stored_trust, the_highest_bit_of_a_bookmarks_disk_id_is_ignored)
{
    struct dgraft_bookmark bookmark;
    stored_begin(1);
    struct stored_data older = members[1].disk;
    cr_assert(dgraft_replica_bookmark_decode(older.bookmark, &bookmark));
    bookmark.store ^= UINT64_C(1) << 63;
    dgraft_replica_bookmark_encode(&bookmark, older.bookmark);
    members[1].disk = older;
    stored_start(1);
    stored_add(1, 300);
    cr_assert_eq(members[1].replaced, 0);
    stored_save(1);
    members[1].disk = older;
    stored_start(1);
    cr_assert(members[1].replaced == 1 && members[1].disk.count == 301);
}

Test(stored_trust, a_state_that_may_have_commands_and_has_no_bookmark_is_cleared)
{
    stored_begin(1);
    memset(members[1].disk.bookmark, 0, sizeof members[1].disk.bookmark);
    stored_start(1);
    rig_run(&cluster, 1000);
    cr_assert(members[1].disk.count == 1 && stored_has_logged(1, "because it has no bookmark"));
}

Test(stored_trust, a_state_without_a_bookmark_is_refused_if_nothing_can_clear_it)
{
    struct dgraft_why why;
    stored_begin(1);
    members[1].program.clear = NULL;
    memset(members[1].disk.bookmark, 0, sizeof members[1].disk.bookmark);
    cr_assert_eq(stored_try_start(1, &why), DGRAFT_STATUS_FOREIGN);
    members[1].program.is_empty = NULL;
    dgraft_replica_bookmark_encode(&(struct dgraft_bookmark){.position.term = REPLICA_RESTORING_TERM},
                                   members[1].disk.bookmark);
    cr_assert_eq(stored_try_start(1, &why), DGRAFT_STATUS_FOREIGN);
}

Test(stored_trust, a_state_without_a_bookmark_is_kept_while_the_log_is_damaged)
{
    const dgraft_node_id id = stored_begin(3) % RIG_NODES + 1;
    stored_add(id, 2);
    rig_run(&cluster, 1000);
    cluster.cut = dgraft_node_set_of(id);
    stored_kill(id);
    stored_damage_last_command(id);
    memset(members[id].disk.bookmark, 0, sizeof members[id].disk.bookmark);
    stored_start(id);
    rig_run(&cluster, 2000);
    cr_assert_eq(members[id].replaced, 0);
    cluster.cut = 0;
    rig_run(&cluster, 5000);
    cr_assert(members[id].replaced == 1 && members[id].disk.count == 3 && rig_status(&cluster, id).healthy);
}

Test(stored_trust, an_only_member_keeps_its_state_if_its_log_is_damaged)
{
    stored_begin(1);
    stored_save(1);
    stored_add(1, 2);
    rig_run(&cluster, 1000);
    stored_damage_last_command(1);
    dgraft_replica_state_lost(&members[1].replica, "a commit has failed");
    rig_run(&cluster, 5000);
    cr_assert(members[1].replaced == 0 && members[1].disk.count == 3);
    cr_assert_not_null(strstr(rig_status(&cluster, 1).unhealthy_why, "from_state"));
}

Test(stored_trust, a_lost_state_is_replaced_only_after_the_log_is_repaired)
{
    const dgraft_node_id id = stored_begin(3) % RIG_NODES + 1;
    stored_add(id, 2);
    rig_run(&cluster, 1000);
    cluster.cut = dgraft_node_set_of(id);
    stored_damage_last_command(id);
    dgraft_replica_state_lost(&members[id].replica, "a commit has failed");
    rig_run(&cluster, 2000);
    stored_start(id);
    rig_run(&cluster, 2000);
    cr_assert_eq(members[id].replaced, 0);
    cluster.cut = 0;
    rig_run(&cluster, 5000);
    cr_assert(members[id].replaced == 1 && members[id].disk.count == 3 && rig_status(&cluster, id).healthy);
}

Test(stored_trust, a_damaged_state_that_a_power_failure_brings_back_is_rebuilt_again)
{
    stored_begin(1);
    stored_add(1, 2);
    members[1].disk.error = members[1].now.error = 1;
    const struct stored_data damaged = members[1].disk;
    dgraft_replica_state_lost(&members[1].replica, "it is damaged");
    cr_assert(stored_has_file(1, "lost.mark"));
    rig_run(&cluster, 1000);
    cr_assert(members[1].disk.error == 0 && !stored_has_file(1, "lost.mark"));
    stored_save(1); /* also syncs the directory */
    members[1].disk = damaged;
    stored_start(1);
    rig_run(&cluster, 1000);
    cr_assert(members[1].disk.error == 0 && members[1].disk.count == 3 && members[1].replaced == 2);
    stored_save(1);
    stored_start(1);
    rig_run(&cluster, 1000);
    cr_assert_eq(members[1].replaced, 2);
}

Test(stored_trust, a_rebuilt_state_is_kept_by_the_next_start_although_no_entry_has_followed)
{
    const dgraft_node_id id = stored_begin(3) % RIG_NODES + 1;
    dgraft_replica_state_lost(&members[id].replica, "it is damaged");
    rig_run(&cluster, 1000);
    struct dgraft_fs *fs = memory_fs_seam(cluster.nodes[id].disk);
    cr_assert_eq(fs->ops->sync_directory(fs, "node"), 0); /* the mark's removal */
    for (int starts = 0; starts < 2; starts++) {
        stored_start(id);
        rig_run(&cluster, 1000);
        cr_assert(members[id].replaced == 1 && rig_status(&cluster, id).healthy);
    }
}

static void load_wrongly(void)
{
    stored_begin(1);
    stored_save(1);
    stored_kill(1);
    members[1].disk = (struct stored_data){.count = 0};
    members[1].load_is_bad = true;
}

static void expect_load_at_next_start(void)
{
    members[1].load_is_bad = false;
    stored_start(1);
    rig_run(&cluster, 1000);
    cr_assert(members[1].disk.error == 0 && rig_status(&cluster, 1).healthy && !stored_has_file(1, "lost.mark"));
}

Test(stored_trust, a_wrong_load_is_repeated_at_the_next_start)
{
    load_wrongly();
    stored_start(1);
    stored_add(1, 2);
    cr_assert_neq(rig_status(&cluster, 1).comparison.load_differs, 0);
    expect_load_at_next_start();
    cr_assert_eq(members[1].disk.count, 3);
}

Test(stored_trust, a_load_that_was_not_checked_is_repeated)
{
    load_wrongly();
    stored_start(1);
    cr_assert_eq(members[1].disk.error, 1);
    expect_load_at_next_start();
}

Test(stored_trust, a_wrong_load_is_repeated_if_it_cannot_be_marked)
{
    load_wrongly();
    refuse_file(1, "lost.mark");
    stored_start(1);
    stored_add(1, 2);
    cr_assert_not(stored_has_file(1, "lost.mark"));
    expect_load_at_next_start();
}

Test(stored_trust, a_wrong_load_that_had_to_be_saved_stays_wrong_until_a_start_without_the_digest)
{
    load_wrongly();
    cluster.nodes[1].options.snapshot_every = 5;
    stored_start(1);
    stored_add(1, 30);
    rig_run(&cluster, 1000);
    cr_assert(stored_snapshot_is_suspect(1));
    members[1].load_is_bad = false;
    stored_start(1);
    rig_run(&cluster, 5000);
    cr_assert_neq(rig_status(&cluster, 1).comparison.load_differs, 0);

    const struct dgraft_replica_options with_digest = members[1].program;
    members[1].program.digest = NULL;
    stored_start(1);
    stored_add(1, 1);
    stored_save(1);
    members[1].program = with_digest;
    stored_start(1);
    rig_run(&cluster, 5000);
    cr_assert(rig_status(&cluster, 1).healthy && !stored_snapshot_is_suspect(1), "%s", members[1].log);
}

/* Returns a follower, which has saved a wrong state before that was known. */
static dgraft_node_id outvote_one(void)
{
    const dgraft_node_id id = stored_begin(3) % RIG_NODES + 1;
    members[id].disk.error = members[id].now.error = 1;
    stored_add(id, 1);
    stored_save(id);
    cr_assert_not(stored_snapshot_is_suspect(id));
    return id;
}

Test(stored_trust, a_snapshot_is_marked_when_its_state_diverges_and_replaced_when_that_is_right)
{
    const dgraft_node_id id = outvote_one();
    rig_run(&cluster, 5000);
    cr_assert(stored_snapshot_is_suspect(id));
    stored_start(id);
    cr_assert(rig_status(&cluster, id).wrong_from != 0 && members[id].replaced == 0);
    rig_run(&cluster, 10);
    members[id].disk.error = members[id].now.error = 0;
    stored_add(id, 1);
    rig_run(&cluster, 10000);
    cr_assert(rig_status(&cluster, id).healthy && !stored_snapshot_is_suspect(id), "%s", members[id].log);
}

/* Returns a follower without a snapshot, whose `apply` has made its state wrong. No further command comes. */
static dgraft_node_id outvote_by_apply(void)
{
    const dgraft_node_id id = stored_begin(3) % RIG_NODES + 1;
    members[id].apply_is_bad = true;
    stored_add(id, 1);
    rig_run(&cluster, 5000);
    cr_assert_neq(rig_status(&cluster, id).wrong_from, 0);
    return id;
}

Test(stored_trust, an_outvoted_state_stays_distrusted_if_a_rebuild_repeats_its_error)
{
    const dgraft_node_id id = outvote_by_apply();
    dgraft_replica_state_lost(&members[id].replica, "it differs");
    for (int ms = 0; ms < 5000; ms++) {
        rig_run(&cluster, 1);
        cr_assert_eq(dgraft_driver_snapshot(cluster.nodes[id].driver), DGRAFT_STATUS_DAMAGED, "after %d ms", ms);
    }
    cr_assert(members[id].replaced == 1 && rig_status(&cluster, id).health == DGRAFT_HEALTH_DIFFERS);
}

Test(stored_trust, a_state_that_is_rebuilt_rightly_is_confirmed_without_a_command)
{
    const dgraft_node_id rebuilt = outvote_by_apply();
    members[rebuilt].apply_is_bad = false;
    dgraft_replica_state_lost(&members[rebuilt].replica, "it differs");
    rig_run(&cluster, 5000);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        const struct dgraft_driver_status status = rig_status(&cluster, id);
        cr_assert(status.healthy && status.comparison.states.members == 0, "%s", status.comparison.why);
    }
}

Test(stored_trust, a_state_that_is_rebuilt_wrongly_is_outvoted_without_a_command)
{
    const dgraft_node_id id = stored_begin(3) % RIG_NODES + 1;
    rig_run(&cluster, 3000);
    members[id].apply_is_bad = true;
    dgraft_replica_state_lost(&members[id].replica, "it is damaged");
    rig_run(&cluster, 5000);
    cr_assert_neq(rig_status(&cluster, id).wrong_from, 0);
}

static void lose_state(dgraft_node_id id, unsigned ms)
{
    dgraft_replica_state_lost(&members[id].replica, "it is damaged");
    rig_run(&cluster, ms);
}

/* Members 1 and 2 have the same wrong state, and know it. */
static void share_a_wrong_load(void)
{
    stored_begin(3);
    for (dgraft_node_id id = 1; id <= 2; id++) {
        stored_save(id);
        members[id].load_is_bad = true;
        lose_state(id, 1000);
    }
    stored_add(3, 1);
    rig_run(&cluster, 5000);
}

Test(stored_trust, a_diverged_member_outvotes_nobody_while_it_is_rebuilt)
{
    share_a_wrong_load();
    members[1].load_lacks_room = true;
    lose_state(1, 1000);
    lose_state(3, 5000);
    cr_assert_eq(rig_status(&cluster, 3).wrong_from, 0, "%s", members[3].log);
}

/* A follower that has entries to write puts off applying for a turn, and with it the check of what it has loaded. */
Test(stored_trust, a_load_is_checked_before_its_digest_is_reported)
{
    stored_begin(3);
    rig_run(&cluster, 3000);
    struct applier *applier = &cluster.nodes[1].driver->applier;
    struct apply_checkpoints *checkpoints = &applier->checkpoints;
    applier->loaded_from = applier->applied;
    applier->sessions.saved = dgraft_saved_digest(applier->applied, 1);
    dgraft_applier_restart_checkpoints(applier);
    checkpoints->judge_at_ns = 0;
    dgraft_applier_compare(applier);
    cr_assert_not(checkpoints->comparison.own.checkpoints[0].has_digest);
    rig_run(&cluster, 1000);
    cr_assert(checkpoints->load_differs != 0 && checkpoints->comparison.own.checkpoints[0].has_digest);
}

Test(stored_trust, a_member_is_trusted_again_although_the_withdrawal_of_its_notice_is_lost)
{
    const dgraft_node_id rebuilt = outvote_by_apply();
    struct dgraft_driver *other = cluster.nodes[rebuilt % RIG_NODES + 1].driver;
    const uint32_t notice = other->peers.of[rebuilt].notices.received;
    members[rebuilt].apply_is_bad = false;
    lose_state(rebuilt, 5000);
    other->peers.of[rebuilt].notices.received = notice;
    cr_assert(dgraft_peers_says_diverged(&other->peers, rebuilt));
    rig_run(&cluster, 5000);
    cr_assert_eq(other->applier.checkpoints.comparison.discredited, 0);
}

static void ignore_change(void *context, const struct dgraft_change_answer *answer)
{
    (void)context, (void)answer;
}

Test(stored_trust, a_diverged_member_that_is_removed_last_is_not_the_only_one)
{
    const dgraft_node_id wrong = outvote_by_apply();
    const dgraft_node_id leader = rig_lead(&cluster);
    const dgraft_node_id removed[] = {1 + 2 + 3 - wrong - leader, wrong};
    for (unsigned i = 0; i < 2; i++) {
        struct dgraft_change change = {.kind = DGRAFT_CHANGE_REMOVE, .member = removed[i], .answered = ignore_change};
        cr_assert_eq(dgraft_driver_change(cluster.nodes[leader].driver, &change), DGRAFT_OK);
        rig_run(&cluster, 3000);
    }
    cr_assert(rig_status(&cluster, wrong).members.count == 1 && rig_status(&cluster, wrong).wrong_from != 0);
}

Test(stored_trust, no_suspect_snapshot_is_published_without_its_mark)
{
    const dgraft_node_id id = outvote_one();
    const dgraft_index kept = rig_status(&cluster, id).core.snapshot.position.index;
    refuse_file(id, "suspect.mark");
    cluster.nodes[id].driver->base.options.snapshot_every = 10;
    rig_run(&cluster, 5000);
    stored_add(id, 50);
    rig_run(&cluster, 1000);
    cr_assert(stored_has_logged(id, "cannot note") && rig_status(&cluster, id).snapshots.failed > 0);
    cr_assert(rig_status(&cluster, id).core.snapshot.position.index == kept && stored_snapshot_is_suspect(id));
    refused_name = NULL;
    rig_run(&cluster, 6000);
    cr_assert(rig_status(&cluster, id).core.snapshot.position.index > kept && stored_snapshot_is_suspect(id));
    cr_assert(stored_has_file(id, "suspect.mark") && stored_has_file(id, "aside.first"));
}

Test(stored_trust, a_damaged_mark_is_reported_and_erases_nothing)
{
    const dgraft_node_id id = stored_begin(3) % RIG_NODES + 1;
    stored_save(id);
    stored_kill(id);
    memory_fs_put(cluster.nodes[id].disk, "node", "node/suspect.mark", (const uint8_t *)"junk", 4);
    memory_fs_put(cluster.nodes[id].disk, "node", "node/rebuilt.mark", (const uint8_t *)"junk", 4);
    stored_start(id);
    cr_assert(stored_has_logged(id, "suspect.mark is damaged") && stored_has_logged(id, "rebuilt.mark is damaged"));
    cr_assert_neq(rig_status(&cluster, id).wrong_from, 0);
    rig_run(&cluster, 10000);
    cr_assert(rig_status(&cluster, id).healthy && members[id].replaced == 0 && !stored_snapshot_is_suspect(id));
}

Test(stored_trust, a_program_without_a_digest_says_that_it_ignores_the_mark)
{
    const dgraft_node_id id = outvote_one();
    rig_run(&cluster, 5000);
    members[id].program.digest = NULL;
    stored_start(id);
    cr_assert(stored_has_logged(id, "no `digest`") && rig_status(&cluster, id).wrong_from == 0);
}

/* Returns a follower of a program without a digest. Its results have shown that its state is wrong. */
static dgraft_node_id outvote_by_results(bool saves)
{
    const dgraft_node_id id = stored_begin(3) % RIG_NODES + 1;
    members[id].program.digest = NULL;
    stored_start(id);
    rig_run(&cluster, 3000);
    members[id].disk.count = members[id].now.count = 4096;
    if (saves) {
        stored_save(id);
        rig_run(&cluster, 3000);
    }
    stored_add(id % RIG_NODES + 1, 1);
    rig_run(&cluster, 5000);
    cr_assert_neq(rig_status(&cluster, id).wrong_from, 0);
    return id;
}

static bool is_trusted_after_a_start(dgraft_node_id id)
{
    stored_start(id);
    const bool is_trusted = rig_status(&cluster, id).wrong_from == 0;
    rig_run(&cluster, 3000);
    return is_trusted;
}

Test(stored_trust, without_a_digest_a_state_stays_diverged_until_it_is_rebuilt)
{
    const dgraft_node_id id = outvote_by_results(false);
    cr_assert_not(is_trusted_after_a_start(id));
    cr_assert_not(is_trusted_after_a_start(id));

    members[id].disk = (struct stored_data){.count = 0};
    cr_assert(is_trusted_after_a_start(id));
    cr_assert(members[id].now.count == 2 && rig_status(&cluster, id).healthy, "%s", members[id].log);
    cr_assert(is_trusted_after_a_start(id));
}

Test(stored_trust, without_a_digest_a_snapshot_from_before_the_wrong_result_is_suspect)
{
    const dgraft_node_id id = outvote_by_results(true);
    cr_assert(stored_snapshot_is_suspect(id));

    members[id].disk = (struct stored_data){.count = 0};
    cr_assert_not(is_trusted_after_a_start(id));
    cr_assert_not(is_trusted_after_a_start(id));
}

Test(stored_trust, a_digest_that_is_added_does_not_confirm_a_state_whose_results_were_outvoted)
{
    const dgraft_node_id id = outvote_by_results(false);
    members[id].program.digest = members[id % RIG_NODES + 1].program.digest;
    members[id].disk.count = 2;
    cr_assert_not(is_trusted_after_a_start(id));
    rig_run(&cluster, 5000);
    cr_assert_neq(rig_status(&cluster, id).wrong_from, 0, "%s", members[id].log);
}
