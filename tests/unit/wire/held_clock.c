#include "held_clock.h"

#include <stdatomic.h>
#include <stdint.h>

#define NS_PER_S 1000000000

static _Atomic int64_t held_ns[CLOCK_BOOTTIME + 1]; /* by clock; 0: it runs */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */
int __real_clock_gettime(clockid_t clock, struct timespec *now);
int __wrap_clock_gettime(clockid_t clock, struct timespec *now);

int __wrap_clock_gettime(clockid_t clock, struct timespec *now)
{
    const int64_t now_ns = clock >= 0 && clock <= CLOCK_BOOTTIME ? held_ns[clock] : 0;
    if (now_ns == 0) {
        return __real_clock_gettime(clock, now);
    }
    *now = (struct timespec){.tv_sec = now_ns / NS_PER_S, .tv_nsec = now_ns % NS_PER_S};
    return 0;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */

void clock_advance_ms(clockid_t clock, unsigned ms)
{
    struct timespec now;
    (void)clock_gettime(clock, &now);
    held_ns[clock] = (int64_t)now.tv_sec * NS_PER_S + now.tv_nsec + (int64_t)ms * 1000000;
}

void clock_hold(clockid_t clock)
{
    clock_advance_ms(clock, 0);
}

void close_patiently(struct dgraft_transport *transport)
{
    clock_advance_ms(CLOCK_REALTIME, HANG_MS); /* the limit is computed from this clock */
    transport->ops->close(transport);
    held_ns[CLOCK_REALTIME] = 0;
}
