/* dgraft_replica_check, on a table of counters with one bug at a time. Another thread runs during most cases, SIGCHLD
 * is ignored, and the process has an exit handler and unflushed output. */
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"

#include <dgraft/replica.h>

#include <errno.h>
#include <locale.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { COUNT = 10000, FEW = 300, CELLS = 8192, BAD = 157 }; /* most bugs wait for the command with index BAD */

enum bug {
    NO_BUG,
    RANDOM,
    SECONDS,
    HEAP_ADDRESS,
    STACK_ADDRESS,
    PID_IN_RESULT,
    CRASH,
    EXIT,
    HANG,
    LONG_RESULT,
    SAVE_CHANGES,
    SAVE_FAILS,
    SAVES_ONLY_EMPTY,
    DIGEST_FAILS,
    DIGESTS_ONLY_EMPTY,
    LOAD_BREAKS_DIGEST,
    LOAD_FAILS,
    LOAD_CRASHES,
    HIDDEN_FIELD,
    LOAD_KEEPS_NEWER,
    LOAD_KEEPS_OLDER,
    OTHER_FORMAT,
    EARLY_USE,
    UNSET_HEAP,
    CALLER_WAITS,
    TIME_ZONE,
    LOCALE,
    ROUNDING,
    LOAD_IN_ZONE,
    NEEDS_THREAD,
    LOSES_STATE
};

struct table {
    enum bug bug;
    bool padded;      /* results have unset bytes */
    bool own_context; /* the commands have the default times and indexes */
    bool answers;     /* `apply` writes to the argument of a caller that waits */
    uint64_t seed;    /* of the digest; it is not saved */
    size_t cells;
    uint64_t hidden; /* not in the digest */
    uint64_t cell[CELLS];
};

static struct table table;
static struct dgraft_replica_command commands[COUNT];
static uint32_t numbers[COUNT];
static struct dgraft_replica_check_report report;
static atomic_bool finished;

static atomic_uint turns; /* of the other thread */

/* Shared with all children. */
static struct {
    atomic_int exit_handlers_run;
    atomic_int hanging; /* the last process that has begun to hang */
} *shared;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
int __real_sigtimedwait(const sigset_t *signals, siginfo_t *info, const struct timespec *timeout);
int __wrap_sigtimedwait(const sigset_t *signals, siginfo_t *info, const struct timespec *timeout);
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */

/* The check counts its time in these waits. They take none while a process hangs, so its timeout can be long. */
int __wrap_sigtimedwait(const sigset_t *signals, siginfo_t *info, const struct timespec *timeout)
{
    const pid_t hanging = atomic_load(&shared->hanging);
    if (hanging != 0 && waitid(P_PID, (id_t)hanging, &(siginfo_t){0}, WEXITED | WNOHANG | WNOWAIT) == 0) {
        errno = EAGAIN;
        return -1;
    }
    return __real_sigtimedwait(signals, info, timeout);
}

static uint64_t local_minute(void)
{
    struct tm local;
    return (uint64_t)localtime_r(&(time_t){0}, &local)->tm_min;
}

static uint64_t read_unset_heap(void)
{
    uint8_t *block = malloc(2000);
    uint8_t *zeros = calloc(1, 1 << 20);
    __asm__ volatile("" : "+r"(block), "+r"(zeros) : : "memory");
    CHECK(block != NULL && zeros != NULL && zeros[0] == 0, "calloc's block is not zero");
    const uint8_t byte = block[100];
    free(block);
    free(zeros);
    return byte;
}

static uint64_t read_condition(enum bug bug, const struct dgraft_replica_context *context)
{
    const volatile double three = 3;
    return bug == CALLER_WAITS ? context->caller_waits
           : bug == TIME_ZONE  ? local_minute()
           : bug == LOCALE     ? MB_CUR_MAX
           : bug == ROUNDING   ? (uint64_t)(0x1p60 / three)
           : bug == UNSET_HEAP ? read_unset_heap()
                               : 0;
}

