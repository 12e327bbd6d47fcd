/* Opens the store again after damage, after the state machine has lost its state, or when a full disk has room again. The lines that report success are warnings,
 * too: a log that has only warnings and errors would otherwise end with the fault. */
#include "driver_parts.h"
#include "only_voter.h"

#include <stdio.h>
#include <string.h>

/* How often a store may report damage when it is read, and have none when it is opened, before it counts as unreliable;
 * and how often it may be opened again for any reason. A wrong bit now and then does not mean that the disk is bad, so
 * counting begins again after a quiet minute. */
#define REOPENED_FOR_NOTHING_MAX 3u
#define REOPENED_MAX             32u

/* Answers or forgets everything that depended on the old log. */
static void let_go(struct dgraft_driver *driver)
{
    struct driver_files *files = &driver->files;
    dgraft_driver_give_up_after(driver, 0);
    dgraft_driver_overwrite_after(driver, driver->window.first - 1);
    dgraft_driver_drop_reads(driver);
    dgraft_driver_end_transfer(driver);
    dgraft_driver_end_files(driver);
    dgraft_driver_drop_mend(driver);
    files->next_received = FILE_NONE;
    files->stores_count = 0;
    files->forget = 0;
    files->drop = false;
    driver->pending.seq = 0;
    driver->pending.state = false;
    driver->pending.log = false;
    driver->pending.restart = 0;
    driver->writing.mark_floor_at_ns = 0;
    driver->applying.to = driver->applied;
    driver->leads = false;
    driver->room.told_full = false;
    driver->damage.noticed = false;
    driver->damage.told = false;
    driver->damage.saves_first = false;
    driver->applying.again_at_ns = 0;
    driver->damage.hopeless = false;
    driver->reopening.wanted = false;
    memset(driver->lag_bytes, 0, sizeof driver->lag_bytes);
}

/* Opens the store again and restarts the core; the state machine keeps what it has applied, unless it has lost that. Nothing may be under way.
 * Everything unanswered is answered or forgotten. */
static enum dgraft_status restart_store(struct dgraft_driver *driver, struct dgraft_why *why)
{
    struct dgraft_storage_options options = driver->options.storage;
    const struct dgraft_membership *members = dgraft_core_membership(driver->core);
    struct dgraft_found before;
    dgraft_storage_found(driver->storage, &before);
    if ((members->voters | members->outgoing) == dgraft_node_set_of(driver->identity.node) &&
        dgraft_found_means(&before, members)) {
        options.successor = 0; /* no other voter knows what it forgot: then nothing is changed */
    }
    let_go(driver);
    (void)pthread_rwlock_wrlock(&driver->store_lock);
    const enum dgraft_status status = dgraft_storage_reopen(&options, &driver->storage, why);
    (void)pthread_rwlock_unlock(&driver->store_lock);
    if (status != DGRAFT_OK) {
        return status;
    }
    const bool poisoned = driver->room.poisoned;
    driver->room.poisoned = false;
    const enum dgraft_status started = dgraft_driver_start(driver, why);
    driver->room.poisoned = driver->room.poisoned || (poisoned && started != DGRAFT_OK);
    driver->room.come_back_at_ns = driver->room.poisoned ? driver->room.come_back_at_ns : 0;
    return started;
}

/* As restart_store. If data is missing from the directory, a new process would not find it either. */
static enum dgraft_status open_again(struct dgraft_driver *driver, struct dgraft_why *why)
{
    const enum dgraft_status status = restart_store(driver, why);
    if (status == DGRAFT_STATUS_DAMAGED || status == DGRAFT_STATUS_NOT_FOUND) {
        dgraft_driver_lose_files(driver, why);
    }
    return status;
}

static const char *distrusted(const struct dgraft_driver *driver)
{
    if (driver->reopening.for_nothing > REOPENED_FOR_NOTHING_MAX) {
        return "the store reports damage when it is read, and none when it is opened, again and again: its disk, or "
               "this machine's memory, fails";
    }
    return driver->reopening.in_a_row > REOPENED_MAX
               ? "the store is damaged again as soon as it is mended: its disk, or this machine's memory, fails"
               : NULL;
}

/* Opens the store again, and reports the result. */
static void look_through(struct dgraft_driver *driver)
{
    struct dgraft_why why = {.text = ""};
    struct dgraft_found found;
    dgraft_driver_forgive(driver);
    driver->reopening.count++;
    driver->reopening.in_a_row++;
    driver->damage.told = false;
    const char *distrust = distrusted(driver);
    if (distrust != NULL) {
        (void)snprintf(why.text, sizeof why.text, "%s", distrust);
    }
    if (distrust != NULL || open_again(driver, &why) != DGRAFT_OK) {
        dgraft_driver_poison(driver, &why);
        return;
    }
    driver->reopening.quiet_since_ns = 0; /* this may have taken long, so use the next turn's time */
    dgraft_storage_found(driver->storage, &found);
    driver->reopening.for_nothing = found.damage_found[0] != '\0' ? 0 : driver->reopening.for_nothing;
    dgraft_driver_log(driver, DGRAFT_LOG_WARNING, "the directory was opened again: %s",
                      found.damage_count == 0 ? "nothing is damaged" : "some entries are damaged");
}

void dgraft_driver_reopen(struct dgraft_driver *driver)
{
    driver->reopening.quiet_since_ns =
        driver->reopening.quiet_since_ns != 0 ? driver->reopening.quiet_since_ns : driver->now_ns;
    if (driver->damage.hopeless) {
        dgraft_driver_poison(driver, &driver->damage.why);
    } else if (driver->damage.noticed) {
        dgraft_driver_damaged(driver, &driver->damage.why);
    }
    if (driver->files.state_lost && !driver->room.poisoned) {
        struct dgraft_event event = {.kind = DGRAFT_EVENT_DAMAGED}; /* the core ends its writes, then asks to reopen */
        dgraft_driver_step(driver, &event);
    }
    if (driver->reopening.wanted && !driver->room.poisoned && !driver->closing && driver->pending.seq == 0 &&
        driver->mend.count == 0 && atomic_load_explicit(&driver->writing.state, memory_order_acquire) == WRITE_IDLE &&
        atomic_load_explicit(&driver->files.state, memory_order_acquire) == FILE_IDLE) {
        driver->reopening.wanted = false;
        look_through(driver);
    }
}

void dgraft_driver_come_back(struct dgraft_driver *driver)
{
    struct dgraft_why why = {.text = ""};
    if (driver->room.come_back_at_ns == 0 || driver->now_ns < driver->room.come_back_at_ns || driver->closing ||
        atomic_load_explicit(&driver->writing.state, memory_order_acquire) != WRITE_IDLE ||
        atomic_load_explicit(&driver->files.state, memory_order_acquire) != FILE_IDLE) {
        return;
    }
    driver->room.come_back_at_ns = driver->now_ns + DRIVER_COME_BACK_NS;
    if (!dgraft_storage_room_again(driver->storage)) {
        return;
    }
    const enum dgraft_status status = open_again(driver, &why);
    if (status == DGRAFT_OK) {
        driver->room.came_back++;
        dgraft_driver_log(driver, DGRAFT_LOG_WARNING, "there is room on the disk: this node takes part again");
    } else if (!driver->room.files_lost && dgraft_storage_ran_full(driver->storage)) {
        driver->room.why = why;
    } else {
        dgraft_driver_poison(driver, &why);
    }
}
