/* light_load: a node that gets a command every few milliseconds does not poll for the next one, and its other threads
 * sleep. The test counts calls, on a clock that it moves itself. The standby threads' timer runs in real time, so here it
 * never expires: the test checks that the node has stopped it whenever it sleeps. */
#include "tests/support/harness_members.h"
#include "tests/support/node_clock.h"
#include "tests/support/temp_directory.h"

#include <dgraft/fs.h>
#include <dgraft/node.h>

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/timerfd.h>

enum { COMMANDS = 100, PAUSE_MS = 20 };

static atomic_uint yields; /* polling yields the processor in each round */
static atomic_uint waits;  /* of the standby threads and the background thread */
static atomic_uint timed_waits;
static atomic_bool timer_runs;
static sem_t was_answered;
static enum dgraft_proposal_fate fate;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
int __real_sched_yield(void);
int __wrap_sched_yield(void);
int __real_pthread_cond_timedwait(pthread_cond_t *wanted, pthread_mutex_t *lock, const struct timespec *until);
int __wrap_pthread_cond_timedwait(pthread_cond_t *wanted, pthread_mutex_t *lock, const struct timespec *until);
bool __real_dgraft_role_stand_by(void *role, uint32_t thread);
bool __wrap_dgraft_role_stand_by(void *role, uint32_t thread);
int __real_pthread_cond_wait(pthread_cond_t *wanted, pthread_mutex_t *lock);
int __wrap_pthread_cond_wait(pthread_cond_t *wanted, pthread_mutex_t *lock);
int __real_timerfd_settime(int timer, int flags, const struct itimerspec *value, struct itimerspec *old);
int __wrap_timerfd_settime(int timer, int flags, const struct itimerspec *value, struct itimerspec *old);
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */

int __wrap_sched_yield(void)
{
    yields++;
    return __real_sched_yield();
}

int __wrap_pthread_cond_timedwait(pthread_cond_t *wanted, pthread_mutex_t *lock, const struct timespec *until)
{
    timed_waits++;
    return __real_pthread_cond_timedwait(wanted, lock, until);
}

int __wrap_pthread_cond_wait(pthread_cond_t *wanted, pthread_mutex_t *lock)
{
    waits++;
    return __real_pthread_cond_wait(wanted, lock);
}

int __wrap_timerfd_settime(int timer, int flags, const struct itimerspec *value, struct itimerspec *old)
{
    const bool ends_threads = value->it_interval.tv_nsec != 0;
    timer_runs = value->it_value.tv_sec != 0 || value->it_value.tv_nsec != 0;
    return ends_threads ? __real_timerfd_settime(timer, flags, value, old) : 0;
}

bool __wrap_dgraft_role_stand_by(void *role, uint32_t thread)
{
    waits++;
    return __real_dgraft_role_stand_by(role, thread);
}

static int no_sync(struct dgraft_fs *fs, int file)
{
    (void)fs, (void)file;
    return 0;
}

static void apply(void *context, const struct dgraft_applied *entries, size_t count)
{
    (void)context, (void)entries, (void)count;
}

static void answered(void *context, const struct dgraft_proposal_answer *answer)
{
    (void)context;
    fate = answer->fate;
    (void)sem_post(&was_answered);
}

/* Proposes after a pause, until the node leads. */
static void commit(struct dgraft_node *node)
{
    static struct iovec piece = {.iov_base = "x", .iov_len = 1};
    static struct dgraft_proposal proposal;
    do {
        AWAIT(node_clock_sleepers() == 1 && !timer_runs);
        node_clock_skip_ms(PAUSE_MS);
        proposal = (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .answered = answered};
        CHECK(dgraft_node_propose(node, &proposal) == DGRAFT_OK, "a proposal was refused");
        (void)sem_wait(&was_answered);
    } while (fate != DGRAFT_PROPOSAL_COMMITTED);
}

int main(void)
{
    char base[] = "light-load-XXXXXX";
    char directory[sizeof base + 8];
    char address[OWN_ADDRESS_BYTES];
    struct dgraft_fs_ops ops = *dgraft_fs_posix()->ops;
    struct dgraft_fs fs = {.ops = &ops};
    ops.sync = no_sync;
    node_clock_stop();
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/node", base);
    const struct dgraft_node_options options = {
        .directory = directory, .listen = own_address(address, 0), .machine.apply = apply, .fs = &fs, .spares = 1};
    CHECK(sem_init(&was_answered, 0, 0) == 0, "no semaphore");
    must_format_node(directory, "one", 1, "1=127.0.0.1:1");
    struct dgraft_node *node = must_open_node(&options);
    commit(node);
    unsigned polled = 0;
    const unsigned waits_before = waits;
    for (unsigned i = 0; i < COMMANDS; i++) {
        const unsigned before = yields;
        commit(node);
        polled += yields != before ? 1 : 0;
    }
    CHECK(polled < COMMANDS / 2, "it polled for %u of %u commands", polled, COMMANDS);
    CHECK(waits - waits_before < COMMANDS / 4, "other threads woke %u times", waits - waits_before);
    CHECK(timed_waits == 0, "another thread wakes by itself");
    dgraft_node_close(node);
    temp_directory_remove(base);
    return 0;
}
