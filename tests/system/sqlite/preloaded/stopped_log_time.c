/* Preloaded into a member, it stops the log's time: the time of day is the largest that a record can hold. Any earlier
 * one would not do, because the log's time goes on by itself while the clock is behind it. */
#include <stdint.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define NS_PER_S 1000000000

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    if (clock_id != CLOCK_REALTIME) {
        return (int)syscall(SYS_clock_gettime, clock_id, tp);
    }
    *tp = (struct timespec){.tv_sec = INT64_MAX / NS_PER_S, .tv_nsec = INT64_MAX % NS_PER_S};
    return 0;
}
