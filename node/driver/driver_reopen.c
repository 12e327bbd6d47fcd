/* Opens the storage again: after damage, after the state machine has lost its state, or when a full disk has free space
 * again. The only member of a cluster first makes a snapshot that replaces the damaged entries. The lines that report
 * success are warnings, too: a log that has only warnings and errors would otherwise end with the fault. */
#include "driver_top.h"
#include "node/directory/only_voter.h"
#include "storage/room/shortage.h"

#include <stdio.h>

/* How often the storage may report damage when it is read, and have none when it is opened, before it counts as
 * unreliable; and how often it may be opened again for any reason. A wrong bit now and then does not mean that the disk
 * is bad, so counting begins again after a quiet minute. */
#define FALSE_ALARMS_MAX 3u
#define REOPENED_MAX     32u

/* After a quiet minute, damage is counted from zero again: a wrong bit now and then does not mean that the disk is
 * bad. */
#define QUIET_NS (60 * NS_PER_S)

/* Forgets earlier damage after a quiet time. */
static void reset_count_if_quiet(struct dgraft_driver *driver)
{
    if (driver->reopening.quiet_since_ns != 0 && driver->base.now_ns - driver->reopening.quiet_since_ns >= QUIET_NS) {
        driver->reopening.false_alarms = 0;
        driver->reopening.in_a_row = 0;
    }
}

/* Returns whether a snapshot should be made first. The only member of a cluster cannot fetch damaged entries. But if
 * they were applied, its state machine includes them, and a snapshot makes the log before it unnecessary. */
static bool saves_before_reopening(struct dgraft_driver *driver, const struct dgraft_why *why)
{
    const dgraft_node_set members = dgraft_membership_all(dgraft_core_membership(driver->core));
    if (members != dgraft_node_set_of(driver->base.identity.node) ||
        !dgraft_machine_saves(&driver->base.options.machine) || dgraft_applier_machine_ahead(&driver->applier) ||
        dgraft_applier_rebuilds(&driver->applier)) {
        return false;
    }
    if (dgraft_health_await_snapshot(&driver->base, why)) {
        dgraft_snapshotter_replace(&driver->snapshotter, why);
    }
    return driver->snapshotter.making.replace;
}

void dgraft_driver_damaged(struct dgraft_driver *driver, const struct dgraft_why *why)
{
    if (!dgraft_health_take_damage(&driver->base) || saves_before_reopening(driver, why)) {
        return;
    }
    struct dgraft_event event = dgraft_health_damage_event(&driver->base, why);
    reset_count_if_quiet(driver);
    driver->reopening.false_alarms++;
    dgraft_driver_step(driver, &event);
}

/* Answers or forgets everything that depended on the old log. */
static void reset_modules(struct dgraft_driver *driver)
{
    dgraft_requests_reset(&driver->requests);
    dgraft_snapshotter_release(&driver->snapshotter);
    dgraft_compactor_reset(&driver->compactor);
    dgraft_applier_reset(&driver->applier);
    dgraft_peers_reset(&driver->peers);
    dgraft_log_reset(&driver->log);
    dgraft_base_reset(&driver->base);
}

/* Opens the storage again and restarts the core. The state machine keeps what it has applied, unless it has lost that.
 * Nothing may be under way. Everything unanswered is answered or forgotten. */
static enum dgraft_status restart_storage(struct dgraft_driver *driver, struct dgraft_why *why)
{
    struct dgraft_storage_options options = driver->base.options.storage;
    const struct dgraft_membership *members = dgraft_core_membership(driver->core);
    struct dgraft_found before;

    dgraft_storage_found(driver->log.storage, &before);
    if ((members->voters | members->outgoing) == dgraft_node_set_of(driver->base.identity.node) &&
        dgraft_found_means(&before, members)) {
        options.successor = 0; /* no other voter knows what it forgot: then nothing is changed */
    }

