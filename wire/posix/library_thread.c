#include "library_thread.h"

#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

#define STACK_BYTES_MIN ((size_t)1024 * 1024) /* musl's default is 128 KiB */

/* The real-time priority that the process was started with, as by chrt; 0: none. */
static int priority_at_start;

/* Returns a thread's real-time priority, or 0. musl's sched_getparam always fails. */
static int priority_of(pid_t thread)
{
    struct sched_param parameters = {0};
    (void)syscall(SYS_sched_getparam, thread, &parameters);
    return parameters.sched_priority;
}

__attribute__((constructor)) static void note_priority_at_start(void)
{
    priority_at_start = priority_of(getpid());
}

/* A priority that the program has given the calling thread is meant for that thread's work, not for ours. */
static void limit_priority(pthread_attr_t *attributes)
{
    if (priority_of(0) <= priority_at_start) {
        return;
    }

    const int policy = (int)syscall(SYS_sched_getscheduler, 0);
    if (policy != SCHED_FIFO && policy != SCHED_RR) {
        return; /* it includes SCHED_RESET_ON_FORK, so the kernel passes no priority on */
    }

    const struct sched_param parameters = {.sched_priority = priority_at_start};
    (void)pthread_attr_setinheritsched(attributes, PTHREAD_EXPLICIT_SCHED);
    (void)pthread_attr_setschedpolicy(attributes, priority_at_start > 0 ? policy : SCHED_OTHER);
    (void)pthread_attr_setschedparam(attributes, &parameters);
}

static void block_signals(sigset_t *before)
{
    static const int allowed[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT, SIGPROF};
    sigset_t blocked;
    (void)sigfillset(&blocked);
    for (size_t i = 0; i < sizeof allowed / sizeof allowed[0]; i++) {
        (void)sigdelset(&blocked, allowed[i]);
    }
    (void)pthread_sigmask(SIG_BLOCK, &blocked, before);
}

int dgraft_thread_create(pthread_t *thread, pthread_attr_t *attributes, void *(*run)(void *), void *context)
{
    sigset_t before;
    pthread_attr_t standard;
    size_t stack_bytes = 0;

    (void)pthread_attr_init(&standard);
    pthread_attr_t *used = attributes != NULL ? attributes : &standard;
    if (pthread_attr_getstacksize(used, &stack_bytes) == 0 && stack_bytes < STACK_BYTES_MIN) {
        (void)pthread_attr_setstacksize(used, STACK_BYTES_MIN);
    }
    limit_priority(used);

    block_signals(&before);
    const int error = pthread_create(thread, used, run, context);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    (void)pthread_attr_destroy(&standard);
    return error;
}

void dgraft_condition_init(pthread_cond_t *condition)
{
    /* These can fail only for lack of memory, which Linux does not need for them. */
    pthread_condattr_t monotonic;
    (void)pthread_condattr_init(&monotonic);
    (void)pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    (void)pthread_cond_init(condition, &monotonic);
    (void)pthread_condattr_destroy(&monotonic);
}
