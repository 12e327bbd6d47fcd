/* Shares one client between threads (client_threads.h).
 *
 * One of the threads, the *runner*, uses the client: it begins all calls that have arrived, waits for the network, and
 * wakes the threads whose requests have ended. When its own has ended, it hands its job to a thread that still waits.
 * So a single thread never waits for another one, and the requests of many share their system calls. */
#include "client_threads.h"

#include "admin_escape.h"
#include "fork_count.h"
#include "min_max.h"
#include "time_units.h"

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
    dgraft_time_ns until_ns; /* no call in it times out before this */
};

struct shared_client {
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

/* Moves all calls to the end of another list. */
static void list_move(struct call_list *from, struct call_list *to)
{
    if (from->first != NULL) {
        to->until_ns = to->first == NULL ? from->until_ns : dgraft_min(to->until_ns, from->until_ns);
        *(to->first == NULL ? &to->first : &to->last->next) = from->first;
        to->last = from->last;
        from->first = NULL;
    }
}

static void list_add(struct call_list *list, struct client_call *call)
{
    call->next = NULL;
    list_move(&(struct call_list){.first = call, .last = call, .until_ns = call->request.until_ns}, list);
}

/* Transfers the client. Returns NULL and sets errno on failure. */
static struct shared_client *share_client(struct client_engine *client, dgraft_time_ns timeout_ns)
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
    shared->timeout_ns = timeout_ns;
    shared->forks = dgraft_fork_count();
    shared->interrupt = interrupt;
    shared->client = client;
    atomic_init(&shared->users, 1);
    (void)pthread_mutex_init(&shared->lock, NULL);
    dgraft_client_interrupt_by(client, interrupt);
    return shared;
}

struct shared_client *dgraft_client_open_shared(const struct client_face *face, const char *servers,
                                                const char *key_file, unsigned timeout_ms, char why[CLIENT_WHY_BYTES])
{
    const dgraft_time_ns timeout_ns = (timeout_ms != 0 ? timeout_ms : CLIENT_TIMEOUT_DEFAULT_MS) * NS_PER_MS;
    const struct client_config config = {servers != NULL ? servers : "", key_file, timeout_ns, CLIENT_LASTING,
                                         dgraft_client_system_host(),    face};
    char text[CLIENT_WHY_BYTES] = "";
    struct client_engine *client = NULL;
    struct shared_client *shared = NULL;
    int cancel;
    (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel);
    if (dgraft_client_open_with(&config, &client, text, sizeof text) == DGRAFT_OK) {
        shared = share_client(client, timeout_ns);
        if (shared == NULL) {
            (void)snprintf(text, sizeof text, "cannot open a client: %s", strerror(errno));
        }
    }
    (void)pthread_setcancelstate(cancel, NULL);
    dgraft_escape(text, strlen(text), why, CLIENT_WHY_BYTES);
    return shared;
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
    if (atomic_fetch_sub(&shared->users, 1) == 1) {
        dgraft_client_linger(shared->client);
        dgraft_client_close(shared->client);
        (void)close(shared->interrupt);
        (void)pthread_mutex_destroy(&shared->lock);
        free(shared);
    }
}

/* Releases the lock, and makes the runner look at what has changed. */
static void unlock_and_interrupt(struct shared_client *shared)
{
    const bool waits = shared->runner_waits;
    shared->runner_waits = false;
    (void)pthread_mutex_unlock(&shared->lock);
    if (waits) {
        (void)eventfd_write(shared->interrupt, 1);
    }
}

static void stop_calls(struct shared_client *shared)
{
    (void)pthread_mutex_lock(&shared->lock);
    shared->stopped = true;
    unlock_and_interrupt(shared);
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
    stop_calls(shared);
    dgraft_client_leave(shared); /* for the program */
    (void)pthread_setcancelstate(cancel, NULL);
}

/* Begins the queued calls in order, while the client has room, and ends those whose time is up. Returns how long the
 * others can wait. It reads them only if one may be due: each is on another thread's stack, so that is slow. */
static dgraft_time_ns begin_queued(struct shared_client *shared, bool stopped, struct call_list *ended)
{
    const dgraft_time_ns now_ns = dgraft_client_clock();
    struct call_list rest = shared->queued;
    shared->queued.first = NULL;
    while (rest.first != NULL && (shared->queued.first == NULL || now_ns >= rest.until_ns)) {
        struct client_call *call = rest.first;
        rest.first = call->next;
        if (stopped) {
            call->was_stopped = true;
            dgraft_client_refuse(&call->request, "the client was stopped or closed");
        } else if (now_ns >= call->request.until_ns) {
            dgraft_client_refuse(&call->request,
                                 "the time was up before the request was sent, because earlier ones had no answer yet");
        } else if (shared->queued.first != NULL || !dgraft_client_begin(shared->client, &call->request)) {
            list_add(&shared->queued, call);
            continue;
        }
        list_add(call->request.outcome.state == CLIENT_UNDER_WAY ? &shared->begun : ended, call);
    }
    list_move(&rest, &shared->queued);
    return shared->queued.first != NULL ? shared->queued.until_ns - now_ns : UINT64_MAX;
}

