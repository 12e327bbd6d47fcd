/* Opening a bus where nng would crash: with too few threads, and after a fork. Each test has a process of its own. */
#include "tests/unit/wire/bus_rig.h"

#include <criterion/criterion.h>
#include <dirent.h>
#include <errno.h>
#include <malloc.h>
#include <nng/nng.h>
#include <nng/protocol/bus0/bus.h>
#include <pthread.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static int threads_left = -1; /* for dgraft, not for nng; -1: no limit */
static int threads_made;
static void (*before_thread)(void); /* is called once */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */
int __real_pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *context);
int __wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *context);

int __wrap_pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *context)
{
    void (*call)(void) = before_thread;
    if (call != NULL) {
        before_thread = NULL;
        call();
    }

    if (threads_left == 0) {
        return EAGAIN;
    }
    if (threads_left > 0) {
        threads_left--;
        threads_made++;
    }
    return __real_pthread_create(thread, attributes, run, context);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */

static int count_threads(void)
{
    int count = 0;
    DIR *tasks = opendir("/proc/self/task");
    cr_assert_not_null(tasks);
    for (const struct dirent *task = readdir(tasks); task != NULL; task = readdir(tasks)) {
        count += task->d_name[0] != '.';
    }
    (void)closedir(tasks);
    return count;
}

Test(nng_start, nng_starts_only_if_all_of_its_threads_fit)
{
    struct dgraft_transport *transport = NULL;
    char why[300] = "";
    const int before = count_threads();
    for (int limit = 0; limit < 1000 && transport == NULL; limit++) {
        cr_assert_eq(count_threads(), before, "a refused open has left threads");
        threads_left = limit;
        threads_made = 0;
        const enum dgraft_status status = try_open(NULL, 1, &transport, why, sizeof why);
        cr_assert(status == DGRAFT_OK || (status == DGRAFT_STATUS_NO_MEMORY && strstr(why, "threads")), "%s", why);
    }

    cr_assert_not_null(transport);
    /* The thread that starts nng is made twice: in the trial, and then to do that. */
    cr_assert_leq(count_threads() - before, threads_made - 2, "nng has started more threads than were tried");
    transport->ops->close(transport);
}

/* Returns what opening a bus gives in a child, which must not crash. */
static enum dgraft_status open_in_child(void)
{
    int ended = 0;
    const pid_t child = fork();
    cr_assert_geq(child, 0);
    if (child == 0) {
        struct dgraft_transport *transport = NULL;
        char why[300] = "";
        const enum dgraft_status status = try_open(NULL, 1, &transport, why, sizeof why);
        _exit(status == DGRAFT_OK || strstr(why, "fork") != NULL ? (int)status : 255);
    }

    cr_assert_eq(waitpid(child, &ended, 0), child);
    cr_assert(WIFEXITED(ended));
    return (enum dgraft_status)WEXITSTATUS(ended);
}

Test(nng_start, a_child_can_open_a_bus_until_its_parent_has_had_one)
{
    cr_assert_eq(open_in_child(), DGRAFT_OK);
    close_patiently(open_at(NULL, 1));
    cr_assert_eq(open_in_child(), DGRAFT_STATUS_UNSUPPORTED);
    close_patiently(open_at(NULL, 1));
}

Test(nng_start, a_child_cannot_open_a_bus_if_its_parent_has_used_nng_by_itself)
{
    nng_socket own;
    cr_assert_eq(nng_bus0_open(&own), 0);
    cr_assert_eq(open_in_child(), DGRAFT_STATUS_UNSUPPORTED);
    cr_assert_eq(nng_close(own), 0);
}

static void expect_refusal_in_child(void)
{
    cr_assert_eq(open_in_child(), DGRAFT_STATUS_UNSUPPORTED);
}

/* The thread that starts nng allocates, and the allocator's handler for fork may already hold its locks. */
Test(nng_start, a_fork_does_not_wait_while_nng_is_started)
{
    before_thread = expect_refusal_in_child;
    close_patiently(open_at(NULL, 1));
    cr_assert_null(before_thread);
}

/* glibc makes an arena at a thread's first allocation. */
static void *measure_fork(void *grown)
{
    const size_t before = mallinfo2().arena;
    const pid_t child = fork();
    if (child == 0) {
        _exit(0);
    }
    *(bool *)grown = waitpid(child, NULL, 0) != child || mallinfo2().arena > before;
    return NULL;
}

Test(nng_start, a_fork_allocates_nothing)
{
    pthread_t thread;
    bool grown = true;
    cr_assert_eq(pthread_create(&thread, NULL, measure_fork, &grown), 0);
    cr_assert_eq(pthread_join(thread, NULL), 0);
    cr_assert_not(grown);
}
