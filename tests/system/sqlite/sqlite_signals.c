/* The extension's threads leave the program's signals to the program, as the library's do. They block no signal of a
 * fault: that would end the process without its handler. */
#include "tests/support/harness.h"
#include "tools/sqlite/member/sql_process.h"

#include <signal.h>
#include <stdatomic.h>

static sigset_t blocked;
static atomic_bool has_run;

static void *note_blocked_signals(void *unused)
{
    (void)pthread_sigmask(SIG_BLOCK, NULL, &blocked);
    atomic_store(&has_run, true);
    return unused;
}

int main(void)
{
    static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL};
    CHECK(sql_thread_start(note_blocked_signals, NULL), "%s", "the thread did not start");
    AWAIT(atomic_load(&has_run));
    CHECK(sigismember(&blocked, SIGTERM) && sigismember(&blocked, SIGALRM), "%s", "too few are blocked");
    for (size_t i = 0; i < sizeof faults / sizeof faults[0]; i++) {
        CHECK(!sigismember(&blocked, faults[i]), "signal %d is blocked", faults[i]);
    }
    return 0;
}