static void drop_begun(struct shared_client *shared)
{
    for (struct client_call *call = shared->begun.first; call != NULL; call = call->next) {
        dgraft_client_drop(shared->client, &call->request);
        (void)snprintf(call->request.outcome.why, sizeof call->request.outcome.why,
                       "the client was stopped or closed before the answer came");
    }
}

/* Answers share buffers whose references only the runner may count, so each thread gets a copy. */
static void copy_answer(struct client_call *call)
{
    call->answer_bytes = call->request.outcome.answer_bytes;
    call->answer = call->answer_bytes > 0 ? malloc(call->answer_bytes + 1) : NULL;
    if (call->answer != NULL) {
        memcpy(call->answer, call->request.outcome.answer, call->answer_bytes);
        call->answer[call->answer_bytes] = 0;
    }
    dgraft_client_clear(&call->request);
}

static void collect_ended(struct shared_client *shared, struct call_list *ended)
{
    struct call_list again = {.first = NULL};
    struct client_call *next = shared->begun.first;
    shared->begun.first = NULL;
    while (next != NULL) {
        struct client_call *call = next;
        next = call->next;
        if (call->request.outcome.state == CLIENT_UNDER_WAY) {
            list_add(&shared->begun, call);
        } else if (dgraft_client_repeats(&call->request)) {
            call->request.outcome.state = CLIENT_UNDER_WAY;
            list_add(&again, call);
        } else {
            copy_answer(call);
            list_add(ended, call);
        }
    }
    list_move(&shared->queued, &again); /* these are younger */
    list_move(&again, &shared->queued);
}

/* Runs the client until at least one call has ended. */
static void run_client(struct shared_client *shared, struct call_list *ended)
{
    while (ended->first == NULL) {
        (void)pthread_mutex_lock(&shared->lock);
        list_move(&shared->arrived, &shared->queued);
        const bool stopped = shared->stopped;
        shared->runner_waits = true;
        (void)pthread_mutex_unlock(&shared->lock);
        const dgraft_time_ns wait_ns = begin_queued(shared, stopped, ended);
        if (stopped) {
            drop_begun(shared);
        } else {
            dgraft_client_turn(shared->client, ended->first == NULL ? wait_ns : 0);
        }
        collect_ended(shared, ended);
    }
}

/* Wakes the next runner: the newest thread, which will probably keep the job longest. */
static void hand_over(struct shared_client *shared)
{
    (void)pthread_mutex_lock(&shared->lock);
    list_move(&shared->arrived, &shared->queued);
    const struct call_list *waiting = shared->queued.first != NULL ? &shared->queued : &shared->begun;
    struct client_call *next = waiting->first != NULL ? waiting->last : NULL;
    shared->has_runner = next != NULL;
    shared->runner_waits = false;
    (void)pthread_mutex_unlock(&shared->lock);
    if (next != NULL) {
        (void)sem_post(&next->woken);
    }
}

/* Wakes the threads other than the runner. A call may be gone as soon as its thread is woken. */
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

static void be_runner(struct shared_client *shared, struct client_call *own)
{
    while (!own->ended) {
        struct call_list ended = {.first = NULL};
        run_client(shared, &ended);
        own->ended = own->request.outcome.state != CLIENT_UNDER_WAY;
        wake_ended(&ended, own);
    }
    hand_over(shared);
}

void dgraft_client_perform(struct shared_client *shared, struct client_call *call)
{
    call->request.server = CLIENT_LEADER;
    call->request.outcome.state = CLIENT_UNDER_WAY;
    (void)sem_init(&call->woken, 0, 0);
    const dgraft_time_ns timeout_ns = call->request.timeout_ns != 0 ? call->request.timeout_ns : shared->timeout_ns;
    call->request.until_ns = dgraft_client_clock() + timeout_ns;
    (void)pthread_mutex_lock(&shared->lock);
    list_add(&shared->arrived, call);
    const bool waits = shared->has_runner;
    shared->has_runner = true;
    unlock_and_interrupt(shared);
    while (waits && sem_wait(&call->woken) != 0) { /* a signal has interrupted it */
    }
    if (!call->ended) {
        be_runner(shared, call);
    }
    (void)sem_destroy(&call->woken);
}
