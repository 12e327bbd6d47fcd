/* Decides when this node begins a snapshot, or a draft for a backup. snapshotter_make.c then makes it. */
#include "snapshotter_parts.h"
#include "wire/posix/min_max.h"

/* A snapshot would replace the cluster's first entries, by which the nodes recognize each other until the members' list
 * names their disks. The first leader makes it do so. It is also too early while the state machine is ahead of the
 * sessions that the snapshot would contain, or behind them, or has lost its state. */
bool dgraft_snapshotter_too_early(const struct snapshotter *snapshotter)
{
    const struct dgraft_members *members = &snapshotter->peers->members.applied;
    uint64_t any = 0;
    for (uint32_t i = 0; i < members->count; i++) {
        any |= members->items[i].store;
    }
    return any == 0 || dgraft_applier_has_unstored_batch(snapshotter->applier) ||
           dgraft_applier_may_be_ahead(snapshotter->applier) || snapshotter->applier->state_lost ||
           dgraft_applier_rebuilds(snapshotter->applier);
}

/* Returns the answer to a request for a snapshot. One that comes too early is kept. */
static enum dgraft_status may_begin(const struct snapshotter *snapshotter)
{
    if (dgraft_snapshotter_is_stopped(snapshotter)) {
        return DGRAFT_STATUS_CLOSED;
    }
    if (dgraft_quarantine_holds(snapshotter->quarantine) || dgraft_applier_rebuilds(snapshotter->applier)) {
        return DGRAFT_STATUS_DAMAGED;
    }
    if (snapshotter->making.wanted ||
        (snapshotter->making.next != MAKE_NONE && snapshotter->making.purpose == PURPOSE_SNAPSHOT)) {
        return DGRAFT_STATUS_BUSY;
    }
    return DGRAFT_OK;
}

uint64_t dgraft_snapshotter_log_bytes(const struct snapshotter *snapshotter)
{
    const uint64_t snapshot = dgraft_storage_snapshot(snapshotter->log->storage).size;
    return dgraft_max(snapshotter->base->options.snapshot_log_bytes, snapshot);
}

/* A snapshot within a large transaction would hold its parts, too. The wait has a limit, because a member may never see
 * the gap between two such transactions. */
static bool awaits_commit(const struct snapshotter *snapshotter, uint64_t overdue_bytes)
{
    const struct dgraft_machine_footprint *footprint = dgraft_machine_footprint(&snapshotter->base->options.machine);
    return footprint != NULL && footprint->staged_bytes != 0 && overdue_bytes < 2 * footprint->saved_bytes;
}

/* Returns whether the entries applied since the last snapshot take as many bytes of the log as configured, and as many
 * as that snapshot. All snapshots together then write no more to the disk than the log does. Under heavy load the
 * log may grow further first (snapshotter_postpone.c). */
static bool log_is_long(struct snapshotter *snapshotter)
{
    const uint64_t wanted = snapshotter->base->options.snapshot_log_bytes;
    const uint64_t min = dgraft_snapshotter_log_bytes(snapshotter);
    const uint64_t behind =
        wanted != 0 ? dgraft_storage_bytes_after(snapshotter->log->storage, snapshotter->making.begun_index) : 0;
    return wanted != 0 && behind >= min &&
           behind - dgraft_storage_bytes_after(snapshotter->log->storage, snapshotter->applier->applied) >= min &&
           !awaits_commit(snapshotter, behind - min) && !dgraft_snapshotter_postpones(snapshotter, behind);
}

/* Returns whether a state machine that writes the file itself (snapshotter_save.c) cannot do so now. */
static bool files_unavailable(const struct snapshotter *snapshotter)
{
    return dgraft_snapshotter_saves_in_one_call(snapshotter) && !dgraft_jobs_idle(snapshotter->jobs);
}

/* A follower that has stored nothing loses nothing by a newer snapshot, so writes do not wait for it. */
static bool bound_awaits_followers(struct snapshotter *snapshotter)
{
    struct follower_wait *wait = &snapshotter->bound.wait;
    if (wait->begun_ns == 0) {
        dgraft_followers_begin_wait(snapshotter, wait);
    }
    return dgraft_followers_keep_waiting(snapshotter, wait) && wait->has_begun;
}

/* Returns whether the log has grown enough for a snapshot, or the disk is short enough. */
static bool check_log(struct snapshotter *snapshotter)
{
    const dgraft_index begun = snapshotter->making.begun_index;
    const uint64_t every = snapshotter->base->options.snapshot_every;
    if (snapshotter->applier->applied <= begun) {
        return false; /* nothing is new */
    }
    const bool has_many_entries = every != 0 && snapshotter->applier->applied - begun >= every;
    /* This comes first, because it also finds out whether the disk is short, which shortens the tail. */
    const bool frees_space = dgraft_space_check_due(snapshotter);
    return frees_space || has_many_entries || dgraft_initial_snapshot_is_due(snapshotter) || log_is_long(snapshotter);
}

/* Why a snapshot is wanted. The most urgent reason comes first. */
enum snapshot_reason { NO_REASON, NEWEST_IS_DAMAGED, LOG_IS_AT_BOUND, WAS_REQUESTED, IS_ROUTINE };

static enum snapshot_reason check_reasons(struct snapshotter *snapshotter)
{
    const struct snapshot_making *making = &snapshotter->making;
    if (making->replace && snapshotter->base->now_ns >= making->replace_at_ns) {
        return NEWEST_IS_DAMAGED;
    }

    const struct snapshot_bound *bound = &snapshotter->bound;
    const bool is_due = snapshotter->retry.is_pending ? dgraft_retry_check_due(snapshotter) : bound->is_due;
    if (is_due && bound->is_full) {
        return LOG_IS_AT_BOUND;
    }

