/* The option `own_loop`, with real threads: where the callbacks run, and what a loop that does not dispatch is told. */
#include "tests/support/harness_members.h"
#include "tests/support/temp_directory.h"

#include <dgraft/replica.h>

#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/stat.h>
#include <sys/wait.h>

enum { FILLING_BYTES = 5 << 20, CALLS = 300 };

struct program {
    struct dgraft_replica *replica;
    struct dgraft_replica_options options;
    char directory[128];
    uint64_t count;
    bool is_in_transaction;
    unsigned loads;
    unsigned dones;
    unsigned late_lines; /* that name the missing dispatch */
    void (*within_done)(void);
    bool awaits_file; /* `save` goes on only when its first bytes are in the snapshot's file */
};

static char base[] = "replica_own_loop-XXXXXX";
static uint8_t filling[FILLING_BYTES];
static struct program first;
static struct program second;

/* Set while this thread is in a call that may run callbacks. */
static _Thread_local bool may_be_called;

#define ALLOWING_CALLBACKS(statement)                                                                                  \
    do {                                                                                                               \
        may_be_called = true;                                                                                          \
        statement;                                                                                                     \
        may_be_called = false;                                                                                         \
    } while (0)

static struct program *enter(void *state, const char *callback)
{
    CHECK(may_be_called, "`%s` runs on another thread, or outside a call", callback);
    return state;
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    struct program *program = enter(state, "apply");
    (void)command, (void)size, (void)result;
    program->is_in_transaction = program->options.commit != NULL;
    program->count++;
    dgraft_replica_reply("reply", 5);
    return 0;
}

static bool has_stored_bytes(const struct program *program)
{
    char path[160];
    struct stat file;
    (void)snprintf(path, sizeof path, "%s/snapshot.new", program->directory);
    return stat(path, &file) == 0 && file.st_size > FILLING_BYTES / 2;
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    struct program *program = enter(state, "save");
    for (size_t at = 0; at < FILLING_BYTES; at += 4096) {
        dgraft_replica_write(writer, filling + at, 4096);
    }
    AWAIT(!program->awaits_file || has_stored_bytes(program));
    dgraft_replica_write(writer, &program->count, sizeof program->count);
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    struct program *program = enter(state, "load");
    CHECK(size == FILLING_BYTES + sizeof program->count && memcmp(bytes, filling, FILLING_BYTES) == 0, "other bytes");
    memcpy(&program->count, (const uint8_t *)bytes + FILLING_BYTES, sizeof program->count);
    program->is_in_transaction = program->options.commit != NULL;
    program->loads++;
    return true;
}

static void commit(void *state, const void *bookmark)
{
    (void)bookmark;
    enter(state, "commit")->is_in_transaction = false;
}

static bool clear(void *state)
{
    enter(state, "clear")->count = 0;
    return true;
}

static bool is_empty(void *state)
{
    return enter(state, "is_empty")->count == 0;
}

static uint64_t digest(void *state, unsigned version)
{
    (void)version;
    return enter(state, "digest")->count + 1;
}

static void log_line(void *state, const char *line)
{
    enter(state, "log")->late_lines += strstr(line, "dgraft_replica_dispatch") != NULL;
}

static void leader_changed(void *state, struct dgraft_replica *replica, unsigned leader)
{
    (void)enter(state, "leader_changed"), (void)replica, (void)leader;
}

static void look(void *state, void *count)
{
    *(uint64_t *)count = enter(state, "look")->count;
}

static void done(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    struct program *program = enter(argument, "done");
    CHECK(end != DGRAFT_REPLICA_DONE || result->reply_size == 5, "the reply is missing");
    program->dones++;
    if (program->within_done != NULL) {
        program->within_done();
    }
}

static void prepare(struct program *program, const char *name)
{
    *program = (struct program){.options = {.directory = program->directory,
                                            .state = program,
                                            .apply = apply,
                                            .save = save,
                                            .load = load,
                                            .digest = digest,
                                            .log = log_line,
                                            .leader_changed = leader_changed,
                                            .election_timeout_ms = 10,
                                            .own_loop = true}};
    (void)snprintf(program->directory, sizeof program->directory, "%s/%s", base, name);
}

static void *open_program(void *argument)
{
    struct program *program = argument;
    char why[DGRAFT_REPLICA_WHY_BYTES];
    program->count = 0;
    ALLOWING_CALLBACKS(program->replica = dgraft_replica_open(&program->options, why, sizeof why));
    CHECK(program->replica != NULL, "%s", why);
    return NULL;
}

