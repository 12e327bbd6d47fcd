/* Acts on what the health tracker finds (health_tracker.h): tells the core when this node is unfit to lead, or must
 * stop. */
#include "driver_top.h"

static void step_halted(struct dgraft_driver *driver)
{
    struct dgraft_event event = {.kind = DGRAFT_EVENT_POISONED};
    dgraft_driver_step(driver, &event);

    /* Others may commit the entries that are not durable here, but this node will not apply them: they are UNKNOWN. */
    dgraft_proposals_give_up_after(&driver->requests, driver->log.durable);
}

void dgraft_driver_halt(struct dgraft_driver *driver, const struct dgraft_why *why)
{
    if (dgraft_health_tracker_halt(&driver->health_tracker, why)) { /* false: it has halted before */
        step_halted(driver);
    }
}

void dgraft_driver_lose_files(struct dgraft_driver *driver, const struct dgraft_why *why)
{
    if (dgraft_health_tracker_lose_files(&driver->health_tracker, why)) { /* false: it has halted before */
        step_halted(driver);
    }
}

void dgraft_driver_watch_fitness(struct dgraft_driver *driver)
{
    struct dgraft_why why;
    struct dgraft_event event;
    if (dgraft_health_tracker_finds_deletion(&driver->health_tracker, &why)) {
        dgraft_driver_lose_files(driver, &why);
    }

    /* The disk has become short of space, or no longer is. In the first case the log's tail, which is the entries
     * before the snapshot that are kept for slow followers, may have to be shortened. */
    if (dgraft_health_tracker_disk_event(&driver->health_tracker, &event)) {
        dgraft_driver_step(driver, &event);
        if (driver->base.health.reported_full && dgraft_snapshotter_tail_event(&driver->snapshotter, &event)) {
            dgraft_driver_step(driver, &event);
        }
    }

    /* A state on disk or an archiver gets a longer tail, but only while the disk has space to spare. */
    if (dgraft_snapshotter_long_tail_event(&driver->snapshotter, &event)) {
        dgraft_driver_step(driver, &event);
    }

    dgraft_health_tracker_watch_room(&driver->health_tracker);
    dgraft_applier_watch_loss(&driver->applier);

    /* A node whose state has diverged, is lost or cannot be stored should lead only if no other can. */
    if (dgraft_health_tracker_reluctance_event(&driver->health_tracker, &event)) {
        dgraft_driver_step(driver, &event);
    }
}

void dgraft_driver_watch_health(struct dgraft_driver *driver)
{
    dgraft_log_watch_bound(&driver->log);
    dgraft_health_tracker_note_progress(&driver->health_tracker);
    dgraft_driver_prefer_leaders(driver);

    /* The full check needs a status, which is costly, so it is made only now and then. 0: it is not due. */
    const dgraft_time_ns passed_ns = dgraft_health_tracker_begin_check(&driver->health_tracker);
    if (passed_ns != 0) {
        struct dgraft_event event;
        if (dgraft_health_tracker_hand_over_event(&driver->health_tracker, &event)) { /* this leader's write hangs */
            dgraft_driver_step(driver, &event);
        }
        dgraft_health_tracker_watch_snapshot(&driver->health_tracker, dgraft_pace_measure(&driver->snapshotter));

        struct dgraft_driver_status status;
        dgraft_driver_status(driver, &status);
        dgraft_health_tracker_end_check(&driver->health_tracker, &status, passed_ns);
    }
}
