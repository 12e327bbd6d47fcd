/* A caller of caller_service.c.
 *
 *     caller_client servers=LIST [key=FILE program=NAME timeout=MS]
 *
 * It answers each line of its input with one line. A message is TEXT, filled up to SIZE bytes (messages.h).
 *
 *     submit SIZE TEXT, query SIZE TEXT, retry SESSION SEQUENCE TOKEN SIZE TEXT
 *                                END TOTAL REPLY_SIZE LOST SESSION SEQUENCE TOKEN WHY; LOST: 1 result, 2 reply
 *     begin LINE, then end       the same, with the call on another thread
 *     many THREADS LINE          makes that call on several threads
 *     gather                     how many of these are DONE and have lost nothing, when they have ended
 *     fork LINE                  the same in a child, which then closes the caller
 *     timed MS KIND TEXT         END CAUSE of a call of that dgraft_caller_kind, with a timeout of its own
 *     load WORKER THREADS COUNT  starts threads, each of which adds COUNT times; 0: until `join`
 *     flood WORKER COUNT         keeps so many asynchronous commands in flight, each for one worker, until `join`
 *     done                       how many of these commands are done
 *     join                       that number, and the longest wait in microseconds, when the threads have ended
 *     crowd COUNT                opens other callers, submits a command with each, and never closes them
 *     stop, close */
#include "messages.h"

#include <dgraft/caller.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/wait.h>

enum { LINE_BYTES = 700, CROWD_THREADS = 16, CROWD_MAX = 1000, MANY_MAX = 200 };

static struct dgraft_caller_options options;
static struct dgraft_caller *caller;

static struct dgraft_caller *open_caller(void)
{
    char why[DGRAFT_REPLICA_WHY_BYTES];
    struct dgraft_caller *opened = dgraft_caller_open(&options, why, sizeof why);
    CHECK(opened != NULL, "%s", why);
    return opened;
}

/* Makes the call that a line names, and replaces the line by the outcome. */
static void *make_call(void *line)
{
    struct dgraft_replica_result result = {.size = 0};
    struct tally tally = {0};
    const char *text = (const char *)line + strcspn(line, " ") + 1;
    enum dgraft_replica_end end;
    if (begins_with(line, "retry")) {
        result.session = take_number(&text);
        result.sequence = take_number(&text);
        result.token = take_number(&text);
    }
    const size_t wanted = take_number(&text);
    const size_t size = wanted > strlen(text) ? wanted : strlen(text) + 1;
    uint8_t *message = make_pattern(size);
    memcpy(message, text, strlen(text) + 1);
    if (begins_with(line, "retry")) {
        end = dgraft_caller_retry(caller, message, size, &result);
    } else if (begins_with(line, "query")) {
        end = dgraft_caller_query(caller, message, size, &result);
    } else {
        end = dgraft_caller_submit(caller, message, size, &result);
    }
    memcpy(&tally, result.bytes, result.size == sizeof tally ? sizeof tally : 0);
    if (result.reply != NULL && (begins_with(text, "total") || begins_with(text, "slow"))) {
        memcpy(&tally, result.reply, sizeof tally);
    } else if (result.reply != NULL) {
        CHECK(has_pattern(result.reply, 0, result.reply_size), "the reply is damaged");
    }
    CHECK(result.reply == NULL || ((char *)result.reply)[result.reply_size] == 0, "no zero follows the reply");
    CHECK(tally.faults == 0, "the state has %" PRIu64 " faults", tally.faults);
    (void)snprintf(line, LINE_BYTES, "%d %" PRIu64 " %zu %d %" PRIu64 " %" PRIu64 " %" PRIu64 " %s", end, tally.total,
                   result.reply_size, result.result_lost + 2 * result.reply_lost, result.session, result.sequence,
                   result.token, end == DGRAFT_REPLICA_DONE ? "" : result.why);
    free(result.reply);
    free(message);
    return NULL;
}

static void make_timed_call(const char *text)
{
    struct dgraft_replica_result result = {.cause = UINT8_MAX};
    const unsigned timeout_ms = (unsigned)take_number(&text);
    const enum dgraft_caller_kind kind = (enum dgraft_caller_kind)take_number(&text);
    const enum dgraft_replica_end end = dgraft_caller_call(caller, kind, text, strlen(text) + 1, &result, timeout_ms);
    (void)printf("%d %d\n", end, result.cause);
    free(result.reply);
}

static void call_in_child(char *line)
{
    int status;
    const pid_t child = fork();
    if (child == 0) {
        (void)make_call(line);
        dgraft_caller_close(caller);
        _exit(puts(line) < 0 || fflush(stdout) != 0);
    }
    CHECK(child > 0 && waitpid(child, &status, 0) == child && status == 0, "the child has failed");
}

