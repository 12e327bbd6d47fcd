/* What a start does with a state that has no bookmark: when it stays, when a backup `replaced-*` precedes its replacement,
 * and what happens if that fails. */
#include "restore_rig.h"

#include <fcntl.h>
#include <glob.h>
#include <sys/wait.h>

TestSuite(replica_replaced, .init = enter_room, .fini = leave_room);

static size_t count_copies(void)
{
    glob_t copies = {.gl_pathc = 0};
    const size_t count = glob("old/replaced-*", 0, NULL, &copies) == 0 ? copies.gl_pathc : 0;
    globfree(&copies);
    return count;
}

/* Gives the program a state without a bookmark. */
static void put_rows(uint64_t rows)
{
    db = (struct database){.stored.rows = rows, .now.rows = rows};
}

/* The member has 3 rows. */
static void expect_copied(struct data real)
{
    db.now = db.stored = real;
    run_member("t"); /* so that the log is applied */
    cr_assert_eq(db.stored.rows, 3);
    db = (struct database){.batch = 0};
    options.directory = "new";
    expect_restored((struct dgraft_replica_source){.path = copy_path}, real.rows);
}

Test(replica_replaced, gets_back_a_state_that_has_no_bookmark_yet)
{
    run_member("rrr");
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

Test(replica_replaced, keeps_data_whose_save_fails_or_is_put_off)
{
    run_member("rrrs");
    put_rows(1000);
    db.save_fails = true;
    expect_kept();
    put_rows(1000);
    db.saves_later = true;
    expect_kept();
}

static bool report_damage(void *state, struct dgraft_replica_writer *writer)
{
    (void)state, (void)writer;
    dgraft_replica_state_lost(NULL, "a page is damaged");
    return false;
}

Test(replica_replaced, replaces_a_state_whose_save_reports_damage)
{
    run_member("rrrs");
    put_rows(1000);
    options.save = report_damage;
    run_member("t");
    cr_assert(db.stored.rows == 3 && count_copies() == 0);
}

Test(replica_replaced, keeps_data_without_a_bookmark_if_the_program_has_no_save)
{
    options.save = NULL;
    options.load = NULL;
    run_member("rrr");
    put_rows(1000);
    expect_kept();
}

Test(replica_replaced, rebuilds_a_missing_state_that_cannot_be_saved_before_it_runs)
{
    run_member("rrr");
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
    options.is_empty = NULL;
    for (int i = 0; i < 12; i++) {
        db = (struct database){.batch = 0};
        run_member("r");
    }
    cr_assert_eq(db.stored.rows, 12);
    cr_assert_eq(count_copies(), 1);
}

Test(replica_replaced, makes_three_copies_at_most)
{
    options.is_empty = NULL;
    options.bookmark = NULL;
    for (int i = 0; i < 6; i++) {
        run_member("r");
    }
    cr_assert_eq(count_copies(), 3);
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

static unsigned saves_to_live;

static bool die_in_save(void *state, struct dgraft_replica_writer *writer)
{
    if (saves_to_live-- == 0) {
        _exit(7);
    }
    return save(state, writer);
}

static bool die_in_load(void *state, const void *bytes, size_t size)
{
    (void)state, (void)bytes, (void)size;
    _exit(7);
}

static bool die_in_clear(void *state)
{
    (void)state;
    _exit(7);
}

static void die_in_start(struct dgraft_replica_options dying)
{
    int ended;
    const pid_t child = fork();
    if (child == 0) {
        _exit(dgraft_replica_open(&dying, why, sizeof why) == NULL);
    }
    cr_assert(waitpid(child, &ended, 0) == child && WEXITSTATUS(ended) == 7);
}

Test(replica_replaced, gets_back_a_state_whose_copy_was_killed)
{
    struct dgraft_replica_options dying = options;
    run_member("rrrs");
    put_rows(1000);
    saves_to_live = 1;
    dying.save = die_in_save;
    die_in_start(dying);
    expect_copied(db.stored);
}

/* Each crash leaves other remains. Only the state that was there first gets a backup. */
static void expect_recovery_after_crashes(const char *steps)
{
    struct dgraft_replica_options dying = options;
    dying.load = die_in_load;
    dying.clear = die_in_clear;
    run_member(steps);
    put_rows(1000);
    for (uint64_t remains = 600; remains < 606; remains++) {
        die_in_start(dying);
        put_rows(remains);
    }
    db.save_fails = true;
    run_member("t");
    cr_assert(db.stored.rows == 3 && count_copies() == 1);
}

Test(replica_replaced, has_no_copy_of_what_crashes_in_a_load_have_left)
{
    expect_recovery_after_crashes("rrrs");
}

Test(replica_replaced, has_no_copy_of_what_crashes_in_clear_have_left)
{
    expect_recovery_after_crashes("rrr");
}

Test(replica_replaced, gets_back_a_state_that_is_only_the_first_part_of_the_snapshot)
{
    run_member("urrrs");
    put_rows(3);
    db.saves_half = true;
    run_member("t");
    cr_assert_eq(count_copies(), 1);
}

static bool refuse_load(void *state, const void *bytes, size_t size)
{
    (void)state, (void)bytes, (void)size;
    return false;
}

/* A power failure may undo the commit of the first start's bookmark. */
static void expect_left_alone(void)
{
    put_rows(3);
    cr_assert(try_restore((struct dgraft_replica_source){.from_state = true, .version = 2}), "%s", why);
    options.load = refuse_load;
    run_member("");
    cr_assert_arr_neq(db.stored.bookmark, no_bookmark, sizeof no_bookmark);
    put_rows(3);
    run_member("r");
    run_member("r");
    cr_assert(db.stored.rows == 5 && count_copies() == 0);
}

Test(replica_replaced, leaves_the_state_alone_after_from_state)
{
    expect_left_alone();
}

Test(replica_replaced, leaves_the_state_alone_after_from_state_without_is_empty)
{
    options.is_empty = NULL;
    expect_left_alone();
}

Test(replica_replaced, leaves_the_state_alone_if_its_bookmark_finds_no_room)
{
    put_rows(3);
    cr_assert(try_restore((struct dgraft_replica_source){.from_state = true, .version = 2}), "%s", why);
    options.load = refuse_load;
    db.failing_commits = 1;
    run_member("r");
    cr_assert(db.stored.rows == 4 && db.failing_commits == 0);
}

static unsigned warnings;

/* A busy machine may add a warning of a slow `apply`. */
static void count_warning(void *state, const char *line)
{
    if (strstr(line, "the program has `commit`, but lacks") != NULL) {
        warnings++;
        note_line(state, line);
    }
}

Test(replica_replaced, warns_once_of_missing_callbacks)
{
    options.log = count_warning;
    run_member("r");
    cr_assert_eq(warnings, 0);
    options.is_empty = NULL;
    run_member("r");
    cr_assert(warnings == 1 && strstr(last_line, "lacks `is_empty`,") != NULL, "%s", last_line);
    options.clear = NULL;
    run_member("r");
    cr_assert(warnings == 2 && strstr(last_line, "lacks `clear` and `is_empty`,") != NULL, "%s", last_line);
    options.is_empty = is_empty;
    run_member("r");
    cr_assert(warnings == 3 && strstr(last_line, "lacks `clear`,") != NULL, "%s", last_line);
}

Test(replica_replaced, keeps_a_state_whose_copy_is_cancelled)
{
    options.is_empty = NULL;
    run_member("r");
    put_rows(1000);
    options.cancel_start = &(const int){1};
    expect_kept();
}

Test(replica_replaced, gets_back_a_state_only_if_it_has_changed_since_its_restore)
{
    db.now.rows = db.stored.rows = 3;
    cr_assert(try_restore((struct dgraft_replica_source){.from_state = true, .version = 2}), "%s", why);
    run_member("t");
    cr_assert(copy_path[0] == '\0' && rename("old", "older") == 0);
    put_rows(3);
    cr_assert(try_restore((struct dgraft_replica_source){.from_state = true, .version = 2}), "%s", why);
    expect_copied((struct data){.rows = 1000});
}

Test(replica_replaced, gets_back_a_state_whose_earlier_copy_is_damaged)
{
    run_member("rrr");
    put_rows(1000);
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

static uint64_t cluster_from_copy(const char *directory, uint64_t rows)
{
    put_rows(rows);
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
    run_member("rrrs");
    put_rows(1000);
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

Test(replica_replaced, gets_back_fields_that_the_version_of_the_snapshot_lacks)
{
    restore_in_place("rrr");
    expect_copied((struct data){.rows = 3, .tags = 5});
    cr_assert_eq(db.stored.tags, 5);
}
