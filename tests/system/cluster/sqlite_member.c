/* sqlite_member ID MEMBERS: a member with the functions of docs/examples/sqlite.c, for sqlite_figures.py. It answers each
 * line of its input with a line of numbers:
 *
 *     write COUNT       submits notes, 256 at a time; prints how many `commit` calls they took
 *     slow MS           makes each `commit` longer by that time
 *     save WRITERS      saves with that many commands under way; prints the save's and the longest command's nanoseconds
 *     read 0            waits until the state is current; prints the notes, and the calls of `apply` and `load_from`
 *     add ID ADDRESS    adds a member */
#include "tests/support/harness.h"

#include <semaphore.h>
#include <stdatomic.h>

int example_main(int argc, char **argv);
#define main example_main
#include "docs/examples/sqlite.c" /* NOLINT(bugprone-suspicious-include): its functions are static */
#undef main

enum { NOTE_BYTES = 1000, UNDER_WAY = 256, CALL_TIMEOUT_MS = 600000 };

static struct dgraft_replica *member;
static atomic_uint applies;
static atomic_uint commits;
static atomic_uint loads;
static atomic_uint commit_ms;
static atomic_llong notes_left;
static atomic_llong longest_ns;
static sem_t writer_ended;

static size_t count_apply(void *state, const void *command, size_t size, void *result)
{
    applies++;
    return apply(state, command, size, result);
}

static void count_commit(void *state, const void *bookmark)
{
    commits++;
    commit(state, bookmark);
    if (commit_ms > 0) {
        nap_ms(commit_ms);
    }
}

static bool count_load(void *state, struct dgraft_replica_reader *reader)
{
    loads++;
    return load_from(state, reader);
}

/* Submits a writer's next note. `result` is NULL for its first. */
static void write_next(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    static const char note[NOTE_BYTES] = "note";
    const struct dgraft_replica_call call = {.done = write_next, .argument = argument, .timeout_ms = CALL_TIMEOUT_MS};
    long long *began_ns = argument;
    const long long now = (long long)clock_ns();
    CHECK(end == DGRAFT_REPLICA_DONE, "%s", result->why);
    if (result != NULL && now - *began_ns > longest_ns) {
        longest_ns = now - *began_ns;
    }
    *began_ns = now;
    if (notes_left-- > 0) {
        CHECK(dgraft_replica_submit_async(member, note, sizeof note, &call) == DGRAFT_REPLICA_STARTED, "not started");
    } else {
        (void)sem_post(&writer_ended);
    }
}

static void start_writers(unsigned writers, long long count)
{
    static long long began_ns[UNDER_WAY];
    CHECK(writers <= UNDER_WAY, "too many writers");
    notes_left = count;
    longest_ns = 0;
    commits = 0;
    for (unsigned i = 0; i < writers; i++) {
        write_next(&began_ns[i], DGRAFT_REPLICA_DONE, NULL);
    }
}

static void await_writers(unsigned writers)
{
    while (writers > 0) {
        writers -= sem_wait(&writer_ended) == 0;
    }
}

static void time_save(unsigned writers)
{
    struct dgraft_replica_result result;
    start_writers(writers, INT64_MAX);
    const long long began_ns = (long long)clock_ns();
    CHECK(dgraft_replica_save(member, &result, CALL_TIMEOUT_MS) == DGRAFT_REPLICA_DONE, "%s", result.why);
    const long long took_ns = (long long)clock_ns() - began_ns;
    notes_left = 0;
    await_writers(writers);
    (void)printf("%lld %lld", took_ns, atomic_load(&longest_ns));
}

static void print_counts(void *state, void *unused)
{
    const struct notes *notes = state;
    sqlite3_stmt *row = NULL;
    (void)unused;
    CHECK(sqlite3_prepare_v2(notes->database, "SELECT max(number) FROM notes", -1, &row, NULL) == SQLITE_OK &&
              sqlite3_step(row) == SQLITE_ROW,
          "%s", sqlite3_errmsg(notes->database));
    (void)printf("%d %u %u", sqlite3_column_int(row, 0), atomic_load(&applies), atomic_load(&loads));
    (void)sqlite3_finalize(row);
}

static void answer_line(char *line)
{
    struct dgraft_replica_result result;
    char *rest = NULL;
    line[strcspn(line, "\n")] = 0;
    const unsigned number = (unsigned)strtoul(line + strcspn(line, " "), &rest, 10);
    if (strncmp(line, "write ", 6) == 0) {
        start_writers(UNDER_WAY, number);
        await_writers(UNDER_WAY);
        (void)printf("%u", atomic_load(&commits));
    } else if (strncmp(line, "slow ", 5) == 0) {
        commit_ms = number;
    } else if (strncmp(line, "save ", 5) == 0) {
        time_save(number);
    } else if (strncmp(line, "read ", 5) == 0) {
        CHECK(dgraft_replica_read(member, print_counts, NULL, &result, CALL_TIMEOUT_MS) == DGRAFT_REPLICA_DONE, "%s",
              result.why);
    } else {
        CHECK(strncmp(line, "add ", 4) == 0 && *rest == ' ', "unknown command: %s", line);
        CHECK(dgraft_replica_add_member(member, number, rest + 1, &result, CALL_TIMEOUT_MS) == DGRAFT_REPLICA_DONE,
              "%s", result.why);
    }
    (void)printf("\n");
    (void)fflush(stdout);
}

int main(int argc, char **argv)
{
    static struct notes notes;
    char line[DGRAFT_REPLICA_WHY_BYTES];
    CHECK(argc == 3, "usage: sqlite_member ID MEMBERS");
    (void)sem_init(&writer_ended, 0, 0);
    (void)snprintf(notes.path, sizeof notes.path, "%s.db", argv[1]);
    CHECK(open_database(&notes), "%s", sqlite3_errmsg(notes.database));
    const struct dgraft_replica_options options = {.directory = argv[1],
                                                   .members = argv[2],
                                                   .id = (unsigned)strtoul(argv[1], NULL, 10),
                                                   .state = &notes,
                                                   .apply = count_apply,
                                                   .commit = count_commit,
                                                   .roll_back = roll_back,
                                                   .bookmark = notes.bookmark,
                                                   .freeze = freeze,
                                                   .save = save,
                                                   .save_after_mib = 1000000, /* only when it is asked to */
                                                   .load_from = count_load,
                                                   .log = print_log};
    member = dgraft_replica_open(&options, line, sizeof line);
    CHECK(member != NULL, "%s", line);
    while (fgets(line, sizeof line, stdin) != NULL) {
        answer_line(line);
    }
    dgraft_replica_close(member);
    (void)sqlite3_close(notes.database);
    return 0;
}
