/* Opens and closes a shared client, and lets the calling threads take turns at running it (client_shared.h). */
#include "client_shared.h"
#include "wire/posix/c_locale.h"

#include "node/admin/admin_escape.h"
#include "wire/posix/fork_count.h"
#include "wire/posix/time_units.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define LOAN_NS NS_PER_MS

/* Transfers the client. Returns NULL and sets errno on failure. */
static struct shared_client *share_client(struct client_engine *client, const struct shared_settings *settings)
{
    (void)dgraft_fork_count_start();
    struct shared_client *shared = calloc(1, sizeof *shared);
    const int interrupt = shared != NULL ? eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK) : -1;
    if (interrupt < 0) {
        const int error = errno;
        dgraft_client_close(client);
        free(shared);
        errno = error;
        return NULL;
    }

    shared->settings = *settings;
    shared->forks = dgraft_fork_count();
    shared->interrupt = interrupt;
    client_list_init(&shared->arrived);
    dgraft_client_queue_init(&shared->queue, client, settings->host);
    atomic_init(&shared->users, 1);
    (void)pthread_mutex_init(&shared->lock, NULL);
    dgraft_client_interrupt_by(client, interrupt);
    return shared;
}

struct shared_client *dgraft_client_open_shared(const struct shared_settings *settings, const char *servers,
                                                const char *key_file, char why[CLIENT_WHY_BYTES])
{
    struct shared_settings own = *settings;
    if (own.timeout_ms == 0) {
        own.timeout_ms = CLIENT_TIMEOUT_DEFAULT_MS;
    }

    const struct client_config config = {servers != NULL ? servers : "",
                                         key_file,
                                         own.timeout_ms * NS_PER_MS,
                                         CLIENT_PERSISTENT,
                                         own.host,
                                         own.frontend};
    char text[CLIENT_WHY_BYTES] = "";
    struct client_engine *client = NULL;
    struct shared_client *shared = NULL;
    int cancel;
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel);
    const enum dgraft_status status = dgraft_client_open_with(&config, &client, text, sizeof text);
    if (status == DGRAFT_OK) {
        shared = share_client(client, &own);
        if (shared == NULL) {
            (void)snprintf(text, sizeof text, "cannot open a client: %s", dgraft_errno_text(errno));
        }
    }

    (void)pthread_setcancelstate(cancel, NULL);
    dgraft_escape(text, strlen(text), why, CLIENT_WHY_BYTES);
    if (shared == NULL) {
        errno = status == DGRAFT_STATUS_NO_MEMORY ? EAGAIN : EINVAL;
    }
    return shared;
}

const struct shared_settings *dgraft_client_settings(const struct shared_client *shared)
{
    return &shared->settings;
}

bool dgraft_client_enter(struct shared_client *shared)
{
    if (shared->forks != dgraft_fork_count()) {
        return false;
    }
    atomic_fetch_add(&shared->users, 1);
    return true;
}

void dgraft_client_leave(struct shared_client *shared)
{
    if (atomic_fetch_sub(&shared->users, 1) != 1) {
        return;
    }

    dgraft_client_linger(shared->queue.client);
    dgraft_client_close(shared->queue.client);
    (void)close(shared->interrupt);
    (void)pthread_mutex_destroy(&shared->lock);
    if (shared->thread != NULL) {
        (void)sem_destroy(&shared->thread->woken);
        free(shared->thread);
    }
    free(shared);
}

void dgraft_client_unlock_and_interrupt(struct shared_client *shared)
{
    const struct client_host *host = shared->settings.host;
    const bool waits = shared->runner_waits;
    shared->runner_waits = false;
    (void)pthread_mutex_unlock(&shared->lock);
    if (waits) {
        host->scheduler->interrupt(host->context, shared->interrupt);
    }
}

static void stop_calls(struct shared_client *shared)
{
    (void)pthread_mutex_lock(&shared->lock);
    shared->stopped = true;
    dgraft_client_unlock_and_interrupt(shared);
    if (shared->thread != NULL) {
        shared_wake(shared, &shared->thread->woken);
    }
}

void dgraft_client_stop(struct shared_client *shared)
{
    int cancel;
    if (shared == NULL || !dgraft_client_enter(shared)) {
        return;
    }
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel);
    stop_calls(shared);
    dgraft_client_leave(shared);
    (void)pthread_setcancelstate(cancel, NULL);
}

void dgraft_client_close_shared(struct shared_client *shared)
{
    int cancel;
    if (shared == NULL || shared->forks != dgraft_fork_count()) {
        return;
    }

    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel);
    const struct client_host *host = shared->settings.host;
    if (host->scheduler->note_close != NULL) {
        host->scheduler->note_close(host->context);
    }

    stop_calls(shared);
    dgraft_client_join_thread(shared);
    dgraft_client_leave(shared); /* for the program */
    (void)pthread_setcancelstate(cancel, NULL);
}

void dgraft_client_take_arrived(struct shared_client *shared)
{
    struct client_call *call;
    while ((call = client_first_call(&shared->arrived)) != NULL) {
        dgraft_client_queue_add(&shared->queue, call);
    }
}

/* A call may be gone as soon as its thread is woken. */
static void pass_on_ended(struct shared_client *shared, const struct client_call *own)
{
    struct client_call *call;
    while ((call = client_first_call(&shared->queue.ended)) != NULL) {
        client_list_remove(&call->link);
        call->ended = true;
        if (call->is_async) {
            client_list_append(&shared->thread->unreported, &call->link);
        } else if (call != own) {
            shared_wake(shared, &call->woken);
        }
    }
}

