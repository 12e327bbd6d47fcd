/* Why a node is not healthy, as its status in JSON and its metrics name it. */
#ifndef DGRAFT_NODE_HEALTH_CAUSE_H
#define DGRAFT_NODE_HEALTH_CAUSE_H

#include <dgraft/driver.h>

/* The values between the first two are those of enum dgraft_health, less one. */
enum health_cause { HEALTH_CAUSE_NONE = 0, HEALTH_CAUSE_REMOVED = DGRAFT_HEALTH_WRITES_WAIT, HEALTH_CAUSE_TOTAL };

static inline enum health_cause dgraft_health_cause(const struct dgraft_driver_status *status)
{
    if (status->removed) {
        return HEALTH_CAUSE_REMOVED;
    }
    return status->health > DGRAFT_HEALTH_OK ? (enum health_cause)(status->health - 1) : HEALTH_CAUSE_NONE;
}

/* Returns NULL for NONE. */
static inline const char *dgraft_health_cause_name(enum health_cause cause)
{
    static const char *const names[HEALTH_CAUSE_TOTAL] = {[DGRAFT_HEALTH_POISONED - 1] = "takes_no_part",
                                                          [DGRAFT_HEALTH_NO_LEADER - 1] = "no_leader",
                                                          [DGRAFT_HEALTH_NOT_ACCEPTED - 1] = "not_accepted",
                                                          [DGRAFT_HEALTH_CATCHING_UP - 1] = "catching_up",
                                                          [DGRAFT_HEALTH_STUCK - 1] = "stuck",
                                                          [DGRAFT_HEALTH_DIFFERS - 1] = "state_differs",
                                                          [DGRAFT_HEALTH_DISK_HANGS - 1] = "disk_hangs",
                                                          [DGRAFT_HEALTH_NOT_COMMITTING - 1] = "nothing_committed",
                                                          [DGRAFT_HEALTH_UNHEARD - 1] = "unheard",
                                                          [DGRAFT_HEALTH_STATE_LOST - 1] = "state_lost",
                                                          [DGRAFT_HEALTH_NOT_STORED - 1] = "state_not_stored",
                                                          [DGRAFT_HEALTH_WRITES_WAIT - 1] = "writes_wait_for_snapshot",
                                                          [HEALTH_CAUSE_REMOVED] = "removed"};
    return names[cause];
}

#endif
