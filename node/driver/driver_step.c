/* Passes one event through the core, and lets driver_actions.c carry out the actions. The driver's answers to them,
 * such as how far a SEND got or the term of an old entry, are stepped at once, until none is left. */
#include "driver_top.h"
#include "wire/posix/min_max.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The driver whose core this thread is running. The core reports a broken invariant without saying whose it is. */
static _Thread_local struct dgraft_driver *stepping;

void dgraft_driver_broken(struct dgraft_driver *driver, const char *rule)
{
    /* If the program's functions are dispatched to its own loop, that loop may never get to the line. The process must
     * end at once, so the line then goes to stderr. */
    const bool may_log =
        driver->base.options.sink.log != NULL && dgraft_machine_dispatch(&driver->base.options.machine) == NULL;
    dgraft_driver_flight_save(driver);
    if (may_log) {
        dgraft_base_stop_deferring(&driver->base);
        dgraft_base_log(&driver->base, DGRAFT_LOG_ERROR,
                        "node %u ends, because going on could lose data: broken invariant: %s",
                        driver->base.identity.node, rule);
    } else {
        (void)fprintf(stderr, "dgraft: node %u: broken invariant: %s\n", driver->base.identity.node, rule);
    }
    abort();
}

/* Called by the core when one of its assertions fails. */
void dgraft_core_broken(const char *function, const char *rule)
{
    char text[512];
    (void)snprintf(text, sizeof text, "%s: %s", function, rule);
    if (stepping != NULL) {
        dgraft_driver_broken(stepping, text);
    }
    (void)fprintf(stderr, "dgraft: broken invariant: %s\n", text);
}

/* Returns the time for an event. Usually that is the turn's time. With leases it is the current time, because this
 * thread may have been held up within the turn:
 *   1. A follower begins a turn at 0, is held up for 120 ms, and answers a heartbeat that was sent at 110.
 *   2. The leader reads under a lease from 110 on. If the follower had used time 0, it would vote 110 ms too early. */
static dgraft_time_ns event_time(const struct dgraft_driver *driver)
{
    if (driver->base.options.core.lease_drift_ppm == 0) {
        return driver->base.now_ns;
    }
    const dgraft_time_ns now_ns = driver->base.options.clock(driver->base.options.clock_context);
    return dgraft_max(now_ns, driver->base.now_ns);
}

static void step_once(struct dgraft_driver *driver, struct dgraft_event *event, const struct driver_frame *frame)
{
    const bool checks_invariants = driver->events.before != NULL;
    event->now_ns = event_time(driver);
    if (checks_invariants) {
        memcpy(driver->events.before, driver->core, dgraft_core_size(&driver->base.options.core));
    }
    if (driver->recorder.flight != NULL) {
        dgraft_flight_event(driver->recorder.flight, driver->core, event);
    }

    stepping = driver;
    enum dgraft_status status = dgraft_step(driver->core, event, driver->actions);
    driver->events.steps++;
    if (driver->recorder.flight != NULL) {
        dgraft_flight_actions(driver->recorder.flight, driver->core, status, driver->actions);
    }
    if (status != DGRAFT_OK) {
        (void)fprintf(stderr, "dgraft: event %d: %s\n", (int)event->kind, dgraft_status_text(status));
        dgraft_driver_broken(driver, "the driver makes only events that the core allows");
    }
    if (checks_invariants) {
        const char *rule = dgraft_core_check(driver->core);
        if (rule == NULL) {
            rule = dgraft_core_check_step(driver->events.before, driver->core, event, driver->actions);
        }
        if (rule != NULL) {
            dgraft_driver_broken(driver, rule);
        }
    }

    dgraft_driver_carry_out(driver, frame);

    /* A node that has halted while it opened its storage again may have read only a part of its members. */
    if (checks_invariants && !driver->base.health.halted && !dgraft_peers_members_agree(&driver->peers)) {
        dgraft_driver_broken(driver, "the driver goes by the members that the core goes by");
    }
}

static void step_with_answers(struct dgraft_driver *driver, struct dgraft_event *event,
                              const struct driver_frame *frame)
{
    step_once(driver, event, frame);
    while (driver->events.answers_count > 0) {
        struct dgraft_event answer = driver->events.answers[driver->events.answers_first];
        driver->events.answers_first = (driver->events.answers_first + 1) % DRIVER_ANSWERS_MAX;
        driver->events.answers_count--;
        step_once(driver, &answer, frame);
    }
}

/* The first leader of a cluster that is to begin above command version 1 appends that upgrade. This cannot wait for the
 * turn's other proposals: once the no-op is committed, the core may append a membership, and the cluster would no
 * longer count as new. */
static void step_first_upgrade(struct dgraft_driver *driver)
{
    struct proposal_round round = {.left = 1,
                                   .budget = DGRAFT_SESSION_BYTES,
                                   .recorded = driver->recorder.flight != NULL,
                                   .applied = driver->applier.applied,
                                   .sessions = &driver->applier.sessions};
    struct dgraft_event event;
    if (dgraft_upgrades_queue_first(&driver->requests) &&
        dgraft_proposals_next_event(&driver->requests, &round, &event)) {
        step_with_answers(driver, &event, NULL);
    }
}

void dgraft_driver_step(struct dgraft_driver *driver, struct dgraft_event *event)
{
    dgraft_driver_step_frame(driver, event, NULL);
}

void dgraft_driver_step_frame(struct dgraft_driver *driver, struct dgraft_event *event,
                              const struct driver_frame *frame)
{
    const bool led = driver->base.leads;
    step_with_answers(driver, event, frame);
    if (!led && driver->base.leads) { /* this step has elected the node */
        step_first_upgrade(driver);
    }
}