static void close_program(struct program *program)
{
    ALLOWING_CALLBACKS(dgraft_replica_close(program->replica));
    CHECK(dgraft_replica_descriptor(program->replica) == -1, "a closed replica has a descriptor");
}

static void start_command(struct program *program)
{
    const struct dgraft_replica_call call = {.done = done, .argument = program, .timeout_ms = PATIENCE_MS};
    CHECK(dgraft_replica_submit_async(program->replica, "", 0, &call) == DGRAFT_REPLICA_STARTED, "submit");
}

static void must_submit(struct program *program)
{
    enum dgraft_replica_end end;
    ALLOWING_CALLBACKS(end = dgraft_replica_submit(program->replica, "", 0, NULL, PATIENCE_MS));
    CHECK(end == DGRAFT_REPLICA_DONE, "submit");
}

static void must_save(struct program *program)
{
    enum dgraft_replica_end end;
    ALLOWING_CALLBACKS(end = dgraft_replica_save(program->replica, NULL, PATIENCE_MS));
    CHECK(end == DGRAFT_REPLICA_DONE, "save");
}

static bool is_readable(const struct program *program, int timeout_ms)
{
    return poll(&(struct pollfd){.fd = dgraft_replica_descriptor(program->replica), .events = POLLIN}, 1, timeout_ms) >
           0;
}

/* One pass of the loop. */
static void dispatch(struct program *program)
{
    CHECK(is_readable(program, PATIENCE_MS), "no work is offered");
    ALLOWING_CALLBACKS(dgraft_replica_dispatch(program->replica));
    CHECK(!program->is_in_transaction, "the loop meets an open transaction");
}

static int watch_edges(const struct program *program)
{
    const int poller = epoll_create1(EPOLL_CLOEXEC);
    CHECK(epoll_ctl(poller, EPOLL_CTL_ADD, dgraft_replica_descriptor(program->replica),
                    &(struct epoll_event){.events = EPOLLIN | EPOLLET}) == 0,
          "epoll_ctl");
    return poller;
}

static void await_edge(int poller)
{
    CHECK(epoll_wait(poller, &(struct epoll_event){.events = 0}, 1, PATIENCE_MS) == 1, "no event");
}

static void a_whole_life_runs_on_one_thread(void)
{
    uint64_t seen = 0;
    prepare(&first, "life");
    (void)open_program(&first);
    const int poller = watch_edges(&first);
    for (unsigned i = 0; i < CALLS; i++) {
        start_command(&first);
    }
    while (first.dones < CALLS) {
        await_edge(poller);
        ALLOWING_CALLBACKS(dgraft_replica_dispatch(first.replica));
    }
    (void)close(poller);

    must_submit(&first);
    first.awaits_file = true;
    must_save(&first);
    first.awaits_file = false;
    for (unsigned i = 0; i < CALLS; i++) {
        start_command(&first);
    }
    close_program(&first);
    CHECK(first.dones == 2 * CALLS, "%u calls have ended", first.dones);

    /* The thread that opens may end. */
    pthread_t opener;
    CHECK(pthread_create(&opener, NULL, open_program, &first) == 0 && pthread_join(opener, NULL) == 0, "a thread");
    dispatch(&first);
    ALLOWING_CALLBACKS((void)dgraft_replica_read(first.replica, look, &seen, NULL, PATIENCE_MS));
    CHECK(first.loads == 1 && seen > CALLS, "%u loads", first.loads);
    close_program(&first);
}

static void a_blocking_call_dispatches_while_it_waits_for_a_place(void)
{
    prepare(&first, "crowd");
    (void)open_program(&first);
    for (unsigned i = 0; i < DGRAFT_REPLICA_CALLS_MAX; i++) {
        start_command(&first);
    }
    must_submit(&first);
    CHECK(first.count == DGRAFT_REPLICA_CALLS_MAX + 1, "the commands of one thread are out of order");
    close_program(&first);
}

static void *submit_in_vain(void *argument)
{
    struct dgraft_replica_result result;
    const struct program *program = argument;
    CHECK(dgraft_replica_submit(program->replica, "", 0, &result, 10) != DGRAFT_REPLICA_DONE, "nobody dispatches");
    CHECK(strstr(result.why, "dgraft_replica_dispatch") != NULL, "%s", result.why);
    return NULL;
}

static void note_late_read(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    enter(argument, "done")->dones++;
    CHECK(end == DGRAFT_REPLICA_NOT_DONE && strstr(result->why, "dgraft_replica_dispatch") != NULL, "%s", result->why);
}