static uint64_t misbehave(enum bug bug)
{
    if (bug == HANG || bug == NEEDS_THREAD) {
        atomic_store(&shared->hanging, getpid());
    }
    for (const unsigned seen = atomic_load(&turns); bug == NEEDS_THREAD && atomic_load(&turns) == seen;) {
        nap_ms(10);
    }
    if (bug == CRASH) {
        (void)raise(SIGSEGV);
    }
    if (bug == LOSES_STATE) {
        dgraft_replica_state_lost(NULL, "damaged");
    }
    if (bug == EXIT) {
        exit(0);
    }
    if (bug == HANG) {
        (void)pause();
    }
    /* NOLINTNEXTLINE(cert-msc30-c,cert-msc50-cpp,clang-analyzer-unix.Malloc,clang-analyzer-core.StackAddressEscape) */
    return bug == RANDOM          ? (uint64_t)rand()
           : bug == HEAP_ADDRESS  ? (uintptr_t)malloc(40)
           : bug == STACK_ADDRESS ? (uintptr_t)__builtin_frame_address(0)
           : bug == SECONDS       ? (uint64_t)time(NULL)
                                  : bug == EARLY_USE;
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct table *self = state;
    struct dgraft_replica_context context;
    uint32_t number;
    CHECK(size == sizeof number && dgraft_replica_get_context(&context), "no command, or no context");
    memcpy(&number, command, size);
    CHECK(!self->own_context || (context.index == number && context.term >= 1 && context.version >= 1 &&
                                 context.time_ns == UINT64_C(1577836800000000000) + (number - 1) * UINT64_C(10000000)),
          "the wrong context");
    uint64_t *cell = &self->cell[number % self->cells];
    *cell += number + (number == BAD ? misbehave(self->bug) + read_condition(self->bug, &context) : 0);
    if (self->answers && context.caller_waits) {
        if (context.argument == NULL) {
            abort();
        }
        memcpy(context.argument, cell, sizeof *cell);
    }
    self->hidden++;
    const uint64_t answer = number % BAD != 0 ? *cell : self->bug == PID_IN_RESULT ? (uint64_t)getpid() : self->hidden;
    memcpy(result, &answer, sizeof answer);
    if (number == BAD && self->bug == LONG_RESULT) {
        return DGRAFT_REPLICA_RESULT_BYTES_MAX + 1;
    }
    return sizeof answer + (self->padded ? 4 : 0);
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    struct table *self = state;
    dgraft_replica_write(writer, &self->hidden, sizeof self->hidden);
    dgraft_replica_write(writer, self->cell, self->cells * sizeof *self->cell);
    dgraft_replica_write(writer, "x", self->bug == OTHER_FORMAT);
    self->cell[0] += self->bug == SAVE_CHANGES;
    return self->bug != SAVE_FAILS && (self->bug != SAVES_ONLY_EMPTY || self->hidden == 0);
}

static bool load(void *state, const void *bytes, size_t size)
{
    struct table *self = state;
    uint64_t hidden;
    if (self->bug == LOAD_CRASHES) {
        abort();
    }
    if (self->bug == LOAD_FAILS ||
        size != sizeof hidden + self->cells * sizeof *self->cell + (self->bug == OTHER_FORMAT)) {
        return false;
    }
    memcpy(&hidden, bytes, sizeof hidden);
    if ((self->bug == LOAD_KEEPS_NEWER && self->hidden > hidden) ||
        (self->bug == LOAD_KEEPS_OLDER && self->hidden != 0 && self->hidden < hidden)) {
        return true;
    }
    self->hidden = self->bug == HIDDEN_FIELD ? 0 : hidden;
    memcpy(self->cell, (const char *)bytes + sizeof hidden, self->cells * sizeof *self->cell);
    self->cell[0] += self->bug == LOAD_IN_ZONE ? local_minute() : 0;
    if (self->bug == LOAD_BREAKS_DIGEST) {
        self->bug = DIGEST_FAILS;
    }
    return true;
}

