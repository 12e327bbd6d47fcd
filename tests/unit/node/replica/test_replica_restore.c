/* dgraft_replica_restore with a state on a disk: what it checks first, what a second try finds, and `from_state`. */
#include "harness.h"
#include "marker_files.h"
#include "replica_state.h"
#include "row_database.h"
#include "temp_directory.h"

#include <criterion/criterion.h>
#include <dgraft/replica.h>
#include <dgraft/stored_state.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { HANG_MS = 600000, ROWS = 300 };

#define TWO_MEMBERS "1=127.0.0.1:1,2=127.0.0.1:2"

static char room[] = "/tmp/dgraft-replica-restore-XXXXXX";
static char why[DGRAFT_REPLICA_WHY_BYTES];
static char last_line[DGRAFT_REPLICA_WHY_BYTES];
static char copy_path[DGRAFT_REPLICA_WHY_BYTES]; /* of a replaced state, as the log names it */
static struct dgraft_replica_options options;
static const uint8_t no_bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];

static void note_line(void *state, const char *line)
{
    (void)state;
    (void)snprintf(last_line, sizeof last_line, "%s", line);
    const char *name = strstr(line, "old/replaced-");
    if (name != NULL) {
        (void)snprintf(copy_path, sizeof copy_path, "%.*s", (int)strcspn(name, " "), name);
    }
}

static void enter_room(void)
{
    temp_directory_make(room);
    cr_assert_eq(chdir(room), 0);
    options = (struct dgraft_replica_options){.directory = "old",
                                              .election_timeout_ms = 10,
                                              .version = 2,
                                              .bookmark = db.stored.bookmark,
                                              .apply = apply,
                                              .commit = commit,
                                              .roll_back = roll_back,
                                              .save = save,
                                              .load = load,
                                              .clear = clear,
                                              .is_empty = is_empty,
                                              .digest = digest,
                                              .log = note_line};
}

static void leave_room(void)
{
    temp_directory_remove(room);
}

TestSuite(replica_restore, .init = enter_room, .fini = leave_room);

/* Runs the member. Steps: `u` upgrades, `s` saves, `t` adds a tag, `r` a row, and `R` many. */
static void run_member(const char *steps)
{
    struct dgraft_replica_result result = {.why = ""};
    struct dgraft_replica *replica = dgraft_replica_open(&options, why, sizeof why);
    cr_assert_not_null(replica, "%s", why);
    for (const char *step = steps; *step != '\0'; step++) {
        for (int left = *step == 'R' ? ROWS : 1; left > 0; left--) {
            const enum dgraft_replica_end end = *step == 'u' ? dgraft_replica_upgrade(replica, 2, &result, HANG_MS)
                                                : *step == 's'
                                                    ? dgraft_replica_save(replica, &result, HANG_MS)
                                                    : dgraft_replica_submit(replica, step, 1, &result, HANG_MS);
            cr_assert_eq(end, DGRAFT_REPLICA_DONE, "%s", result.why);
        }
    }
    dgraft_replica_close(replica);
}

/* Makes the directory `old`, and goes on with `new` and an empty database. */
static void make_old(const char *steps)
{
    run_member(steps);
    db = (struct database){.batch = 0};
    options.directory = "new";
}

static bool try_restore(struct dgraft_replica_source source)
{
    const bool restored = dgraft_replica_restore(&options, &source, why, sizeof why);
    cr_assert_eq(db.batch, 0, "a batch has not ended");
    return restored;
}

static const struct dgraft_replica_source from_old = {.path = "old", .continue_log = true};

static void expect_untouched(struct dgraft_replica_source source, const char *words)
{
    const unsigned touches = db.touches;
    cr_assert_not(try_restore(source), "not refused: %s", words);
    cr_assert(strstr(why, words) != NULL, "%s", why);
    cr_assert_eq(db.touches, touches, "the state was touched: %s", why);
}

static void expect_restored(struct dgraft_replica_source source, uint64_t rows)
{
    cr_assert(try_restore(source), "%s", why);
    cr_assert_eq(db.stored.rows, rows);
    cr_assert_arr_eq(db.stored.bookmark, no_bookmark, sizeof no_bookmark);
    run_member("r");
    cr_assert_eq(db.stored.rows, rows + 1);
}

