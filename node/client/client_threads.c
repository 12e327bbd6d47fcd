/* Shares one client between threads (client_threads.h).
 *
 * One of the callers, the *runner*, uses the client: it begins all calls that have arrived, waits for the network, and
 * wakes the callers whose requests have ended. When its own has ended, it hands its job to a caller that still waits.
 * So a single thread never waits for another one, and the requests of many share their system calls. */
#include "client_threads.h"

#include "fork_count.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

struct call_list {
    struct client_call *first;
    struct client_call *last;
};

struct dgraft_kv {
    dgraft_time_ns timeout_ns;
    unsigned forks;    /* when it was opened */
    int interrupt;     /* an eventfd that ends the runner's wait */
    atomic_uint users; /* the calls, and the program until it closes the client: the last one frees it */

    pthread_mutex_t lock; /* for the next four */
    struct call_list arrived;
    bool has_runner;
    bool runner_waits; /* or is about to, and has not been interrupted yet */
    bool stopped;

    struct client_engine *client; /* these three belong to the runner */
    struct call_list queued;      /* the client has no room for them yet */
    struct call_list begun;
};

static void list_add(struct call_list *list, struct client_call *call)
{
    call->next = NULL;
    *(list->first == NULL ? &list->first : &list->last->next) = call;
    list->last = call;
}

/* Moves all calls to the end of another list. */
static void list_move(struct call_list *from, struct call_list *to)
{
    if (from->first != NULL) {
        *(to->first == NULL ? &to->first : &to->last->next) = from->first;
        to->last = from->last;
        from->first = NULL;
    }
}

struct dgraft_kv *dgraft_client_share(struct client_engine *client, dgraft_time_ns timeout_ns)
{
    (void)dgraft_fork_count_start();
    struct dgraft_kv *kv = calloc(1, sizeof *kv);
    const int interrupt = kv != NULL ? eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK) : -1;
    if (interrupt < 0) {
        const int error = errno;
        dgraft_client_close(client);
        free(kv);
        errno = error;
        return NULL;
    }
    kv->timeout_ns = timeout_ns;
    kv->forks = dgraft_fork_count();
    kv->interrupt = interrupt;
    kv->client = client;
    atomic_init(&kv->users, 1);
    (void)pthread_mutex_init(&kv->lock, NULL);
    dgraft_client_interrupt_by(client, interrupt);
    return kv;
}

bool dgraft_client_enter(struct dgraft_kv *kv)
{
    if (kv->forks != dgraft_fork_count()) {
        return false;
    }
    atomic_fetch_add(&kv->users, 1);
    return true;
}

void dgraft_client_leave(struct dgraft_kv *kv)
{
    if (atomic_fetch_sub(&kv->users, 1) == 1) {
        dgraft_client_linger(kv->client);
        dgraft_client_close(kv->client);
        (void)close(kv->interrupt);
        (void)pthread_mutex_destroy(&kv->lock);
        free(kv);
    }
}

/* Releases the lock, and makes the runner look at what has changed. */
static void unlock_and_interrupt(struct dgraft_kv *kv)
{
    const bool waits = kv->runner_waits;
    kv->runner_waits = false;
    (void)pthread_mutex_unlock(&kv->lock);
    if (waits) {
        (void)eventfd_write(kv->interrupt, 1);
    }
}

void dgraft_client_stop(struct dgraft_kv *kv)
{
    (void)pthread_mutex_lock(&kv->lock);
    kv->stopped = true;
    unlock_and_interrupt(kv);
}

static void refuse_call(struct client_call *call, const char *why)
{
    call->request.fate = CLIENT_NOT_DONE;
    (void)snprintf(call->request.why, sizeof call->request.why, "%s", why);
}

/* Begins the queued calls in order, while the client has room. */
static void begin_queued(struct dgraft_kv *kv, bool stopped, struct call_list *ended)
{
    const dgraft_time_ns now_ns = dgraft_client_clock();
    while (kv->queued.first != NULL) {
        struct client_call *call = kv->queued.first;
        if (stopped) {
            call->was_stopped = true;
            refuse_call(call, "the client was stopped or closed");
        } else if (now_ns >= call->request.until_ns) {
            refuse_call(call, "the time was up before the request was sent, because earlier ones had no answer yet");
        } else if (!dgraft_client_begin(kv->client, &call->request)) {
            return;
        }
        kv->queued.first = call->next;
        list_add(call->request.fate == CLIENT_UNDER_WAY ? &kv->begun : ended, call);
    }
}

