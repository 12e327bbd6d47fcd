/* history_member ID START MEMBERS LISTEN [KEY_FILE]: one member for replica_history.py. Its threads submit, retry and
 * read, and write what they are told to the file history-START. START numbers the starts of all members.
 *
 *     submit COMMAND THREAD BEGAN                   written before the call
 *     applied PLACE COMMAND INDEX TERM TIME         the member's PLACE-th command
 *     done COMMAND ENDED PLACE RETRIES              also: not-done, unknown and given-up, with PLACE 0
 *     read COMMAND BEGAN ENDED PLACE                the last command that `look` saw; also: local-read
 *     loaded PLACE
 *     result-lost COMMAND ENDED                     DONE without a result
 *     kept-reply COMMAND                            a retry got a reply that `apply` had given before it
 *
 * The member itself checks the promises that need no other member, such as one callback for each call. It keeps the
 * leader's number and its count of DONE commands in the file status-START.
 *
 * SIGTERM closes it with calls under way. SIGUSR1 makes it wait for its calls, get one more command done, and close.
 * Its threads rest while a file rest-ID exists.
 *
 * With HISTORY_SQLITE the state is in a database (history_database.h), and large results are replies.
 * HISTORY_CARRIER names a carrier. */
#include "history_database.h"
#include "tests/support/harness.h"

#include <dgraft/replica.h>

#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

enum { BLOCKING_THREADS = 2, ASYNC_THREADS = 2, THREADS = BLOCKING_THREADS + ASYNC_THREADS, CALLS_PER_THREAD = 48 };
enum { LARGE_RESULT_WORDS = 512, STRIDE_WORDS = 61 };

struct call {
    atomic_bool taken;     /* by a command with its retries, or by a read */
    atomic_bool under_way; /* in the library */
    uint64_t command;      /* 0: a read */
    size_t size;
    uint64_t began_ns;
    unsigned retries;
    unsigned loads_before;
    bool patient; /* it is retried while it ends as UNKNOWN */
    bool local;
    bool filled; /* `apply` has written `large_result`, or `look` has written `seen` */
    struct position seen;
    uint64_t large_result[LARGE_RESULT_WORDS];
};

/* One for each thread, and one for all callbacks. */
struct caller {
    pthread_t thread;
    unsigned seed;
    atomic_bool stop;
    struct call calls[CALLS_PER_THREAD];
    uint64_t bytes[DGRAFT_REPLICA_COMMAND_BYTES_MAX / 8];
};

static struct dgraft_replica *replica;
static struct position state;
static struct caller callers[THREADS + 1];
static _Atomic uint64_t last_command;
static atomic_uint done_count;
static atomic_uint loads;
static atomic_bool closing;
static atomic_bool resting;
static int history;

static unsigned draw(struct caller *caller, unsigned bound)
{
    return (unsigned)rand_r(&caller->seed) % bound;
}

static void pause_between_calls(struct caller *caller, unsigned bound_ms)
{
    do {
        nap_ms(draw(caller, bound_ms));
    } while (atomic_load(&resting) && !atomic_load(&caller->stop));
}

static unsigned draw_timeout_ms(struct caller *caller)
{
    static const unsigned timeouts[] = {1, 3, 10, 50, 300, 1500, 1500, 1500};
    return timeouts[draw(caller, sizeof timeouts / sizeof *timeouts)];
}

/* ---- The state machine ---- */

/* Hands a waiting caller its large result, and records the command. */
static void record_applied(void)
{
    struct dgraft_replica_context context;
    CHECK(dgraft_replica_get_context(&context) && context.index > 0, "`apply` has no context");
#ifdef HISTORY_SQLITE
    for (uint64_t word = state.place; word < state.place + LARGE_RESULT_WORDS; word++) {
        dgraft_replica_reply(&word, sizeof word);
    }
#else
    if (context.caller_waits) {
        struct call *call = context.argument;
        CHECK(call != NULL && atomic_load(&call->under_way) && call->command == state.command && !call->filled,
              "no such call waits for command %" PRIu64, state.command);
        for (unsigned i = 0; i < LARGE_RESULT_WORDS; i++) {
            call->large_result[i] = state.place + i;
        }
        call->filled = true;
    }
#endif
    (void)dprintf(history, "applied %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", state.place,
                  state.command, context.index, context.term, context.time_ns);
}

static size_t apply(void *unused, const void *command, size_t size, void *result)
{
    (void)unused;
    CHECK(size >= 8, "a command of %zu bytes", size);
    memcpy(&state.command, command, 8);
    for (size_t i = 1; i < size / 8; i += STRIDE_WORDS) {
        const uint64_t expected = state.command * size + i;
        CHECK(memcmp((const char *)command + 8 * i, &expected, 8) == 0, "command %" PRIu64 " is damaged",
              state.command);
    }
#ifdef HISTORY_SQLITE
    state.place = database_add(state.command);
#else
    state.place++;
#endif
    if (state.place != 0) {
        record_applied();
    }
    memcpy(result, &state, sizeof state);
    return sizeof state;
}

