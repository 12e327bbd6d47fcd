/* A program for the waiting questions and the TCP port of version 0.6.0. It counts its callers' commands. A question is
 * a digit, and waits until the count has reached it. Results and answers are the count, as text.
 *
 *     waiting_member DIRECTORY                         calls itself by TCP, and ends with 1 if an outcome is wrong
 *     waiting_member --call SERVERS KEY_FILE           makes the same calls at other members; they add 1 to the count
 *     waiting_member DIRECTORY ID MEMBERS [KEY_FILE]   serves until SIGTERM, and prints how many questions it keeps */
#include <dgraft/caller.h>
#include <dgraft/replica.h>
#include <dgraft/replica_async.h>
#include <dgraft/replica_operations.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define ADDRESS           "127.83.0.1:7001"
#define REFUSAL           "a question is one digit"
#define EXPECT(condition) expect(condition, #condition, __LINE__)

enum { PATIENCE_MS = 60000, BRIEF_MS = 200 };

static volatile sig_atomic_t ending;
static struct dgraft_replica_result last; /* of the last call; a failed opening also writes to its `why` */

static void expect(bool holds, const char *condition, int line)
{
    if (!holds) {
        (void)fprintf(stderr, "line %d: expected %s; the last message was: %s\n", line, condition, last.why);
        exit(1);
    }
}

static void end_soon(int number)
{
    (void)number;
    ending = 1;
}

static size_t print_count(const void *state, char *text)
{
    return (size_t)snprintf(text, DGRAFT_REPLICA_RESULT_BYTES_MAX, "%u", *(const unsigned *)state);
}

static const char *accept_any(void *state, const void *command, size_t size, unsigned version)
{
    (void)state, (void)command, (void)size, (void)version;
    return NULL;
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)command, (void)size;
    *(unsigned *)state += 1;
    return print_count(state, result);
}

static void answer_question(void *state, const void *question, size_t size)
{
    const char *digit = question;
    char text[DGRAFT_REPLICA_RESULT_BYTES_MAX];
    if (size != 1 || *digit < '0' || *digit > '9') {
        dgraft_replica_refuse(REFUSAL);
    } else if (*(const unsigned *)state < (unsigned)(*digit - '0')) {
        dgraft_replica_postpone();
    } else {
        dgraft_replica_reply(text, print_count(state, text));
    }
}

static bool save(void *state, struct dgraft_replica_writer *writer)
{
    dgraft_replica_write(writer, state, sizeof(unsigned));
    return true;
}

static bool load(void *state, const void *bytes, size_t size)
{
    if (size != sizeof(unsigned)) {
        return false;
    }
    memcpy(state, bytes, size);
    return true;
}

static enum dgraft_replica_end ask(struct dgraft_caller *caller, char digit, unsigned timeout_ms)
{
    return dgraft_caller_call(caller, DGRAFT_CALLER_QUERY, &digit, 1, &last, timeout_ms);
}

/* On a busy machine the time may be up before the leader has postponed the question. */
static void expect_to_wait(struct dgraft_caller *caller, char digit)
{
    for (unsigned timeout_ms = BRIEF_MS; timeout_ms < PATIENCE_MS; timeout_ms *= 2) {
        EXPECT(ask(caller, digit, timeout_ms) == DGRAFT_REPLICA_NOT_DONE);
        if (last.cause != DGRAFT_CALLER_UNAVAILABLE) {
            break;
        }
    }
    EXPECT(last.cause == DGRAFT_CALLER_NOT_YET);
}

/* The caller's own timeout is too short for any call, so each must use the one that it is given. */
static void make_calls(const char *servers, const char *key_file)
{
    const struct dgraft_caller_options options = {.servers = servers, .key_file = key_file, .timeout_ms = 1};
    struct dgraft_caller *caller = dgraft_caller_open(&options, last.why, sizeof last.why);
    EXPECT(caller != NULL);

    EXPECT(ask(caller, 'x', PATIENCE_MS) == DGRAFT_REPLICA_NOT_DONE);
    EXPECT(last.cause == DGRAFT_CALLER_REFUSED && strcmp(last.why, REFUSAL) == 0);

    EXPECT(ask(caller, '0', PATIENCE_MS) == DGRAFT_REPLICA_DONE && last.reply_size == 1);
    const char next = (char)(*(const char *)last.reply + 1);
    free(last.reply);
    expect_to_wait(caller, next);

    EXPECT(dgraft_caller_call(caller, DGRAFT_CALLER_SUBMIT, "add", 3, &last, PATIENCE_MS) == DGRAFT_REPLICA_DONE);
    EXPECT(ask(caller, next, PATIENCE_MS) == DGRAFT_REPLICA_DONE && last.cause == DGRAFT_CALLER_OTHER);
    EXPECT(last.reply_size == 1 && *(const char *)last.reply == next);
    free(last.reply);

    dgraft_caller_close(caller);
    (void)puts("a question is refused, postponed and answered");
}

static long count_waiting(struct dgraft_replica *replica)
{
    static char metrics[1 << 17];
    EXPECT(dgraft_replica_metrics(replica, metrics, sizeof metrics) < sizeof metrics);
    const char *line = strstr(metrics, "\ndgraft_caller_questions_waiting");
    return line != NULL ? strtol(line + strcspn(line, " "), NULL, 10) : -1;
}

static void serve(struct dgraft_replica *replica)
{
    while (!ending) {
        (void)printf("keeps %ld\n", count_waiting(replica));
        (void)fflush(stdout);
        (void)nanosleep(&(struct timespec){.tv_nsec = 100000000}, NULL);
    }
}

int main(int argc, char **argv)
{
    static unsigned count;
    EXPECT(argc == 2 || argc == 4 || argc == 5);
    if (argc == 4 && strcmp(argv[1], "--call") == 0) {
        make_calls(argv[2], argv[3]);
        return 0;
    }

    struct dgraft_replica_options options = {.directory = argv[1],
                                             .members = "1=" ADDRESS,
                                             .id = 1,
                                             .listen = "udp+tcp://",
                                             .state = &count,
                                             .apply = apply,
                                             .save = save,
                                             .load = load,
                                             .accept = accept_any,
                                             .query = answer_question};
    if (argc > 2) {
        options.id = (unsigned)strtoul(argv[2], NULL, 10);
        options.members = argv[3];
        options.key_file = argv[4];
        (void)sigaction(SIGTERM, &(struct sigaction){.sa_handler = end_soon}, NULL);
    }
    struct dgraft_replica *replica = dgraft_replica_open(&options, last.why, sizeof last.why);
    EXPECT(replica != NULL);

    if (argc > 2) {
        serve(replica);
    } else {
        make_calls("tcp://" ADDRESS, NULL);
    }
    dgraft_replica_close(replica);
    return 0;
}
