/* Every rule of the simulator has a class, which the first letter of its name shows:
 *
 *   I-  safety    nothing is lost, and no answer is false. A finding without a rule's name has this class, too
 *   L-  progress  nothing hangs, and in a load that fits no call fails and no lease is lost
 *   T-  target    a threshold of speed or fairness, which a rare seed may miss although nothing is broken
 *
 * The first two are raised with sim_check_fail, and end the run. A missed target is a finding as well, and only a
 * campaign with --misses tolerates it. */
#ifndef SIM_TARGET_H
#define SIM_TARGET_H

#include "sim_check.h"

#define SIM_TARGET_TABLE(X)                                                                                            \
    X(LINK, "T-LINK")                                                                                                  \
    X(SPARE, "T-SPARE")                                                                                                \
    X(REORDER, "T-REORDER")                                                                                            \
    X(LAG, "T-LAG")                                                                                                    \
    X(FAIR, "T-FAIR")                                                                                                  \
    X(READ, "T-READ")                                                                                                  \
    X(OVERLOAD, "T-OVERLOAD")                                                                                          \
    X(CALL_OVERLOAD, "T-CALL-OVERLOAD")                                                                                \
    X(CALL_LOSS, "T-CALL-LOSS")                                                                                        \
    X(CALL_WINDOW, "T-CALL-WINDOW")                                                                                    \
    X(CALL_SEARCH, "T-CALL-SEARCH")                                                                                    \
    X(FEED_LINK, "T-FEED-LINK")

enum sim_target {
#define SIM_TARGET_ENUM(name, text) SIM_TARGET_##name,
    SIM_TARGET_TABLE(SIM_TARGET_ENUM)
#undef SIM_TARGET_ENUM
        SIM_TARGET_TOTAL
};

typedef uint32_t sim_target_set;
#define SIM_TARGET_BIT(target) ((sim_target_set)1 << (target))

/* What has become of the targets in one run. */
struct sim_targets {
    sim_target_set judged;
    sim_target_set missed;
    char miss[SIM_FINDING_BYTES]; /* the first one; empty: none */
    uint64_t miss_steps;          /* the run's steps at that moment */
    bool is_finding;              /* in a result: the run has found nothing graver than that miss */
};

struct sim_run;

/* Notes that a target was judged, and the text if it is not met. The run goes on, so that a miss hides no graver
 * finding. If the same measurement can show a hang or a failed call, check that as a rule of progress. */
void sim_target_judge(struct sim_run *run, enum sim_target target, bool is_met, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

#endif
