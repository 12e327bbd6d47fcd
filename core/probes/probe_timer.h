/* Decides when an answer is late: after twice its usual time and a little more. The waiting side then sends a probe,
 * and waits twice as long (compare RFC 9002 §6.2). Leaders, followers that read, and clients share this arithmetic.
 *
 * Late answers are far more common than lost ones, so a probe must change nothing by itself. Only its answer can show a
 * loss. */
#ifndef DGRAFT_PROBE_TIMER_H
#define DGRAFT_PROBE_TIMER_H

#include <dgraft/types.h>

/* For the scheduling of both sides, which short round trips do not average out. */
#define PROBE_SLACK_NS UINT64_C(1500000)

/* Keeps the shifts defined. So many doublings make a wait of months. */
#define PROBE_DOUBLINGS_MAX 32u

/* A quick answer lowers the usual time by this part of the difference, as in TCP's estimate (RFC 6298). */
#define PROBE_FALL_SHARE 8u

/* Must be all zero at the beginning. */
struct probe_timer {
    dgraft_time_ns usual_ns; /* of an answer, including the other side's sync; 0: unknown */
    uint64_t probes;         /* since the last answer */
};

/* Returns how long to wait for an answer now. That is `max_ns` at most, and as long as no answer was timed. */
static inline dgraft_time_ns probe_timer_wait_ns(const struct probe_timer *timer, dgraft_time_ns max_ns)
{
    const dgraft_time_ns first_ns = 2 * timer->usual_ns + PROBE_SLACK_NS;
    if (timer->usual_ns == 0 || timer->probes >= PROBE_DOUBLINGS_MAX || first_ns >= max_ns >> timer->probes) {
        return max_ns;
    }
    return first_ns << timer->probes;
}

/* Takes the time of an answer. The usual time rises quickly and falls slowly. An answer may have waited for a probe, or
 * for the end of a partition, so its time counts only up to the first wait. */
static inline void probe_timer_answered(struct probe_timer *timer, dgraft_time_ns took_ns)
{
    timer->probes = 0;
    const dgraft_time_ns counted_ns = probe_timer_wait_ns(timer, took_ns + 1);
    if (counted_ns > timer->usual_ns) {
        timer->usual_ns = counted_ns;
    } else {
        timer->usual_ns -= (timer->usual_ns - counted_ns) / PROBE_FALL_SHARE;
    }
}

#endif