/* Returns when the command is done. A wrong NOT_DONE makes it count twice. */
static void insist(struct dgraft_caller *through, const char *command)
{
    struct dgraft_replica_result result;
    struct tally tally = {0};
    enum dgraft_replica_end end = DGRAFT_REPLICA_NOT_DONE;
    const uint64_t give_up_ms = clock_ms() + 120000;
    while (end != DGRAFT_REPLICA_DONE) {
        end = end == DGRAFT_REPLICA_UNKNOWN ? dgraft_caller_retry(through, command, strlen(command) + 1, &result)
                                            : dgraft_caller_submit(through, command, strlen(command) + 1, &result);
        CHECK(end != DGRAFT_REPLICA_GIVEN_UP && clock_ms() < give_up_ms, "%s: %s", command, result.why);
    }
    memcpy(&tally, result.bytes, result.size == sizeof tally ? sizeof tally : 0);
    CHECK(result.result_lost || (tally.total > 0 && tally.faults == 0), "%s has a wrong result", command);
    free(result.reply);
}

static struct worker {
    pthread_t thread;
    unsigned number;
    uint64_t added;
    uint64_t count;    /* 0: until `joining` */
    uint64_t begun_ns; /* of an asynchronous command */
    uint64_t longest_ns;
} workers[WORKERS_MAX];

static atomic_bool joining;
static atomic_uint done;

static void *add_numbers(void *argument)
{
    struct worker *worker = argument;
    char command[TEXT_BYTES_MAX];
    for (uint64_t i = 0; worker->count != 0 ? i < worker->count : !joining; i++) {
        const uint64_t begun_ns = clock_ns();
        (void)snprintf(command, sizeof command, "add %u %" PRIu64, worker->number, ++worker->added);
        insist(caller, command);
        const uint64_t waited_ns = clock_ns() - begun_ns;
        worker->longest_ns = waited_ns > worker->longest_ns ? waited_ns : worker->longest_ns;
        done++;
    }
    return NULL;
}

static unsigned start_workers(const char *text)
{
    const unsigned first = (unsigned)take_number(&text);
    const unsigned threads = (unsigned)take_number(&text);
    const uint64_t count = take_number(&text);
    CHECK(threads <= WORKERS_MAX, "too many threads");
    joining = false;
    for (unsigned i = 0; i < threads; i++) {
        workers[i] = (struct worker){.number = first + i, .added = workers[i].added, .count = count};
        CHECK(pthread_create(&workers[i].thread, NULL, add_numbers, &workers[i]) == 0, "cannot start a thread");
    }
    return threads;
}

static atomic_uint flooding; /* workers */
static bool is_flood;

static void continue_flood(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    struct worker *worker = argument;
    CHECK(end != DGRAFT_REPLICA_GIVEN_UP, "worker %u: %s", worker->number, result->why);
    if (end == DGRAFT_REPLICA_DONE && result != NULL) {
        const uint64_t waited_ns = clock_ns() - worker->begun_ns;
        worker->longest_ns = waited_ns > worker->longest_ns ? waited_ns : worker->longest_ns;
        done++;
    }
    if (end == DGRAFT_REPLICA_DONE && joining) {
        flooding--;
        return;
    }
    if (end == DGRAFT_REPLICA_DONE) {
        worker->added++;
        worker->begun_ns = clock_ns();
    }

    char command[TEXT_BYTES_MAX];
    const int length = snprintf(command, sizeof command, "add %u %" PRIu64, worker->number, worker->added);
    const bool is_retry = end == DGRAFT_REPLICA_UNKNOWN;
    const struct dgraft_replica_call call = {
        .done = continue_flood, .argument = worker, .retry = is_retry ? result : NULL};
    CHECK(dgraft_caller_call_async(caller, is_retry ? DGRAFT_CALLER_RETRY : DGRAFT_CALLER_SUBMIT, command,
                                   (size_t)length + 1, &call) == DGRAFT_REPLICA_STARTED,
          "%s does not start", command);
}

static unsigned start_flood(const char *text)
{
    const unsigned first = (unsigned)take_number(&text);
    const unsigned count = (unsigned)take_number(&text);
    CHECK(count <= WORKERS_MAX, "too many commands");
    joining = false;
    flooding = count;
    for (unsigned i = 0; i < count; i++) {
        workers[i] = (struct worker){.number = first + i, .added = workers[i].added};
        continue_flood(&workers[i], DGRAFT_REPLICA_DONE, NULL);
    }
    return count;
}

/* Returns the longest wait. */
static uint64_t join_workers(unsigned threads)
{
    uint64_t longest_ns = 0;
    joining = true;
    AWAIT(flooding == 0);
    for (unsigned i = 0; i < threads; i++) {
        if (!is_flood) {
            (void)pthread_join(workers[i].thread, NULL);
        }
        longest_ns = workers[i].longest_ns > longest_ns ? workers[i].longest_ns : longest_ns;
    }
    return longest_ns;
}