static bool save(void *unused, struct dgraft_replica_writer *writer)
{
    (void)unused;
    dgraft_replica_write(writer, &state, sizeof state);
    return true;
}

static void record_loaded(uint64_t place)
{
    atomic_fetch_add(&loads, 1);
    (void)dprintf(history, "loaded %" PRIu64 "\n", place);
}

static bool load(void *unused, const void *bytes, size_t size)
{
    (void)unused;
    CHECK(size == sizeof state, "a saved state of %zu bytes", size);
    memcpy(&state, bytes, size);
    record_loaded(state.place);
    return true;
}

/* A `look` does not count if another thread reports meanwhile that the state is lost. */
static bool has_counted(const struct call *call)
{
#ifdef HISTORY_SQLITE
    (void)call;
    return false;
#else
    return call->filled;
#endif
}

static void look(void *unused, void *argument)
{
    struct call *call = argument;
    (void)unused;
    CHECK(atomic_load(&call->under_way) && call->command == 0 && !has_counted(call), "no read waits for `look`");
#ifdef HISTORY_SQLITE
    call->filled = database_look(&call->seen);
#else
    call->seen = state;
    call->filled = true;
#endif
}

static void print_log(void *unused, const char *line)
{
    (void)unused;
    (void)fprintf(stderr, "%s\n", line);
}

/* ---- What blocking and async calls share ---- */

static void prepare_command(struct caller *caller, struct call *call)
{
    const unsigned kind = draw(caller, 1000);
    const unsigned most = kind < 3 ? DGRAFT_REPLICA_COMMAND_BYTES_MAX : kind < 50 ? 5000 : 100;
    call->size = kind == 0 ? most : 8 + draw(caller, most - 8);
    call->command = atomic_fetch_add(&last_command, 1) + 1;
    call->patient = draw(caller, 10) != 0;
    call->retries = 0;
    call->loads_before = atomic_load(&loads);
    call->local = false;
    (void)dprintf(history, "submit %" PRIu64 " %d %" PRIu64 "\n", call->command, (int)(caller - callers), clock_ns());
}

static void prepare_call(struct caller *caller, struct call *call)
{
    if (draw(caller, 4) != 0) {
        prepare_command(caller, call);
        return;
    }
    call->command = 0;
    call->local = ASYNC_THREADS > 0 && draw(caller, 8) == 0;
    call->began_ns = clock_ns();
}

/* Writes the command's bytes to the caller's buffer, over those of its last command. */
static void begin_try(struct caller *caller, struct call *call)
{
    caller->bytes[0] = call->command;
    for (size_t i = 1; call->command != 0 && i < call->size / 8; i += STRIDE_WORDS) {
        caller->bytes[i] = call->command * call->size + i;
    }
    call->filled = false;
    atomic_store(&call->under_way, true);
}

static void check_large_result(const struct call *call, const struct dgraft_replica_result *result, uint64_t place)
{
#ifdef HISTORY_SQLITE
    const uint64_t *words = result->reply;
    CHECK(!result->reply_lost || atomic_load(&loads) != call->loads_before,
          "command %" PRIu64 " lost its reply, although no snapshot was involved", call->command);
    CHECK(result->reply_size == (result->reply_lost ? 0 : sizeof call->large_result), "a reply of %zu bytes",
          result->reply_size);
    for (unsigned i = 0; i < result->reply_size / 8; i++) {
        CHECK(words[i] == place + i, "the reply of command %" PRIu64, call->command);
    }
    if (!result->reply_lost && !result->delivered) {
        (void)dprintf(history, "kept-reply %" PRIu64 "\n", call->command);
    }
#else
    CHECK(result->delivered == call->filled, "`delivered` is wrong for command %" PRIu64, call->command);
    CHECK(call->filled || call->retries > 0 || atomic_load(&loads) != call->loads_before,
          "command %" PRIu64 " got no large result, although neither a retry nor a snapshot was involved",
          call->command);
    for (unsigned i = 0; call->filled && i < LARGE_RESULT_WORDS; i++) {
        CHECK(call->large_result[i] == place + i, "the large result of command %" PRIu64, call->command);
    }
#endif
}

static bool is_result_lost(const struct dgraft_replica_result *result)
{
#ifdef HISTORY_SQLITE
    return result->result_lost;
#else
    (void)result;
    return false;
#endif
}

static void free_reply(const struct call *call, struct dgraft_replica_result *result)
{
#ifdef HISTORY_SQLITE
    free(call->command != 0 ? result->reply : NULL);
#else
    (void)call, (void)result;
#endif
}