static struct dgraft_stored_state read_directory(const char *path)
{
    struct dgraft_stored_state state;
    struct dgraft_why cause;
    cr_assert_eq(dgraft_stored_state_load_to(dgraft_fs_posix(), &(struct dgraft_stored_source){.path = path}, NULL,
                                             &state, &cause),
                 DGRAFT_OK, "%s", cause.text);
    return state;
}

Test(replica_restore, checks_the_files_before_it_touches_the_state)
{
    make_old("rrur");
    expect_untouched((struct dgraft_replica_source){.path = "old", .last_index = 99}, "before entry 99");
    expect_untouched((struct dgraft_replica_source){.path = "old", .version = 2}, "only for `from_state`");
    options.version = 1;
    expect_untouched(from_old, "too old");
    options.version = 2;
    cr_assert_eq(unlink("old/state"), 0);
    expect_untouched(from_old, "`accept_loss`");
    cr_assert_neq(access("new", F_OK), 0);
    expect_restored((struct dgraft_replica_source){.path = "old", .accept_loss = true}, 3);
}

Test(replica_restore, checks_the_directory_before_it_touches_the_state)
{
    make_old("rr");
    options.directory = "old";
    expect_untouched(from_old, "not an empty directory");
    options.directory = "missing/new";
    expect_untouched(from_old, "cannot be made");
    options.directory = "new";
    expect_untouched((struct dgraft_replica_source){.path = "old", .continue_log = true, .skip = UINT64_MAX},
                     "skipped");
    options.members = "2=127.0.0.1:2";
    expect_untouched(from_old, "not among the members");
    options.members = NULL;
    options.program = "two\nlines";
    expect_untouched(from_old, "name");
    options.program = NULL;
    cr_assert_neq(access("new", F_OK), 0);
    cr_assert_eq(mkdir("new", 0700), 0);
    expect_restored(from_old, 2);
}

Test(replica_restore, takes_a_suspect_state_only_with_its_own_override)
{
    make_old("rrs");
    cr_assert_eq(close(open("old/suspect.mark", O_WRONLY | O_CREAT | O_CLOEXEC, 0600)), 0); /* a damaged one */
    expect_untouched((struct dgraft_replica_source){.path = "old", .accept_loss = true}, "`accept_suspect`");
    expect_untouched((struct dgraft_replica_source){.path = "old", .state_only = true}, "`accept_suspect`");
    expect_restored((struct dgraft_replica_source){.path = "old", .accept_suspect = true}, 2);
}

static uint64_t other_digest(void *state, unsigned version)
{
    return digest(state, version) + 1;
}

/* A state that was loaded wrongly, or has changed in memory, is saved with such a digest. */
Test(replica_restore, accepts_another_digest_only_as_a_suspect_state)
{
    make_old("rrs");
    options.digest = other_digest;
    cr_assert_not(try_restore((struct dgraft_replica_source){.path = "old", .accept_loss = true}));
    cr_assert_not_null(strstr(why, "differs"), "%s", why);
    cr_assert(try_restore((struct dgraft_replica_source){.path = "old", .accept_suspect = true}), "%s", why);
}

Test(replica_restore, replaces_other_data_only_without_is_empty_and_says_so)
{
    make_old("rrs");
    db.stored.rows = db.now.rows = 7;
    expect_untouched(from_old, "not empty");
    options.is_empty = NULL;
    cr_assert(try_restore(from_old) && db.stored.rows == 2, "%s", why);
    cr_assert_not_null(strstr(last_line, "replaces the state"), "%s", last_line);
}

Test(replica_restore, warns_unless_the_old_state_is_known_to_have_begun_empty)
{
    make_old("rr");
    last_line[0] = '\0';
    cr_assert(try_restore(from_old) && last_line[0] == '\0', "%s%s", why, last_line);
    db = (struct database){.batch = 0};
    options.directory = "newer";
    cr_assert_eq(unlink("old/empty.mark"), 0);
    cr_assert(try_restore(from_old) && strstr(last_line, "before its first start") != NULL, "%s%s", why, last_line);
}

