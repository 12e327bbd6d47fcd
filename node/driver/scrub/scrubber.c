/* Paces the steps of the scrub, and reports what they find (scrubber.h). */
#include "scrubber.h"

#include "storage/room/shortage.h"
#include "wire/posix/min_max.h"

/* How much a step reads, approximately: see storage.h. */
#define STEP_BYTES UINT64_C(262144)

/* Steps are never more frequent than this. */
#define STEP_MIN_NS NS_PER_MS

void dgraft_scrubber_open(struct scrubber *scrubber, struct snapshotter *snapshotter)
{
    scrubber->base = snapshotter->base;
    scrubber->log = snapshotter->log;
    scrubber->jobs = snapshotter->jobs;
    scrubber->snapshotter = snapshotter;
}

static bool scrubs(const struct scrubber *scrubber)
{
    const struct base *base = scrubber->base;
    return base->options.scrub_bytes_per_s != 0 && !base->health.halted && !base->closing &&
           !base->health.damage.reported && !base->health.reopen_wanted;
}

static void scrub_step(void *owner, struct job_result *result)
{
    struct scrubber *scrubber = owner;
    result->status = dgraft_storage_scrub(scrubber->log->storage, &result->why);
}

static bool finish_step(void *owner, const struct job_result *result, struct dgraft_event *event)
{
    struct scrubber *scrubber = owner;
    const bool snapshot = dgraft_storage_scrubs_snapshot(scrubber->log->storage);
    (void)event;
    const bool is_unreadable = result->status == DGRAFT_STATUS_IO && !dgraft_why_is_shortage(&result->why);
    if (snapshot && (result->status == DGRAFT_STATUS_DAMAGED || is_unreadable)) {
        scrubber->found++;
        dgraft_snapshotter_replace(scrubber->snapshotter, &result->why);
    } else if (result->status == DGRAFT_STATUS_DAMAGED) {
        scrubber->found++;
        dgraft_health_notice_damage(scrubber->base, &result->why);
        dgraft_base_request_turn(scrubber->base);
    } else if (result->status != DGRAFT_OK) {
        dgraft_base_log(scrubber->base, DGRAFT_LOG_WARNING, "stored data could not be checked: %s", result->why.text);
    }
    return false;
}

bool dgraft_scrubber_plan(struct scrubber *scrubber)
{
    static const struct job_kind scrub_job = {.work = scrub_step, .finish = finish_step};
    const struct base *base = scrubber->base;
    if (!scrubs(scrubber) || base->now_ns < scrubber->at_ns) {
        return false;
    }

    const uint64_t pause_ns = STEP_BYTES * NS_PER_S / base->options.scrub_bytes_per_s;
    scrubber->at_ns = base->now_ns + dgraft_max(pause_ns, STEP_MIN_NS);
    if (!dgraft_storage_scrub_plan(scrubber->log->storage)) {
        return false;
    }

    dgraft_jobs_plan(scrubber->jobs, &scrub_job, scrubber);
    return true;
}

dgraft_time_ns dgraft_scrubber_wake_at(const struct scrubber *scrubber)
{
    return scrubs(scrubber) && dgraft_jobs_idle(scrubber->jobs) ? scrubber->at_ns : UINT64_MAX;
}
