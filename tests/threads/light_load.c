/* light_load: a node that gets a command every few milliseconds does not poll for the next one, and its other threads
 * sleep. The test counts calls and not time, so a busy machine does not disturb it. */
#include "own_address.h"
#include "plain_check.h"
#include "temp_directory.h"

#include <dgraft/fs.h>
#include <dgraft/node.h>

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <time.h>

#define MS       INT64_C(1000000)
#define COMMANDS 100u

static atomic_uint yields; /* polling yields the processor in each round */
static atomic_uint waits;  /* of the standby threads and the background thread */
static sem_t was_answered;
static enum dgraft_proposal_fate fate;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl51-cpp): the linker's --wrap requires these names. */
int __real_sched_yield(void);
int __wrap_sched_yield(void);
int __real_pthread_cond_timedwait(pthread_cond_t *wanted, pthread_mutex_t *lock, const struct timespec *until);
int __wrap_pthread_cond_timedwait(pthread_cond_t *wanted, pthread_mutex_t *lock, const struct timespec *until);
void __real_dgraft_stall_timer_wait(const void *timer);
void __wrap_dgraft_stall_timer_wait(const void *timer);
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl51-cpp) */

int __wrap_sched_yield(void)
{
    yields++;
    return __real_sched_yield();
}

int __wrap_pthread_cond_timedwait(pthread_cond_t *wanted, pthread_mutex_t *lock, const struct timespec *until)
{
    waits++;
    return __real_pthread_cond_timedwait(wanted, lock, until);
}

void __wrap_dgraft_stall_timer_wait(const void *timer)
{
    waits++;
    __real_dgraft_stall_timer_wait(timer);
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
    static const struct timespec pause = {.tv_nsec = 20 * MS};
    static struct iovec piece = {.iov_base = "x", .iov_len = 1};
    static struct dgraft_proposal proposal;
    do {
        (void)nanosleep(&pause, NULL);
        proposal = (struct dgraft_proposal){.pieces = &piece, .piece_count = 1, .answered = answered};
        CHECK(dgraft_node_propose(node, &proposal) == DGRAFT_OK, "a proposal was refused");
        (void)sem_wait(&was_answered);
    } while (fate != DGRAFT_PROPOSAL_COMMITTED);
}

int main(void)
{
    char base[] = "light-load-XXXXXX";
    char directory[sizeof base + 8];
    struct dgraft_why why = {.text = ""};
    struct dgraft_node *node = NULL;
    struct dgraft_fs_ops ops = *dgraft_fs_posix()->ops;
    struct dgraft_fs fs = {.ops = &ops};
    ops.sync = no_sync; /* a slow disk wakes a standby thread */
    temp_directory_make(base);
    (void)snprintf(directory, sizeof directory, "%s/node", base);
    const struct dgraft_node_options options = {
        .directory = directory, .listen = own_address(), .machine.apply = apply, .fs = &fs, .spares = 1};
    CHECK(sem_init(&was_answered, 0, 0) == 0, "no semaphore");
    CHECK(dgraft_node_format(directory, "one", 1, "1=127.0.0.1:1", &why) == DGRAFT_OK, "%s", why.text);
    CHECK(dgraft_node_open(&options, &node, &why) == DGRAFT_OK, "%s", why.text);
    commit(node);
    unsigned polled = 0;
    unsigned woke = 0;
    for (unsigned i = 0; i < COMMANDS; i++) {
        const unsigned before = yields;
        const unsigned waits_before = waits;
        commit(node);
        woke += waits != waits_before ? 1 : 0;
        polled += yields != before ? 1 : 0;
    }
    dgraft_node_close(node);
    temp_directory_remove(base);
    CHECK(polled < COMMANDS / 2, "it polled for %u of %u commands", polled, COMMANDS);
    CHECK(woke < COMMANDS / 4, "another thread woke for %u of %u commands", woke, COMMANDS);
    return 0;
}
