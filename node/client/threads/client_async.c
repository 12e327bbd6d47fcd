/* Calls that do not wait, and the thread that runs and reports them (client_shared.h). */
#include "client_shared.h"

#include "wire/posix/time_units.h"

#include <stdlib.h>

#define REPORTS_NS    (5 * NS_PER_MS) /* then the other calls get a turn */
#define REST_AFTER_NS (250 * NS_PER_MS)

static _Thread_local const struct shared_client *served; /* by this thread */

bool dgraft_client_is_own_thread(void)
{
    return served != NULL;
}

/* A call frees its place first, so that its report can start the next one. */
static void report_ended(struct shared_client *shared)
{
    struct client_thread *thread = shared->thread;
    const dgraft_time_ns until_ns = shared_now(shared) + REPORTS_NS;
    while (!client_list_is_empty(&thread->unreported) && shared_now(shared) < until_ns) {
        struct async_call *call = CLIENT_OWNER(thread->unreported.next, struct async_call, call.link);
        client_list_remove(&call->call.link);

        (void)pthread_mutex_lock(&shared->lock);
        client_list_remove(&call->cancel_link);
        thread->call_count--;
        thread->call_bytes -= call->bytes;
        (void)pthread_mutex_unlock(&shared->lock);

        call->report(call);
    }
}

/* The lock is held. */
static void take_cancelled(struct shared_client *shared)
{
    struct client_link *cancelled = &shared->thread->cancelled;
    while (!client_list_is_empty(cancelled)) {
        struct async_call *call = CLIENT_OWNER(cancelled->next, struct async_call, cancel_link);
        client_list_remove(&call->cancel_link);
        dgraft_client_queue_cancel(&shared->queue, &call->call);
    }
}

static void sleep_or_rest(struct shared_client *shared)
{
    const struct client_host *host = shared->settings.host;
    const dgraft_time_ns wait_ns = atomic_load(&shared->needs_rest) ? REST_AFTER_NS : UINT64_MAX;
    if (!host->scheduler->sleep(host->context, &shared->thread->woken, wait_ns)) {
        dgraft_client_rest_if_idle(shared);
    }
}

/* Returns false when the thread should end. */
static bool serve_once(struct shared_client *shared)
{
    (void)pthread_mutex_lock(&shared->lock);
    struct client_thread *thread = shared->thread;

    if (thread->is_runner && dgraft_client_should_lend(shared, NULL)) {
        thread->is_runner = false;
        dgraft_client_unlock_and_lend(shared, &thread->woken);
        return true;
    }
    if (thread->is_runner && thread->call_count > 0) {
        dgraft_client_take_arrived(shared);
        take_cancelled(shared);
        dgraft_client_unlock_and_turn(shared, NULL, client_list_is_empty(&thread->unreported) ? UINT64_MAX : 0);
        report_ended(shared);
        return true;
    }
    if (thread->is_runner) {
        thread->is_runner = false;
        dgraft_client_unlock_and_hand_over(shared);
        return true;
    }

    const bool is_needed = !shared->stopped || thread->call_count > 0;
    (void)pthread_mutex_unlock(&shared->lock);
    if (is_needed) {
        sleep_or_rest(shared);
    }
    return is_needed;
}

static void *serve_calls(void *context)
{
    struct shared_client *shared = context;
    served = shared;
    shared_sleep(shared, &shared->thread->woken); /* its starter holds the lock, and a host may run it at once */
    while (serve_once(shared)) {
    }
    dgraft_client_leave(shared);
    return NULL;
}

/* The lock is held. A failure changes nothing, so a later call tries again. */
static bool start_thread(struct shared_client *shared)
{
    const struct client_host *host = shared->settings.host;
    struct client_thread *thread = calloc(1, sizeof *thread);
    if (thread == NULL) {
        return false;
    }

    (void)sem_init(&thread->woken, 0, 0);
    client_list_init(&thread->unreported);
    client_list_init(&thread->cancelled);
    for (unsigned i = 0; i < CLIENT_BUCKETS; i++) {
        client_list_init(&thread->by_argument[i]);
    }

    shared->thread = thread;
    thread->handle = host->scheduler->start_thread(host->context, serve_calls, shared);
    if (thread->handle == NULL) {
        shared->thread = NULL;
        (void)sem_destroy(&thread->woken);
        free(thread);
        return false;
    }
    atomic_fetch_add(&shared->users, 1);
    return true;
}

void dgraft_client_join_thread(struct shared_client *shared)
{
    const struct client_host *host = shared->settings.host;
    if (served == shared) {
        host->scheduler->detach_thread(host->context, shared->thread->handle);
    } else if (shared->thread != NULL) {
        host->scheduler->join_thread(host->context, shared->thread->handle);
    }
}

/* The lock is held. */
static enum dgraft_replica_start admit_call(struct shared_client *shared, struct async_call *call)
{
    if (shared->stopped) {
        return DGRAFT_REPLICA_CLOSED;
    }
    if (shared->thread == NULL && !start_thread(shared)) {
        return DGRAFT_REPLICA_BUSY;
    }
    struct client_thread *thread = shared->thread;
    if (thread->call_count == CLIENT_ASYNC_CALLS_MAX ||
        thread->call_bytes + call->bytes > DGRAFT_REPLICA_CALL_BYTES_MAX) {
        return DGRAFT_REPLICA_BUSY;
    }

    thread->call_count++;
    thread->call_bytes += call->bytes;
    client_list_append(&thread->by_argument[client_hash((uintptr_t)call->argument)], &call->cancel_link);
    client_list_append(&shared->arrived, &call->call.link);
    return DGRAFT_REPLICA_STARTED;
}

enum dgraft_replica_start dgraft_client_start(struct shared_client *shared, struct async_call *call)
{
    call->call.is_async = true;
    client_list_init(&call->cancel_link);
    dgraft_client_prepare_call(shared, &call->call);

    (void)pthread_mutex_lock(&shared->lock);
    const enum dgraft_replica_start start = admit_call(shared, call);
    if (start != DGRAFT_REPLICA_STARTED) {
        (void)pthread_mutex_unlock(&shared->lock);
        shared_note_refusal(shared);
    } else if (shared->has_runner) {
        dgraft_client_unlock_and_interrupt(shared);
    } else {
        dgraft_client_unlock_and_hand_over(shared); /* the job is vacant */
    }
    return start;
}

/* It picks the calls now, because the program may give the argument to a new one as soon as this returns. */
void dgraft_client_cancel(struct shared_client *shared, const void *argument)
{
    (void)pthread_mutex_lock(&shared->lock);
    if (shared->thread != NULL) {
        const struct client_link *bucket = &shared->thread->by_argument[client_hash((uintptr_t)argument)];
        for (struct client_link *next = bucket->next; next != bucket;) {
            struct async_call *call = CLIENT_OWNER(next, struct async_call, cancel_link);
            next = next->next;
            if (call->argument == argument) {
                client_list_append(&shared->thread->cancelled, &call->cancel_link);
            }
        }
    }
    dgraft_client_unlock_and_interrupt(shared);
}
