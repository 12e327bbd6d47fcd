#include "sql_process.h"

#include "tools/sqlite/state/sql_map.h"
#include "wire/posix/clock.h"
#include "wire/posix/fork_count.h"
#include "wire/posix/library_thread.h"

#include <stdlib.h>
#include <time.h>
#include <unistd.h>

static pthread_mutex_t process_lock = PTHREAD_MUTEX_INITIALIZER;
static struct sql_map adopted; /* 1 for each descriptor */

uint64_t sql_now_ns(void)
{
    return clock_now_ns(CLOCK_MONOTONIC);
}

void sql_pause_ms(unsigned ms)
{
    const struct timespec pause = timespec_of_ns(ms * NS_PER_MS);
    (void)nanosleep(&pause, NULL);
}

void sql_wait_until(pthread_cond_t *condition, pthread_mutex_t *lock, uint64_t end_ns)
{
    const struct timespec end = timespec_of_ns(end_ns);
    (void)pthread_cond_clockwait(condition, lock, CLOCK_MONOTONIC, &end);
}

bool sql_thread_start(void *(*run)(void *), void *argument)
{
    pthread_t thread;
    return dgraft_thread_create(&thread, NULL, run, argument) == 0 && pthread_detach(thread) == 0;
}

unsigned sql_process_generation(void)
{
    return dgraft_fork_count();
}

void sql_process_lock(void)
{
    (void)pthread_mutex_lock(&process_lock);
}

void sql_process_unlock(void)
{
    (void)pthread_mutex_unlock(&process_lock);
}

static void forget_in_child(void)
{
    for (uint32_t descriptor = 0; sql_map_find(&adopted, &descriptor);) {
        (void)close((int)descriptor);
        (void)sql_map_set(&adopted, descriptor, 0);
    }
    sql_process_unlock();
}

__attribute__((constructor)) static void watch_forks(void)
{
    /* A thread may allocate under process_lock, so a fork must take that lock before the allocator's. The handlers that
     * are registered last run first, and jemalloc registers its own at its first use. */
    void *volatile first_use = malloc(1);
    free(first_use);

    (void)dgraft_fork_count_start();
    (void)pthread_atfork(sql_process_lock, sql_process_unlock, forget_in_child);
}

int sql_process_adopt(int descriptor)
{
    descriptor = sql_above_stdio(descriptor);
    if (descriptor >= 0 && sql_map_set(&adopted, (uint32_t)descriptor, 1) != 0) {
        (void)close(descriptor);
        descriptor = -1;
    }
    sql_process_unlock();
    return descriptor;
}

void sql_process_close(int descriptor)
{
    if (descriptor >= 0) {
        sql_process_lock();
        (void)sql_map_set(&adopted, (uint32_t)descriptor, 0);
        (void)close(descriptor);
        sql_process_unlock();
    }
}
