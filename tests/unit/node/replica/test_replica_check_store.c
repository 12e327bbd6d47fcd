/* dgraft_replica_check with `open`, on a sum that is stored in a journal, with one mistake at a time. Each write to the
 * journal is a transaction. The journal is in a subfolder, as some stores have them. */
#include "tests/support/temp_directory.h"

#include <dgraft/replica.h>

#include <criterion/criterion.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { COUNT = 2000, FEW = 12 };

enum trait {
    PLAIN,
    STORES_PID,
    BOOKMARK_NOT_STORED,
    BOOKMARK_SHORT,
    BOOKMARK_NOT_PASSED,
    BOOKMARK_AFTER_DATA,
    BOOKMARK_BEFORE_DATA,
    SUM_NOT_READ,
    ROLL_BACK_EMPTY,
    VIEW_NOT_FROZEN,
    VIEW_EXPIRES,
    BATCH_UNSEEN,
    REPEATABLE, /* stores its bookmark after the data, and may: its commands can be applied twice */
    FOLDER_IGNORED,
    OPEN_FAILS,
    LACKS_ROOM
};

struct record {
    uint64_t sum;
    uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
};

static enum trait trait;
static int journal;
static struct record stored;
static uint64_t sum; /* with the open batch */
static struct dgraft_replica_options program;
static struct dgraft_replica_check_options with;
static struct dgraft_replica_check_report report;
static char base[] = "check_store-XXXXXX";

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    uint32_t number;
    (void)state, (void)result;
    memcpy(&number, command, size);
    if (trait == REPEATABLE) {
        sum = number;
    } else {
        sum = (trait == BATCH_UNSEEN ? stored.sum : sum) + (trait == STORES_PID ? (uint64_t)getpid() : number);
    }
    return 0;
}

static void write_record(void)
{
    if (trait == LACKS_ROOM || write(journal, &stored, sizeof stored) != sizeof stored) {
        dgraft_replica_not_stored(NULL, "no room");
    }
}

static void commit(void *state, const void *bookmark)
{
    (void)state;
    if (trait == BOOKMARK_AFTER_DATA || trait == REPEATABLE) {
        stored.sum = sum;
        write_record();
    }
    if (trait != BOOKMARK_NOT_STORED) {
        memcpy(stored.bookmark, bookmark, trait == BOOKMARK_SHORT ? sizeof(void *) : sizeof stored.bookmark);
    }
    if (trait == BOOKMARK_BEFORE_DATA) {
        write_record();
    }
    stored.sum = sum;
    write_record();
}

static void roll_back(void *state)
{
    (void)state;
    sum = trait == ROLL_BACK_EMPTY ? sum : stored.sum;
}

static void *freeze(void *state)
{
    static uint64_t view;
    (void)state;
    view = stored.sum;
    return trait == VIEW_NOT_FROZEN ? &stored.sum : &view;
}

static bool save(void *view, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, view, sizeof sum);
    return trait != VIEW_EXPIRES || *(uint64_t *)view == sum;
}

static bool load(void *state, const void *bytes, size_t size)
{
    (void)state;
    memcpy(&sum, bytes, size);
    return true;
}

static uint64_t digest(void *state, unsigned version)
{
    (void)state, (void)version;
    return stored.sum;
}

static const struct dgraft_replica_options *open_store(const char *folder)
{
    char path[200];
    (void)snprintf(path, sizeof path, "%s/data", trait == FOLDER_IGNORED ? base : folder);
    (void)mkdir(path, 0700);
    (void)snprintf(path, sizeof path, "%s/data/journal", trait == FOLDER_IGNORED ? base : folder);
    journal = open(path, O_RDWR | O_CREAT | O_APPEND, 0600);
    while (read(journal, &stored, sizeof stored) > 0) {
    }
    sum = trait == SUM_NOT_READ ? 0 : stored.sum;
    program.bookmark = trait == BOOKMARK_NOT_PASSED ? NULL : stored.bookmark;
    return trait == OPEN_FAILS ? NULL : &program;
}

static char temporary[sizeof base + 8];