/* Records the end of a try. Returns whether the command is to be retried. */
static bool end_try(struct call *call, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    static const char *const words[] = {"done", "not-done", "unknown", "given-up"};
    struct position position = {0};
    CHECK(atomic_exchange(&call->under_way, false), "a call has ended twice");
    CHECK(end == DGRAFT_REPLICA_DONE || (!has_counted(call) && result->why[0] != 0),
          "call %" PRIu64 " ended as %s after its `apply` or `look`, or without a reason", call->command, words[end]);
    if (call->command == 0) {
        CHECK(end == DGRAFT_REPLICA_NOT_DONE || call->filled, "a read ended as %s without `look`", words[end]);
        if (end == DGRAFT_REPLICA_DONE) {
            (void)dprintf(history, "%s %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 "\n",
                          call->local ? "local-read" : "read", call->seen.command, call->began_ns, clock_ns(),
                          call->seen.place);
        }
        return false;
    }
    if (end == DGRAFT_REPLICA_DONE && is_result_lost(result)) {
        CHECK(atomic_load(&loads) != call->loads_before, "a result is lost, although no snapshot was involved");
        (void)dprintf(history, "result-lost %" PRIu64 " %" PRIu64 "\n", call->command, clock_ns());
        return false;
    }
    if (end == DGRAFT_REPLICA_DONE) {
        memcpy(&position, result->bytes, sizeof position);
        CHECK(result->size == sizeof position && position.command == call->command,
              "command %" PRIu64 " got the result of %" PRIu64, call->command, position.command);
        check_large_result(call, result, position.place);
#ifdef HISTORY_SQLITE
        database_check_committed(position.place);
#endif
        atomic_fetch_add(&done_count, 1);
    }
    (void)dprintf(history, "%s %" PRIu64 " %" PRIu64 " %" PRIu64 " %u\n", words[end], call->command, clock_ns(),
                  position.place, call->retries++);
    return end == DGRAFT_REPLICA_UNKNOWN && call->patient;
}

/* ---- Blocking calls ---- */

/* `result` has the result of the last try, if this is a retry. */
static enum dgraft_replica_end try_blocking(struct caller *caller, struct call *call,
                                            struct dgraft_replica_result *result, unsigned timeout_ms)
{
    begin_try(caller, call);
    const struct dgraft_replica_call options = {.argument = call,
                                                .timeout_ms = timeout_ms,
                                                .retry = call->command != 0 && call->retries > 0 ? result : NULL,
                                                .local = call->local};
    return call->command == 0 ? dgraft_replica_read_with(replica, look, &options, result)
                              : dgraft_replica_submit_with(replica, caller->bytes, call->size, &options, result);
}

static void *run_blocking(void *argument)
{
    struct caller *caller = argument;
    struct call *call = &caller->calls[0];
    struct dgraft_replica_result result;
    bool again = false;
    while (!atomic_load(&caller->stop)) {
        if (!again) {
            pause_between_calls(caller, 12);
            prepare_call(caller, call);
        }
        again = end_try(call, try_blocking(caller, call, &result, draw_timeout_ms(caller)), &result);
        free_reply(call, &result);
    }
    return NULL;
}

/* ---- Async calls ---- */

static void on_done(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result);

static void try_async(struct caller *caller, struct call *call, const struct dgraft_replica_result *retry)
{
    const struct dgraft_replica_call options = {
        .done = on_done, .argument = call, .timeout_ms = draw_timeout_ms(caller), .retry = retry, .local = call->local};
    begin_try(caller, call);
    const enum dgraft_replica_start start =
        call->command == 0 ? dgraft_replica_read_async(replica, look, &options)
                           : dgraft_replica_submit_async(replica, caller->bytes, call->size, &options);
    if (start == DGRAFT_REPLICA_STARTED) {
        return;
    }
    CHECK(start == DGRAFT_REPLICA_CLOSED && atomic_load(&closing), "%s", dgraft_replica_start_text(start));
    if (call->command != 0 && retry == NULL) {
        (void)dprintf(history, "not-done %" PRIu64 " %" PRIu64 " 0 0\n", call->command, clock_ns());
    }
    atomic_store(&call->under_way, false);
    atomic_store(&call->taken, false);
}

static void on_done(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    struct caller *caller = &callers[THREADS];
    struct call *call = argument;
    if (end_try(call, end, result)) {
        try_async(caller, call, result);
    } else if (draw(caller, 4) == 0) {
        prepare_call(caller, call);
        try_async(caller, call, NULL);
    } else {
        atomic_store(&call->taken, false);
    }
}

