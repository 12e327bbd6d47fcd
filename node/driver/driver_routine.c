/* Decides when a turn does its chores (driver_turn.c). A node that has slept finds the processor's caches cold, so
 * asking every module for work would cost more than the command that has woken it.
 *
 * Commands, reads and heartbeats are *routine*. While a healthy node does nothing else, its chores are due when a
 * module's deadline has come, or when the time, the entries or the bytes since the last chores have reached a limit.
 * From two thirds of a limit on, they take the first turn that no command waits for.
 *
 * Anything else is unusual, so a new frame or action is safe by default. The chores then run in every turn for a while,
 * because some modules look only every so often. */
#include "driver_top.h"
#include "wire/posix/min_max.h"

/* The limits between two chores. Higher ones spread their cost over more commands. Lower ones let the node notice
 * sooner that its health has changed, that a snapshot is due, or that its log uses up the disk space. */
#define INTERVAL_MAX_NS (300 * NS_PER_MS)
#define ENTRIES_MAX     128u
#define BYTES_MAX       (64u * 1024)

/* Only the chores begin a snapshot, so it is late by the bytes between them. With a small `snapshot_log_bytes`, those
 * are limited to a sixteenth of it. */
#define SNAPSHOT_LATE_PART 16u

static bool is_routine_message(unsigned type)
{
    switch (type) {
    case DGRAFT_MESSAGE_APPEND: /* also a heartbeat */
    case DGRAFT_MESSAGE_APPEND_ACK:
    case DGRAFT_MESSAGE_LEADER_STORED:
    case DGRAFT_MESSAGE_READ_REQUEST:
    case DGRAFT_MESSAGE_READ_ANSWER:
        return true;
    default:
        return false;
    }
}

bool dgraft_frame_is_routine(const struct dgraft_frame *frame)
{
    switch (frame->header.type) {
    case DGRAFT_FRAME_FORWARD:
    case DGRAFT_FRAME_FORWARD_ACK:
    case DGRAFT_FRAME_REPORT:         /* healthy members send these all the time */
    case DGRAFT_FRAME_CLIENT_REQUEST: /* whatever else its handler asks of the driver is noticed there */
        return true;
    case DGRAFT_FRAME_CONSENT: /* these kinds go with every REPORT */
        return frame->consent.kind == DGRAFT_CONSENT_CLOCK || frame->consent.kind == DGRAFT_CONSENT_COMMIT ||
               frame->consent.kind == DGRAFT_CONSENT_PROMISE;
    default:
        return is_routine_message(frame->header.type);
    }
}

static bool is_routine_action(const struct dgraft_action *action)
{
    if (action->kind == DGRAFT_ACTION_SEND) {
        return is_routine_message(action->u.send.message.type);
    }
    if (action->kind == DGRAFT_ACTION_WRITE) {
        const struct dgraft_action_write *write = &action->u.write;
        const bool changes_term_or_vote = write->state;
        return !changes_term_or_vote && write->made != DGRAFT_ENTRY_NOOP && write->made != DGRAFT_ENTRY_MEMBERSHIP;
    }
    if (action->kind == DGRAFT_ACTION_NOTICE) {
        return action->u.notice.kind == DGRAFT_NOTICE_COMMIT;
    }
    return action->kind == DGRAFT_ACTION_APPLY || action->kind == DGRAFT_ACTION_ACCEPTED ||
           action->kind == DGRAFT_ACTION_READ_READY;
}

bool dgraft_actions_are_routine(const struct dgraft_actions *actions)
{
    for (uint32_t i = 0; i < actions->count; i++) {
        if (!is_routine_action(&actions->items[i])) {
            return false;
        }
    }
    return true;
}

/* Returns the longest time between two chores. Some notices to peers must be repeated within an election timeout. */
static dgraft_time_ns interval_ns(const struct dgraft_driver *driver)
{
    return dgraft_min(driver->base.options.core.election_timeout_ns, INTERVAL_MAX_NS);
}

static uint64_t two_thirds(uint64_t limit)
{
    return limit - limit / 3;
}

/* Returns whether something has begun that only chores continue. */
static bool is_unsettled(const struct dgraft_driver *driver)
{
    const struct health *health = &driver->base.health;
    if (driver->base.now_ns < driver->base.changed_at_ns + two_thirds(interval_ns(driver))) {
        return true; /* something unusual has happened lately, and not every module has looked yet */
    }
    if (driver->health_tracker.watch.cause != HEALTH_CAUSE_NONE || driver->forwarder.leader == 0) {
        return true; /* the node is unhealthy or has no leader, and the chores watch how that develops */
    }
    if (health->halted || health->reopen_wanted) {
        return true; /* only the chores open the storage again */
    }
    if (health->reluctant || health->reported_full) {
        return true; /* only the chores tell the core that this node is fit to lead again */
    }
    if (!dgraft_jobs_idle(&driver->jobs) || dgraft_snapshotter_has_work(&driver->snapshotter)) {
        return true; /* only the chores plan the next job */
    }

    /* Changes of members and transfers are stepped by the chores, and an offer to take over must be repeated. */
    return dgraft_requests_have_operation(&driver->requests) || driver->peers.handover_intent.with != 0;
}

