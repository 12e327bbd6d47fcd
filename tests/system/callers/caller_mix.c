/* Threads mix blocking and asynchronous calls to caller_service.c, and cancel some. Each round ends with calls under
 * way: the main thread closes the caller, or a `done` does. A last caller then retries the commands in doubt.
 *
 *     caller_mix SERVERS ROUNDS
 *
 * Prints how many commands were done, how many calls were cancelled, and how many commands were in doubt. */
#include "messages.h"

#include <dgraft/caller.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/wait.h>

enum { THREADS = 4, CALLS = 60, REPLY_BYTES = 3000, LONG_MS = 100000 };

static const char echo[] = "echo 3000";
static const char endless[] = "await 0 1";

struct record {
    enum dgraft_caller_kind kind;
    const char *text;
    atomic_uint ends;
    enum dgraft_replica_end end;
    struct dgraft_replica_result result;
};

static struct dgraft_caller *caller;
static struct record records[THREADS][CALLS];
static atomic_uint seeds;
static _Thread_local bool is_programs_thread;
static unsigned done, cancelled, doubted;

static void note_end(struct record *record, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    if (end == DGRAFT_REPLICA_DONE) {
        CHECK(result->reply_size == REPLY_BYTES && has_pattern(result->reply, 0, REPLY_BYTES), "a wrong reply");
    }
    record->end = end;
    record->result = *result;
    CHECK(++record->ends == 1, "a call has ended twice");
}

static void take_end(void *record, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    CHECK(!is_programs_thread, "`done` runs on a thread of the program");
    dgraft_caller_cancel(caller, record); /* the caller must still exist */
    note_end(record, end, result);
}

static void make_blocking_call(struct record *record)
{
    struct dgraft_replica_result result;
    const enum dgraft_replica_end end = dgraft_caller_call(caller, record->kind, record->text, strlen(record->text) + 1,
                                                           &result, record->text == endless ? 1 : 0);
    note_end(record, end, &result);
    free(result.reply);
}

static void *make_calls(void *context)
{
    struct record *own = context;
    unsigned seed = ++seeds;
    is_programs_thread = true;

    for (int i = 0; i < CALLS; i++) {
        const int choice = rand_r(&seed) % 4;
        own[i] = (struct record){.kind = choice < 2 ? DGRAFT_CALLER_SUBMIT : DGRAFT_CALLER_QUERY,
                                 .text = choice < 3 ? echo : endless};

        /* At first the caller's thread has calls only now and then, so the runner changes often. */
        const bool is_early = i < CALLS / 2;
        if (rand_r(&seed) % 8 < (is_early ? 6 : 1)) {
            make_blocking_call(&own[i]);
            continue;
        }
        const struct dgraft_replica_call call = {.done = take_end, .argument = &own[i], .timeout_ms = is_early ? 2 : 0};
        const enum dgraft_replica_start start =
            dgraft_caller_call_async(caller, own[i].kind, own[i].text, strlen(own[i].text) + 1, &call);
        CHECK(start == DGRAFT_REPLICA_STARTED, "%s", dgraft_replica_start_text(start));
        dgraft_caller_cancel(caller, &own[i - rand_r(&seed) % (i / 4 + 1)]);
    }
    return NULL;
}

static void close_in_done(void *is_closed, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    (void)end, (void)result;
    dgraft_caller_close(caller);
    *(atomic_bool *)is_closed = true;
}

static bool all_have_ended(void)
{
    for (unsigned i = 0; i < THREADS * CALLS; i++) {
        if (records[i / CALLS][i % CALLS].ends == 0) {
            return false;
        }
    }
    return true;
}

static void close_caller(unsigned round)
{
    if (round % 2 == 1) {
        dgraft_caller_close(caller);
        CHECK(all_have_ended(), "close has returned before a `done`");
        return;
    }

    atomic_bool is_closed = false;
    const struct dgraft_replica_call call = {.done = close_in_done, .argument = &is_closed, .timeout_ms = 1};
    CHECK(dgraft_caller_call_async(caller, DGRAFT_CALLER_QUERY, NULL, 0, &call) == DGRAFT_REPLICA_STARTED, "no start");
    AWAIT(is_closed && all_have_ended());
}

static void try_in_child(void)
{
    const pid_t child = fork();
    if (child == 0) {
        const struct dgraft_replica_call call = {.done = take_end};
        const enum dgraft_replica_start start = dgraft_caller_call_async(caller, DGRAFT_CALLER_QUERY, NULL, 0, &call);
        dgraft_caller_cancel(caller, &records[0][0]);
        dgraft_caller_close(caller);
        _exit(start != DGRAFT_REPLICA_CLOSED);
    }
    int status;
    CHECK(child > 0 && waitpid(child, &status, 0) == child && status == 0, "a child could use the caller");
}

static void count_end(struct dgraft_caller *last, struct record *record)
{
    cancelled += strstr(record->result.why, "cancelled") != NULL;
    doubted += record->end == DGRAFT_REPLICA_UNKNOWN;
    while (record->end == DGRAFT_REPLICA_UNKNOWN) {
        record->end = dgraft_caller_retry(last, echo, sizeof echo, &record->result);
        free(record->result.reply);
    }
    CHECK(record->end != DGRAFT_REPLICA_GIVEN_UP, "%s", record->result.why);
    done += record->kind == DGRAFT_CALLER_SUBMIT && record->end == DGRAFT_REPLICA_DONE;
}

static struct dgraft_caller *open_caller(const char *servers)
{
    char why[DGRAFT_REPLICA_WHY_BYTES];
    const struct dgraft_caller_options options = {.servers = servers, .timeout_ms = LONG_MS};
    struct dgraft_caller *opened = dgraft_caller_open(&options, why, sizeof why);
    CHECK(opened != NULL, "%s", why);
    return opened;
}

int main(int count, char **words)
{
    CHECK(count == 3, "usage: caller_mix SERVERS ROUNDS");
    struct dgraft_caller *last = open_caller(words[1]);
    is_programs_thread = true;

    for (unsigned round = 0; round < number_after(words[2], ""); round++) {
        pthread_t threads[THREADS];
        caller = open_caller(words[1]);
        for (unsigned i = 0; i < THREADS; i++) {
            CHECK(pthread_create(&threads[i], NULL, make_calls, records[i]) == 0, "cannot start a thread");
        }
        for (unsigned i = 0; i < THREADS; i++) {
            (void)pthread_join(threads[i], NULL);
        }
        if (round == 0) {
            try_in_child();
        }
        close_caller(round);

        for (unsigned i = 0; i < THREADS * CALLS; i++) {
            count_end(last, &records[i / CALLS][i % CALLS]);
        }
    }

    dgraft_caller_close(last);
    (void)printf("%u %u %u\n", done, cancelled, doubted);
    return 0;
}