    reset_modules(driver);
    const enum dgraft_status status = dgraft_log_reopen_storage(&driver->log, &options, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    const bool halted = driver->base.health.halted;
    dgraft_health_resume(&driver->base);
    const enum dgraft_status started = dgraft_driver_start(driver, why);
    if (halted && started != DGRAFT_OK) {
        dgraft_health_stop(&driver->base);
    }

    dgraft_health_tracker_note_restart(&driver->health_tracker);
    return started;
}

/* As restart_storage. If data is missing from the directory, a new process would not find it either. */
static enum dgraft_status open_again(struct dgraft_driver *driver, struct dgraft_why *why)
{
    const enum dgraft_status status = restart_storage(driver, why);
    if (status == DGRAFT_STATUS_DAMAGED || status == DGRAFT_STATUS_NOT_FOUND) {
        dgraft_driver_lose_files(driver, why);
    } else if (status != DGRAFT_OK && dgraft_why_is_shortage(why)) {
        dgraft_storage_stall(driver->log.storage, why);
    }
    return status;
}

static const char *reason_to_distrust(const struct dgraft_driver *driver)
{
    if (driver->reopening.false_alarms > FALSE_ALARMS_MAX) {
        return "the storage reports damage when it is read, and none when it is opened, again and again: its disk, or "
               "this machine's memory, fails";
    }
    return driver->reopening.in_a_row > REOPENED_MAX
               ? "the storage is damaged again as soon as it is repaired: its disk, or this machine's memory, fails"
               : NULL;
}

/* Opens the storage again, and reports the result. */
static void reopen_and_report(struct dgraft_driver *driver)
{
    struct dgraft_why why = {.text = ""};
    struct dgraft_found found;
    reset_count_if_quiet(driver);
    driver->reopening.count++;
    driver->reopening.in_a_row++;
    const char *distrust = reason_to_distrust(driver);
    if (distrust != NULL) {
        (void)snprintf(why.text, sizeof why.text, "%s", distrust);
    }
    if (distrust != NULL || open_again(driver, &why) != DGRAFT_OK) {
        dgraft_driver_halt(driver, &why);
        return;
    }

    driver->reopening.quiet_since_ns = 0; /* this may have taken long, so use the next turn's time */
    dgraft_storage_found(driver->log.storage, &found);
    if (found.damage_found[0] != '\0') {
        driver->reopening.false_alarms = 0;
    }

    dgraft_base_log(&driver->base, DGRAFT_LOG_WARNING, "the directory was opened again: %s",
                    found.damage_count == 0 ? "nothing is damaged" : "some entries are damaged");
}

void dgraft_driver_reopen(struct dgraft_driver *driver)
{
    if (driver->reopening.quiet_since_ns == 0) {
        driver->reopening.quiet_since_ns = driver->base.now_ns;
    }
    if (driver->base.health.damage.fatal) {
        dgraft_driver_halt(driver, &driver->base.health.damage.why);
    } else if (driver->base.health.damage.noticed) {
        dgraft_driver_damaged(driver, &driver->base.health.damage.why);
    }
    if (driver->applier.state_lost && !dgraft_applier_rebuilds(&driver->applier) && !driver->base.health.halted) {
        struct dgraft_event event = {.kind = DGRAFT_EVENT_DAMAGED}; /* the core ends its writes, then asks to reopen */
        dgraft_driver_step(driver, &event);
    }
    if (driver->base.health.reopen_wanted && !driver->base.health.halted && !driver->base.closing &&
        driver->log.pending.seq == 0 && driver->log.repair.count == 0 && dgraft_driver_files_idle(driver)) {
        dgraft_health_begin_reopen(&driver->base);
        reopen_and_report(driver);
    }
}

void dgraft_driver_resume(struct dgraft_driver *driver)
{
    struct dgraft_why why = {.text = ""};
    if (!dgraft_driver_files_idle(driver) || !dgraft_health_tracker_may_resume(&driver->health_tracker)) {
        return;
    }
    const enum dgraft_status status = open_again(driver, &why);
    if (!dgraft_health_tracker_end_resume(&driver->health_tracker, status, &why)) {
        dgraft_driver_halt(driver, &why);
    }
}