static bool names_the_loop(const struct program *program, struct dgraft_replica_status *status)
{
    dgraft_replica_get_status(program->replica, status);
    return !status->healthy && strstr(status->why, "dgraft_replica_dispatch") != NULL;
}

static void a_loop_that_does_not_dispatch_is_named(void)
{
    static struct dgraft_replica_status status;
    pthread_t other;
    prepare(&first, "late");
    (void)open_program(&first);
    must_submit(&first);
    start_command(&first);
    const struct dgraft_replica_call read = {.done = note_late_read, .argument = &first, .timeout_ms = 10};
    CHECK(dgraft_replica_read_async(first.replica, NULL, &read) == DGRAFT_REPLICA_STARTED, "read");

    AWAIT(names_the_loop(&first, &status));
    CHECK(strchr(status.why, '`') == NULL, "a callback is blamed: %s", status.why);
    CHECK(pthread_create(&other, NULL, submit_in_vain, &first) == 0 && pthread_join(other, NULL) == 0, "a thread");
    CHECK(first.count == 1 && first.dones == 0, "the state has changed outside a call");

    int exit_status;
    const pid_t child = fork();
    if (child == 0) {
        _exit(dgraft_replica_descriptor(first.replica) == -1 ? 0 : 1);
    }
    CHECK(waitpid(child, &exit_status, 0) == child && exit_status == 0, "a child would wait for its parent's work");

    while (first.late_lines == 0 || first.dones < 2) {
        dispatch(&first);
    }
    close_program(&first);
}

static void a_rebuild_leaves_no_transaction_open(void)
{
    prepare(&first, "rebuild");
    first.options.commit = commit;
    first.options.clear = clear;
    first.options.is_empty = is_empty;
    (void)open_program(&first);
    must_submit(&first);
    must_save(&first);
    must_submit(&first);

    first.count = 77;
    dgraft_replica_state_lost(first.replica, "the test says so");
    while (first.loads == 0 || first.count != 2) {
        dispatch(&first);
    }
    close_program(&first);
}

static int second_poller;

static void use_the_second_replica(void)
{
    struct dgraft_replica_result result;
    const uint64_t before = second.count;
    CHECK(dgraft_replica_submit(second.replica, "", 0, &result, PATIENCE_MS) == DGRAFT_REPLICA_NOT_DONE, "it waits");
    CHECK(strstr(result.why, "wait for itself") != NULL, "%s", result.why);
    dgraft_replica_close(second.replica);

    /* A nested loop takes the event, and must not lose it. */
    start_command(&second);
    await_edge(second_poller);
    dgraft_replica_dispatch(second.replica);
    dgraft_replica_dispatch(first.replica);
    CHECK(second.count == before && second.dones == 0, "a callback has run within another");
}

static void callbacks_of_two_replicas_never_nest(void)
{
    prepare(&first, "one");
    prepare(&second, "other");
    (void)open_program(&first);
    (void)open_program(&second);
    must_submit(&second);
    ALLOWING_CALLBACKS(dgraft_replica_dispatch(second.replica));
    second_poller = watch_edges(&second);

    first.within_done = use_the_second_replica;
    start_command(&first);
    while (first.dones == 0) {
        dispatch(&first);
    }
    while (second.dones == 0) {
        await_edge(second_poller);
        ALLOWING_CALLBACKS(dgraft_replica_dispatch(second.replica));
    }

    (void)close(second_poller);
    close_program(&first);
    close_program(&second);
}

static void in_a_process_that_is_killed(void (*run)(void))
{
    int status;
    const pid_t child = fork();
    if (child == 0) {
        (void)open_program(&first);
        run();
        (void)raise(SIGKILL);
    }
    CHECK(waitpid(child, &status, 0) == child && WIFSIGNALED(status), "the child has ended by itself");
}

static void submit_many(void)
{
    for (unsigned i = 0; i < CALLS; i++) {
        start_command(&first);
    }
    must_submit(&first);
}

static void await_work(void)
{
    CHECK(is_readable(&first, PATIENCE_MS), "no work is offered");
}

static void log_without_blame(void *state, const char *line)
{
    (void)state;
    CHECK(strstr(line, "while it was applying") == NULL, "%s", line);
}

