/* Preloaded into a guest, whose only other thread is the one that watches views. That thread's clock stands still,
 * except for the sleeps of a second that the test allows, which take no time. */
#include <stdatomic.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

atomic_long allowed_sleeps;
atomic_long begun_sleeps;

int nanosleep(const struct timespec *requested_time, struct timespec *remaining)
{
    static const struct timespec moment = {.tv_nsec = 1000000};
    if (gettid() == getpid() || requested_time->tv_sec != 1) {
        return (int)syscall(SYS_nanosleep, requested_time, remaining);
    }
    for (const long number = ++begun_sleeps; number > allowed_sleeps;) {
        (void)syscall(SYS_nanosleep, &moment, NULL);
    }
    return 0;
}

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    if (gettid() == getpid()) {
        return (int)syscall(SYS_clock_gettime, clock_id, tp);
    }
    *tp = (struct timespec){.tv_sec = begun_sleeps};
    return 0;
}
