/* Whether a quiet leader skips heartbeats (core/replication/quiet.c). A follower's driver must know that, too. */
#ifndef DGRAFT_CORE_SKIPPED_HEARTBEATS_H
#define DGRAFT_CORE_SKIPPED_HEARTBEATS_H

#include <dgraft/core.h>

/* With fewer intervals in an election timeout, too few heartbeats could be lost. */
#define SKIPPING_INTERVALS_MIN 6u

/* With rarer heartbeats little is saved, and followers that still have the default timeout would not wait so long. */
#define SKIPPING_INTERVAL_MAX_NS UINT64_C(100000000)

/* A lease is renewed by heartbeats, so a leader with leases skips none. */
static inline bool config_skips_heartbeats(const struct dgraft_config *config)
{
    return config->lease_drift_ppm == 0 && config->heartbeat_interval_ns <= SKIPPING_INTERVAL_MAX_NS &&
           config->heartbeat_interval_ns <= config->election_timeout_ns / SKIPPING_INTERVALS_MIN;
}

#endif