static void a_replay_after_a_crash_has_whole_batches_and_blames_no_command(void)
{
    unsigned passes = 0;
    prepare(&first, "crash");
    first.options.log = log_without_blame;
    first.options.leader_changed = NULL;
    in_a_process_that_is_killed(submit_many);
    in_a_process_that_is_killed(await_work);

    (void)open_program(&first);
    for (; first.count <= CALLS; passes++) {
        dispatch(&first);
    }
    CHECK(passes < CALLS / 2, "%u passes", passes);
    close_program(&first);
}

static size_t apply_anywhere(void *count, const void *command, size_t size, void *result)
{
    (void)command, (void)size;
    ++*(uint64_t *)count;
    memcpy(result, count, sizeof(uint64_t));
    return sizeof(uint64_t);
}

static void the_check_ignores_the_option(void)
{
    static uint64_t count;
    static struct dgraft_replica_check_report report;
    const struct dgraft_replica_options options = {.state = &count, .apply = apply_anywhere, .own_loop = true};
    const struct dgraft_replica_command commands[2] = {{.bytes = "a", .size = 1}, {.bytes = "b", .size = 1}};
    const struct dgraft_replica_check_options check = {.commands = commands, .count = 2, .timeout_ms = PATIENCE_MS};
    CHECK(dgraft_replica_check(&options, &check, &report) == DGRAFT_REPLICA_FOUND_NOTHING, "%s", report.why);
}

static void without_the_option_there_is_no_descriptor(void)
{
    static uint64_t count;
    prepare(&first, "plain");
    first.options =
        (struct dgraft_replica_options){.directory = first.directory, .state = &count, .apply = apply_anywhere};
    (void)open_program(&first);
    CHECK(dgraft_replica_descriptor(first.replica) == -1, "it has one");
    dgraft_replica_dispatch(first.replica);
    must_submit(&first);
    close_program(&first);
}

/* The command is the log time at which it was asked for. */
static uint64_t ask_for_three_commands(void *state, struct dgraft_replica_due *due)
{
    const struct program *program = enter(state, "next_due");
    static bool has_slept;
    if (!has_slept) {
        has_slept = true;
        (void)poll(NULL, 0, 1100);
    }
    due->size = sizeof due->heard_ns[1];
    memcpy(due->command, &due->heard_ns[1], due->size);
    return program->count < 3 ? due->serving_since_ns + 1 : DGRAFT_REPLICA_NEVER;
}

static size_t apply_if_fresh(void *state, const void *command, size_t size, void *result)
{
    struct dgraft_replica_context context;
    uint64_t asked_at_ns;
    memcpy(&asked_at_ns, command, sizeof asked_at_ns);
    CHECK(dgraft_replica_get_context(&context) && context.time_ns <= asked_at_ns + 1000000000,
          "a command from before a stall has a time from after it");
    return apply(state, command, size, result);
}

static void a_due_command_does_not_outlast_a_busy_loop(void)
{
    prepare(&first, "due");
    first.options.next_due = ask_for_three_commands;
    first.options.apply = apply_if_fresh;
    open_program(&first);
    while (first.count < 3) {
        dispatch(&first);
    }
    close_program(&first);
}

static uint64_t ask_slowly_for_one_command(void *state, struct dgraft_replica_due *due)
{
    (void)due;
    if (enter(state, "next_due")->count > 0) {
        return DGRAFT_REPLICA_NEVER;
    }
    (void)poll(NULL, 0, 1100);
    return 0;
}

static void a_command_without_grace_is_applied_although_every_turn_stalls(void)
{
    prepare(&first, "stalls");
    first.options.next_due = ask_slowly_for_one_command;
    open_program(&first);
    for (unsigned turns = 0; first.count == 0; turns++) {
        CHECK(turns < 20, "the command is never applied");
        dispatch(&first);
    }
    close_program(&first);
}

int main(void)
{
    temp_directory_make(base);
    for (size_t i = 0; i < sizeof filling; i++) {
        filling[i] = (uint8_t)(i % 251);
    }

    the_check_ignores_the_option();
    a_replay_after_a_crash_has_whole_batches_and_blames_no_command();
    a_whole_life_runs_on_one_thread();
    a_blocking_call_dispatches_while_it_waits_for_a_place();
    a_loop_that_does_not_dispatch_is_named();
    a_rebuild_leaves_no_transaction_open();
    callbacks_of_two_replicas_never_nest();
    a_due_command_does_not_outlast_a_busy_loop();
    a_command_without_grace_is_applied_although_every_turn_stalls();
    without_the_option_there_is_no_descriptor();
    temp_directory_remove(base);
    return 0;
}
