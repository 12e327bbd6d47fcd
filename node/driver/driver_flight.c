/* Runs the flight recorder for the core: opens it before START, passes it the time of day, and reports its failure. */
#include "driver_top.h"
#include "wire/posix/c_locale.h"

#include <string.h>

/* Returns an error only if the path is wrong, which somebody must correct. A disk that is full or fails must not
 * prevent a node's start. */
enum dgraft_status dgraft_driver_flight_open(struct dgraft_driver *driver, struct dgraft_why *why)
{
    struct dgraft_flight_options options = driver->base.options.flight;
    if (options.path == NULL) {
        return DGRAFT_OK;
    }
    if (options.fs == NULL) {
        options.fs = driver->base.options.fs;
    }

    options.cluster = driver->base.identity.cluster;
    const enum dgraft_status status =
        dgraft_flight_open(&options, &driver->base.options.core, &driver->recorder.flight, why);
    if (status != DGRAFT_STATUS_FULL && status != DGRAFT_STATUS_IO) {
        return status;
    }

    dgraft_base_log(&driver->base, DGRAFT_LOG_WARNING, "%s; the node goes on without one", why->text);
    return DGRAFT_OK;
}

void dgraft_driver_flight_turn(struct dgraft_driver *driver)
{
    struct dgraft_flight_stats stats;
    if (driver->recorder.flight == NULL || driver->recorder.failed) {
        return; /* a failure is logged only once */
    }

    dgraft_flight_wall_clock(driver->recorder.flight, driver->base.wall_ns);
    dgraft_flight_stats(driver->recorder.flight, &stats);
    if (stats.error != 0) {
        driver->recorder.failed = true;
        dgraft_base_log(&driver->base, DGRAFT_LOG_WARNING,
                        "the flight record %s can no longer be written: %s; the node goes on",
                        driver->base.options.flight.path, dgraft_errno_text(stats.error));
    }
}

void dgraft_driver_flight_write(struct dgraft_driver *driver)
{
    if (driver->recorder.flight != NULL) {
        dgraft_flight_write(driver->recorder.flight);
    }
}

void dgraft_driver_flight_save(const struct dgraft_driver *driver)
{
    if (driver->recorder.flight != NULL) {
        dgraft_flight_save(driver->recorder.flight);
    }
}
