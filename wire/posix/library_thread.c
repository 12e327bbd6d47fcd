#include "library_thread.h"

#define STACK_BYTES_MIN ((size_t)1024 * 1024) /* musl's default is 128 KiB */

void dgraft_signals_block(sigset_t *before)
{
    static const int allowed[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT, SIGPROF};
    sigset_t blocked;
    (void)sigfillset(&blocked);
    for (size_t i = 0; i < sizeof allowed / sizeof allowed[0]; i++) {
        (void)sigdelset(&blocked, allowed[i]);
    }
    (void)pthread_sigmask(SIG_BLOCK, &blocked, before);
}

void dgraft_signals_restore(const sigset_t *before)
{
    (void)pthread_sigmask(SIG_SETMASK, before, NULL);
}

int dgraft_thread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *context)
{
    sigset_t before;
    pthread_attr_t standard;
    size_t stack_bytes = 0;

    (void)pthread_attr_init(&standard);
    if (pthread_attr_getstacksize(&standard, &stack_bytes) == 0 && stack_bytes < STACK_BYTES_MIN) {
        (void)pthread_attr_setstacksize(&standard, STACK_BYTES_MIN);
    }

    dgraft_signals_block(&before);
    const int error = pthread_create(thread, attributes != NULL ? attributes : &standard, run, context);
    dgraft_signals_restore(&before);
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
