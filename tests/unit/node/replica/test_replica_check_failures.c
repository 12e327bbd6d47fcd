/* dgraft_replica_check on a counter that is upgraded halfway, and whose functions fail for some of its values. */
#include "tests/support/temp_directory.h"

#include <dgraft/replica.h>

#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

enum { OLDER_COUNT = 4, COUNT = 8 };

enum function { NONE, SAVE, FREEZE, DIGEST };

struct counter {
    uint64_t value;
    uint64_t extra; /* belongs to version 2, and is not saved */
    uint64_t step_of_extra;
    bool returns_extra;

    enum function failing;
    uint64_t fails_from, fails_to;
    bool postpones;
};

static struct counter counter, old_counter;
static struct dgraft_replica_options program, older;
static struct dgraft_replica_check_options with;
static struct dgraft_replica_check_report report;

static bool fails(const struct counter *self, enum function function)
{
    if (self->failing != function || self->value < self->fails_from || self->value > self->fails_to) {
        return false;
    }
    if (self->postpones) {
        dgraft_replica_save_later(self->value);
    }
    return true;
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct counter *self = state;
    (void)command, (void)size;
    self->value++;
    self->extra += self->step_of_extra;
    memcpy(result, &self->extra, sizeof self->extra);
    return self->returns_extra ? sizeof self->extra : 0;
}

static void *freeze(void *state)
{
    return fails(state, FREEZE) ? NULL : state;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof counter.value);
    return !fails(state, SAVE);
}

static bool load(void *state, const void *bytes, size_t size)
{
    memcpy(state, bytes, size);
    return true;
}

static uint64_t digest(void *state, unsigned version)
{
    const struct counter *self = state;
    (void)version;
    return fails(self, DIGEST) ? DGRAFT_REPLICA_NO_DIGEST : self->value + 100 * self->extra;
}

static void prepare(void)
{
    static const struct dgraft_replica_command commands[COUNT] = {[0].version = 1, [OLDER_COUNT].version = 2};
    older = (struct dgraft_replica_options){
        .state = &old_counter, .apply = apply, .save = save, .load = load, .digest = digest};
    program = older;
    program.state = &counter;
    program.version = 2;
    with = (struct dgraft_replica_check_options){
        .commands = commands, .count = COUNT, .older = &older, .timeout_ms = 60000};
}

TestSuite(check_failures, .init = prepare);

static struct counter failing(enum function function, uint64_t from, uint64_t to)
{
    return (struct counter){.failing = function, .fails_from = from, .fails_to = to};
}

static void expect(enum dgraft_replica_finding finding, const char *words)
{
    cr_expect_eq(dgraft_replica_check(&program, &with, &report), finding, "%s: %s", words, report.why);
    cr_expect_not_null(strstr(report.why, words), "%s: %s", words, report.why);
}

Test(check_failures, after_the_last_command_do_not_pass)
{
    counter = failing(SAVE, OLDER_COUNT + 1, COUNT);
    expect(DGRAFT_REPLICA_NOT_CHECKED, "`save` failed after command 8, the last of version 2");
    cr_expect(report.index == COUNT && strstr(report.why, "dgraft_replica_save_later") != NULL, "%s", report.why);

    counter.failing = DIGEST;
    expect(DGRAFT_REPLICA_NOT_CHECKED, "`digest` failed after command 8");
    program.freeze = freeze;
    counter.failing = FREEZE;
    expect(DGRAFT_REPLICA_NOT_CHECKED, "`freeze` failed after command 8");
}

Test(check_failures, after_the_last_older_command_do_not_pass)
{
    for (enum function function = SAVE; function <= DIGEST; function++) {
        program.freeze = older.freeze = function == FREEZE ? freeze : NULL;
        counter = failing(function, OLDER_COUNT, OLDER_COUNT);
        expect(DGRAFT_REPLICA_NOT_CHECKED, "failed after command 4, the last of version 1.");

        old_counter = counter;
        counter.failing = NONE;
        expect(DGRAFT_REPLICA_NOT_CHECKED, "failed after command 4, the last of version 1, in the older program");
        old_counter.failing = NONE;
    }
}