Test(replica_restore, adds_no_commands_to_other_data)
{
    make_old("rr");
    db.stored.rows = db.now.rows = 7;
    expect_untouched(from_old, "not empty");
}

Test(replica_restore, clears_its_own_part_at_the_next_try)
{
    make_old("R");
    db.failing_at = ROWS - 1;
    cr_assert_not(try_restore(from_old));
    cr_assert(strstr(why, "no room for a row") != NULL && db.stored.rows > 0, "%s", why);
    db.failing_at = 0;
    db.save_fails = true;
    cr_assert_not(try_restore(from_old));
    cr_assert_eq(db.stored.rows, ROWS);
    db.save_fails = false;
    expect_restored(from_old, ROWS);
}

Test(replica_restore, refuses_a_part_that_it_cannot_replace)
{
    make_old("rr");
    options.is_empty = NULL;
    db.save_fails = true;
    cr_assert_not(try_restore(from_old));
    db.save_fails = false;
    expect_untouched(from_old, "a part of a restore");
    expect_untouched((struct dgraft_replica_source){.from_state = true, .version = 1}, "a part of a restore");
    cr_assert_null(dgraft_replica_open(&options, why, sizeof why));
    cr_assert(strstr(why, "a part of a restore") != NULL && access("new", F_OK) != 0, "%s", why);
}

Test(replica_restore, loads_over_its_own_part_at_the_next_try)
{
    make_old("rrsrr");
    options.is_empty = NULL;
    options.digest = NULL;
    db.load_fails = true;
    cr_assert_not(try_restore(from_old));
    cr_assert_eq(db.stored.rows, 0);
    db.load_fails = false;
    db.failing_at = 4;
    cr_assert_not(try_restore(from_old));
    cr_assert_eq(db.stored.rows, 2);
    db.failing_at = 0;
    expect_restored(from_old, 4);
}

Test(replica_restore, clears_the_remains_of_a_load_that_is_not_atomic)
{
    make_old("rrsr");
    db.loads_in_place = db.load_fails = true;
    options.clear = NULL;
    cr_assert(!try_restore(from_old) && strstr(why, "Empty the state") != NULL, "%s", why);
    db.now.rows = db.stored.rows = 0;
    options.clear = clear;
    cr_assert_not(try_restore(from_old));
    cr_assert_null(dgraft_replica_open(&options, why, sizeof why));
    db.load_fails = false;
    expect_restored(from_old, 3);
}

/* As after a kill just before the last commit. */
Test(replica_restore, leaves_a_part_that_the_new_directory_replaces)
{
    make_old("rr");
    db.save_fails = true;
    cr_assert_not(try_restore(from_old));
    const struct data part = db.stored;
    db.save_fails = false;
    cr_assert(try_restore(from_old), "%s", why);
    db.stored = db.now = part;
    run_member("r");
    cr_assert_eq(db.stored.rows, 3);
}

Test(replica_restore, keeps_the_data_of_a_member_that_follows_the_advice)
{
    struct dgraft_bookmark last;
    run_member("urrttt");
    cr_assert(dgraft_replica_bookmark_decode(db.stored.bookmark, &last));
    cr_assert_eq(truncate("old/state", 0), 0);
    cr_assert_null(dgraft_replica_open(&options, why, sizeof why));
    cr_assert(strstr(why, "move the directory aside") != NULL && strstr(why, "`from_state`") != NULL, "%s", why);
    cr_assert_eq(rename("old", "aside"), 0);
    expect_untouched((struct dgraft_replica_source){.from_state = true}, "set the source's `version`");
    expect_untouched((struct dgraft_replica_source){.from_state = true, .version = 3}, "above the program's");
    expect_restored((struct dgraft_replica_source){.from_state = true, .version = 2, .continue_log = true, .skip = 100},
                    2);
    cr_assert_eq(db.stored.tags, 3);
    cr_assert_eq(read_directory("old").version, 2);
    cr_assert_eq(read_directory("old").base, last.position.index + 100);
}