static uint64_t digest(void *state, unsigned version)
{
    const struct table *self = state;
    uint64_t hash = version + self->seed;
    for (size_t i = 0; i < self->cells; i++) {
        hash = (hash ^ self->cell[i]) * UINT64_C(0x100000001b3);
    }
    const bool fails = self->bug == DIGEST_FAILS || (self->bug == DIGESTS_ONLY_EMPTY && self->hidden > 0);
    return fails ? DGRAFT_REPLICA_NO_DIGEST : hash;
}

static const struct dgraft_replica_options whole = {
    .state = &table, .apply = apply, .save = save, .load = load, .digest = digest};
static struct dgraft_replica_options program;
static struct dgraft_replica_check_options with;

static void prepare(enum bug bug)
{
    table = (struct table){.bug = bug, .cells = 16, .own_context = true};
    program = whole;
    with = (struct dgraft_replica_check_options){.commands = commands, .count = FEW, .timeout_ms = 60000};
}

#define ANY_INDEX UINT64_MAX

static void expect(enum dgraft_replica_finding finding, uint64_t index, const char *words)
{
    const enum dgraft_replica_finding found = dgraft_replica_check(&program, &with, &report);
    CHECK(found == finding && (index == ANY_INDEX || report.index == index) && strstr(report.why, words) != NULL,
          "bug %d, \"%s\": finding %d at %llu: %s", table.bug, words, found, (unsigned long long)report.index,
          report.why);
    CHECK(table.hidden == 0 && table.cell[1] == 0, "the caller's state was changed");
}