dgraft_time_ns dgraft_chores_find_deadline(const struct dgraft_driver *driver)
{
    dgraft_time_ns at = dgraft_log_hold_wake_at(&driver->log);
    at = dgraft_min(at, dgraft_applier_compare_at(&driver->applier));
    at = dgraft_min(at, dgraft_compactor_wake_at(&driver->compactor));
    at = dgraft_min(at, dgraft_snapshotter_wake_at(&driver->snapshotter));
    at = dgraft_min(at, dgraft_scrubber_wake_at(&driver->scrubber));
    at = dgraft_min(at, driver->peers.admission.handshake_at_ns);
    if (driver->leaving.until_ns > driver->base.now_ns) { /* the node closes, and gives up a stage at that time */
        at = dgraft_min(at, driver->leaving.until_ns);
    }

    /* A node that has halted on a full disk looks for space again, but not while files are being worked on: the end of
     * that work wakes the loop, and until then nothing could be done. */
    const bool resumes = driver->health_tracker.stop.resume_at_ns != 0 && dgraft_driver_files_idle(driver);
    return resumes ? dgraft_min(at, driver->health_tracker.stop.resume_at_ns) : at;
}

/* Only the chores begin a snapshot, so `entries_max` ends at the entry at which `snapshot_every` asks for one. */
void dgraft_chores_note_done(struct dgraft_driver *driver)
{
    driver->chores = (struct driver_chores){
        .is_unsettled = is_unsettled(driver),
        .done_at_ns = driver->base.now_ns,
        .deadline_ns = dgraft_chores_find_deadline(driver),
        .applied = driver->applier.applied,
        .entries_max = dgraft_min(ENTRIES_MAX, dgraft_snapshotter_entries_left(&driver->snapshotter)),
        .written_bytes = driver->log.writing.total_bytes,
        .count = driver->chores.count + 1};
}

/* Returns whether a module or another thread needs the chores now. */
static bool chores_are_requested(const struct dgraft_driver *driver)
{
    if (driver->base.turn_requested || dgraft_inbox_has_operation(&driver->requests)) {
        return true; /* a module has asked, or the program wants a change of members, a transfer or a snapshot */
    }

    /* Only the chores prepare a node for closing, and move the bound of a log that is running out of disk space. */
    return atomic_load(&driver->leaving.asked) || dgraft_log_nears_end(&driver->log);
}

static uint64_t bytes_max(const struct dgraft_driver *driver)
{
    const uint64_t snapshot_bytes = driver->base.options.snapshot_log_bytes;
    return snapshot_bytes != 0 ? dgraft_min(BYTES_MAX, snapshot_bytes / SNAPSHOT_LATE_PART) : BYTES_MAX;
}

/* The chores of a turn delay the write that it has planned, and the datagrams that arrive meanwhile. */
static bool has_waiting_command(const struct dgraft_driver *driver)
{
    if (dgraft_log_write_state(&driver->log) != WRITE_IDLE || dgraft_forwarder_has_commands(&driver->forwarder)) {
        return true;
    }

    /* A leader with uncommitted entries is about to receive their acknowledgements. */
    return driver->base.leads && driver->base.commit + 1 < driver->log.cache.end;
}

bool dgraft_chores_are_due(const struct dgraft_driver *driver)
{
    const struct driver_chores *chores = &driver->chores;
    const dgraft_time_ns now_ns = driver->base.now_ns;

    /* Routine ends if anything unusual has happened since the last chores, or if those have left the node unsettled. */
    if (!dgraft_driver_is_routine(driver) || now_ns >= chores->deadline_ns || chores_are_requested(driver)) {
        return true;
    }

    const dgraft_time_ns passed_ns = now_ns - chores->done_at_ns;
    const uint64_t entries = driver->applier.applied - chores->applied;
    const uint64_t bytes = driver->log.writing.total_bytes - chores->written_bytes;
    if (passed_ns >= interval_ns(driver) || entries >= chores->entries_max || bytes >= bytes_max(driver)) {
        return true;
    }

    /* If they will soon be due, they take a turn in which they delay no command. So does a REPORT to the other members,
     * whose deadline is a little after `report_at_ns` for that purpose. */
    const bool nears_limit = passed_ns >= two_thirds(interval_ns(driver)) || entries >= two_thirds(ENTRIES_MAX) ||
                             bytes >= two_thirds(BYTES_MAX);
    const bool is_near = nears_limit || now_ns >= driver->applier.checkpoints.report_at_ns;
    return is_near && !has_waiting_command(driver);
}

/* The interval alone does not wake a node. It does if entries were applied since the last chores, because those may
 * have made a snapshot due, and a cluster's only member gets no heartbeat that would wake it. */
dgraft_time_ns dgraft_chores_wake_at(const struct dgraft_driver *driver)
{
    const struct driver_chores *chores = &driver->chores;
    if (driver->applier.applied == chores->applied) {
        return chores->deadline_ns;
    }
    return dgraft_min(chores->deadline_ns, chores->done_at_ns + interval_ns(driver));
}