void dgraft_client_unlock_and_turn(struct shared_client *shared, const struct client_call *own, dgraft_time_ns wait_ns)
{
    const bool stopped = shared->stopped;
    shared->runner_waits = true;
    (void)pthread_mutex_unlock(&shared->lock);

    if (stopped) {
        dgraft_client_queue_end_all(&shared->queue);
    } else {
        dgraft_client_queue_turn(&shared->queue, wait_ns);
    }
    pass_on_ended(shared, own);
}

static bool needs_own_thread(const struct shared_client *shared)
{
    const struct client_thread *thread = shared->thread;
    return thread != NULL && !(client_list_is_empty(&thread->unreported) && client_list_is_empty(&thread->cancelled));
}

static bool has_only_waiters(const struct shared_client *shared)
{
    return dgraft_client_has_only_waiters(shared->queue.client) && shared->queue.deadlines.first == NULL &&
           !needs_own_thread(shared);
}

/* Returns the semaphore of the next runner, or NULL. The newest call's thread will probably keep the job longest. */
static sem_t *appoint_runner(struct shared_client *shared)
{
    if (shared->is_lent && has_only_waiters(shared)) {
        return NULL;
    }

    struct client_call *newest = dgraft_client_queue_newest(&shared->queue);
    if (needs_own_thread(shared) || (newest != NULL && newest->is_async)) {
        shared->thread->is_runner = true;
        return &shared->thread->woken;
    }
    return newest != NULL ? &newest->woken : NULL;
}

void dgraft_client_unlock_and_hand_over(struct shared_client *shared)
{
    dgraft_client_take_arrived(shared);
    sem_t *next = appoint_runner(shared);
    atomic_store(&shared->needs_rest, next == NULL && dgraft_client_needs_rest(shared->queue.client));
    shared->has_runner = next != NULL;
    shared->runner_waits = false;
    shared->handovers++;
    (void)pthread_mutex_unlock(&shared->lock);

    if (next != NULL) {
        shared_wake(shared, next);
    }
}

void dgraft_client_rest_if_idle(struct shared_client *shared)
{
    (void)pthread_mutex_lock(&shared->lock);
    if (shared->has_runner || atomic_load(&shared->blocking_count) > 0) {
        (void)pthread_mutex_unlock(&shared->lock);
        return;
    }

    shared->has_runner = true;
    (void)pthread_mutex_unlock(&shared->lock);
    dgraft_client_rest(shared->queue.client);
    (void)pthread_mutex_lock(&shared->lock);
    dgraft_client_unlock_and_hand_over(shared);
}

bool dgraft_client_should_lend(const struct shared_client *shared, const struct client_call *own)
{
    if (shared->is_lent || client_list_is_empty(&shared->arrived) || !has_only_waiters(shared)) {
        return false;
    }
    const struct client_call *newest = CLIENT_OWNER(shared->arrived.previous, struct client_call, link);
    return newest != own && !newest->is_async;
}

void dgraft_client_unlock_and_lend(struct shared_client *shared, sem_t *woken)
{
    const struct client_host *host = shared->settings.host;
    unsigned handovers = shared->handovers + 1;
    shared->is_lent = true;
    dgraft_client_unlock_and_hand_over(shared);

    bool is_woken;
    for (;;) {
        is_woken = host->scheduler->sleep(host->context, woken, LOAN_NS);
        (void)pthread_mutex_lock(&shared->lock);
        if (is_woken || shared->handovers == handovers) {
            break;
        }
        handovers = shared->handovers;
        (void)pthread_mutex_unlock(&shared->lock);
    }

    shared->is_lent = false;
    if (shared->has_runner) {
        (void)pthread_mutex_unlock(&shared->lock);
    } else {
        dgraft_client_unlock_and_hand_over(shared);
    }
    if (is_woken) {
        shared_wake(shared, woken); /* for the sleep that follows */
    }
}

/* Returns whether the thread's own call has ended. Otherwise it has made way, and will be woken. */
static bool be_runner(struct shared_client *shared, struct client_call *own)
{
    (void)pthread_mutex_lock(&shared->lock);
    while (!own->ended && !needs_own_thread(shared)) {
        if (dgraft_client_should_lend(shared, own)) {
            dgraft_client_unlock_and_lend(shared, &own->woken);
            return false;
        }
        dgraft_client_take_arrived(shared);
        dgraft_client_unlock_and_turn(shared, own, UINT64_MAX);
        (void)pthread_mutex_lock(&shared->lock);
    }

    const bool has_ended = own->ended; /* the next runner may change it */
    dgraft_client_unlock_and_hand_over(shared);
    return has_ended;
}

void dgraft_client_prepare_call(const struct shared_client *shared, struct client_call *call)
{
    const dgraft_time_ns own_ns = call->request.timeout_ns;
    call->request.until_ns = shared_now(shared) + (own_ns != 0 ? own_ns : shared->settings.timeout_ms * NS_PER_MS);
    client_list_init(&call->link);
}

void dgraft_client_perform(struct shared_client *shared, struct client_call *call)
{
    dgraft_client_prepare_call(shared, call);
    (void)sem_init(&call->woken, 0, 0);
    atomic_fetch_add(&shared->blocking_count, 1);

    (void)pthread_mutex_lock(&shared->lock);
    client_list_append(&shared->arrived, &call->link);
    const bool is_vacant = !shared->has_runner;
    shared->has_runner = true;
    dgraft_client_unlock_and_interrupt(shared);

    bool has_ended = is_vacant && be_runner(shared, call);
    while (!has_ended) {
        shared_sleep(shared, &call->woken);
        has_ended = call->ended || be_runner(shared, call);
    }
    (void)sem_destroy(&call->woken);

    if (atomic_fetch_sub(&shared->blocking_count, 1) == 1 && atomic_load(&shared->needs_rest)) {
        dgraft_client_rest_if_idle(shared);
    }
    if (call->was_stopped) {
        shared_note_refusal(shared);
    }
}
