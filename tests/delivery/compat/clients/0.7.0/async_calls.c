/* Makes the asynchronous calls of version 0.7.0 at members of waiting_member.c, and ends with 1 if an outcome is wrong.
 *
 *     async_calls ask SERVERS KEY_FILE      questions are answered, refused and cancelled; the count must be below 9
 *     async_calls submit SERVERS KEY_FILE   many commands at once are each applied once */
#include <dgraft/caller.h>

#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EXPECT(condition) expect(condition, #condition, __LINE__)

enum { PATIENCE_MS = 60000, COMMANDS = 200 };

struct answer {
    sem_t has_come;
    enum dgraft_replica_end end;
    unsigned cause;
    unsigned long count;
};

static void expect(bool holds, const char *condition, int line)
{
    if (!holds) {
        (void)fprintf(stderr, "line %d: expected %s\n", line, condition);
        exit(1);
    }
}

static void take_answer(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    struct answer *answer = argument;
    char text[sizeof result->bytes + 1] = {0};
    memcpy(text, result->bytes, result->size);

    answer->end = end;
    answer->cause = result->cause;
    answer->count = strtoul(result->reply != NULL ? result->reply : text, NULL, 10);
    EXPECT(sem_post(&answer->has_come) == 0);
}

static void start(struct dgraft_caller *caller, enum dgraft_caller_kind kind, const char *text, struct answer *answer)
{
    const struct dgraft_replica_call call = {.done = take_answer, .argument = answer, .timeout_ms = PATIENCE_MS};
    EXPECT(sem_init(&answer->has_come, 0, 0) == 0);
    EXPECT(dgraft_caller_call_async(caller, kind, text, strlen(text), &call) == DGRAFT_REPLICA_STARTED);
}

static enum dgraft_replica_end await(struct answer *answer)
{
    EXPECT(sem_wait(&answer->has_come) == 0);
    return answer->end;
}

static unsigned long read_count(struct dgraft_caller *caller)
{
    static struct answer answer;
    start(caller, DGRAFT_CALLER_QUERY, "0", &answer);
    EXPECT(await(&answer) == DGRAFT_REPLICA_DONE);
    return answer.count;
}

static void ask(struct dgraft_caller *caller)
{
    static struct answer waiting;
    static struct answer refused;
    start(caller, DGRAFT_CALLER_QUERY, "9", &waiting);
    start(caller, DGRAFT_CALLER_QUERY, "x", &refused);
    EXPECT(await(&refused) == DGRAFT_REPLICA_NOT_DONE && refused.cause == DGRAFT_CALLER_REFUSED);
    EXPECT(read_count(caller) < 9 && sem_trywait(&waiting.has_come) != 0);

    dgraft_caller_cancel(caller, &waiting);
    EXPECT(await(&waiting) == DGRAFT_REPLICA_NOT_DONE && waiting.cause == DGRAFT_CALLER_OTHER);
}

static void submit(struct dgraft_caller *caller)
{
    static struct answer answers[COMMANDS];
    bool is_taken[COMMANDS] = {false};
    const unsigned long first = read_count(caller) + 1;
    for (unsigned i = 0; i < COMMANDS; i++) {
        start(caller, DGRAFT_CALLER_SUBMIT, "add", &answers[i]);
    }

    for (unsigned i = 0; i < COMMANDS; i++) {
        EXPECT(await(&answers[i]) == DGRAFT_REPLICA_DONE);
        const unsigned long place = answers[i].count - first;
        EXPECT(place < COMMANDS && !is_taken[place]);
        is_taken[place] = true;
    }
    EXPECT(read_count(caller) == first + COMMANDS - 1);
}

int main(int argc, char **argv)
{
    char why[DGRAFT_REPLICA_WHY_BYTES];
    EXPECT(argc == 4);
    const struct dgraft_caller_options options = {.servers = argv[2], .key_file = argv[3]};
    struct dgraft_caller *caller = dgraft_caller_open(&options, why, sizeof why);
    EXPECT(caller != NULL);

    if (strcmp(argv[1], "ask") == 0) {
        ask(caller);
    } else {
        submit(caller);
    }
    dgraft_caller_close(caller);
    return 0;
}