static void *run_async(void *argument)
{
    struct caller *caller = argument;
    while (!atomic_load(&caller->stop)) {
        pause_between_calls(caller, 60);
        unsigned burst = 1 + draw(caller, draw(caller, 8) == 0 ? CALLS_PER_THREAD : 8);
        for (struct call *call = caller->calls; call < caller->calls + CALLS_PER_THREAD && burst > 0; call++) {
            if (!atomic_exchange(&call->taken, true)) {
                prepare_call(caller, call);
                try_async(caller, call, NULL);
                burst--;
            }
        }
    }
    return NULL;
}

/* ---- The process ---- */

static unsigned async_calls_under_way(void)
{
    unsigned count = 0;
    for (unsigned i = 0; i < THREADS * CALLS_PER_THREAD; i++) {
        count += atomic_load(&callers[i / CALLS_PER_THREAD].calls[i % CALLS_PER_THREAD].taken);
    }
    return count;
}

/* Waits until all calls have ended by themselves, and gets one more command done. */
static void finish_work(void)
{
    struct dgraft_replica_result result;
    struct call *call = &callers[0].calls[0];
    AWAIT(async_calls_under_way() == 0);
    prepare_command(&callers[0], call);
    const enum dgraft_replica_end end = try_blocking(&callers[0], call, &result, PATIENCE_MS);
    CHECK(end == DGRAFT_REPLICA_DONE, "the last command: %s", result.why);
    (void)end_try(call, end, &result);
    free_reply(call, &result);
}

static int create_file(const char *kind, const char *start, int flags)
{
    char name[64];
    (void)snprintf(name, sizeof name, "%s-%s", kind, start);
    const int file = open(name, O_WRONLY | O_CREAT | O_CLOEXEC | flags, 0600);
    CHECK(file >= 0, "cannot create %s", name);
    return file;
}

/* Returns the signal that ends the work. */
static int report_status_until_signal(int file, const sigset_t *signals)
{
    int received = -1;
    while (received < 0) {
        char line[32];
        struct dgraft_replica_status status;
        dgraft_replica_get_status(replica, &status);
#ifdef HISTORY_SQLITE
        database_watch(replica, &status);
#endif
        (void)snprintf(line, sizeof line, "rest-%u", status.id);
        atomic_store(&resting, access(line, F_OK) == 0);
        const int size = snprintf(line, sizeof line, "%2u %10u\n", status.leader, atomic_load(&done_count));
        CHECK(pwrite(file, line, (size_t)size, 0) == size, "cannot write the status");
        received = sigtimedwait(signals, NULL, &(struct timespec){.tv_nsec = 20000000});
    }
    return received;
}

int main(int argc, char **argv)
{
    char directory[32];
    char why[DGRAFT_REPLICA_WHY_BYTES];
    sigset_t signals;
    CHECK(argc == 5 || argc == 6, "usage: history_member ID START MEMBERS LISTEN [KEY_FILE]");
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGTERM);
    (void)sigaddset(&signals, SIGUSR1);
    (void)pthread_sigmask(SIG_BLOCK, &signals, NULL);
    history = create_file("history", argv[2], O_APPEND);
    atomic_store(&last_command, strtoull(argv[2], NULL, 10) * 1000000000u);
    (void)snprintf(directory, sizeof directory, "n%s", argv[1]);
    struct dgraft_replica_options options = {.directory = directory,
                                             .members = argv[3],
                                             .id = (unsigned)strtoul(argv[1], NULL, 10),
                                             .apply = apply,
                                             .save = save,
                                             .load = load,
                                             .log = print_log,
                                             .key_file = argv[5],
                                             .listen = argv[4]};
#ifdef HISTORY_CARRIER
    options.carrier = &HISTORY_CARRIER;
#endif
#ifdef HISTORY_SQLITE
    database_open(&options, history, record_loaded);
#endif
    replica = dgraft_replica_open(&options, why, sizeof why);
    CHECK(replica != NULL, "%s", why);
    for (unsigned i = 0; i <= THREADS; i++) {
        callers[i].seed = (unsigned)clock_ns() + i;
    }
    for (unsigned i = 0; i < THREADS; i++) {
        CHECK(pthread_create(&callers[i].thread, NULL, i < BLOCKING_THREADS ? run_blocking : run_async, &callers[i]) ==
                  0,
              "no thread");
    }
    const int received = report_status_until_signal(create_file("status", argv[2], 0), &signals);
    for (unsigned i = 0; i < THREADS; i++) { /* the async threads stop last, so that their calls are still under way */
        atomic_store(&callers[i].stop, true);
        (void)pthread_join(callers[i].thread, NULL);
    }
    if (received == SIGUSR1) {
        finish_work();
    }
    atomic_store(&closing, true);
    dgraft_replica_close(replica);
    CHECK(async_calls_under_way() == 0, "%u calls got no callback before the close", async_calls_under_way());
    return 0;
}
