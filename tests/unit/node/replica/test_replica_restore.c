/* dgraft_replica_restore with a state on a disk: what it checks first, what a second try finds, and `from_state`. */
#include "node/replica/base/replica_state.h"
#include "restore_rig.h"

#include <fcntl.h>
#include <sys/stat.h>

#define TWO_MEMBERS "1=127.0.0.1:1,2=127.0.0.1:2"

TestSuite(replica_restore, .init = enter_room, .fini = leave_room);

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

Test(replica_restore, says_that_a_point_belongs_to_an_earlier_cluster)
{
    run_member("rr");
    const dgraft_index point = read_directory("old").applied.index;
    make_old("r");
    expect_restored(from_old, 3);
    db = (struct database){.batch = 0};
    options.directory = "newer";

    struct dgraft_replica_source source = {.path = "new", .last_index = point};
    expect_untouched(source, "belongs to an earlier cluster");
    expect_untouched(source, "without `last_index` or `last_time_ns`");
    source.path = "old";
    expect_restored(source, 2);
}

Test(replica_restore, skips_indexes_and_terms_unless_it_is_told_not_to)
{
    make_old("rr");
    const struct dgraft_position old = read_directory("old").end.position;
    expect_restored(from_old, 2);
    cr_assert(skip_line[0] != '\0' && strstr(skip_line, "`skip`") == NULL, "%s", skip_line);
    cr_assert_gt(read_directory("new").base, old.index + 1000000000);
    cr_assert_gt(read_directory("new").end.position.term, old.term + 1000000);

    db = (struct database){.batch = 0};
    options.directory = "plain";
    expect_restored((struct dgraft_replica_source){.path = "old", .skip = DGRAFT_REPLICA_SKIP_NONE}, 2);
    cr_assert_eq(read_directory("plain").base, old.index);
    cr_assert_eq(read_directory("plain").end.position.term, old.term + 1);
}

Test(replica_restore, lets_several_members_begin_only_above_their_bookmarks)
{
    make_old("rr");
    expect_restored(from_old, 2);
    options.directory = "newer";
    options.members = TWO_MEMBERS;
    const dgraft_index used = read_directory("new").applied.index;
    expect_untouched((struct dgraft_replica_source){.from_state = true, .version = 1, .skip = 2000000000}, "`skip`");
    cr_assert(try_restore((struct dgraft_replica_source){.from_state = true, .version = 1}), "%s", why);
    cr_assert_gt(read_directory("newer").base, used);
}

Test(replica_restore, checks_the_directory_before_it_touches_the_state)
{
    make_old("rr");
    options.directory = "old";
    expect_untouched(from_old, "not an empty directory");
    options.directory = "missing/new";
    expect_untouched(from_old, "cannot be made");
    options.directory = "new";
    expect_untouched((struct dgraft_replica_source){.path = "old", .skip = UINT64_MAX - 1}, "skipped");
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
    expect_restored((struct dgraft_replica_source){.from_state = true, .version = 2, .skip = 100}, 2);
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
    cr_assert(try_restore((struct dgraft_replica_source){.from_state = true, .version = version}), "%s", why);
    return read_directory(directory).summary.identity.cluster;
}

Test(replica_restore, gives_one_cluster_to_members_with_one_state_and_version)
{
    run_member("rr");
    options.members = TWO_MEMBERS;
    const uint64_t cluster = cluster_from_state("n1", 1);
    options.id = 2; /* its state has no bookmark */
    cr_assert_eq(cluster_from_state("n2", 1), cluster);
    cr_assert_neq(cluster_from_state("upgraded", 2), cluster);
}

Test(replica_restore, does_not_go_back_to_version_1_in_silence)
{
    const struct dgraft_replica_source source = {.from_state = true};
    db.now = db.stored = (struct data){.rows = 3, .tags = 5};
    expect_untouched(source, "set the source's `version`");
    options.is_empty = NULL;
    cr_assert(try_restore(source) && strstr(last_line, "version 1") != NULL, "%s%s", why, last_line);
}
