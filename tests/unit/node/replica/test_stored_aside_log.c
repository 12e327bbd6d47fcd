/* The copy of its log that a member makes before it takes a suspect snapshot. */
#include "file_names.h"
#include "stored_strand.h"

#include <dgraft/stored_state.h>

#include <criterion/criterion.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define FOLDER "node/aside-log-1"

TestSuite(stored_aside_log, .fini = stored_close);

static struct dgraft_stored_state restore_aside(void)
{
    const struct dgraft_stored_source source = {.path = FOLDER, .backup = "node/aside.first"};
    struct dgraft_stored_state state;
    struct dgraft_why why;
    cr_assert_eq(dgraft_stored_state_load_to(memory_fs_seam(cluster.nodes[3].disk), &source, NULL, &state, &why),
                 DGRAFT_OK, "%s", why.text);
    return state;
}

/* Returns the file's name in the node's directory, which is valid until the next call. */
static const char *put_in_folder(const char *name)
{
    static char path[MEMORY_PATH_BYTES];
    (void)snprintf(path, sizeof path, "%s/%s", FOLDER, name);
    memory_fs_put(cluster.nodes[3].disk, FOLDER, path, (const uint8_t *)"old", 3);
    return path + strlen("node/");
}

Test(stored_aside_log, entries_that_no_save_has_are_set_aside_and_can_be_restored)
{
    const dgraft_index last = strand_the_third_with_entries(60);
    const char *left_over = put_in_folder("log-0000000000000099");
    stored_start(3);
    stored_await_count(3, members[1].now.count, 5000);
    const struct dgraft_stored_state state = restore_aside();
    cr_assert(state.applied.index == last && state.base < last && state.summary.segments > 1 &&
              !state.summary.end_lost);
    cr_assert(!stored_has_file(3, left_over) && stored_has_logged(3, FOLDER));
}

Test(stored_aside_log, a_complete_copy_is_not_replaced)
{
    (void)strand_the_third_with_entries(1);
    (void)put_in_folder(DGRAFT_STATE_FILE);
    const char *segment = put_in_folder("log-0000000000000099");
    stored_start(3);
    stored_await_count(3, members[1].now.count, 5000);
    cr_assert(stored_has_file(3, segment) && stored_has_file(3, "aside-log-2/state"));
}

enum forgetting { FORGETS_NOTHING, FORGETS_HEADER, FORGETS_HEADER_AND_MARK };

/* Until it is rebuilt, nothing says that its state is wrong. */
static void take_another_after_a_loss(enum forgetting forgetting)
{
    const dgraft_index last = strand_the_third_with_entries(1);
    stored_start(3);
    stored_await_count(3, members[1].now.count, 5000);
    cluster.nodes[3].driver->base.options.snapshot_every = 0;
    stored_add(1, 2);
    rig_run(&cluster, 1000);
    const struct dgraft_driver_status before = rig_status(&cluster, 3);
    cr_assert_gt(before.core.durable, before.core.snapshot.position.index);
    stored_kill(3);
    stored_damage_last_command(3);
    if (forgetting != FORGETS_NOTHING) {
        damage_header_of(before.core.snapshot.position);
    }
    if (forgetting == FORGETS_HEADER_AND_MARK) {
        delete_file("node/" DGRAFT_SUSPECT_FILE);
    }
    strand_the_third();
    members[3].disk = (struct stored_data){.count = 0};
    stored_start(3);
    stored_await_count(3, members[1].now.count, 10000);
    cr_assert_eq(restore_aside().applied.index, last);
}

Test(stored_aside_log, the_log_after_a_suspect_snapshot_is_not_set_aside)
{
    take_another_after_a_loss(FORGETS_NOTHING);
    cr_assert_eq(count_names(DGRAFT_ASIDE_LOG_PREFIX), 1u);
}

Test(stored_aside_log, the_log_after_a_damaged_suspect_snapshot_is_not_set_aside)
{
    take_another_after_a_loss(FORGETS_HEADER);
    cr_assert_eq(count_names(DGRAFT_ASIDE_LOG_PREFIX), 1u);
}

Test(stored_aside_log, a_log_that_has_lost_its_marks_does_not_replace_the_one_before)
{
    take_another_after_a_loss(FORGETS_HEADER_AND_MARK);
    cr_assert_eq(count_names(DGRAFT_ASIDE_LOG_PREFIX), 2u);
}

Test(stored_aside_log, a_log_that_is_saved_is_not_set_aside)
{
    start_the_third_behind(SAVE_WORKS);
    stored_await_count(3, 31, 5000);
    cr_assert(stored_has_file(3, "aside.first") && count_names(DGRAFT_ASIDE_LOG_PREFIX) == 0);
}

static const struct dgraft_fs_ops *real_ops;
static int failure;                          /* of the copy */
static int segment_copied;                   /* the file that it reads */
static char segment_path[MEMORY_PATH_BYTES]; /* and the one that it writes */

