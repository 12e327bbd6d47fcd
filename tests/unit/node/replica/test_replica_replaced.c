/* The backups `replaced-*`: when a start makes one before it replaces a state, and what it does if that fails. */
#include "marker_files.h"
#include "replica_state.h"
#include "restore_rig.h"

#include <fcntl.h>
#include <glob.h>
#include <sys/statvfs.h>
#include <sys/wait.h>

TestSuite(replica_replaced, .init = enter_room, .fini = leave_room);

/* Leaves a directory as version 0.3.0 did, with 3 rows in its log, and returns a state that had 1000 before them. */
static struct data make_unmarked(const char *steps)
{
    run_member("r");
    struct data real = db.stored;
    real.rows += 1000;
    run_member(steps);
    cr_assert_eq(unlink("old/empty.mark"), 0);
    return real;
}

static void expect_copied(struct data real)
{
    db.now = db.stored = real;
    run_member("t"); /* so that the log is applied */
    cr_assert_eq(db.stored.rows, 3);
    db = (struct database){.batch = 0};
    options.directory = "new";
    const bool is_suspect = strstr(copy_path, ".suspect") != NULL;
    if (is_suspect) {
        expect_untouched((struct dgraft_replica_source){.path = copy_path}, "is suspect");
    }
    expect_restored((struct dgraft_replica_source){.path = copy_path, .accept_suspect = is_suspect}, real.rows);
}

Test(replica_replaced, gets_back_a_state_that_the_snapshot_of_an_older_version_has_replaced)
{
    expect_copied(make_unmarked("rrs"));
}

Test(replica_replaced, gets_back_a_state_whose_stand_in_was_saved_at_the_upgrade)
{
    (void)make_unmarked("rr");
    struct data real = db.stored;
    struct dgraft_bookmark bookmark;
    real.rows += 1000;
    run_member("s");
    cr_assert(dgraft_replica_bookmark_decode(real.bookmark, &bookmark));
    const struct assumption at_its_end = {.found_at = bookmark.position.index}; /* as if the log had ended there */
    cr_assert_eq(dgraft_assumption_write(dgraft_fs_posix(), "old", bookmark.store, at_its_end, NULL), DGRAFT_OK);
    expect_copied(real);
}

Test(replica_replaced, keeps_an_outdated_state_that_cannot_be_copied_unless_it_began_empty)
{
    const struct data real = make_unmarked("rrs");
    db = (struct database){.stored = real, .now = real, .save_fails = true};
    cr_assert_null(dgraft_replica_open(&options, why, sizeof why));
    cr_assert(db.touches == 0 && strstr(why, "start with an empty state") != NULL, "%s", why);
    cr_assert_eq(close(creat("old/empty.mark", 0600)), 0);
    run_member("");
    cr_assert_eq(db.stored.rows, 3);
}

Test(replica_replaced, gets_back_a_state_that_returns_after_the_upgrade_and_a_snapshot_of_an_older_version)
{
    const struct data real = make_unmarked("rrs");
    run_member("s");
    expect_copied(real);
}

Test(replica_replaced, gets_back_a_state_whose_stand_in_was_behind_at_the_upgrade)
{
    struct data stand_in = make_unmarked("rr");
    struct data real = db.stored;
    stand_in.rows -= 1000;
    real.rows += 1000;
    db.now = db.stored = stand_in;
    run_member("s");
    expect_copied(real);
}

Test(replica_replaced, gets_back_a_state_that_went_on_while_the_upgrade_could_not_save)
{
    run_member("r");
    const struct data stand_in = db.stored;
    cr_assert_eq(unlink("old/empty.mark"), 0);
    db.now.rows = db.stored.rows = 1001;
    db.save_fails = true;
    run_member("rr");
    const struct data real = db.stored;
    cr_assert_neq(access("old/assumed.mark", F_OK), 0, "version 0.3.0 may go on with it, and would not raise the mark");
    db = (struct database){.stored = stand_in, .now = stand_in};
    run_member("s");
    expect_copied(real);
}

Test(replica_replaced, gets_back_a_state_after_a_load_has_failed)
{
    const struct data real = make_unmarked("rr");
    run_member("s");
    db = (struct database){.stored = real, .now = real, .load_fails = true};
    cr_assert_null(dgraft_replica_open(&options, why, sizeof why));
    db = (struct database){.stored = real, .now = real};
    expect_copied(real);
}

Test(replica_replaced, gets_back_a_state_whose_stand_in_was_copied_at_the_same_bookmark)
{
    (void)make_unmarked("rr");
    struct data copied = db.stored;
    run_member("s");
    db.now = db.stored = copied;
    run_member("");
    copied.rows += 1000;
    expect_copied(copied);
}