static void prepare(void)
{
    static uint32_t numbers[COUNT];
    static struct dgraft_replica_command commands[COUNT];
    for (uint32_t i = 0; i < COUNT; i++) {
        numbers[i] = i + 1;
        commands[i] = (struct dgraft_replica_command){.bytes = &numbers[i], .size = sizeof numbers[i]};
    }
    program = (struct dgraft_replica_options){.apply = apply,
                                              .commit = commit,
                                              .roll_back = roll_back,
                                              .freeze = freeze,
                                              .save = save,
                                              .load = load,
                                              .digest = digest};
    with = (struct dgraft_replica_check_options){
        .commands = commands, .count = FEW, .timeout_ms = 60000, .open = open_store};
    temp_directory_make(base);
    (void)snprintf(temporary, sizeof temporary, "%s/tmp", base);
    cr_assert(setenv("TMPDIR", temporary, 1) == 0);
}

static void clean_up(void)
{
    temp_directory_remove(base);
}

TestSuite(check_store, .init = prepare, .fini = clean_up);

static void expect(enum trait chosen, enum dgraft_replica_finding finding, const char *words)
{
    trait = chosen;
    cr_assert(mkdir(temporary, 0700) == 0);
    cr_expect_eq(dgraft_replica_check(NULL, &with, &report), finding, "trait %d: %s", trait, report.why);
    cr_expect_not_null(strstr(report.why, words), "trait %d: %s", trait, report.why);
    cr_assert(rmdir(temporary) == 0, "the check has left files");
}

Test(check_store, passes_right_programs)
{
    expect(PLAIN, DGRAFT_REPLICA_FOUND_NOTHING, "Power failures");
    expect(REPEATABLE, DGRAFT_REPLICA_FOUND_NOTHING, "no difference");
    for (size_t count = 0; count < 2; count++) {
        with.count = count;
        expect(PLAIN, DGRAFT_REPLICA_FOUND_NOTHING, "no difference");
    }
    with.count = COUNT;
    program.digest = NULL;
    expect(PLAIN, DGRAFT_REPLICA_FOUND_NOTHING, "order of saved bytes");
}

Test(check_store, finds_a_lost_bookmark_or_state)
{
    expect(BOOKMARK_NOT_STORED, DGRAFT_REPLICA_FOUND_DISK, "bookmark is missing");
    expect(BOOKMARK_NOT_PASSED, DGRAFT_REPLICA_FOUND_DISK, "bookmark is missing");
    expect(BOOKMARK_SHORT, DGRAFT_REPLICA_FOUND_DISK, "all 64 bytes");
    expect(SUM_NOT_READ, DGRAFT_REPLICA_FOUND_DISK, "the whole state");
}

Test(check_store, finds_a_bookmark_in_a_second_transaction)
{
    expect(BOOKMARK_AFTER_DATA, DGRAFT_REPLICA_FOUND_DISK, "in one transaction");
    expect(BOOKMARK_BEFORE_DATA, DGRAFT_REPLICA_FOUND_DISK, "in one transaction");
    program.digest = NULL;
    expect(BOOKMARK_AFTER_DATA, DGRAFT_REPLICA_NOT_CHECKED, "in one transaction");
}

Test(check_store, finds_wrong_batches_and_views)
{
    expect(STORES_PID, DGRAFT_REPLICA_FOUND_APPLY, "after command 1,");
    expect(BATCH_UNSEEN, DGRAFT_REPLICA_FOUND_DISK, "earlier changes of its batch");
    expect(ROLL_BACK_EMPTY, DGRAFT_REPLICA_FOUND_DISK, "`roll_back`");
    expect(VIEW_NOT_FROZEN, DGRAFT_REPLICA_FOUND_DISK, "`freeze`");
    expect(VIEW_EXPIRES, DGRAFT_REPLICA_NOT_CHECKED, "Views were not checked");
}

Test(check_store, says_why_it_cannot_check)
{
    expect(OPEN_FAILS, DGRAFT_REPLICA_NOT_CHECKED, "`open` failed");
    expect(FOLDER_IGNORED, DGRAFT_REPLICA_NOT_CHECKED, "in an empty folder");
    expect(LACKS_ROOM, DGRAFT_REPLICA_NOT_CHECKED, "cannot be stored");
    program.roll_back = NULL;
    expect(PLAIN, DGRAFT_REPLICA_NOT_CHECKED, "`roll_back` is missing");
    program.commit = NULL;
    expect(PLAIN, DGRAFT_REPLICA_NOT_CHECKED, "without `commit`");
    with.older = &program;
    expect(PLAIN, DGRAFT_REPLICA_NOT_CHECKED, "`older`");
    with.older = NULL;
    cr_expect_eq(dgraft_replica_check(NULL, &with, &report), DGRAFT_REPLICA_NOT_CHECKED);
    cr_expect_not_null(strstr(report.why, "TMPDIR"), "%s", report.why);
}
