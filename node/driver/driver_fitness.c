/* Acts on what the assessor finds (assessor.h): tells the core when this node is unfit to lead, or must stop. */
#include "driver_top.h"

static void step_poisoned(struct dgraft_driver *driver)
{
    struct dgraft_event event = {.kind = DGRAFT_EVENT_POISONED};
    dgraft_driver_step(driver, &event);
    dgraft_proposals_give_up_after(&driver->requests, driver->log.durable);
}

void dgraft_driver_poison(struct dgraft_driver *driver, const struct dgraft_why *why)
{
    if (dgraft_assessor_poison(&driver->assessor, why)) {
        step_poisoned(driver);
    }
}

void dgraft_driver_lose_files(struct dgraft_driver *driver, const struct dgraft_why *why)
{
    if (dgraft_assessor_lose_files(&driver->assessor, why)) {
        step_poisoned(driver);
    }
}

void dgraft_driver_watch_fitness(struct dgraft_driver *driver)
{
    struct dgraft_why why;
    struct dgraft_event event;
    if (dgraft_assessor_finds_deletion(&driver->assessor, &why)) {
        dgraft_driver_lose_files(driver, &why);
    }
    if (dgraft_assessor_disk_event(&driver->assessor, &event)) {
        dgraft_driver_step(driver, &event);
        if (driver->base.health.reported_full && dgraft_snapshotter_tail_event(&driver->snapshotter, &event)) {
            dgraft_driver_step(driver, &event);
        }
    }
    if (dgraft_snapshotter_long_tail_event(&driver->snapshotter, &event)) {
        dgraft_driver_step(driver, &event);
    }

    dgraft_assessor_watch_room(&driver->assessor);
    dgraft_applier_watch_loss(&driver->applier);
    if (dgraft_assessor_reluctance_event(&driver->assessor, &event)) {
        dgraft_driver_step(driver, &event);
    }
}

void dgraft_driver_watch_health(struct dgraft_driver *driver)
{
    dgraft_log_watch_bound(&driver->log);
    dgraft_assessor_note_progress(&driver->assessor);
    dgraft_driver_prefer_leaders(driver);
    const dgraft_time_ns passed_ns = dgraft_assessor_begin_check(&driver->assessor);
    if (passed_ns != 0) {
        struct dgraft_event event;
        if (dgraft_assessor_hand_over_event(&driver->assessor, &event)) {
            dgraft_driver_step(driver, &event);
        }
        dgraft_assessor_watch_snapshot(&driver->assessor, dgraft_pace_measure(&driver->snapshotter));

        struct dgraft_driver_status status;
        dgraft_driver_status(driver, &status);
        dgraft_assessor_end_check(&driver->assessor, &status, passed_ns);
    }
}
