/* Makes the processes of a check, and waits for them (replica_check.h).
 *
 * The caller may ignore SIGCHLD, or collect all children in a handler, so it cannot learn how a child ended. The
 * supervisor can. No process outlives its parent, and none runs the caller's signal handlers or exit handlers. */
#include "replica_check.h"

#include "node/replica/base/replica_state.h"
#include "wire/posix/clock.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdio_ext.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { CHECK_INTERVAL_MS = 20 };

/* NULL unless the program has a sanitizer. */
extern void sanitizer_set_report_path(const char *path) __asm__("__sanitizer_set_report_path") __attribute__((weak));

static pid_t fork_dependent(void)
{
    const pid_t parent = getpid();
    const pid_t child = fork();
    if (child == 0 && (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent)) {
        _exit(EXIT_FAILURE);
    }
    return child;
}

static void await_end(pid_t child, int *status)
{
    while (waitpid(child, status, 0) < 0 && errno == EINTR) {
    }
}

static sigset_t only_sigchld(void)
{
    sigset_t set;
    (void)sigemptyset(&set);
    (void)sigaddset(&set, SIGCHLD);
    return set;
}

/* Is registered last, so exit() calls it first, and never reaches the caller's handlers and streams. */
static void exit_at_once(void)
{
    _exit(EXIT_FAILURE);
}

static void detach_from_caller(void)
{
    for (int number = 1; number < NSIG; number++) {
        struct sigaction old;
        if (sigaction(number, NULL, &old) == 0 && (old.sa_handler != SIG_IGN || number == SIGCHLD)) {
            (void)sigaction(number, &(struct sigaction){.sa_handler = SIG_DFL}, NULL);
        }
    }

    const sigset_t blocked = only_sigchld();
    (void)pthread_sigmask(SIG_SETMASK, &blocked, NULL);
    (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    __fpurge(stdout);
    __fpurge(stderr);
    (void)atexit(exit_at_once);
}

/* Notes what the runs will lack. A sanitizer's handlers do not count: they only report a crash. */
static void describe_caller(struct check *check)
{
    struct stat tasks; /* has two links, and one for each thread */
    check->has_threads = stat("/proc/self/task", &tasks) != 0 || tasks.st_nlink != 3;
    (void)sigemptyset(&check->handled);
    for (int number = 1; number < NSIG && sanitizer_set_report_path == NULL; number++) {
        struct sigaction action;
        if (sigaction(number, NULL, &action) == 0 && action.sa_handler != SIG_DFL && action.sa_handler != SIG_IGN) {
            (void)sigaddset(&check->handled, number);
        }
    }
}

bool dgraft_check_supervise(struct check *check, struct check_verdict *verdict,
                            void (*body)(struct check *, struct check_verdict *))
{
    sigset_t all;
    sigset_t before;
    describe_caller(check);
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    const pid_t child = fork_dependent();
    const int error = errno;
    if (child == 0) {
        detach_from_caller();
        body(check, verdict);
        _exit(EXIT_SUCCESS);
    }

    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (child > 0) {
        await_end(child, NULL); /* if SIGCHLD is ignored, this fails, but only when the child has ended */
    }

    errno = error;
    return child > 0;
}

void dgraft_check_pause(unsigned pause_ms)
{
    struct timespec left = timespec_of_ns(pause_ms * NS_PER_MS);
    while (nanosleep(&left, &left) != 0 && errno == EINTR) {
    }
}

/* Waits for a run's end. Returns false if one call takes too long. Time is counted in waits, so that a stop of all
 * processes, as by Ctrl-Z, is not taken for a hang. */
static bool await_run(const struct check *check, pid_t child, int *status)
{
    const sigset_t sigchld = only_sigchld();
    const struct timespec wait = {.tv_nsec = (long)(CHECK_INTERVAL_MS * NS_PER_MS)};
    uint64_t calls = 0;
    uint64_t waited_ms = 0;

    while (waitpid(child, status, WNOHANG) == 0) {
        if (waited_ms >= check->options.timeout_ms) {
            return false;
        }
        const bool whole_wait = sigtimedwait(&sigchld, NULL, &wait) < 0 && errno == EAGAIN;
        const uint64_t calls_now = atomic_load(&check->shared->calls);
        waited_ms = calls_now != calls ? 0 : waited_ms + (whole_wait ? CHECK_INTERVAL_MS : 0);
        calls = calls_now;
    }
    return true;
}

struct check_outcome dgraft_check_fork_run(const struct check *check, const struct check_run *run)
{
    struct check_outcome *outcome = &check->shared->outcome;
    int status = 0;
    *outcome = (struct check_outcome){.state_at = CHECK_NO_POINT, .result_at = CHECK_NO_POINT};
    const bool needs_empty_folder = dgraft_check_is_on_disk(check) && run->role != CHECK_REOPENER;
    const pid_t child = !needs_empty_folder || dgraft_check_empty_folder(check->folder) ? fork_dependent() : -1;
    if (child == 0) {
        dgraft_check_run(check, run);
    }
    if (child < 0) {
        outcome->end = CHECK_NO_RESOURCES;
        outcome->code = errno;
    } else if (!await_run(check, child, &status)) {
        (void)kill(child, SIGKILL);
        await_end(child, NULL);
        outcome->end = CHECK_HUNG;
    } else if (WIFSIGNALED(status)) {
        outcome->end = CHECK_SIGNALLED;
        outcome->code = WTERMSIG(status);
    }
    return *outcome;
}
