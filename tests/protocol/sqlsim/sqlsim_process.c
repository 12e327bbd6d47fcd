/* Fakes of all that a process offers except files: threads, locks, the clock and random numbers. It has no guests. */
#include "sqlsim.h"
#include "tools/sqlite/member/sql_claim.h"
#include "tools/sqlite/member/sql_guest.h"
#include "tools/sqlite/member/sql_host.h"
#include "wire/posix/clock.h"
#include "wire/posix/fork_count.h"
#include "wire/posix/library_thread.h"
#include "wire/posix/standard_error.h"

#include <errno.h>
#include <poll.h>
#include <semaphore.h>
#include <string.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

static uint64_t ns_of(const struct timespec *time)
{
    return (uint64_t)time->tv_sec * NS_PER_S + (uint64_t)time->tv_nsec;
}

FAKE(int, clock_gettime, clockid_t clock, struct timespec *now)
{
    (void)clock;
    *now = timespec_of_ns(world.now_ns);
    return 0;
}

FAKE(int, nanosleep, const struct timespec *duration, struct timespec *left)
{
    (void)left;
    sqlsim_sleep(ns_of(duration) + draw(1, 100000));
    return 0;
}

FAKE(ssize_t, getrandom, void *bytes, size_t size, unsigned flags)
{
    (void)flags;
    for (size_t i = 0; i < size; i++) {
        ((uint8_t *)bytes)[i] = (uint8_t)draw(0, UINT8_MAX);
    }
    return (ssize_t)size;
}

FAKE(int, dgraft_thread_create, pthread_t *thread, pthread_attr_t *attributes, void *(*run)(void *), void *context)
{
    (void)attributes;
    *thread = (pthread_t)sqlsim_spawn(world.process, "thread", run, context);
    return 0;
}

FAKE(int, pthread_join, pthread_t thread, void **result)
{
    (void)result;
    sqlsim_join(thread);
    return 0;
}

/* The first byte of a mutex says whether it is locked, and that of a semaphore is its value. */
FAKE(int, pthread_mutex_init, pthread_mutex_t *mutex, const pthread_mutexattr_t *attributes)
{
    (void)attributes;
    *(uint8_t *)mutex = 0;
    return 0;
}

FAKE(int, pthread_mutex_trylock, pthread_mutex_t *mutex)
{
    const bool locked = *(uint8_t *)mutex != 0;
    *(uint8_t *)mutex = 1;
    return locked ? EBUSY : 0;
}

FAKE(int, pthread_mutex_lock, pthread_mutex_t *mutex)
{
    sqlsim_yield();
    while (fake_pthread_mutex_trylock(mutex) != 0) {
        sqlsim_wait(mutex, SQLSIM_NEVER, "a mutex");
    }
    return 0;
}

static void release_mutex(pthread_mutex_t *mutex)
{
    if (*(uint8_t *)mutex == 0) {
        sqlsim_fail("a mutex is unlocked twice");
    }
    *(uint8_t *)mutex = 0;
    sqlsim_wake(mutex);
}

FAKE(int, pthread_mutex_unlock, pthread_mutex_t *mutex)
{
    release_mutex(mutex);
    sqlsim_yield();
    return 0;
}

FAKE(int, pthread_cond_clockwait, pthread_cond_t *condition, pthread_mutex_t *mutex, clockid_t clock,
     const struct timespec *end)
{
    (void)clock;
    release_mutex(mutex);
    sqlsim_wait(condition, ns_of(end) + draw(1, 100000), "a condition");
    (void)fake_pthread_mutex_lock(mutex);
    return world.now_ns > ns_of(end) ? ETIMEDOUT : 0;
}

FAKE(int, pthread_cond_wait, pthread_cond_t *condition, pthread_mutex_t *mutex)
{
    release_mutex(mutex);
    sqlsim_wait(condition, SQLSIM_NEVER, "a condition, without a timeout");
    return fake_pthread_mutex_lock(mutex);
}

FAKE(int, pthread_cond_signal, pthread_cond_t *condition)
{
    sqlsim_wake(condition);
    return 0;
}

FAKE(int, pthread_cond_broadcast, pthread_cond_t *condition)
{
    return fake_pthread_cond_signal(condition);
}

FAKE(int, sem_init, sem_t *semaphore, int shared, unsigned value)
{
    (void)shared;
    *(uint8_t *)semaphore = (uint8_t)value;
    return 0;
}

FAKE(int, sem_post, sem_t *semaphore)
{
    ++*(uint8_t *)semaphore;
    sqlsim_wake(semaphore);
    return 0;
}

static int await_semaphore(sem_t *semaphore, uint64_t end_ns)
{
    while (*(uint8_t *)semaphore == 0) {
        if (world.now_ns >= end_ns) {
            errno = ETIMEDOUT;
            return -1;
        }
        sqlsim_wait(semaphore, end_ns, "a semaphore");
    }
    --*(uint8_t *)semaphore;
    return 0;
}

FAKE(int, sem_wait, sem_t *semaphore)
{
    return await_semaphore(semaphore, SQLSIM_NEVER);
}

FAKE(int, sem_timedwait, sem_t *semaphore, const struct timespec *end)
{
    return await_semaphore(semaphore, ns_of(end));
}

/* The rest only returns a value. */
#pragma GCC diagnostic ignored "-Wunused-parameter"
#define STUB(value, ...)                                                                                               \
    FAKE(__VA_ARGS__)                                                                                                  \
    {                                                                                                                  \
        return value;                                                                                                  \
    }

STUB(world.process != NULL ? (pid_t)world.process->id : -1, pid_t, getpid, void)
STUB((*limit = (struct rlimit){RLIM_INFINITY, RLIM_INFINITY}, 0), int, getrlimit, __rlimit_resource_t resource,
     struct rlimit *limit)
STUB(0, uid_t, geteuid, void)
STUB(0, int, utimensat, int folder, const char *path, const struct timespec times[2], int flags)
STUB(0, int, poll, struct pollfd *files, nfds_t count, int timeout_ms)
STUB(0, unsigned, dgraft_fork_count, void)
STUB(true, bool, dgraft_fork_count_start, void)
STUB(0, int, pthread_atfork, void (*before)(void), void (*parent)(void), void (*child)(void))
STUB(0, int, pthread_detach, pthread_t thread)
STUB(0, int, pthread_mutex_destroy, pthread_mutex_t *mutex)
STUB(0, int, pthread_cond_destroy, pthread_cond_t *condition)
STUB((world.process->cluster = queue->cluster, true), bool, sql_host_start, struct sql_host *host,
     struct sql_queue *queue, struct sql_why *why)
STUB(world.process->member->claimed, bool, sql_claim_is_held, const char *directory)
STUB(, void, dgraft_stderr_print, const char *line)
STUB(false, bool, dgraft_stderr_is_log, void)
STUB(, void, sql_host_stop, struct sql_host *host)
STUB(SQL_FAIL(why, SQL_MEMBER_GONE, "guests are not simulated"), int, sql_guest_open, const char *directory, int stub,
     struct sql_access access, struct sql_guest **guest, struct sql_why *why)
STUB(SQL_MEMBER_GONE, int, sql_guest_call, struct sql_guest *guest, const struct sql_call *call, uint8_t *bytes,
     uint64_t *file_bytes, struct sql_why *why)
STUB(, void, sql_guest_close, struct sql_guest *guest)
STUB(, void, sql_guest_free, struct sql_guest *guest)