static void finds_each_bug(void)
{
    static const struct {
        enum bug bug;
        enum dgraft_replica_finding finding;
        uint64_t index;
        const char *words;
    } cases[] = {
        {NO_BUG, DGRAFT_REPLICA_FOUND_NOTHING, 0, "no difference in 300 commands"},
        {RANDOM, DGRAFT_REPLICA_FOUND_APPLY, BAD, "states first differ after command 157,"},
        {HEAP_ADDRESS, DGRAFT_REPLICA_FOUND_APPLY, BAD, "`apply`"},
        {STACK_ADDRESS, DGRAFT_REPLICA_FOUND_APPLY, BAD, "`apply`"},
        {PID_IN_RESULT, DGRAFT_REPLICA_FOUND_RESULTS, BAD, "The digests agree"},
        {CRASH, DGRAFT_REPLICA_FOUND_CRASH, BAD, "`apply` crashed with signal 11"},
        {LONG_RESULT, DGRAFT_REPLICA_FOUND_CRASH, BAD, "more than 64 bytes"},
        {LOSES_STATE, DGRAFT_REPLICA_NOT_CHECKED, BAD, "state is lost"},
        {SAVE_CHANGES, DGRAFT_REPLICA_FOUND_SAVE_LOAD, 0, "`save` changes the state"},
        {SAVE_FAILS, DGRAFT_REPLICA_NOT_CHECKED, 0, "`save` always returned false"},
        {SAVES_ONLY_EMPTY, DGRAFT_REPLICA_NOT_CHECKED, 0, "Loading was not checked"},
        {DIGESTS_ONLY_EMPTY, DGRAFT_REPLICA_NOT_CHECKED, 0, "States were not compared"},
        {DIGEST_FAILS, DGRAFT_REPLICA_NOT_CHECKED, 0, "States were not compared"},
        {LOAD_BREAKS_DIGEST, DGRAFT_REPLICA_NOT_CHECKED, 0, "Loaded states were not compared"},
        {LOAD_FAILS, DGRAFT_REPLICA_FOUND_SAVE_LOAD, 0, "`load` returned false"},
        {HIDDEN_FIELD, DGRAFT_REPLICA_FOUND_SAVE_LOAD, BAD, "leaves out a part"},
        {LOAD_KEEPS_NEWER, DGRAFT_REPLICA_FOUND_SAVE_LOAD, 0, "does not reset"},
        {LOAD_KEEPS_OLDER, DGRAFT_REPLICA_FOUND_SAVE_LOAD, ANY_INDEX, "does not reset"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        prepare(cases[i].bug);
        expect(cases[i].finding, cases[i].index, cases[i].words);
    }
    prepare(SECONDS);
    with.count = BAD;
    with.pause_ms = 1000;
    expect(DGRAFT_REPLICA_FOUND_APPLY, BAD, "`apply`");
}

static void blames_failures_without_other_threads(void)
{
    struct stat tasks; /* an emulator or a sanitizer may have a thread of its own */
    CHECK(stat("/proc/self/task", &tasks) == 0, "no list of threads");
    const enum dgraft_replica_finding finding =
        tasks.st_nlink == 3 ? DGRAFT_REPLICA_FOUND_CRASH : DGRAFT_REPLICA_NOT_CHECKED;
    prepare(EXIT);
    expect(finding, BAD, "`apply` ended the process");
    prepare(LOAD_CRASHES);
    expect(finding, 0, "`load` crashed with signal 6");
    prepare(HANG);
    expect(finding, BAD, "`apply` did not return within 60000 ms at command 157");
}

/* NULL unless the test has a sanitizer, or AddressSanitizer. */
extern void any_sanitizer(const char *path) __asm__("__sanitizer_set_report_path") __attribute__((weak));
extern int address_sanitizer(void) __asm__("__asan_report_present") __attribute__((weak));

static void survive_signal(int number)
{
    (void)number;
}

static void does_not_blame_its_own_conditions(void)
{
    static uint64_t answer;
    prepare(NEEDS_THREAD);
    expect(DGRAFT_REPLICA_NOT_CHECKED, BAD, "other threads");
    prepare(TIME_ZONE);
    table.answers = true;
    expect(DGRAFT_REPLICA_FOUND_APPLY, BAD, "time zone");
    table.bug = NO_BUG;
    expect(DGRAFT_REPLICA_NOT_CHECKED, 1, "`argument`");
    with.argument = &answer;
    expect(DGRAFT_REPLICA_FOUND_NOTHING, 0, "no difference");
    if (any_sanitizer == NULL) {
        prepare(CRASH);
        (void)signal(SIGSEGV, survive_signal);
        expect(DGRAFT_REPLICA_NOT_CHECKED, BAD, "handler");
        (void)signal(SIGSEGV, SIG_DFL);
    }
}

static void names_the_condition(void)
{
    static const struct {
        enum bug bug;
        bool *same;
        const char *words;
    } cases[] = {{TIME_ZONE, &with.same_time_zone, "time zone"},
                 {LOCALE, &with.same_locale, "locale"},
                 {ROUNDING, &with.same_rounding, "rounding mode"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        prepare(cases[i].bug);
        expect(DGRAFT_REPLICA_FOUND_APPLY, BAD, cases[i].words);
        *cases[i].same = true;
        expect(DGRAFT_REPLICA_FOUND_NOTHING, 0, "no difference");
    }
    prepare(CALLER_WAITS);
    expect(DGRAFT_REPLICA_FOUND_APPLY, BAD, "`caller_waits`");
    prepare(LOAD_IN_ZONE);
    expect(DGRAFT_REPLICA_FOUND_SAVE_LOAD, ANY_INDEX, "time zone");
    prepare(LOCALE);
    CHECK(setlocale(LC_ALL, "C.UTF-8") != NULL, "no locale");
    expect(DGRAFT_REPLICA_FOUND_APPLY, BAD, "locale");
    (void)setlocale(LC_ALL, "C");
}

static void finds_unset_memory_or_says_that_it_cannot(void)
{
    prepare(NO_BUG);
    expect(DGRAFT_REPLICA_FOUND_NOTHING, 0, address_sanitizer != NULL ? "unset memory" : "");
    const bool warned = strstr(report.why, "unset memory") != NULL;
    CHECK(!warned || any_sanitizer != NULL, "%s", report.why);
    if (!warned || address_sanitizer != NULL) {
        prepare(UNSET_HEAP);
        expect(DGRAFT_REPLICA_FOUND_APPLY, BAD, "unset memory");
    }
}

static void padding_is_named_and_hides_nothing(void)
{
    prepare(NO_BUG);
    table.padded = true;
    expect(DGRAFT_REPLICA_FOUND_RESULTS, 1, "That byte is unset");
    CHECK(report.results_differ && !report.states_differ && strstr(report.why, "offset 8") != NULL, "%s", report.why);
    table.bug = HIDDEN_FIELD;
    expect(DGRAFT_REPLICA_FOUND_SAVE_LOAD, BAD, "leaves out a part");
    table.bug = RANDOM;
    program.digest = NULL;
    expect(DGRAFT_REPLICA_FOUND_APPLY, BAD + 16, "results first differ");
}

static void says_what_it_left_out(void)
{
    prepare(NO_BUG);
    program = (struct dgraft_replica_options){.state = &table, .apply = apply, .version = 2};
    expect(DGRAFT_REPLICA_FOUND_NOTHING, 0,
           "set `digest`. Loading was not checked: set `save` and `load`. Versions were not compared");
    prepare(NO_BUG);
    with.count = 0;
    expect(DGRAFT_REPLICA_FOUND_NOTHING, 0, "in 0 commands");
    CHECK(strstr(report.why, "seed") != NULL, "%s", report.why);
}

static void *freeze(void *state)
{
    static struct table view;
    return memcpy(&view, state, sizeof view);
}

static bool save_view(void *view, struct dgraft_replica_writer *writer)
{
    const unsigned version = ((struct table *)view)->hidden < BAD ? 1 : 2;
    CHECK(view != &table && dgraft_replica_save_version(writer) == version, "no view, or the wrong version");
    return save(view, writer);
}

static bool load_from(void *state, struct dgraft_replica_reader *reader)
{
    static uint8_t bytes[sizeof table];
    return load(state, bytes, dgraft_replica_take(reader, bytes, sizeof bytes));
}

static void commit(void *state, const void *bookmark)
{
    (void)state, (void)bookmark;
}

static void takes_views_and_readers_but_no_commit(void)
{
    prepare(NO_BUG);
    program = (struct dgraft_replica_options){
        .state = &table, .apply = apply, .freeze = freeze, .save = save_view, .load_from = load_from, .version = 2};
    commands[0].version = 1;
    commands[BAD - 1].version = 2;
    expect(DGRAFT_REPLICA_FOUND_NOTHING, 0, "6 saved states");
    table.bug = HIDDEN_FIELD;
    expect(DGRAFT_REPLICA_FOUND_SAVE_LOAD, BAD, "leaves out a part");
    program.commit = commit;
    expect(DGRAFT_REPLICA_NOT_CHECKED, 0, "`commit`");
    commands[0].version = commands[BAD - 1].version = 0;
}

static void compares_versions(void)
{
    static struct table old_table = {.cells = 16};
    struct dgraft_replica_options older = whole;
    older.state = &old_table;
    prepare(EARLY_USE);
    program.version = 2;
    with.older = &older;
    expect(DGRAFT_REPLICA_NOT_CHECKED, 0, "The older program was not run");
    with.count = 0;
    expect(DGRAFT_REPLICA_FOUND_NOTHING, 0, "in 0 commands");
    with.count = FEW;
    commands[0].version = 1;
    commands[BAD - 1].version = 2;
    expect(DGRAFT_REPLICA_FOUND_NOTHING, 0, "saved states. A clock");
    old_table.bug = SAVE_FAILS;
    expect(DGRAFT_REPLICA_NOT_CHECKED, 0, "No state of the older program");
    old_table.bug = DIGEST_FAILS;
    expect(DGRAFT_REPLICA_NOT_CHECKED, 0, "states were not compared");
    older = (struct dgraft_replica_options){.state = &old_table, .apply = apply};
    expect(DGRAFT_REPLICA_FOUND_NOTHING, 0, "it has no `digest`");
    older = whole;
    older.state = &old_table;
    old_table.bug = NO_BUG;
    commands[BAD - 1].version = 0;
    commands[BAD].version = 2;
    expect(DGRAFT_REPLICA_FOUND_VERSION, BAD, "in the older program");
    table.bug = OTHER_FORMAT;
    expect(DGRAFT_REPLICA_FOUND_VERSION, 0, "each program must load");
    commands[0].version = commands[BAD].version = 0;
}

/* A digest after each command would take seconds, in each process. */
static void names_the_command_despite_a_slow_digest(void)
{
    prepare(NO_BUG);
    table.cells = CELLS;
    with.count = COUNT;
    const uint64_t began_ms = clock_ms();
    expect(DGRAFT_REPLICA_FOUND_NOTHING, 0, "in 10000 commands");
    (void)fprintf(stderr, "10,000 commands on a state of 64 KiB took %ld ms\n", (long)(clock_ms() - began_ms));
    table.bug = RANDOM;
    expect(DGRAFT_REPLICA_FOUND_APPLY, BAD, "after command 157, between");
}

static void refuses_wrong_options(void)
{
    static const struct {
        struct dgraft_replica_command second;
        const char *words;
    } cases[] = {{{"", DGRAFT_REPLICA_COMMAND_BYTES_MAX + 1, 0, 0}, "command 2 is larger than 1 MiB"},
                 {{NULL, 4, 0, 0}, "no `bytes`"},
                 {{"", 0, 1, 0}, "log time never falls"},
                 {{"", 0, 0, 1}, "version never falls"},
                 {{"", 0, 0, 3}, "higher `version`"}};
    prepare(NO_BUG);
    program.version = 2;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct dgraft_replica_command two[] = {commands[0], cases[i].second};
        with = (struct dgraft_replica_check_options){.commands = two, .count = 2};
        expect(DGRAFT_REPLICA_NOT_CHECKED, 0, cases[i].words);
    }
    prepare(NO_BUG);
    program.load = NULL;
    expect(DGRAFT_REPLICA_NOT_CHECKED, 0, "set both or neither");
    with.commands = NULL;
    expect(DGRAFT_REPLICA_NOT_CHECKED, 0, "either `commands` or `path`");
}

static void reads_a_directory(void)
{
    static struct table live = {.cells = 16};
    char base[] = "replica_check-XXXXXX";
    char directory[64];
    struct dgraft_replica_result result;
    struct dgraft_replica_options options = whole;
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/member", base);
    prepare(NO_BUG);
    table.own_context = false;
    with = (struct dgraft_replica_check_options){.path = directory, .timeout_ms = 60000};
    expect(DGRAFT_REPLICA_NOT_CHECKED, 0, directory);
    options.directory = directory;
    options.state = &live;
    options.program = "table";
    struct dgraft_replica *replica = dgraft_replica_open(&options, result.why, sizeof result.why);
    CHECK(replica != NULL, "%s", result.why);
    for (size_t i = BAD - 10; i < BAD + 2; i++) {
        CHECK(dgraft_replica_submit(replica, &numbers[i], 4, &result, 60000) == DGRAFT_REPLICA_DONE, "%s", result.why);
        CHECK(i != BAD - 6 || dgraft_replica_save(replica, &result, 60000) == DGRAFT_REPLICA_DONE, "%s", result.why);
    }
    expect(DGRAFT_REPLICA_FOUND_NOTHING, 0, "no difference in 7 commands");
    CHECK(strstr(report.why, "seed") == NULL, "%s", report.why);
    dgraft_replica_close(replica);
    table.seed = 1;
    expect(DGRAFT_REPLICA_FOUND_SAVE_LOAD, ANY_INDEX, "seed");
    table.seed = 0;
    table.bug = RANDOM;
    expect(DGRAFT_REPLICA_FOUND_APPLY, ANY_INDEX, "after entry");
    program.program = "another";
    expect(DGRAFT_REPLICA_NOT_CHECKED, 0, "another");
    program = (struct dgraft_replica_options){.state = &table, .apply = apply};
    expect(DGRAFT_REPLICA_NOT_CHECKED, 0, "begins with a saved state");
    temp_directory_remove(base);
}

static void passes_a_directory_without_older_commands(void)
{
    static struct table live = {.cells = 16};
    char directory[] = "replica_check-XXXXXX";
    temp_directory_make(directory);
    prepare(NO_BUG);
    table.own_context = false;
    program.version = 2;

    struct dgraft_replica_result result;
    struct dgraft_replica_options options = program;
    options.directory = directory;
    options.state = &live;
    struct dgraft_replica *replica = dgraft_replica_open(&options, result.why, sizeof result.why);
    CHECK(replica != NULL && dgraft_replica_upgrade(replica, 2, &result, 60000) == DGRAFT_REPLICA_DONE, "%s",
          result.why);
    CHECK(dgraft_replica_submit(replica, numbers, 4, &result, 60000) == DGRAFT_REPLICA_DONE, "%s", result.why);
    dgraft_replica_close(replica);

    with = (struct dgraft_replica_check_options){.path = directory, .older = &whole, .timeout_ms = 60000};
    expect(DGRAFT_REPLICA_FOUND_NOTHING, 0, "The older program was not run");
    temp_directory_remove(directory);
}

static size_t apply_and_flush(void *state, const void *command, size_t size, void *result)
{
    (void)fflush(stdout);
    return apply(state, command, size, result);
}

static void leaves_buffered_output_alone(void)
{
    const int file = memfd_create("stdout", 0);
    CHECK(dup2(file, STDOUT_FILENO) == STDOUT_FILENO && printf("once") == 4, "no output");
    prepare(EXIT);
    program.apply = apply_and_flush;
    expect(DGRAFT_REPLICA_NOT_CHECKED, BAD, "ended the process");
    CHECK(fflush(stdout) == 0 && lseek(file, 0, SEEK_END) == 4, "the output was written twice");
}

static void count_exit_handler(void)
{
    (void)atomic_fetch_add(&shared->exit_handlers_run, 1);
}

static void *run_beside(void *argument)
{
    while (!atomic_load(&finished)) {
        (void)atomic_fetch_add(&turns, 1);
        nap_ms(10);
    }
    return argument;
}

int main(void)
{
    pthread_t thread;
    for (uint32_t i = 0; i < COUNT; i++) {
        numbers[i] = i + 1;
        commands[i] = (struct dgraft_replica_command){.bytes = &numbers[i], .size = sizeof numbers[i]};
    }
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(shared != MAP_FAILED && atexit(count_exit_handler) == 0, "no exit handler");
    CHECK(setenv("TZ", "UTC0", 1) == 0, "no time zone");
    blames_failures_without_other_threads();
    CHECK(pthread_create(&thread, NULL, run_beside, NULL) == 0, "no thread");
    refuses_wrong_options();
    says_what_it_left_out();
    (void)signal(SIGCHLD, SIG_IGN);
    finds_each_bug();
    does_not_blame_its_own_conditions();
    names_the_condition();
    finds_unset_memory_or_says_that_it_cannot();
    padding_is_named_and_hides_nothing();
    compares_versions();
    takes_views_and_readers_but_no_commit();
    names_the_command_despite_a_slow_digest();
    reads_a_directory();
    passes_a_directory_without_older_commands();
    leaves_buffered_output_alone();
    atomic_store(&finished, true);
    CHECK(pthread_join(thread, NULL) == 0 && atomic_load(&shared->exit_handlers_run) == 0,
          "a child ran the exit handler");
    return 0;
}