Test(replica_replaced, gets_back_a_state_whose_mark_is_damaged)
{
    const struct data real = make_unmarked("rrs");
    cr_assert(close(creat("old/empty.mark", 0600)) == 0 && close(creat("old/assumed.mark", 0600)) == 0);
    expect_copied(real);
}

Test(replica_replaced, gets_back_a_state_whose_stand_in_was_reported_as_lost)
{
    const struct data real = make_unmarked("rrs");
    run_member("");
    cr_assert_eq(close(creat("old/lost.mark", 0600)), 0);
    expect_copied(real);
}

Test(replica_replaced, gets_back_a_state_whose_stand_in_was_lost_and_rebuilt_from_the_log)
{
    const struct data real = make_unmarked("rr");
    cr_assert_eq(close(creat("old/lost.mark", 0600)), 0);
    run_member("");
    expect_copied(real);
}

Test(replica_replaced, replaces_a_lost_state_that_cannot_be_saved_only_without_is_empty)
{
    const struct data lost = make_unmarked("rrs");
    cr_assert_eq(close(creat("old/lost.mark", 0600)), 0);
    db = (struct database){.stored = lost, .now = lost, .save_fails = true};
    cr_assert(dgraft_replica_open(&options, why, sizeof why) == NULL && db.stored.rows == lost.rows);
    options.is_empty = NULL;
    run_member("t");
    cr_assert_eq(db.stored.rows, 3);
}

Test(replica_replaced, gets_back_a_state_that_has_no_bookmark_yet)
{
    (void)make_unmarked("rr");
    expect_copied((struct data){.rows = 1000});
}

Test(replica_replaced, gets_back_a_state_without_a_bookmark_that_a_snapshot_replaces)
{
    run_member("rrrs");
    expect_copied((struct data){.rows = 1000});
}

static void expect_kept(void)
{
    const uint64_t rows = db.stored.rows;
    cr_assert_null(dgraft_replica_open(&options, why, sizeof why));
    cr_assert(db.stored.rows == rows && strstr(why, "cannot be copied") != NULL, "%s", why);
}

Test(replica_replaced, keeps_a_state_whose_copy_is_put_off_after_a_reported_loss)
{
    const struct data real = make_unmarked("rrs");
    cr_assert_eq(close(creat("old/lost.mark", 0600)), 0);
    db = (struct database){.stored = real, .now = real, .saves_later = true};
    expect_kept();
}

Test(replica_replaced, keeps_data_without_a_bookmark_if_the_program_has_no_save)
{
    options.save = NULL;
    options.load = NULL;
    run_member("rrr");
    db = (struct database){.stored.rows = 1000, .now.rows = 1000};
    expect_kept();
}

Test(replica_replaced, rebuilds_a_missing_state_that_cannot_be_saved_before_it_runs)
{
    (void)make_unmarked("rr");
    options.is_empty = NULL;
    db = (struct database){.save_fails = true};
    run_member("t");
    cr_assert_eq(db.stored.rows, 3);
}

Test(replica_replaced, gets_back_a_state_that_was_missing_at_the_first_start_of_a_program_without_is_empty)
{
    options.is_empty = NULL;
    run_member("rrr");
    expect_copied((struct data){.rows = 1000});
}

Test(replica_replaced, keeps_one_copy_of_a_state_that_is_missing_at_every_start)
{
    glob_t copies;
    options.is_empty = NULL;
    for (int i = 0; i < 12; i++) {
        db = (struct database){.batch = 0};
        run_member("r");
    }
    cr_assert_eq(db.stored.rows, 12);
    cr_assert(glob("old/replaced-*", 0, NULL, &copies) == 0 && copies.gl_pathc == 1);
    globfree(&copies);
}

Test(replica_replaced, makes_three_copies_at_most)
{
    glob_t copies;
    options.is_empty = NULL;
    options.bookmark = NULL;
    for (int i = 0; i < 6; i++) {
        run_member("r");
    }
    cr_assert(glob("old/replaced-*", 0, NULL, &copies) == 0 && copies.gl_pathc == 3);
    globfree(&copies);
    options.is_empty = is_empty;
    expect_kept();
}

Test(replica_replaced, gets_back_a_state_beside_three_much_smaller_copies)
{
    options.is_empty = NULL;
    run_member("rrr");
    cr_assert(close(creat("old/replaced-1-a", 0600)) == 0 && close(creat("old/replaced-4-b", 0600)) == 0 &&
              close(creat("old/replaced-7-c", 0600)) == 0);
    expect_copied((struct data){.rows = 1000});
}

