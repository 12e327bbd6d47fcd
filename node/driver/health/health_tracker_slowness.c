/* Logs a slow disk or a busy program. Neither makes the node unhealthy, but both delay the calls. */
#include "health_tracker.h"
#include "wire/posix/min_max.h"

#define INTERVAL_NS (10 * NS_PER_S)
#define QUIET_NS    (60 * NS_PER_S) /* after a line */

/* Syncs are slow at this mean. They must also add up to the second time, so that one late sync says nothing. */
#define SLOW_SYNC_NS  (100 * NS_PER_MS)
#define SLOW_SYNCS_NS NS_PER_S

#define BUSY_PERCENT 80u

static struct health_tracker_slowness read_metrics(const struct health_tracker *health_tracker)
{
    const struct metrics *metrics = &health_tracker->base->metrics;
    struct health_tracker_slowness now = {.began_ns = health_tracker->base->now_ns,
                                          .quiet_until_ns = health_tracker->slowness.quiet_until_ns,
                                          .sync_ns = (uint64_t)atomic_load(&metrics->sync.sum_ns)};
    for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++) {
        now.syncs += atomic_load(&metrics->sync.counts[i]);
    }
    for (enum callback_kind kind = 0; kind < CALLBACK_KINDS; kind++) {
        now.callbacks_ns[kind] = atomic_load(&metrics->callbacks_ns[kind]);
    }
    return now;
}

static bool log_slow_syncs(struct base *base, const struct health_tracker_slowness *before,
                           const struct health_tracker_slowness *now)
{
    const uint64_t total_ns = now->sync_ns - before->sync_ns;
    const uint64_t mean_ns = total_ns / dgraft_max(now->syncs - before->syncs, 1);
    if (mean_ns < SLOW_SYNC_NS || total_ns < SLOW_SYNCS_NS) {
        return false;
    }

    dgraft_base_log(base, DGRAFT_LOG_WARNING, "the disk of node %u is slow: a sync takes %llu ms on average",
                    base->identity.node, (unsigned long long)(mean_ns / NS_PER_MS));
    return true;
}

static bool log_busy_program(struct base *base, const struct health_tracker_slowness *before,
                             const struct health_tracker_slowness *now)
{
    uint64_t total_ns = 0;
    uint64_t most_ns = 0;
    enum callback_kind busiest = CALLBACK_APPLY;
    for (enum callback_kind kind = 0; kind < CALLBACK_KINDS; kind++) {
        const uint64_t took_ns = now->callbacks_ns[kind] - before->callbacks_ns[kind];
        total_ns += took_ns;
        if (took_ns > most_ns) {
            most_ns = took_ns;
            busiest = kind;
        }
    }

    /* A call counts when it ends, so it may have begun before the interval. */
    const uint64_t percent = dgraft_min(100 * total_ns / (now->began_ns - before->began_ns), 100);
    if (percent < BUSY_PERCENT) {
        return false;
    }

    if (busiest == CALLBACK_DISPATCH) {
        dgraft_base_log(
            base, DGRAFT_LOG_WARNING,
            "the program of node %u is slow: commands wait for it %llu%% of the time, mostly until it calls "
            "dgraft_replica_dispatch",
            base->identity.node, (unsigned long long)percent);
        return true;
    }

    dgraft_base_log(base, DGRAFT_LOG_WARNING,
                    "the program of node %u is slow: its callbacks take %llu%% of the time, mostly `%s`",
                    base->identity.node, (unsigned long long)percent, dgraft_callback_name(busiest));
    return true;
}

void dgraft_health_tracker_log_slowness(struct health_tracker *health_tracker)
{
    struct base *base = health_tracker->base;
    const struct health_tracker_slowness *before = &health_tracker->slowness;
    if (before->began_ns != 0 && base->now_ns - before->began_ns < INTERVAL_NS) {
        return;
    }

    struct health_tracker_slowness now = read_metrics(health_tracker);
    if (before->began_ns != 0 && base->now_ns >= before->quiet_until_ns &&
        (log_busy_program(base, before, &now) || log_slow_syncs(base, before, &now))) {
        now.quiet_until_ns = base->now_ns + QUIET_NS;
    }
    health_tracker->slowness = now;
}
