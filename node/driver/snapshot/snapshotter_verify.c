/* Reads the newest snapshot again when there is a reason for doubt, and has it replaced if it is damaged. */
#include "snapshotter_parts.h"
#include "storage/room/shortage.h"

#define VERIFY_RETRY_NS NS_PER_S

void dgraft_snapshotter_reset_verify(struct snapshotter *snapshotter)
{
    snapshotter->making.replace = false;
    snapshotter->unverified = false;
    snapshotter->verify_at_ns = 0;
    snapshotter->sent = 0;
}

void dgraft_snapshotter_replace(struct snapshotter *snapshotter, const struct dgraft_why *why)
{
    struct snapshot_making *making = &snapshotter->making;
    snapshotter->unverified = false;
    if (!dgraft_machine_saves(&snapshotter->base->options.machine) ||
        snapshotter->applier->rebuild.stage == REBUILD_WAITS) {
        dgraft_health_notice_damage(snapshotter->base, why); /* other members must supply what it holds */
        dgraft_base_request_turn(snapshotter->base);
        return;
    }
    if (!making->replace) {
        making->replace = true;
        making->replace_at_ns = 0;
        dgraft_base_log(snapshotter->base, DGRAFT_LOG_WARNING, "%s; a new snapshot takes its place", why->text);
    }
}

static void verify_part(void *owner, struct job_result *result)
{
    struct snapshotter *snapshotter = owner;
    result->status = dgraft_storage_snapshot_prove(snapshotter->log->storage, &result->complete, &result->why);
}

static bool finish_part(void *owner, const struct job_result *result, struct dgraft_event *event)
{
    struct snapshotter *snapshotter = owner;
    (void)event;
    if (result->status != DGRAFT_OK && dgraft_why_is_shortage(&result->why)) {
        snapshotter->verify_retry_ns = snapshotter->base->now_ns + VERIFY_RETRY_NS;
    } else if (result->status == DGRAFT_STATUS_DAMAGED || result->status == DGRAFT_STATUS_IO) {
        dgraft_snapshotter_replace(snapshotter, &result->why);
    } else if (result->status != DGRAFT_OK || result->complete) {
        snapshotter->unverified = false;
    }
    return false;
}

bool dgraft_snapshotter_plan_verify(struct snapshotter *snapshotter)
{
    static const struct job_kind verify_job = {.work = verify_part, .finish = finish_part};
    if (snapshotter->verify_at_ns != 0 && snapshotter->base->now_ns >= snapshotter->verify_at_ns) {
        snapshotter->verify_at_ns = 0;
        snapshotter->unverified = true;
    }
    if (!snapshotter->unverified || snapshotter->base->now_ns < snapshotter->verify_retry_ns) {
        return false;
    }
    dgraft_jobs_plan(snapshotter->jobs, &verify_job, snapshotter);
    return true;
}
