/* A steady load: calls arrive at a fixed rate, whether or not earlier ones have ended. The acts "calls", "callers" and
 * "kv" each put one through an outage or a peak.
 *
 *   L-STEADY    A load that fitted before the fault fits again soon after it: nine of ten new calls are done within
 *               their timeout.
 *   L-OVERLOAD  In a lasting peak, a member or a client still completes calls.
 *   T-OVERLOAD  It does half of what it can, and two of three calls that fail are NOT_DONE. The latter needs a peak
 *               well above the capacity: at its edge, the cutoff ends and begins again, and each beginning takes
 *               timeouts. */
#ifndef SIM_STEADY_H
#define SIM_STEADY_H

#include "tests/protocol/sim/sim_run.h"

#define SIM_STEADY_SECONDS_MAX 64u

/* What has become of the calls of one second. */
struct sim_steady_second {
    uint32_t begun;
    uint32_t in_time; /* of those, the ones that were done within their timeout */
    uint32_t done;    /* in this second, whenever they began */
};

struct sim_steady {
    /* The act sets this group. */
    struct sim_run *run;
    struct sim_random *random;
    const uint64_t *now_ns;
    uint32_t capacity;       /* how many calls a second the path carries */
    uint64_t timeout_ns;     /* of each call; at most two seconds */
    uint32_t recovery_s;     /* how long after the fault new calls may still fail */
    uint32_t peak_times_max; /* the capacity */
    bool sheds_load;         /* L-OVERLOAD and T-OVERLOAD apply */
    uint32_t capacity_max;   /* if the path can carry more at times: how many calls a second at most */
    void *context;
    void (*begin_call)(void *context);
    void (*set_outage)(void *context, bool is_on);
    bool (*wait)(void *context, uint64_t duration_ns); /* returns false after a finding */

    uint32_t unknown; /* the act counts the tries that end in these two ways */
    uint32_t not_done;

    uint64_t origin_ns;
    uint32_t passed_s;
    struct sim_steady_second seconds[SIM_STEADY_SECONDS_MAX];
};

/* Runs the load until it fits again. Nothing is judged if it does not fit before the fault. Calls are still under way
 * afterwards. Returns false after a finding. */
bool sim_steady_survives(struct sim_steady *steady, enum sim_count count);

/* Notes that a call, or its last retry, has ended as DONE. */
void sim_steady_note_done(struct sim_steady *steady, uint64_t begun_ns);

#endif