Test(replica_replaced, keeps_a_state_whose_save_lacks_room)
{
    options.is_empty = NULL;
    run_member("r");
    db = (struct database){.stored.rows = 1000, .now.rows = 1000, .save_lacks_room = true};
    expect_kept();
    db = (struct database){.stored.rows = 1000, .now.rows = 1000, .save_fails = true, .save_errno = EMFILE};
    expect_kept();
}

Test(replica_replaced, gets_back_a_state_that_returns_after_an_interrupted_load)
{
    options.is_empty = NULL;
    run_member("rrrs");
    cr_assert_eq(close(creat("old/lost.mark", 0600)), 0);
    expect_copied((struct data){.rows = 1000});
    cr_assert_neq(access("old/copying.mark", F_OK), 0);
}

static unsigned saves_to_live;

static bool die_in_save(void *state, struct dgraft_replica_writer *writer)
{
    if (saves_to_live-- == 0) {
        _exit(7);
    }
    return save(state, writer);
}

static void interrupt_load(uint64_t rows)
{
    cr_assert_eq(close(creat("old/lost.mark", 0600)), 0);
    db = (struct database){.stored.rows = rows, .now.rows = rows};
}

static void die_in_start(unsigned saves)
{
    int ended;
    options.is_empty = NULL;
    run_member("rrrs");
    interrupt_load(1000);
    const pid_t child = fork();
    if (child == 0) {
        saves_to_live = saves;
        options.save = die_in_save;
        _exit(dgraft_replica_open(&options, why, sizeof why) == NULL);
    }
    cr_assert(waitpid(child, &ended, 0) == child && WEXITSTATUS(ended) == 7);
}

Test(replica_replaced, does_not_repeat_a_save_that_has_crashed_on_half_a_state)
{
    die_in_start(0);
    run_member("t");
    cr_assert(db.stored.rows == 3 && copy_path[0] == '\0' && access("old/copying.mark", F_OK) != 0);
}

Test(replica_replaced, forgets_a_crashed_save_after_any_recovery)
{
    die_in_start(0);
    options.is_empty = is_empty;
    run_member("t");
    cr_assert_neq(access("old/copying.mark", F_OK), 0);
}

Test(replica_replaced, keeps_data_that_cannot_be_saved_after_an_interrupted_load)
{
    run_member("rrrs");
    interrupt_load(1000);
    db.save_fails = true;
    expect_kept();
}

Test(replica_replaced, gets_back_a_state_whose_copy_was_killed)
{
    die_in_start(1);
    expect_copied(db.stored);
}

Test(replica_replaced, replaces_a_fourth_half_loaded_state_only_without_is_empty)
{
    run_member("Rs");
    for (uint64_t loaded = 1; loaded <= 3; loaded++) {
        interrupt_load(loaded);
        run_member("t");
    }
    interrupt_load(4);
    expect_kept();
    options.is_empty = NULL;
    run_member("t");
    cr_assert_eq(db.stored.rows, ROWS);
}

static bool copies_half(uint64_t rows)
{
    interrupt_load(rows);
    copy_path[0] = '\0';
    db.saves_half = true;
    run_member("t");
    db.saves_half = false;
    return copy_path[0] != '\0';
}

Test(replica_replaced, has_no_copy_of_the_first_part_of_the_snapshot)
{
    options.is_empty = NULL;
    run_member("rrrs");
    cr_assert(copies_half(3), "version 1 may have dropped the rest");
    options.is_empty = is_empty;
    run_member("us");
    cr_assert(!copies_half(3) && copies_half(4));
}

Test(replica_replaced, keeps_a_state_whose_copy_is_cancelled)
{
    options.is_empty = NULL;
    run_member("r");
    db = (struct database){.stored.rows = 1000, .now.rows = 1000};
    options.cancel_start = &(const int){1};
    expect_kept();
}

Test(replica_replaced, gets_back_a_state_only_if_it_has_changed_since_its_restore)
{
    db.now.rows = db.stored.rows = 3;
    cr_assert(try_restore((struct dgraft_replica_source){.from_state = true, .version = 2}), "%s", why);
    run_member("t");
    cr_assert(copy_path[0] == '\0' && rename("old", "older") == 0);
    db = (struct database){.stored.rows = 3, .now.rows = 3};
    cr_assert(try_restore((struct dgraft_replica_source){.from_state = true, .version = 2}), "%s", why);
    expect_copied((struct data){.rows = 1000});
}