Test(replica_restore, removes_the_bookmark_only_after_a_success)
{
    const struct dgraft_replica_source source = {.from_state = true, .version = 1};
    run_member("rr");
    expect_untouched(source, "not an empty directory");
    options.directory = "new";
    expect_untouched((struct dgraft_replica_source){.from_state = true, .last_index = 2}, "no limit");
    db.save_fails = true;
    expect_untouched(source, "could not save");
    db.save_fails = false;
    db.commit_fails = true;
    cr_assert_not(try_restore(source));
    cr_assert(strstr(why, "delete the new directory") != NULL, "%s", why);
    db.commit_fails = false;
    options.directory = "newer";
    options.version = 1;
    expect_restored((struct dgraft_replica_source){.from_state = true}, 2);
}

static uint64_t cluster_from_state(const char *directory, unsigned version)
{
    options.directory = directory;
    cr_assert(try_restore((struct dgraft_replica_source){.from_state = true, .version = version, .continue_log = true}),
              "%s", why);
    return read_directory(directory).summary.identity.cluster;
}

Test(replica_restore, gives_one_cluster_to_members_with_one_state_and_version)
{
    run_member("rr");
    options.members = TWO_MEMBERS;
    const uint64_t cluster = cluster_from_state("n1", 1);
    cr_assert(strstr(last_line, "from the beginning") != NULL, "%s", last_line);
    options.id = 2; /* its state has no bookmark */
    cr_assert_eq(cluster_from_state("n2", 1), cluster);
    cr_assert_neq(cluster_from_state("upgraded", 2), cluster);
}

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

Test(replica_restore, gets_back_a_state_that_the_snapshot_of_an_older_version_has_replaced)
{
    expect_copied(make_unmarked("rrs"));
}

Test(replica_restore, gets_back_a_state_whose_stand_in_was_saved_at_the_upgrade)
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

Test(replica_restore, keeps_an_outdated_state_that_cannot_be_copied_unless_it_began_empty)
{
    const struct data real = make_unmarked("rrs");
    db = (struct database){.stored = real, .now = real, .save_fails = true};
    cr_assert_null(dgraft_replica_open(&options, why, sizeof why));
    cr_assert(db.touches == 0 && strstr(why, "start with an empty state") != NULL, "%s", why);
    cr_assert_eq(close(creat("old/empty.mark", 0600)), 0);
    run_member("");
    cr_assert_eq(db.stored.rows, 3);
}

Test(replica_restore, gets_back_a_state_that_returns_after_the_upgrade_and_a_snapshot_of_an_older_version)
{
    const struct data real = make_unmarked("rrs");
    run_member("s");
    expect_copied(real);
}

Test(replica_restore, gets_back_a_state_whose_stand_in_was_behind_at_the_upgrade)
{
    struct data stand_in = make_unmarked("rr");
    struct data real = db.stored;
    stand_in.rows -= 1000;
    real.rows += 1000;
    db.now = db.stored = stand_in;
    run_member("s");
    expect_copied(real);
}

Test(replica_restore, gets_back_a_state_that_went_on_while_the_upgrade_could_not_save)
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

Test(replica_restore, gets_back_a_state_after_a_load_has_failed)
{
    const struct data real = make_unmarked("rr");
    run_member("s");
    db = (struct database){.stored = real, .now = real, .load_fails = true};
    cr_assert_null(dgraft_replica_open(&options, why, sizeof why));
    db = (struct database){.stored = real, .now = real};
    expect_copied(real);
}

Test(replica_restore, gets_back_a_state_whose_stand_in_was_copied_at_the_same_bookmark)
{
    (void)make_unmarked("rr");
    struct data copied = db.stored;
    run_member("s");
    db.now = db.stored = copied;
    run_member("");
    copied.rows += 1000;
    expect_copied(copied);
}

Test(replica_restore, gets_back_a_state_whose_mark_is_damaged)
{
    const struct data real = make_unmarked("rrs");
    cr_assert(close(creat("old/empty.mark", 0600)) == 0 && close(creat("old/assumed.mark", 0600)) == 0);
    expect_copied(real);
}