static int open_for_copy(struct dgraft_fs *fs, const char *path, enum dgraft_fs_open mode)
{
    static int opened_before;
    if (failure == -ENOSPC && strcmp(path, FOLDER "/" DGRAFT_STATE_DRAFT) == 0) {
        return failure;
    }
    segment_copied =
        strstr(path, FOLDER) != NULL && strstr(path, "/log-") != NULL && mode == DGRAFT_FS_CREATE ? opened_before : -1;
    if (segment_copied >= 0) {
        (void)snprintf(segment_path, sizeof segment_path, "%s", path);
    }
    opened_before = real_ops->open(fs, path, mode);
    return opened_before;
}

static ssize_t read_for_copy(struct dgraft_fs *fs, int file, void *bytes, size_t size, uint64_t offset)
{
    return failure == -EIO && file == segment_copied ? failure : real_ops->pread(fs, file, bytes, size, offset);
}

static int rename_for_copy(struct dgraft_fs *fs, const char *from, const char *to)
{
    const int result = real_ops->rename(fs, from, to);
    if (failure != -ETIMEDOUT || strcmp(to, FOLDER "/state") != 0) {
        return result;
    }
    cr_assert(real_ops->sync_directory(fs, FOLDER) == 0 && real_ops->sync_directory(fs, "node") == 0);
    return failure;
}

static void start_the_third_with_failing_copy(int error)
{
    static struct dgraft_fs_ops ops;
    stored_start(3);
    struct dgraft_fs *fs = memory_fs_seam(cluster.nodes[3].disk);
    real_ops = fs->ops;
    ops = *real_ops;
    ops.open = open_for_copy;
    ops.pread = read_for_copy;
    ops.rename = rename_for_copy;
    fs->ops = &ops;
    failure = error;
}

Test(stored_aside_log, a_log_is_not_replaced_until_there_is_room_to_set_it_aside)
{
    const dgraft_index last = strand_the_third_with_entries(1);
    start_the_third_with_failing_copy(-ENOSPC);
    rig_run(&cluster, 30000);
    cr_assert(members[3].replaced == 0 && rig_status(&cluster, 3).lacks_room && stored_has_logged(3, "cannot copy"));
    cr_assert_not(stored_has_file(3, segment_path + strlen("node/")));
    failure = 0;
    stored_await_count(3, members[1].now.count, 5000);
    cr_assert_eq(restore_aside().applied.index, last);
}

Test(stored_aside_log, a_log_is_not_replaced_while_it_cannot_be_read)
{
    const dgraft_index last = strand_the_third_with_entries(1);
    start_the_third_with_failing_copy(-EIO);
    rig_run(&cluster, 70000);
    cr_assert(members[3].replaced == 0 && stored_has_logged(3, "cannot copy node/log-"), "%s", members[3].log);
    cr_assert_not_null(strstr(rig_status(&cluster, 3).unhealthy_why, "has received a snapshot"));
    failure = 0;
    stored_await_count(3, members[1].now.count, 5000);
    cr_assert_eq(restore_aside().applied.index, last);
}

/* Its retry finds that copy, and makes no other. */
Test(stored_aside_log, a_copy_stays_whole_if_its_last_rename_works_and_reports_an_error)
{
    const dgraft_index last = strand_the_third_with_entries(1);
    start_the_third_with_failing_copy(-ETIMEDOUT);
    stored_await_count(3, members[1].now.count, 10000);
    cr_assert(stored_has_logged(3, "cannot copy") && restore_aside().applied.index == last);
    cr_assert_eq(count_names(DGRAFT_ASIDE_LOG_PREFIX), 1u);
}

Test(stored_aside_log, a_retry_makes_no_second_copy_of_a_damaged_log)
{
    (void)strand_the_third_with_entries(60);
    stored_start(3); /* so that the damage does not look like an unfinished write */
    stored_kill(3);
    stored_damage_last_command(3);
    start_the_third_with_failing_copy(-ETIMEDOUT);
    stored_await_count(3, members[1].now.count, 10000);
    cr_assert(stored_has_logged(3, "cannot copy") && count_names(DGRAFT_ASIDE_LOG_PREFIX) == 1, "%s", members[3].log);
}

/* Its rename works and reports an error, so that the member has not taken the snapshot when it is killed. */
Test(stored_aside_log, a_damaged_copy_does_not_stand_in_for_the_next)
{
    uint64_t size = 0;
    (void)strand_the_third_with_entries(1);
    start_the_third_with_failing_copy(-ETIMEDOUT);
    for (int tries = 0; tries < 100 && !stored_has_logged(3, "cannot copy"); tries++) {
        rig_run(&cluster, 100);
    }
    stored_kill(3);
    failure = 0;
    memset(memory_fs_bytes(cluster.nodes[3].disk, segment_path, &size), 0, 8192);
    stored_start(3);
    stored_await_count(3, members[1].now.count, 5000);
    cr_assert(stored_has_file(3, "aside-log-2/state"));
}