Test(replica_replaced, gets_back_a_state_whose_earlier_copy_is_damaged)
{
    run_member("rrr");
    db = (struct database){.stored.rows = 1000, .now.rows = 1000};
    run_member("t");
    cr_assert_eq(truncate(copy_path, 4100), 0);
    expect_copied((struct data){.rows = 1000});
}

Test(replica_replaced, counts_a_state_as_having_begun_empty_from_its_first_command_on)
{
    run_member("u");
    cr_assert_neq(access("old/empty.mark", F_OK), 0);
    run_member("r");
    cr_assert(access("old/empty.mark", F_OK) == 0 && access("old/unsaved.mark", F_OK) != 0);
}

Test(replica_replaced, copies_a_state_that_it_can_neither_ask_nor_clear)
{
    (void)make_unmarked("rr");
    options.is_empty = options.clear = NULL;
    db = (struct database){.stored.rows = 1000, .now.rows = 1000};
    make_old("t");
    expect_restored((struct dgraft_replica_source){.path = copy_path}, 1000);
}

static uint64_t cluster_from_copy(const char *directory, uint64_t rows)
{
    db = (struct database){.stored.rows = rows, .now.rows = rows};
    options.directory = "old";
    make_old("t");
    options.directory = directory;
    cr_assert(try_restore((struct dgraft_replica_source){.path = copy_path}), "%s", why);
    return read_directory(directory).summary.identity.cluster;
}

Test(replica_replaced, gives_different_clusters_to_different_copies)
{
    run_member("r");
    const uint64_t cluster = cluster_from_copy("n1", 100);
    cr_assert_neq(cluster_from_copy("n2", 200), cluster);
}

Test(replica_replaced, does_not_continue_a_copy_with_the_log)
{
    db.now = db.stored = make_unmarked("rrs");
    make_old("t");
    expect_untouched((struct dgraft_replica_source){.path = "old", .backup = copy_path, .last_index = 5}, "replaced-");
}

static void expect_not_copied(void)
{
    run_member("r");
    const struct data outdated = db.stored;
    run_member("rs");
    db.now = db.stored = outdated;
    run_member("");
    cr_assert(db.stored.rows == outdated.rows + 1 && copy_path[0] == '\0');
}

Test(replica_replaced, has_no_copy_of_a_state_that_began_empty)
{
    expect_not_copied();
}

Test(replica_replaced, has_no_copy_of_a_state_that_was_saved_at_its_first_start)
{
    db.now.rows = db.stored.rows = 1000;
    expect_not_copied();
}

Test(replica_replaced, has_no_copy_of_a_state_from_after_the_upgrade)
{
    (void)make_unmarked("rrs");
    expect_not_copied();
}

static void restore_in_place(const char *steps)
{
    make_old(steps);
    cr_assert(try_restore(from_old), "%s", why);
    cr_assert_eq(rename("old", "older"), 0);
    cr_assert_eq(rename("new", "old"), 0);
    options.directory = "old";
}

Test(replica_replaced, has_no_copy_of_a_restored_state)
{
    restore_in_place("urr");
    expect_not_copied();
}

Test(replica_replaced, has_no_copy_of_a_state_that_a_newer_program_without_is_empty_has_restored)
{
    options.is_empty = NULL;
    restore_in_place("rr");
    expect_not_copied();
}

Test(replica_replaced, gets_back_fields_that_the_version_of_the_snapshot_lacks)
{
    restore_in_place("rrr");
    expect_copied((struct data){.rows = 3, .tags = 5});
    cr_assert_eq(db.stored.tags, 5);
}

static bool is_disk_tight;

int real_fstatvfs(int file, struct statvfs *facts) __asm__("__real_fstatvfs");
int tight_fstatvfs(int file, struct statvfs *facts) __asm__("__wrap_fstatvfs");

/* A tight disk has room for the state's 16 bytes, and not for a snapshot. */
int tight_fstatvfs(int file, struct statvfs *facts)
{
    const int result = real_fstatvfs(file, facts);
    if (is_disk_tight) {
        facts->f_frsize = 1;
        facts->f_bavail = 64;
    }
    return result;
}

static bool free_room_and_load(void *state, const void *bytes, size_t size)
{
    is_disk_tight = false;
    return load(state, bytes, size);
}

Test(replica_replaced, leaves_the_last_room_to_the_load_only_without_is_empty)
{
    run_member("rrrs");
    options.load = free_room_and_load;
    options.is_empty = NULL;
    interrupt_load(2);
    is_disk_tight = true;
    run_member("t");
    cr_assert(db.stored.rows == 3 && copy_path[0] == '\0');
    options.is_empty = is_empty;
    interrupt_load(2);
    is_disk_tight = true;
    expect_copied(db.stored);
}