Test(replica_restore, gets_back_a_state_whose_stand_in_was_reported_as_lost)
{
    const struct data real = make_unmarked("rrs");
    run_member("");
    cr_assert_eq(close(creat("old/lost.mark", 0600)), 0);
    expect_copied(real);
}

Test(replica_restore, gets_back_a_state_whose_stand_in_was_lost_and_rebuilt_from_the_log)
{
    const struct data real = make_unmarked("rr");
    cr_assert_eq(close(creat("old/lost.mark", 0600)), 0);
    run_member("");
    expect_copied(real);
}

Test(replica_restore, replaces_a_lost_state_that_cannot_be_saved_only_without_is_empty)
{
    const struct data lost = make_unmarked("rrs");
    cr_assert_eq(close(creat("old/lost.mark", 0600)), 0);
    db = (struct database){.stored = lost, .now = lost, .save_fails = true};
    cr_assert(dgraft_replica_open(&options, why, sizeof why) == NULL && db.stored.rows == lost.rows);
    options.is_empty = NULL;
    run_member("t");
    cr_assert_eq(db.stored.rows, 3);
}

Test(replica_restore, gets_back_a_state_that_has_no_bookmark_yet)
{
    (void)make_unmarked("rr");
    expect_copied((struct data){.rows = 1000});
}

Test(replica_restore, gets_back_a_state_without_a_bookmark_that_a_snapshot_replaces)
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

Test(replica_restore, keeps_a_state_whose_copy_is_put_off_after_a_reported_loss)
{
    const struct data real = make_unmarked("rrs");
    cr_assert_eq(close(creat("old/lost.mark", 0600)), 0);
    db = (struct database){.stored = real, .now = real, .saves_later = true};
    expect_kept();
}

Test(replica_restore, keeps_data_without_a_bookmark_if_the_program_has_no_save)
{
    options.save = NULL;
    options.load = NULL;
    run_member("rrr");
    db = (struct database){.stored.rows = 1000, .now.rows = 1000};
    expect_kept();
}

Test(replica_restore, rebuilds_a_missing_state_that_cannot_be_saved_before_it_runs)
{
    (void)make_unmarked("rr");
    options.is_empty = NULL;
    db = (struct database){.save_fails = true};
    run_member("t");
    cr_assert_eq(db.stored.rows, 3);
}

Test(replica_restore, gets_back_a_state_that_was_missing_at_the_first_start_of_a_program_without_is_empty)
{
    options.is_empty = NULL;
    run_member("rrr");
    expect_copied((struct data){.rows = 1000});
}

Test(replica_restore, keeps_one_copy_of_a_state_that_is_missing_at_every_start)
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

Test(replica_restore, makes_three_copies_at_most)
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

Test(replica_restore, gets_back_a_state_beside_three_much_smaller_copies)
{
    options.is_empty = NULL;
    run_member("rrr");
    cr_assert(close(creat("old/replaced-1-a", 0600)) == 0 && close(creat("old/replaced-4-b", 0600)) == 0 &&
              close(creat("old/replaced-7-c", 0600)) == 0);
    expect_copied((struct data){.rows = 1000});
}

Test(replica_restore, keeps_a_state_whose_save_lacks_room)
{
    options.is_empty = NULL;
    run_member("r");
    db = (struct database){.stored.rows = 1000, .now.rows = 1000, .save_lacks_room = true};
    expect_kept();
    db = (struct database){.stored.rows = 1000, .now.rows = 1000, .save_fails = true, .save_errno = EMFILE};
    expect_kept();
}

Test(replica_restore, gets_back_a_state_that_returns_after_an_interrupted_load)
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

Test(replica_restore, does_not_repeat_a_save_that_has_crashed_on_half_a_state)
{
    die_in_start(0);
    run_member("t");
    cr_assert(db.stored.rows == 3 && copy_path[0] == '\0' && access("old/copying.mark", F_OK) != 0);
}

