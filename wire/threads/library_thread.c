#include "library_thread.h"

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
    dgraft_signals_block(&before);
    const int error = pthread_create(thread, attributes, run, context);
    dgraft_signals_restore(&before);
    return error;
}