static void drop_begun(struct dgraft_kv *kv)
{
    for (struct client_call *call = kv->begun.first; call != NULL; call = call->next) {
        dgraft_client_drop(kv->client, &call->request);
        (void)snprintf(call->request.why, sizeof call->request.why,
                       "the client was stopped or closed before the answer came");
    }
}

/* Answers share buffers whose references only the runner may count, so each caller gets a copy. */
static void copy_answer(struct client_call *call)
{
    call->answer_bytes = call->request.answer_bytes;
    call->answer = call->answer_bytes > 0 ? malloc(call->answer_bytes + 1) : NULL;
    if (call->answer != NULL) {
        memcpy(call->answer, call->request.answer, call->answer_bytes);
        call->answer[call->answer_bytes] = 0;
    }
    dgraft_client_clear(&call->request);
}

static void collect_ended(struct dgraft_kv *kv, struct call_list *ended)
{
    struct call_list again = {.first = NULL};
    struct client_call *next = kv->begun.first;
    kv->begun.first = NULL;
    while (next != NULL) {
        struct client_call *call = next;
        next = call->next;
        if (call->request.fate == CLIENT_UNDER_WAY) {
            list_add(&kv->begun, call);
        } else if (dgraft_client_repeats(&call->request)) {
            call->request.fate = CLIENT_UNDER_WAY;
            list_add(&again, call);
        } else {
            copy_answer(call);
            list_add(ended, call);
        }
    }
    list_move(&kv->queued, &again); /* these are younger */
    list_move(&again, &kv->queued);
}

/* Returns how long the runner may wait. A call that begins again may have to wait for younger ones. */
static dgraft_time_ns wait_ns(const struct dgraft_kv *kv)
{
    if (kv->queued.first == NULL) {
        return UINT64_MAX;
    }
    const dgraft_time_ns now_ns = dgraft_client_clock();
    return kv->queued.first->request.until_ns > now_ns ? kv->queued.first->request.until_ns - now_ns : 0;
}

/* Runs the client until at least one call has ended. */
static void run_client(struct dgraft_kv *kv, struct call_list *ended)
{
    while (ended->first == NULL) {
        (void)pthread_mutex_lock(&kv->lock);
        list_move(&kv->arrived, &kv->queued);
        const bool stopped = kv->stopped;
        kv->runner_waits = true;
        (void)pthread_mutex_unlock(&kv->lock);
        begin_queued(kv, stopped, ended);
        if (stopped) {
            drop_begun(kv);
        } else {
            dgraft_client_turn(kv->client, ended->first == NULL ? wait_ns(kv) : 0);
        }
        collect_ended(kv, ended);
    }
}

/* Wakes the next runner: the newest caller, which will probably keep the job longest. */
static void hand_over(struct dgraft_kv *kv)
{
    (void)pthread_mutex_lock(&kv->lock);
    list_move(&kv->arrived, &kv->queued);
    struct client_call *next = kv->queued.first != NULL  ? kv->queued.last
                               : kv->begun.first != NULL ? kv->begun.last
                                                         : NULL;
    kv->has_runner = next != NULL;
    kv->runner_waits = false;
    (void)pthread_mutex_unlock(&kv->lock);
    if (next != NULL) {
        (void)sem_post(&next->woken);
    }
}

/* Wakes the callers other than the runner. A call may be gone as soon as its thread is woken. */
static void wake_ended(const struct call_list *ended, const struct client_call *own)
{
    for (struct client_call *next = ended->first; next != NULL;) {
        struct client_call *call = next;
        next = call->next;
        if (call != own) {
            call->ended = true;
            (void)sem_post(&call->woken);
        }
    }
}

static void be_runner(struct dgraft_kv *kv, struct client_call *own)
{
    while (!own->ended) {
        struct call_list ended = {.first = NULL};
        run_client(kv, &ended);
        own->ended = own->request.fate != CLIENT_UNDER_WAY;
        wake_ended(&ended, own);
    }
    hand_over(kv);
}

void dgraft_client_perform(struct dgraft_kv *kv, struct client_call *call)
{
    call->request.server = CLIENT_LEADER;
    call->request.fate = CLIENT_UNDER_WAY;
    (void)sem_init(&call->woken, 0, 0);
    (void)pthread_mutex_lock(&kv->lock);
    call->request.until_ns = dgraft_client_clock() + kv->timeout_ns;
    list_add(&kv->arrived, call);
    const bool waits = kv->has_runner;
    kv->has_runner = true;
    unlock_and_interrupt(kv);
    while (waits && sem_wait(&call->woken) != 0) { /* a signal has interrupted it */
    }
    if (!call->ended) {
        be_runner(kv, call);
    }
    (void)sem_destroy(&call->woken);
}
