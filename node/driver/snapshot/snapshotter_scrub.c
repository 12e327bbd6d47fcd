/* Scrubbing: reads a little of the stored data now and then, so that damage is found while other nodes still have the
 * data. It uses the files only if no other work needs them. Damage is handled as if a normal read had found it. */
#include "snapshotter_parts.h"

/* How much a step reads, approximately: see storage.h. */
#define STEP_BYTES UINT64_C(262144)

/* Steps are never more frequent than this. */
#define STEP_LEAST_NS UINT64_C(1000000)

static bool scrubs(const struct snapshotter *snapshotter)
{
    const struct base *base = snapshotter->base;
    return base->options.scrub_bytes_per_s != 0 && !base->health.poisoned && !base->closing &&
           !base->health.damage.reported && !base->health.reopen_wanted;
}

bool dgraft_snapshotter_scrub_due(struct snapshotter *snapshotter)
{
    const struct base *base = snapshotter->base;
    if (!scrubs(snapshotter) || base->now_ns < snapshotter->scrub.at_ns) {
        return false;
    }
    const uint64_t pause_ns = STEP_BYTES * NS_PER_S / base->options.scrub_bytes_per_s;
    snapshotter->scrub.at_ns = base->now_ns + (pause_ns > STEP_LEAST_NS ? pause_ns : STEP_LEAST_NS);
    return dgraft_storage_scrub_plan(snapshotter->log->storage);
}

void dgraft_snapshotter_scrubbed(struct snapshotter *snapshotter)
{
    struct snapshot_job *job = &snapshotter->job;
    const bool snapshot = dgraft_storage_scrubs_snapshot(snapshotter->log->storage);
    if (snapshot && (job->status == DGRAFT_STATUS_DAMAGED || job->status == DGRAFT_STATUS_IO)) {
        snapshotter->scrub.found++;
        dgraft_snapshotter_replace(snapshotter, &job->why);
    } else if (job->status == DGRAFT_STATUS_DAMAGED) {
        snapshotter->scrub.found++;
        dgraft_health_notice_damage(snapshotter->base, &job->why);
        dgraft_base_request_turn(snapshotter->base);
    } else if (job->status != DGRAFT_OK) {
        dgraft_base_log(snapshotter->base, DGRAFT_LOG_WARNING, "stored data could not be checked: %s", job->why.text);
    }
}

dgraft_time_ns dgraft_snapshotter_scrub_wake_at(const struct snapshotter *snapshotter)
{
    const bool idle = atomic_load_explicit(&snapshotter->job.state, memory_order_relaxed) == FILE_IDLE;
    return scrubs(snapshotter) && idle ? snapshotter->scrub.at_ns : UINT64_MAX;
}
