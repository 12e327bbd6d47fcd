/* A program for replica.h and caller.h of version 0.5.0. It is the only member, at 127.83.0.1:7001, and counts its
 * callers' commands. The result of a command and the answer to a question are the count, as text. `apply` waits while
 * there is a file "hold".
 *
 *     called_member DIRECTORY            calls itself, and ends with 1 if an outcome is wrong
 *     called_member DIRECTORY KEY_FILE   prints "ready", and serves until SIGTERM */
#include <dgraft/caller.h>
#include <dgraft/replica.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define ADDRESS "127.83.0.1:7001"
#define PROGRAM "counter"
#define REFUSAL "there is no such command"

static volatile sig_atomic_t ending;

static void end_soon(int number)
{
    (void)number;
    ending = 1;
}

static void nap(void)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
}

static size_t print_count(const void *state, char *text)
{
    return (size_t)snprintf(text, DGRAFT_REPLICA_RESULT_BYTES_MAX, "%u", *(const unsigned *)state);
}

static const char *check_command(void *state, const void *command, size_t size, unsigned version)
{
    (void)state, (void)version;
    return size >= 3 && memcmp(command, "add", 3) == 0 ? NULL : REFUSAL;
}

static size_t apply(void *state, const void *command, size_t size, void *result)
{
    (void)command, (void)size;
    while (access("hold", F_OK) == 0) {
        nap();
    }
    *(unsigned *)state += 1;
    return print_count(state, result);
}

static void answer_question(void *state, const void *question, size_t size)
{
    char text[DGRAFT_REPLICA_RESULT_BYTES_MAX];
    (void)question, (void)size;
    dgraft_replica_reply(text, print_count(state, text));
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

/* Returns whether a command, a refused command and a question end as they must in a new directory. */
static bool make_calls(struct dgraft_caller *caller)
{
    struct dgraft_replica_result result;
    enum dgraft_replica_end end = dgraft_caller_submit(caller, "add", 3, &result);
    while (end == DGRAFT_REPLICA_UNKNOWN) {
        end = dgraft_caller_retry(caller, "add", 3, &result);
    }
    if (end != DGRAFT_REPLICA_DONE || result.size != 1 || result.bytes[0] != '1') {
        return false;
    }
    if (dgraft_caller_submit(caller, "other", 5, &result) != DGRAFT_REPLICA_NOT_DONE ||
        strcmp(result.why, REFUSAL) != 0) {
        return false;
    }
    if (dgraft_caller_query(caller, "count", 5, &result) != DGRAFT_REPLICA_DONE || result.reply == NULL) {
        return false;
    }
    const bool right = strcmp(result.reply, "1") == 0;
    free(result.reply);
    return right;
}

static bool call_own_member(void)
{
    char why[DGRAFT_REPLICA_WHY_BYTES];
    const struct dgraft_caller_options options = {.servers = ADDRESS, .program = PROGRAM, .timeout_ms = 60000};
    struct dgraft_caller *caller = dgraft_caller_open(&options, why, sizeof why);
    if (caller == NULL) {
        (void)fprintf(stderr, "%s\n", why);
        return false;
    }
    const bool right = make_calls(caller);
    dgraft_caller_stop(caller);
    dgraft_caller_close(caller);
    (void)puts(right ? "a command, a refusal and a question" : "a call has a wrong outcome");
    return right;
}

static void serve(void)
{
    (void)puts("ready");
    (void)fflush(stdout);
    while (!ending) {
        nap();
    }
}

int main(int argc, char **argv)
{
    static unsigned count;
    char why[DGRAFT_REPLICA_WHY_BYTES];
    const struct dgraft_replica_options options = {.directory = argc > 1 ? argv[1] : NULL,
                                                   .members = "1=" ADDRESS,
                                                   .id = 1,
                                                   .state = &count,
                                                   .apply = apply,
                                                   .save = save,
                                                   .load = load,
                                                   .accept = check_command,
                                                   .query = answer_question,
                                                   .program = PROGRAM,
                                                   .key_file = argc > 2 ? argv[2] : NULL};
    const struct sigaction action = {.sa_handler = end_soon};
    (void)sigaction(SIGTERM, &action, NULL);
    struct dgraft_replica *replica = dgraft_replica_open(&options, why, sizeof why);
    if (replica == NULL) {
        (void)fprintf(stderr, "%s\n", why);
        return 1;
    }
    bool right = true;
    if (options.key_file != NULL) {
        serve();
    } else {
        right = call_own_member();
    }
    dgraft_replica_close(replica);
    return right ? 0 : 1;
}
