/* Looks at the node's health up to ten times a second, tells the other members what concerns them, and logs changes. */
#include "health_tracker.h"
#include "wire/posix/min_max.h"

#define CHECK_INTERVAL_NS (100 * NS_PER_MS)
#define WAKE_EVERY_NS     NS_PER_S

void dgraft_health_tracker_open(struct health_tracker *health_tracker, const struct quarantine *quarantine)
{
    health_tracker->base = quarantine->base;
    health_tracker->jobs = quarantine->jobs;
    health_tracker->log = quarantine->log;
    health_tracker->peers = quarantine->applier->peers;
    health_tracker->sender = quarantine->applier->sender;
    health_tracker->applier = quarantine->applier;
    health_tracker->quarantine = quarantine;
}

/* Returns how long a cause must last before it is logged. Each start and each election passes through some of them. */
static dgraft_time_ns progress_timeout_ns(const struct health_tracker *health_tracker, enum dgraft_health health)
{
    switch (health) {
    case DGRAFT_HEALTH_POISONED:
    case DGRAFT_HEALTH_DIFFERS:
    case DGRAFT_HEALTH_STATE_LOST:
    case DGRAFT_HEALTH_NOT_STORED:
        return UINT64_MAX; /* the module that finds the fault logs it */
    case DGRAFT_HEALTH_NO_LEADER:
    case DGRAFT_HEALTH_NOT_ACCEPTED:
    case DGRAFT_HEALTH_CATCHING_UP:
    case DGRAFT_HEALTH_STUCK:
        return dgraft_peers_silence_ns(health_tracker->peers);
    case DGRAFT_HEALTH_OK:
    case DGRAFT_HEALTH_DISK_HANGS:
    case DGRAFT_HEALTH_NOT_COMMITTING:
    case DGRAFT_HEALTH_UNHEARD:
    case DGRAFT_HEALTH_WRITES_WAIT:
        break;
    }
    return CHECK_INTERVAL_NS; /* a process that was paused in a write finds its disk well by then */
}

/* Both lines are warnings, so that every log with the first has the second, too. */
static void log_health(struct health_tracker *health_tracker, const struct dgraft_driver_status *status,
                       dgraft_time_ns passed_ns)
{
    struct health_tracker_watch *watch = &health_tracker->watch;
    const enum health_cause cause = dgraft_health_cause(status);
    watch->lasted_ns = cause == watch->cause ? watch->lasted_ns + passed_ns : 0;
    watch->cause = cause;
    if (cause == watch->logged || watch->lasted_ns < progress_timeout_ns(health_tracker, status->health)) {
        return;
    }
    watch->logged = cause;
    dgraft_base_log(health_tracker->base, DGRAFT_LOG_WARNING, "node %u is %s%s", status->identity.node,
                    status->healthy ? "healthy again" : "not healthy: ", status->unhealthy_why);
}

dgraft_time_ns dgraft_health_tracker_begin_check(struct health_tracker *health_tracker)
{
    const dgraft_time_ns max_ns = dgraft_peers_silence_ns(health_tracker->peers) / 2;
    const dgraft_time_ns since_ns = health_tracker->base->now_ns - health_tracker->watch.looked_at_ns;
    const dgraft_time_ns passed_ns = dgraft_min(since_ns, max_ns); /* this node may have been paused */
    if (passed_ns < CHECK_INTERVAL_NS) {
        return 0;
    }
    health_tracker->watch.looked_at_ns = health_tracker->base->now_ns;
    dgraft_peers_watch_silence(health_tracker->peers, passed_ns);
    return passed_ns;
}

void dgraft_health_tracker_end_check(struct health_tracker *health_tracker, const struct dgraft_driver_status *status,
                                     dgraft_time_ns passed_ns)
{
    dgraft_health_tracker_watch_stalls(health_tracker, &status->core, passed_ns);
    dgraft_health_tracker_watch_leader(health_tracker, status, passed_ns);
    const struct own_notices notices = {.unheard = health_tracker->stalls.unheard,
                                        .unfit = dgraft_node_set_has(status->unfit, status->identity.node),
                                        .diverged = status->wrong_from != 0};
    dgraft_peers_send_notices(health_tracker->peers, &notices);
    log_health(health_tracker, status, passed_ns);
    dgraft_health_tracker_log_slowness(health_tracker);
}

/* Heartbeats and reports wake a node with peers often enough. One that is alone must wake to see that its disk hangs. */
dgraft_time_ns dgraft_health_tracker_wake_at(const struct health_tracker *health_tracker)
{
    if (health_tracker->snapshot.advances) {
        return health_tracker->base->now_ns + CHECK_INTERVAL_NS; /* waiting calls must see that */
    }

    const bool waits = dgraft_log_write_state(health_tracker->log) != WRITE_IDLE ||
                       !dgraft_jobs_idle(health_tracker->jobs) || health_tracker->watch.logged != HEALTH_CAUSE_NONE ||
                       health_tracker->log->bound.reached_at_ns != 0;
    return waits ? health_tracker->base->now_ns + WAKE_EVERY_NS : UINT64_MAX;
}
