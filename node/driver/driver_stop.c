/* Handles space on the disk: tells the core about it, and stops a node whose disk fails or is full.
 *
 *   takes part --a write fails--> poisoned, for good
 *       |   ^
 *       |   +------------------- the storage is opened again: START, with what is applied kept
 *       |                                          ^
 *       +--a write finds no space--> ran full -----+ once a second, when there is space
 *
 * A write that found no space may have succeeded partly. Its proposals are answered UNKNOWN, and the node continues
 * with what is on the disk, as after a crash. Other nodes may have the entries. */
#include "driver_top.h"

#include <remedies.h>
#include <string.h>

#define CAUSE_BYTES_MAX 350u /* leaves space for DGRAFT_ADVICE_LAST_COPY */

/* Stops if somebody deleted the directory: everything acknowledged would be lost when the process ends. A node
 * that is poisoned already checks, too, because it has advised a restart. */
static void watch_files(struct dgraft_driver *driver)
{
    struct dgraft_why why;
    if (driver->stop.files_lost || driver->base.now_ns < driver->stop.look_at_ns) {
        return;
    }
    driver->stop.look_at_ns = driver->base.now_ns + DRIVER_RESUME_NS;
    atomic_store(&driver->base.health.turn_reads, true);
    const bool deleted = dgraft_storage_deleted(driver->log.storage, &why);
    atomic_store(&driver->base.health.turn_reads, false);
    if (deleted) {
        dgraft_driver_lose_files(driver, &why);
    }
}

void dgraft_driver_watch_fitness(struct dgraft_driver *driver)
{
    watch_files(driver);
    const bool lacks = dgraft_log_lacks_space(&driver->log);
    if (lacks != driver->base.health.reported_full) {
        struct dgraft_event event = dgraft_health_disk_event(&driver->base);
        dgraft_driver_step(driver, &event);
    }
    dgraft_applier_watch_loss(&driver->applier);
    if ((driver->applier.checkpoints.wrong_from != 0 || dgraft_applier_rebuilds(&driver->applier)) !=
        driver->base.health.reluctant) {
        struct dgraft_event event = dgraft_health_reluctance_event(&driver->base);
        dgraft_driver_step(driver, &event);
    }
}

static void stop_taking_part(struct dgraft_driver *driver, const struct dgraft_why *why)
{
    const bool again = driver->base.health.poisoned;
    struct dgraft_core_status core;
    dgraft_core_status(driver->core, &core);
    const bool full =
        !again && !core.poisoned && !driver->stop.files_lost && dgraft_storage_ran_full(driver->log.storage);
    driver->stop.poisoned_at_ns = again ? driver->stop.poisoned_at_ns : driver->base.now_ns;
    dgraft_health_stop(&driver->base);
    driver->stop.why = *why;
    driver->stop.restart_helps = !full && !driver->stop.files_lost && (again || !core.poisoned) &&
                                 why->code != DGRAFT_STATUS_TOO_NEW && why->code != DGRAFT_STATUS_FULL;
    driver->stop.resume_at_ns = full ? driver->base.now_ns + DRIVER_RESUME_NS : 0;
    const char *remedy = full                  ? "; it tries again when there is room"
                         : why->remedy != NULL ? ""
                         : core.poisoned
                             ? DGRAFT_REMEDY_REPLACE("; to follow that leader, give this node a new directory with ",
                                                     "; keep the old one until nothing in it is missed")
                             : "; repair the disk and start it again";
    dgraft_base_log(&driver->base, DGRAFT_LOG_ERROR, "this node stops taking part, and acknowledges nothing more: %s%s",
                    why->text, remedy);
    if (!again) {
        struct dgraft_event event = {.kind = DGRAFT_EVENT_POISONED};
        dgraft_driver_step(driver, &event);
        dgraft_proposals_give_up_after(&driver->requests, driver->log.durable);
    }
}

void dgraft_driver_lose_files(struct dgraft_driver *driver, const struct dgraft_why *why)
{
    struct dgraft_why lost;
    if (driver->stop.files_lost) {
        return;
    }
    /* Any other remedy would end this process. */
    const size_t cause_bytes = why->remedy != NULL ? why->cause_bytes : strlen(why->text);
    (void)dgraft_why_set(&lost, why->code, "%.*s", (int)(cause_bytes < CAUSE_BYTES_MAX ? cause_bytes : CAUSE_BYTES_MAX),
                         why->text);
    dgraft_why_remedy(&lost, "; ", DGRAFT_ADVICE_LAST_COPY);
    dgraft_why_place(&lost, why->path, why->offset, why->index);
    driver->stop.files_lost = true;
    stop_taking_part(driver, &lost);
}

void dgraft_driver_poison(struct dgraft_driver *driver, const struct dgraft_why *why)
{
    if (why->code == DGRAFT_STATUS_NOT_FOUND) {
        dgraft_driver_lose_files(driver, why);
    } else if (!driver->base.health.poisoned || driver->stop.resume_at_ns != 0) {
        stop_taking_part(driver, why);
    }
}