Test(check_failures, pass_if_they_are_postponed_as_a_member_allows)
{
    counter = failing(SAVE, OLDER_COUNT, COUNT);
    counter.postpones = true;
    expect(DGRAFT_REPLICA_FOUND_NOTHING, "saved states. A clock");

    program.freeze = freeze;
    expect(DGRAFT_REPLICA_NOT_CHECKED, "dgraft_replica_save_later in `freeze`");
    counter.failing = FREEZE;
    expect(DGRAFT_REPLICA_FOUND_NOTHING, "saved states. A clock");
}

Test(check_failures, at_earlier_states_are_only_counted)
{
    counter = failing(SAVE, 0, 0);
    expect(DGRAFT_REPLICA_FOUND_NOTHING, "`save` failed for 1 of the earlier states");
    counter = failing(DIGEST, 1, 3);
    expect(DGRAFT_REPLICA_FOUND_NOTHING, "`digest` failed for 3 of the earlier states");

    counter = failing(SAVE, 0, 0);
    with.count = 0;
    expect(DGRAFT_REPLICA_FOUND_NOTHING, "in 0 commands");
}

Test(check_failures, at_the_whole_older_version_are_named)
{
    counter = failing(SAVE, 0, OLDER_COUNT);
    expect(DGRAFT_REPLICA_NOT_CHECKED, "The older program loaded no state");
}

Test(check_failures, of_an_upgrade_are_not_blamed_on_load)
{
    counter.step_of_extra = 1;
    expect(DGRAFT_REPLICA_FOUND_VERSION, "`digest` may have changed");

    counter.returns_extra = old_counter.returns_extra = true;
    expect(DGRAFT_REPLICA_FOUND_VERSION, "used too early");
    cr_expect_null(strstr(report.why, "`digest`"), "%s", report.why);
}

static void submit(struct dgraft_replica *replica)
{
    cr_assert_eq(dgraft_replica_submit(replica, "", 0, NULL, 60000), DGRAFT_REPLICA_DONE);
}

/* The backup has the value 1. So has the snapshot in the directory, which two commands follow. */
static void write_files(const char *directory, const char *backup)
{
    static struct counter live;
    struct dgraft_replica_options options = older;
    options.state = &live;
    options.directory = directory;
    struct dgraft_replica *replica = dgraft_replica_open(&options, report.why, sizeof report.why);
    cr_assert_not_null(replica, "%s", report.why);

    submit(replica);
    cr_assert_eq(dgraft_replica_save(replica, NULL, 60000), DGRAFT_REPLICA_DONE);
    cr_assert_eq(dgraft_replica_backup(replica, backup, NULL, 60000), DGRAFT_REPLICA_DONE);
    submit(replica);
    submit(replica);
    dgraft_replica_close(replica);
}

Test(check_failures, for_a_state_in_files_do_not_pass)
{
    char base[] = "check_failures-XXXXXX";
    char directory[64];
    char backup[64];
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/member", base);
    (void)snprintf(backup, sizeof backup, "%s/backup", base);
    write_files(directory, backup);

    with = (struct dgraft_replica_check_options){.path = backup, .timeout_ms = 60000};
    expect(DGRAFT_REPLICA_FOUND_NOTHING, "in 0 commands");
    counter = failing(SAVE, 1, 1);
    expect(DGRAFT_REPLICA_NOT_CHECKED, "`save` failed after entry");

    with.path = directory;
    counter = failing(DIGEST, 1, 1);
    expect(DGRAFT_REPLICA_NOT_CHECKED, "The digest in `path` was not compared");

    counter.failing = NONE;
    older = (struct dgraft_replica_options){.state = &old_counter, .apply = apply};
    with.older = &older;
    expect(DGRAFT_REPLICA_NOT_CHECKED, "The older program was not run: `path` begins with a saved state");
    temp_directory_remove(base);
}