    snapshotter->bound.wait = (struct follower_wait){.begun_ns = 0};
    if (making->wanted) {
        return WAS_REQUESTED;
    }
    return is_due || check_log(snapshotter) ? IS_ROUTINE : NO_REASON;
}

/* A new snapshot restarts the followers that still catch up from the old one. Advances the wait for them, and returns
 * whether it is over. */
static bool await_followers(struct snapshotter *snapshotter, enum snapshot_reason reason)
{
    switch (reason) {
    case LOG_IS_AT_BOUND: /* writes wait, too */
        return !bound_awaits_followers(snapshotter);
    case WAS_REQUESTED: /* somebody waits, so the wait is limited */
        return !dgraft_followers_keep_waiting(snapshotter, &snapshotter->making.wanted_wait);
    case IS_ROUTINE:
        return !dgraft_followers_need_snapshot(snapshotter) &&
               !dgraft_quarantine_defers_routine(snapshotter->quarantine);
    case NEWEST_IS_DAMAGED: /* or suspect: it is of no use to them */
    case NO_REASON:
        break;
    }
    return true;
}

/* The state machine saves one state at a time. */
static bool cannot_save(const struct snapshotter *snapshotter)
{
    return snapshotter->backups.streamed != NULL || snapshotter->making.next != MAKE_NONE ||
           files_unavailable(snapshotter) || atomic_load(&snapshotter->making.stopped) ||
           dgraft_snapshotter_is_frozen(snapshotter) || dgraft_quarantine_holds(snapshotter->quarantine) ||
           dgraft_retry_is_deferred(snapshotter) || dgraft_bound_delays_making(snapshotter);
}

/* Advances the waits that come before a snapshot. Returns whether to begin one in this turn. */
static bool prepare_snapshot(struct snapshotter *snapshotter)
{
    struct snapshot_making *making = &snapshotter->making;
    const enum snapshot_reason reason = check_reasons(snapshotter);
    const bool is_due = reason != NO_REASON && await_followers(snapshotter, reason);
    const bool newest_lacks_extras = dgraft_extras_want_snapshot(snapshotter);
    if (!is_due && !newest_lacks_extras) {
        making->slot_until_ns = 0;
        return false;
    }
    if (!dgraft_extras_lack_slot(snapshotter)) {
        making->slot_until_ns = 0;
        return is_due || snapshotter->applier->applied > making->begun_index;
    }

    /* The extras need a slot in the session table. A snapshot that is due waits for that only for a while. */
    const bool waits_for_slot = dgraft_extras_await_slot(snapshotter);
    if (is_due && waits_for_slot) {
        return false;
    }

    making->slot_until_ns = 0;
    return is_due;
}

static void want_snapshot(struct snapshotter *snapshotter)
{
    struct snapshot_making *making = &snapshotter->making;
    if (!making->wanted) {
        making->wanted = true;
        dgraft_followers_begin_wait(snapshotter, &making->wanted_wait);
    }
}

/* Takes a request from the inbox, and sets the answer to the next one. */
static void take_request(struct snapshotter *snapshotter)
{
    if (dgraft_inbox_take_snapshot(snapshotter->requests, may_begin(snapshotter))) {
        want_snapshot(snapshotter);
    }
}

/* A backup's draft frees no log, and would delay the snapshot that writes wait for. That snapshot serves the backup,
 * too, unless the last attempt has failed. */
static bool backup_awaits_snapshot(const struct snapshotter *snapshotter)
{
    return dgraft_log_is_at_bound(snapshotter->log) && !snapshotter->retry.is_pending;
}

static void replace_backup_draft(struct snapshotter *snapshotter)
{
    const struct snapshot_making *making = &snapshotter->making;
    if (making->purpose == PURPOSE_BACKUP && making->next != MAKE_NONE && making->next != MAKE_DISCARD &&
        dgraft_jobs_idle(snapshotter->jobs) && backup_awaits_snapshot(snapshotter)) {
        dgraft_snapshotter_drop_buffer(snapshotter);
        want_snapshot(snapshotter);
    }
}

static void begin_if_due(struct snapshotter *snapshotter)
{
    struct snapshot_making *making = &snapshotter->making;
    if (dgraft_snapshotter_too_early(snapshotter)) {
        return;
    }
    if (prepare_snapshot(snapshotter)) {
        making->wanted = false;
        making->begun_index = snapshotter->applier->applied;
        making->replace_at_ns = snapshotter->base->now_ns + REPLACE_RETRY_NS;
        dgraft_snapshotter_begin_draft(snapshotter, PURPOSE_SNAPSHOT);
        take_request(snapshotter);
    } else if (snapshotter->backups.need_file && backup_awaits_snapshot(snapshotter)) {
        want_snapshot(snapshotter);
    } else if (snapshotter->backups.need_file &&
               !(dgraft_extras_lack_slot(snapshotter) && dgraft_extras_free_slot(snapshotter))) {
        dgraft_snapshotter_begin_draft(snapshotter, PURPOSE_BACKUP);
    }
}

void dgraft_snapshotter_make(struct snapshotter *snapshotter)
{
    const struct base *base = snapshotter->base;
    take_request(snapshotter);
    dgraft_applier_release_slot(snapshotter->applier);
    if (dgraft_snapshotter_is_stopped(snapshotter)) {
        return;
    }

    replace_backup_draft(snapshotter);
    if (!cannot_save(snapshotter)) {
        begin_if_due(snapshotter);
    }
    if (snapshotter->making.next == MAKE_AWAIT && base->now_ns >= snapshotter->making.ask_at_ns) {
        dgraft_snapshotter_make_further(snapshotter);
    }
}
