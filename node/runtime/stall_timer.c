/* The standby threads' timer, a timerfd (stall_timer.h). */
#include "stall_timer.h"

#include "wire/posix/clock.h"
#include "wire/posix/time_units.h"

#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#define STALL_NS        (4 * NS_PER_MS)
#define ENDING_EVERY_NS (100 * NS_PER_US)

bool dgraft_stall_timer_open(struct stall_timer *timer)
{
    *timer = (struct stall_timer){.descriptor = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK),
                                  .lock = PTHREAD_MUTEX_INITIALIZER};
    return timer->descriptor >= 0;
}

void dgraft_stall_timer_close(struct stall_timer *timer)
{
    (void)close(timer->descriptor);
    (void)pthread_mutex_destroy(&timer->lock);
}

static void set_timer(const struct stall_timer *timer, long in_ns)
{
    const struct itimerspec once = {.it_value.tv_nsec = in_ns};
    const struct itimerspec ending = {.it_value.tv_nsec = 1, .it_interval.tv_nsec = ENDING_EVERY_NS};
    (void)timerfd_settime(timer->descriptor, 0, timer->ended ? &ending : &once, NULL);
}

void dgraft_stall_timer_start(struct stall_timer *timer)
{
    (void)pthread_mutex_lock(&timer->lock);
    const dgraft_time_ns min_ns = clock_now_ns(CLOCK_MONOTONIC) + STALL_NS;
    if (timer->due_ns < min_ns) {
        timer->due_ns = min_ns + STALL_NS;
        set_timer(timer, 2 * STALL_NS);
    }
    (void)pthread_mutex_unlock(&timer->lock);
}

void dgraft_stall_timer_stop(struct stall_timer *timer)
{
    (void)pthread_mutex_lock(&timer->lock);
    if (timer->due_ns != 0) {
        timer->due_ns = 0;
        set_timer(timer, 0);
    }
    (void)pthread_mutex_unlock(&timer->lock);
}

void dgraft_stall_timer_expire(struct stall_timer *timer)
{
    (void)pthread_mutex_lock(&timer->lock);
    timer->due_ns = 0;
    set_timer(timer, 1);
    (void)pthread_mutex_unlock(&timer->lock);
}

bool dgraft_stall_timer_take_expiry(const struct stall_timer *timer)
{
    uint64_t expiries;
    return read(timer->descriptor, &expiries, sizeof expiries) > 0;
}

void dgraft_stall_timer_end(struct stall_timer *timer)
{
    (void)pthread_mutex_lock(&timer->lock);
    timer->ended = true;
    set_timer(timer, 0);
    (void)pthread_mutex_unlock(&timer->lock);
}
