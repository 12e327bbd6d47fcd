#include "fork_count.h"

#include <pthread.h>
#include <stdatomic.h>

static atomic_uint forks;
static bool is_counting;

static void count_fork(void)
{
    atomic_fetch_add_explicit(&forks, 1, memory_order_relaxed);
}

static void watch_forks(void)
{
    is_counting = pthread_atfork(NULL, NULL, count_fork) == 0;
}

bool dgraft_fork_count_start(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, watch_forks);
    return is_counting;
}

unsigned dgraft_fork_count(void)
{
    return atomic_load_explicit(&forks, memory_order_relaxed);
}