Test(replica_restore, forgets_a_crashed_save_after_any_recovery)
{
    die_in_start(0);
    options.is_empty = is_empty;
    run_member("t");
    cr_assert_neq(access("old/copying.mark", F_OK), 0);
}

Test(replica_restore, keeps_data_that_cannot_be_saved_after_an_interrupted_load)
{
    run_member("rrrs");
    interrupt_load(1000);
    db.save_fails = true;
    expect_kept();
}

Test(replica_restore, does_not_go_back_to_version_1_in_silence)
{
    const struct dgraft_replica_source source = {.from_state = true};
    db.now = db.stored = (struct data){.rows = 3, .tags = 5};
    expect_untouched(source, "set the source's `version`");
    options.is_empty = NULL;
    cr_assert(try_restore(source) && strstr(last_line, "version 1") != NULL, "%s%s", why, last_line);
}

Test(replica_restore, gets_back_a_state_whose_copy_was_killed)
{
    die_in_start(1);
    expect_copied(db.stored);
}

Test(replica_restore, replaces_a_fourth_half_loaded_state_only_without_is_empty)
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

Test(replica_restore, has_no_copy_of_the_first_part_of_the_snapshot)
{
    run_member("rrrs");
    cr_assert(copies_half(3), "version 1 may have dropped the rest");
    run_member("us");
    cr_assert(!copies_half(3) && copies_half(4));
}

Test(replica_restore, keeps_a_state_whose_copy_is_cancelled)
{
    options.is_empty = NULL;
    run_member("r");
    db = (struct database){.stored.rows = 1000, .now.rows = 1000};
    options.cancel_start = &(const int){1};
    expect_kept();
}

Test(replica_restore, gets_back_a_state_only_if_it_has_changed_since_its_restore)
{
    db.now.rows = db.stored.rows = 3;
    cr_assert(try_restore((struct dgraft_replica_source){.from_state = true, .version = 2}), "%s", why);
    run_member("t");
    cr_assert(copy_path[0] == '\0' && rename("old", "older") == 0);
    db = (struct database){.stored.rows = 3, .now.rows = 3};
    cr_assert(try_restore((struct dgraft_replica_source){.from_state = true, .version = 2}), "%s", why);
    expect_copied((struct data){.rows = 1000});
}

Test(replica_restore, gets_back_a_state_whose_earlier_copy_is_damaged)
{
    run_member("rrr");
    db = (struct database){.stored.rows = 1000, .now.rows = 1000};
    run_member("t");
    cr_assert_eq(truncate(copy_path, 4100), 0);
    expect_copied((struct data){.rows = 1000});
}

Test(replica_restore, counts_a_state_as_having_begun_empty_from_its_first_command_on)
{
    run_member("u");
    cr_assert_neq(access("old/empty.mark", F_OK), 0);
    run_member("r");
    cr_assert(access("old/empty.mark", F_OK) == 0 && access("old/unsaved.mark", F_OK) != 0);
}

Test(replica_restore, copies_a_state_that_it_can_neither_ask_nor_clear)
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

Test(replica_restore, gives_different_clusters_to_different_copies)
{
    run_member("r");
    const uint64_t cluster = cluster_from_copy("n1", 100);
    cr_assert_neq(cluster_from_copy("n2", 200), cluster);
}

Test(replica_restore, does_not_continue_a_copy_with_the_log)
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

Test(replica_restore, has_no_copy_of_a_state_that_began_empty)
{
    expect_not_copied();
}

Test(replica_restore, has_no_copy_of_a_state_that_was_saved_at_its_first_start)
{
    db.now.rows = db.stored.rows = 1000;
    expect_not_copied();
}

Test(replica_restore, has_no_copy_of_a_state_from_after_the_upgrade)
{
    (void)make_unmarked("rrs");
    expect_not_copied();
}

Test(replica_restore, has_no_copy_of_a_restored_state)
{
    make_old("rr");
    cr_assert(try_restore(from_old), "%s", why);
    cr_assert_eq(rename("old", "older"), 0);
    cr_assert_eq(rename("new", "old"), 0);
    options.directory = "old";
    expect_not_copied();
}
