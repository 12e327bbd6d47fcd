/* Checks the invariants of all modules, and the one that spans them (driver_top.h). */
#include "driver_top.h"

/* Returns whether entries wait for nothing but a turn. */
static bool can_apply(const struct dgraft_driver *driver, const struct dgraft_core_status *core)
{
    const struct applier *applier = &driver->applier;
    const struct health_damage *damage = &driver->base.health.damage;
    const bool is_damaged = core->repairing || damage->noticed || damage->reported;
    if (applier->state_lost || is_damaged) {
        return false; /* a rebuild or a repair comes first */
    }
    if (applier->keeps_slot || driver->snapshotter.making.saving != NULL) {
        return false; /* applying may pause for a snapshot, or keep a place in the session table free for one */
    }
    if (applier->retry_at_ns > driver->base.now_ns || applier->unstored_batch.at_ns > driver->base.now_ns) {
        return false; /* the applier has set a time for its next attempt */
    }
    return applier->applied < applier->apply_limit;
}

static const char *check_wake_up(const struct dgraft_driver *driver, const struct dgraft_core_status *core)
{
    const struct dgraft_read *read = driver->requests.reads.indexed.first;
    const bool can_read = read != NULL && read->index <= driver->applier.applied;

    /* The deadline is computed only after the chores, so one that a module has set since would be missed. */
    if (dgraft_chores_find_deadline(driver) < driver->chores.deadline_ns) {
        return "routine sets no deadline for the chores";
    }
    if (!dgraft_driver_files_idle(driver)) {
        return NULL; /* a turn follows the write or the job */
    }
    if ((can_read || can_apply(driver, core)) && dgraft_driver_wake_at(driver) > driver->base.now_ns) {
        return "the next turn is due if entries can be applied or a read can be answered";
    }
    return NULL;
}

const char *dgraft_driver_check(const struct dgraft_driver *driver)
{
    struct dgraft_core_status core;
    dgraft_core_status(driver->core, &core);
    if (driver->base.health.halted || core.poisoned) {
        return NULL; /* the node has stopped in the middle of its work, and may have no storage */
    }

    const char *const rules[] = {
        dgraft_base_check(&driver->base, &core),
        dgraft_jobs_check(&driver->jobs),
        dgraft_log_check(&driver->log, &core),
        dgraft_peers_check(&driver->peers, &core),
        dgraft_sender_check(&driver->sender),
        dgraft_requests_check(&driver->requests, driver->applier.applied, driver->forwarder.proposals.in_use),
        dgraft_forwarder_check(&driver->forwarder, &core),
        dgraft_applier_check(&driver->applier, &core),
        dgraft_feed_check(&driver->feed),
        dgraft_compactor_check(&driver->compactor, &core),
        dgraft_quarantine_check(&driver->quarantine),
        dgraft_snapshotter_check(&driver->snapshotter, &core),
        dgraft_health_tracker_check(&driver->health_tracker),
    };
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        if (rules[i] != NULL) {
            return rules[i];
        }
    }
    return check_wake_up(driver, &core);
}
