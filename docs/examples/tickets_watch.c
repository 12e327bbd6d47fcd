/* Watches tickets.c from an event loop: prints the last ticket whenever it changes, until the input ends.
 *
 *     ./tickets_watch 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003 [KEY_FILE] */
#include <dgraft/caller.h>

#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#ifndef WATCHES
#define WATCHES 1 /* one is enough for a process, but a caller can have up to 4,096 */
#endif
#define BUSY_MS 100 /* until a call that did not start is tried again */

struct watch {
    struct watch *next; /* in `ended` or in `idle` */
    bool has_changed;
    char known[32];
    char fault[DGRAFT_REPLICA_WHY_BYTES]; /* empty: none */
};

static struct watch watches[WATCHES];
static struct watch *idle; /* those without a call; only the loop uses it */

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct watch *ended; /* needs the lock */
static int wakeup;          /* an eventfd: unlike a pipe, it does not fill up */

static void push(struct watch **list, struct watch *watch)
{
    watch->next = *list;
    *list = watch;
}

/* Runs on the caller's thread. It must never wait for the loop, which may itself be waiting in dgraft_caller_close. */
static void post_result(void *argument, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    struct watch *watch = argument;
    watch->has_changed = end == DGRAFT_REPLICA_DONE;
    if (watch->has_changed) {
        snprintf(watch->known, sizeof watch->known, "%s", result->reply != NULL ? (const char *)result->reply : "");
    } else if (result->cause != DGRAFT_CALLER_NOT_YET && result->cause != DGRAFT_CALLER_UNAVAILABLE) {
        snprintf(watch->fault, sizeof watch->fault, "%s", result->why);
    }

    pthread_mutex_lock(&lock);
    push(&ended, watch);
    pthread_mutex_unlock(&lock);
    eventfd_write(wakeup, 1);
}

/* Sends the queries of the idle watches. After BUSY, the rest stay idle. Returns why it has failed, or NULL. */
static const char *send_queries(struct dgraft_caller *caller)
{
    while (idle != NULL) {
        struct watch *next = idle->next; /* `done` may change that field at once */
        const struct dgraft_replica_call call = {.done = post_result, .argument = idle, .timeout_ms = 60000};
        enum dgraft_replica_start start =
            dgraft_caller_call_async(caller, DGRAFT_CALLER_QUERY, idle->known, strlen(idle->known), &call);
        if (start != DGRAFT_REPLICA_STARTED) {
            return start == DGRAFT_REPLICA_BUSY ? NULL : dgraft_replica_start_text(start);
        }
        idle = next;
    }
    return NULL;
}

/* Prints the news, and makes those watches idle. Returns why one has failed, or NULL. */
static const char *take_results(void)
{
    eventfd_t count;
    eventfd_read(wakeup, &count); /* first, so that a later result wakes the loop again */
    pthread_mutex_lock(&lock);
    struct watch *watch = ended;
    ended = NULL;
    pthread_mutex_unlock(&lock);

    for (struct watch *next; watch != NULL && watch->fault[0] == '\0'; watch = next) {
        if (watch->has_changed) {
            puts(watch->known);
        }
        next = watch->next;
        push(&idle, watch);
    }
    fflush(stdout);
    return watch != NULL ? watch->fault : NULL;
}

/* Returns why it has failed, or NULL at the end of the input. */
static const char *run_loop(struct dgraft_caller *caller)
{
    for (int i = 0; i < WATCHES; i++) {
        push(&idle, &watches[i]);
    }

    const char *fault;
    while ((fault = take_results()) == NULL && (fault = send_queries(caller)) == NULL) {
        struct pollfd ready[2] = {{.fd = wakeup, .events = POLLIN}, {.fd = STDIN_FILENO, .events = POLLIN}};
        char line[256];
        poll(ready, 2, idle != NULL ? BUSY_MS : -1);
        if (ready[1].revents != 0 && read(STDIN_FILENO, line, sizeof line) <= 0) {
            break;
        }
    }
    return fault;
}

int main(int argc, char **argv)
{
    char why[DGRAFT_REPLICA_WHY_BYTES] = "usage: tickets_watch SERVERS [KEY_FILE]";
    struct dgraft_caller *caller = NULL;
    wakeup = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (wakeup < 0) {
        perror("eventfd");
        return 1;
    }
    if (argc > 1) {
        const struct dgraft_caller_options options = {.servers = argv[1], .key_file = argv[2], .program = "tickets"};
        caller = dgraft_caller_open(&options, why, sizeof why);
    }

    const char *fault = caller != NULL ? run_loop(caller) : why;
    dgraft_caller_close(caller); /* ends the queries, and waits for their `done` */
    if (fault != NULL) {
        fprintf(stderr, "%s\n", fault);
    }
    return fault != NULL;
}
