/* Opens the storage again: after damage, after the state machine has lost its state, or when a full disk has free space
 * again. The only member of a cluster first makes a snapshot that replaces the damaged entries. The lines that report
 * success are warnings, too: a log that has only warnings and errors would otherwise end with the fault. */
#include "driver_top.h"
#include "node/directory/only_voter.h"
#include "storage/room/shortage.h"

#include <stdio.h>

/* The node halts if the storage gives more false alarms than the first limit: it reports damage when it is read, and
 * has none when it is opened. The second limit is for all openings, and is higher because repairs count towards it. */
#define FALSE_ALARMS_MAX 3u
#define REOPENED_MAX     32u

/* After a quiet minute, damage is counted from zero again: a wrong bit now and then does not mean that the disk is
 * bad. */
#define QUIET_NS (60 * NS_PER_S)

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
    const bool is_only_member = members == dgraft_node_set_of(driver->base.identity.node);
    if (!is_only_member || !dgraft_machine_saves(&driver->base.options.machine)) {
        return false;
    }
    if (dgraft_applier_machine_ahead(&driver->applier) || dgraft_applier_rebuilds(&driver->applier)) {
        return false; /* the sessions or the state must still be read from the log, so there is nothing whole to save */
    }

    const bool is_first_report = dgraft_health_await_snapshot(&driver->base, why);
    if (is_first_report) {
        dgraft_snapshotter_replace(&driver->snapshotter, why);
    }
    return driver->snapshotter.making.replace; /* true until that snapshot is made */
}

void dgraft_driver_damaged(struct dgraft_driver *driver, const struct dgraft_why *why)
{
    if (!dgraft_health_take_damage(&driver->base)) {
        return; /* the node has halted, or the core knows already */
    }
    if (saves_before_reopening(driver, why)) {
        return;
    }

    /* The core stops leading, and asks for the storage to be opened again, which shows what is damaged. */
    struct dgraft_event event = dgraft_health_damage_event(&driver->base, why);
    reset_count_if_quiet(driver);
    driver->reopening.false_alarms++; /* until that opening confirms the damage */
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

    /* A storage that has lost its term, vote or log tail continues under a new disk id, `successor`, and catches up
     * from the other voters. The only voter has none, so it gives no such id: the storage then refuses to open, and
     * changes nothing. But the log of a node that is joining may so far name an earlier disk with its id as the only
     * voter. dgraft_found_means is false then. */
    dgraft_storage_found(driver->log.storage, &before);
    const bool is_only_voter = (members->voters | members->outgoing) == dgraft_node_set_of(driver->base.identity.node);
    if (is_only_voter && dgraft_found_means(&before, members)) {
        options.successor = 0;
    }

    reset_modules(driver);
    const enum dgraft_status status = dgraft_log_reopen_storage(&driver->log, &options, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    /* A node that had halted starts as a working one, and is halted as before if that fails. Any other node is
     * halted by the caller, which reports the cause. */
    const bool halted = driver->base.health.halted;
    dgraft_health_resume(&driver->base);
    const enum dgraft_status started = dgraft_driver_start(driver, why);
    if (halted && started != DGRAFT_OK) {
        dgraft_health_stop(&driver->base);
    }

    dgraft_health_tracker_note_restart(&driver->health_tracker);
    return started;
}

/* Calls restart_storage, and classifies its failure. If data is missing from the directory, a new process would not
 * find it either, so the node halts with its files lost, for which a restart is no remedy. */
static enum dgraft_status open_again(struct dgraft_driver *driver, struct dgraft_why *why)
{
    const enum dgraft_status status = restart_storage(driver, why);
    if (status == DGRAFT_STATUS_DAMAGED || status == DGRAFT_STATUS_NOT_FOUND) {
        dgraft_driver_lose_files(driver, why);
    } else if (status != DGRAFT_OK && dgraft_why_is_shortage(why)) {
        /* Disk space, memory and descriptors may come back, so this counts as a full disk, and is tried again. */
        dgraft_storage_stall(driver->log.storage, why);
    }
    return status;
}

/* Returns why the storage should not be opened yet again; NULL: it may be. */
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
        driver->reopening.false_alarms = 0; /* the damage was real */
    }

    dgraft_base_log(&driver->base, DGRAFT_LOG_WARNING, "the directory was opened again: %s",
                    found.damage_count == 0 ? "nothing is damaged" : "some entries are damaged");
}

/* Returns whether the core has asked for the storage to be opened again, and that can be done now. */
static bool can_reopen(const struct dgraft_driver *driver)
{
    if (!driver->base.health.reopen_wanted) {
        return false;
    }
    if (driver->base.health.halted || driver->base.closing) {
        return false; /* it would not take part afterwards */
    }

    /* Writes and repairs that are still in memory would be lost, and no other thread may be using the storage. */
    const bool all_is_written = driver->log.pending.seq == 0 && driver->log.repair.count == 0;
    return all_is_written && dgraft_driver_files_idle(driver);
}

void dgraft_driver_reopen(struct dgraft_driver *driver)
{
    if (driver->reopening.quiet_since_ns == 0) { /* these are the first chores since the storage was opened */
        driver->reopening.quiet_since_ns = driver->base.now_ns;
    }

    /* Modules cannot step the core, so they leave the faults that they find here. */
    if (driver->base.health.damage.fatal) {
        dgraft_driver_halt(driver, &driver->base.health.damage.why);
    } else if (driver->base.health.damage.noticed) {
        dgraft_driver_damaged(driver, &driver->base.health.damage.why);
    }

    /* A state that the program has reported as lost is rebuilt without this. But one that was freed for a snapshot
     * which was then not installed must be loaded as at a start. */
    if (driver->applier.state_lost && !dgraft_applier_rebuilds(&driver->applier) && !driver->base.health.halted) {
        struct dgraft_event event = {.kind = DGRAFT_EVENT_DAMAGED}; /* the core ends its writes, then asks to reopen */
        dgraft_driver_step(driver, &event);
    }

    if (can_reopen(driver)) {
        dgraft_health_begin_reopen(&driver->base);
        reopen_and_report(driver);
    }
}

/* It is unknown how much of the failed write is on the disk, so the node resumes by opening its storage again. */
void dgraft_driver_resume(struct dgraft_driver *driver)
{
    struct dgraft_why why = {.text = ""};

    /* No other thread may be using the storage when it is closed. */
    if (!dgraft_driver_files_idle(driver) || !dgraft_health_tracker_may_resume(&driver->health_tracker)) {
        return;
    }
    const enum dgraft_status status = open_again(driver, &why);
    if (!dgraft_health_tracker_end_resume(&driver->health_tracker, status, &why)) {
        dgraft_driver_halt(driver, &why); /* the cause is not lack of space, so waiting will not help */
    }
}
