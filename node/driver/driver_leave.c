/* Prepares a node for closing, so that the others need not wait for any timeout. First it closes its sessions, which
 * would otherwise stay in the table for an hour. Then a leader hands over: to a member of the option `leaders` that
 * offers, or else to any voter. Each stage is given up after an election timeout. */
#include "driver_top.h"

void dgraft_driver_leave(struct dgraft_driver *driver, void (*left)(void *context, dgraft_node_id successor),
                         void *context)
{
    driver->leaving.left = left;
    driver->leaving.context = context;
    atomic_store(&driver->leaving.asked, true);
}

static void begin_stage(struct dgraft_driver *driver, enum leaving_stage stage)
{
    driver->leaving.stage = stage;
    driver->leaving.until_ns = driver->base.now_ns + driver->base.options.core.election_timeout_ns;
}

static bool waits_for_sessions(struct dgraft_driver *driver)
{
    if (!dgraft_forwarder_can_close(&driver->forwarder)) {
        return false; /* a session is closed by an entry, which a removed or halted node cannot get */
    }
    const bool are_closed = dgraft_forwarder_close_sessions(&driver->forwarder);
    return !are_closed && driver->base.now_ns < driver->leaving.until_ns;
}

static bool is_transferring(const struct dgraft_driver *driver)
{
    struct dgraft_core_status core;
    dgraft_core_status(driver->core, &core);
    return core.transfer_target != 0;
}

/* A transfer that is under way already may be to a voter that has stopped. So a node that still leads after it begins
 * one of its own, to any voter. That is repeated if it ends early, as it does when the members change. */
static bool waits_for_successor(struct dgraft_driver *driver)
{
    struct driver_leaving *leaving = &driver->leaving;
    if (leaving->transferred && driver->base.now_ns >= leaving->until_ns) {
        return false; /* no voter has taken over in time, so the node closes without a successor */
    }
    if (driver->base.leads && !is_transferring(driver)) {
        struct dgraft_event event = {.kind = DGRAFT_EVENT_TRANSFER,
                                     .u.transfer.id = dgraft_base_next_id(&driver->base)};
        if (!leaving->transferred) { /* the stage's time counts from the first transfer of its own */
            begin_stage(driver, LEAVING_LEADERSHIP);
        }
        leaving->transferred = true;
        dgraft_driver_step(driver, &event);
    }
    return is_transferring(driver);
}

/* One call passes through all stages that have nothing to wait for. */
void dgraft_driver_continue_leaving(struct dgraft_driver *driver)
{
    struct driver_leaving *leaving = &driver->leaving;
    if (!atomic_load(&leaving->asked)) {
        return;
    }
    if (leaving->stage == LEAVING_NOT) {
        begin_stage(driver, LEAVING_SESSIONS);
    }
    if (leaving->stage == LEAVING_SESSIONS && !waits_for_sessions(driver)) {
        begin_stage(driver, LEAVING_OFFERS);
    }
    if (leaving->stage == LEAVING_OFFERS && !dgraft_driver_awaits_offers(driver)) {
        begin_stage(driver, LEAVING_LEADERSHIP);
    }
    if (leaving->stage == LEAVING_LEADERSHIP && !waits_for_successor(driver)) {
        leaving->stage = LEAVING_DONE;

        /* A leader is reported as the successor only if this node has begun a transfer, and no longer leads. */
        const bool handed_over = (leaving->preferred || leaving->transferred) && !driver->base.leads;
        leaving->left(leaving->context, handed_over ? driver->forwarder.leader : 0);
    }
}
