/* Waits for files without sleeping, because waking a thread can take longer than a short wait. */
#ifndef DGRAFT_WIRE_BRIEF_POLL_H
#define DGRAFT_WIRE_BRIEF_POLL_H

#include "clock.h"

#include <poll.h>
#include <sched.h>
#include <stdbool.h>

#define BRIEF_POLL_PAUSE_NS (100 * NS_PER_MS) /* many times a scheduler's time slice */

struct brief_poll {
    clockid_t clock;
    uint64_t late_ns; /* how long after its end a poll may return without causing a pause */
};

/* Polls until a file is ready, and returns true, or until the time `until`. Meanwhile it yields the processor, which on a
 * busy machine it gets back later than a sleeping thread would. It then sets `paused_until`, before which the caller
 * should sleep instead. */
static inline bool poll_briefly(struct brief_poll how, struct pollfd *files, nfds_t count, uint64_t until,
                                uint64_t *paused_until)
{
    static const struct timespec at_once = {0};
    uint64_t now;
    do {
        if (ppoll(files, count, &at_once, NULL) > 0) {
            return true;
        }
        (void)sched_yield();
        now = clock_now_ns(how.clock);
    } while (now < until);
    *paused_until = now > until + how.late_ns ? now + BRIEF_POLL_PAUSE_NS : 0;
    return false;
}

#endif
