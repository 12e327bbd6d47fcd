/* Holds linearizable reads back at a leader whose program has an overdue timer (driver_private.h). A read would
 * otherwise find an item that has expired, as after an outage or a pause.
 *
 * A read gets its index when it is stepped, so it is enough to step it after the timer's command is committed. That
 * holds for the followers' requests, too. */
#include "driver_top.h"
#include "wire/posix/min_max.h"

#include <stdlib.h>

static bool holds_reads(const struct dgraft_driver *driver)
{
    const struct driver_timer *timer = &driver->timer;
    const struct base *base = &driver->base;
    if (!timer->facts.is_running || !base->leads) {
        return false;
    }
    if (timer->facts.term != driver->forwarder.term) {
        return true; /* the program has not been asked in this term */
    }

    /* The process may have been paused since this turn began. While the program runs, it cannot be asked again. */
    const dgraft_time_ns passed_ns = dgraft_sub_or_zero(dgraft_base_clock_ns(base), base->now_ns);
    const uint64_t now_ns = dgraft_log_time_now_ns(&driver->log) + passed_ns;
    return now_ns >= timer->facts.due_ns || (now_ns >= timer->facts.unknown_ns && !base->calls.machine_runs);
}

bool dgraft_driver_hold_read_request(struct dgraft_driver *driver, const struct dgraft_message *request)
{
    struct driver_timer *timer = &driver->timer;
    if (!holds_reads(driver)) {
        timer->askers &= ~dgraft_node_set_of(request->from); /* this one replaces its earlier request */
        return false;
    }

    if (timer->requests == NULL) {
        timer->requests = calloc(DGRAFT_NODE_ID_MAX + 1, sizeof *timer->requests);
    }
    if (timer->requests != NULL) { /* otherwise it is as good as lost, and is repeated */
        timer->requests[request->from] = *request;
        timer->askers |= dgraft_node_set_of(request->from);
    }
    return true;
}

void dgraft_driver_step_reads(struct dgraft_driver *driver)
{
    struct driver_timer *timer = &driver->timer;
    struct dgraft_event event;
    const bool is_held = !timer->facts.has_settled && holds_reads(driver);
    timer->facts.has_settled = false;

    while (timer->askers != 0 && !is_held) {
        const dgraft_node_id id = dgraft_node_set_first(timer->askers);
        timer->askers &= ~dgraft_node_set_of(id);
        event = (struct dgraft_event){.kind = DGRAFT_EVENT_RECEIVE, .u.receive = timer->requests[id]};
        if (dgraft_log_reserve_entry(&driver->log)) { /* as for any message */
            dgraft_driver_step(driver, &event);
        }
    }

    if (is_held) {
        dgraft_reads_hold(&driver->requests);
    } else if (dgraft_reads_next_event(&driver->requests, &event)) {
        dgraft_driver_step(driver, &event);
    }
}

void dgraft_driver_note_timer(struct dgraft_driver *driver, struct driver_timer_facts facts)
{
    struct driver_timer *timer = &driver->timer;
    if (facts.is_stuck != timer->facts.is_stuck) {
        dgraft_base_note_change(&driver->base); /* for the status */
    }

    /* Only the reads that wait by now have waited for this command. */
    const bool has_waiting = timer->askers != 0 || driver->requests.reads.queue.first != NULL;
    facts.has_settled = has_waiting && (facts.has_settled || timer->facts.has_settled);
    timer->facts = facts;
    if (has_waiting && (facts.has_settled || !holds_reads(driver))) {
        dgraft_base_request_turn(&driver->base);
    }
}
