/* The host on which a caller of a test cluster runs (cluster_state.h). */
#include "cluster_state.h"
#include "node/client/caller/caller_request.h"
#include "node/client/threads/client_threads.h"

#include <stdio.h>
#include <stdlib.h>

static struct dgraft_test *test_of(void *caller)
{
    return ((struct test_caller *)caller)->test;
}

/* Every call reads it first, so a foreign thread gets no further. */
static dgraft_time_ns read_clock(void *caller)
{
    return dgraft_testing_own_task(test_of(caller))->test->now_ns;
}

static bool draw_number(void *caller, uint64_t *number)
{
    *number = sim_random_next(&test_of(caller)->random);
    return true;
}

static enum dgraft_status open_socket(void *context, struct dgraft_transport **out, char *why, size_t why_bytes)
{
    struct test_caller *caller = context;
    char name[DGRAFT_ADDRESS_TEXT_BYTES];
    (void)snprintf(name, sizeof name, SIM_SUBNET "%u:%u.%u", TEST_CALLERS_HOST, caller->number, caller->sockets++);
    (void)snprintf(why, why_bytes, "out of memory");
    return dgraft_memory_open(caller->test->hub, name, SIM_SOCKET_DATAGRAM_BYTES, TEST_INBOX_MAX, out);
}

static void await_for(struct dgraft_test *test, const void *what, dgraft_time_ns wait_ns)
{
    dgraft_testing_await(test, what, test->now_ns + dgraft_min(wait_ns, TEST_NEVER - test->now_ns));
}

static void await_datagram(void *context, struct dgraft_transport *transport, int descriptor, dgraft_time_ns wait_ns)
{
    struct test_caller *caller = context;
    (void)transport, (void)descriptor;
    if (caller->news == 0) {
        await_for(caller->test, caller, wait_ns);
    }
    if (caller->news > 0) {
        caller->news--;
    }
}

static void interrupt_wait(void *context, int descriptor)
{
    struct test_caller *caller = context;
    (void)descriptor;
    caller->news++;
    dgraft_testing_wake(caller->test, caller);
}

static bool await_post(void *caller, sem_t *woken, dgraft_time_ns wait_ns)
{
    if (sem_trywait(woken) == 0) {
        return true;
    }
    await_for(test_of(caller), woken, wait_ns);
    return sem_trywait(woken) == 0;
}

static void post_semaphore(void *caller, sem_t *woken)
{
    (void)sem_post(woken);
    dgraft_testing_wake(test_of(caller), woken);
}

static void run_thread(void *context)
{
    const struct test_thread *thread = context;
    (void)thread->run(thread->argument);
}

static void *start_thread(void *context, void *(*run)(void *argument), void *argument)
{
    struct test_caller *caller = context;
    caller->thread = (struct test_thread){run, argument};
    dgraft_testing_start_task(caller->test, &caller->thread, run_thread, &caller->thread);
    return &caller->thread;
}

static void join_thread(void *caller, void *thread)
{
    while (dgraft_testing_find_task(test_of(caller), thread) != NULL) {
        dgraft_testing_await(test_of(caller), thread, TEST_NEVER);
    }
}

static void detach_thread(void *caller, void *thread)
{
    (void)caller, (void)thread;
}

static void note_refusal(void *caller)
{
    dgraft_testing_note_refusal(test_of(caller));
}

static void note_close(void *caller)
{
    ((struct test_caller *)caller)->handle = NULL;
}

static const struct client_scheduler scheduler = {.await_datagram = await_datagram,
                                                  .interrupt = interrupt_wait,
                                                  .sleep = await_post,
                                                  .wake = post_semaphore,
                                                  .start_thread = start_thread,
                                                  .join_thread = join_thread,
                                                  .detach_thread = detach_thread,
                                                  .note_refusal = note_refusal,
                                                  .note_close = note_close};

/* A name of a member that someone has added is never found. */
static void *refuse_lookup(void *caller, const char *text)
{
    (void)caller, (void)text;
    return NULL;
}

struct dgraft_caller *dgraft_test_caller(struct dgraft_test *test, unsigned timeout_ms)
{
    (void)dgraft_testing_enter(test, __func__);
    struct test_caller *caller = dgraft_testing_need(test, malloc(sizeof *caller));
    *caller = (struct test_caller){.test = test,
                                   .next = test->callers,
                                   .number = test->callers != NULL ? test->callers->number + 1 : 1,
                                   .timeout_ms = timeout_ms != 0 ? timeout_ms : CLIENT_TIMEOUT_DEFAULT_MS,
                                   .host = {.context = caller,
                                            .clock = read_clock,
                                            .session_clock = read_clock,
                                            .draw = draw_number,
                                            .open_socket = open_socket,
                                            .lookup_begin = refuse_lookup,
                                            .scheduler = &scheduler}};
    test->callers = caller;

    char why[DGRAFT_REPLICA_WHY_BYTES];
    const struct dgraft_caller_options options = {.servers = test->member_list, .timeout_ms = timeout_ms};
    caller->handle = dgraft_client_open_caller(&caller->host, &options, why, sizeof why);
    if (caller->handle == NULL) {
        dgraft_testing_abort(test, "%s; close the callers that you no longer need", why);
    }
    return caller->handle;
}