static atomic_int crowd_left;

static void *join_crowd(void *unused)
{
    static struct dgraft_caller *crowd[CROWD_MAX];
    for (int left = --crowd_left; left >= 0; left = --crowd_left) {
        crowd[left] = open_caller();
        insist(crowd[left], "echo 8192");
    }
    return unused;
}

static void run_crowd(uint64_t count)
{
    pthread_t threads[CROWD_THREADS];
    CHECK(count <= CROWD_MAX, "too many callers");
    crowd_left = (int)count;
    for (unsigned i = 0; i < CROWD_THREADS; i++) {
        CHECK(pthread_create(&threads[i], NULL, join_crowd, NULL) == 0, "cannot start a thread");
    }
    for (unsigned i = 0; i < CROWD_THREADS; i++) {
        (void)pthread_join(threads[i], NULL);
    }
}

static struct {
    pthread_t thread;
    char line[LINE_BYTES];
} many[MANY_MAX];
static unsigned many_count;

static void start_many(const char *text)
{
    many_count = (unsigned)take_number(&text);
    CHECK(many_count <= MANY_MAX, "too many threads");
    for (unsigned i = 0; i < many_count; i++) {
        (void)snprintf(many[i].line, LINE_BYTES, "%s", text + strspn(text, " "));
        CHECK(pthread_create(&many[i].thread, NULL, make_call, many[i].line) == 0, "cannot start a thread");
    }
}

static unsigned gather_many(void)
{
    unsigned whole = 0;
    for (unsigned i = 0; i < many_count; i++) {
        const char *outcome = many[i].line;
        (void)pthread_join(many[i].thread, NULL);
        const bool is_done = take_number(&outcome) == DGRAFT_REPLICA_DONE;
        (void)take_number(&outcome);
        (void)take_number(&outcome);
        whole += is_done && take_number(&outcome) == 0;
    }
    return whole;
}

/* Returns false for a line that has an answer of its own. */
static bool obey_line(const char *line, unsigned *threads)
{
    if (begins_with(line, "load ")) {
        is_flood = false;
        *threads = start_workers(line + strlen("load "));
    } else if (begins_with(line, "flood ")) {
        is_flood = true;
        *threads = start_flood(line + strlen("flood "));
    } else if (begins_with(line, "crowd ")) {
        run_crowd(number_after(line, "crowd "));
    } else if (begins_with(line, "many ")) {
        start_many(line + strlen("many "));
    } else if (begins_with(line, "stop")) {
        dgraft_caller_stop(caller);
    } else if (begins_with(line, "close")) {
        dgraft_caller_close(caller);
    } else {
        return false;
    }
    return true;
}

static void serve_line(char *line)
{
    static char begun[LINE_BYTES];
    static pthread_t thread;
    static unsigned threads;
    if (obey_line(line, &threads)) {
        (void)puts("ok");
    } else if (begins_with(line, "begin ")) {
        (void)snprintf(begun, sizeof begun, "%s", line + strlen("begin "));
        CHECK(pthread_create(&thread, NULL, make_call, begun) == 0, "cannot start a thread");
        (void)puts("ok");
    } else if (begins_with(line, "end")) {
        (void)pthread_join(thread, NULL);
        (void)puts(begun);
    } else if (begins_with(line, "fork ")) {
        (void)snprintf(begun, sizeof begun, "%s", line + strlen("fork "));
        call_in_child(begun);
    } else if (begins_with(line, "timed ")) {
        make_timed_call(line + strlen("timed "));
    } else if (begins_with(line, "gather")) {
        (void)printf("%u\n", gather_many());
    } else if (begins_with(line, "done")) {
        (void)printf("%u\n", done);
    } else if (begins_with(line, "join")) {
        const uint64_t longest_ns = join_workers(threads);
        (void)printf("%u %" PRIu64 "\n", done, longest_ns / 1000);
    } else {
        (void)make_call(line);
        (void)puts(line);
    }
}

int main(int count, char **arguments)
{
    char line[LINE_BYTES];
    CHECK(count > 1, "see caller_client.c for the arguments");
    options = (struct dgraft_caller_options){.servers = option_of(arguments, "servers"),
                                             .key_file = option_of(arguments, "key"),
                                             .program = option_of(arguments, "program"),
                                             .timeout_ms = number_option_of(arguments, "timeout")};
    caller = open_caller();
    while (fgets(line, sizeof line, stdin) != NULL) {
        line[strcspn(line, "\n")] = 0;
        serve_line(line);
        (void)fflush(stdout);
    }
    return 0;
}
