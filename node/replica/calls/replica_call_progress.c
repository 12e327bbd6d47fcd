/* Counts the time of a call with `keeps_waiting` from its member's last progress (replica_call.h).
 *
 * The call stays in place meanwhile. A new read would get a later index, which a member that lags might never reach in
 * time, and a retry would send its command over a slow link once more. */
#include "replica_call.h"
#include "wire/posix/min_max.h"

#include <string.h>

#define CHECK_INTERVAL_NS (100 * NS_PER_MS)

/* How long work that shows no progress, such as a sync, is taken to go on. */
#define UNSEEN_WORK_NS (60 * NS_PER_S)

/* How often entries may be refused, or a snapshot be sent again or replaced, before they no longer count as progress. */
#define REPEATS_MAX 2u

static dgraft_time_ns check_interval_ns(const struct progress_timeout *progress_timeout)
{
    return dgraft_min(progress_timeout->timeout_ns / 4, CHECK_INTERVAL_NS);
}

dgraft_time_ns dgraft_progress_first_check(const struct progress_timeout *progress_timeout)
{
    return progress_timeout->until_ns - progress_timeout->timeout_ns + check_interval_ns(progress_timeout);
}

/* This member's own log does not count, because it can grow without a majority. */
static struct call_progress measure_progress(const struct dgraft_driver_status *status, uint64_t program)
{
    const struct dgraft_core_status *core = &status->core;
    struct call_progress progress = {.done = core->commit + core->applied,
                                     .stored = core->received_bytes,
                                     .transferred = status->fragments.peer_bytes,
                                     .refused = status->entries_refused,
                                     .snapshot = status->snapshot_advanced_at_ns,
                                     .program = program,
                                     .failed = status->snapshots.failed,
                                     .receiving =
                                         core->receiving.position.index > core->applied ? core->receiving.digest : 0,
                                     .goal = dgraft_max(status->leader_commit, core->commit)};
    for (const struct dgraft_peer_status *peer = core->peers; peer < core->peers + core->peer_count; peer++) {
        progress.stored += peer->voter ? peer->match + peer->snapshot_offset : 0;
    }
    return progress;
}

static bool is_in_contact(const struct dgraft_driver_status *status)
{
    return status->health != DGRAFT_HEALTH_NO_LEADER && status->health != DGRAFT_HEALTH_UNHEARD;
}

/* Bytes that nobody stores or answers may be sent again and again. */
static bool transfers_help(const struct dgraft_driver_status *status)
{
    return is_in_contact(status) && !status->lacks_room && status->health != DGRAFT_HEALTH_NOT_COMMITTING &&
           status->health != DGRAFT_HEALTH_DISK_HANGS;
}

static bool has_advanced(const struct progress_timeout *progress_timeout, const struct call_progress *now,
                         const struct dgraft_driver_status *status)
{
    const struct call_progress *before = &progress_timeout->progress;
    if (now->program != before->program || (now->snapshot != before->snapshot && is_in_contact(status))) {
        return true;
    }

    /* A member that keeps up with the commands of others gets no nearer to the end of its own call. */
    const bool is_behind = status->core.applied < before->goal || status->health == DGRAFT_HEALTH_CATCHING_UP ||
                           status->health == DGRAFT_HEALTH_STATE_LOST;
    if (now->done != before->done && is_behind && status->health != DGRAFT_HEALTH_UNHEARD) {
        return true;
    }

    const bool transfers = now->transferred != before->transferred && progress_timeout->refusals <= REPEATS_MAX;
    return (transfers || now->stored != before->stored) && transfers_help(status);
}

static bool program_changes_state(struct dgraft_replica *replica)
{
    const char *function = atomic_load(&replica->function);
    return function != NULL &&
           (strcmp(function, "apply") == 0 || strcmp(function, "commit") == 0 || strncmp(function, "load", 4) == 0);
}

/* Returns whether a member that is behind writes to its disk, or checks and loads a snapshot that has arrived. */
static bool stores_backlog(const struct dgraft_driver_status *status)
{
    const struct dgraft_core_status *core = &status->core;
    const bool has_arrived =
        core->receiving.position.index > core->applied && core->received_bytes >= core->receiving.size;
    return status->health == DGRAFT_HEALTH_CATCHING_UP && !status->lacks_room &&
           (status->disk_wait_ns > 0 || has_arrived || core->snapshot.position.index > core->applied);
}

/* Such a member does the same work again and again. */
static bool fails_to_store(struct dgraft_replica *replica, const struct progress_timeout *progress_timeout,
                           const struct dgraft_driver_status *status)
{
    return status->health == DGRAFT_HEALTH_NOT_STORED || status->health == DGRAFT_HEALTH_POISONED ||
           atomic_load(&replica->losses) - progress_timeout->losses > 1 || progress_timeout->repeats > REPEATS_MAX;
}

static void count_repeats(struct progress_timeout *progress_timeout, const struct call_progress *now)
{
    const struct call_progress *before = &progress_timeout->progress;
    const bool is_repeated = before->receiving != 0 && now->receiving != 0 &&
                             (now->failed != before->failed || now->receiving != before->receiving);
    progress_timeout->repeats = now->done != before->done ? 0 : progress_timeout->repeats + is_repeated;

    /* What was refused before such progress may be taken now, and may need long on a slow link. */
    if (now->done != before->done || now->stored != before->stored || now->snapshot != before->snapshot) {
        progress_timeout->refusals = 0;
    } else if (now->refused != before->refused) {
        progress_timeout->refusals++;
    }
}

dgraft_time_ns dgraft_progress_check(struct dgraft_replica *replica, struct progress_timeout *progress_timeout)
{
    struct dgraft_driver_status status;
    uint64_t program = 0;
    if (!progress_timeout->options->keeps_waiting(progress_timeout->options->argument, &program)) {
        return 0;
    }

    replica->host.status(replica->host.context, &status);
    const struct call_progress progress = measure_progress(&status, program);
    const dgraft_time_ns now_ns = dgraft_replica_clock_ns(replica);
    const dgraft_time_ns next_ns = now_ns + check_interval_ns(progress_timeout);
    count_repeats(progress_timeout, &progress);
    if (progress_timeout->advanced_at_ns == 0) { /* it takes two looks to judge, however late the first one is */
        progress_timeout->advanced_at_ns = now_ns;
        progress_timeout->losses = atomic_load(&replica->losses);
        progress_timeout->until_ns = dgraft_max(progress_timeout->until_ns, next_ns);
    } else if (!fails_to_store(replica, progress_timeout, &status)) {
        const bool advanced = has_advanced(progress_timeout, &progress, &status);
        if (advanced) {
            progress_timeout->advanced_at_ns = now_ns;
        }
        const bool works =
            status.health != DGRAFT_HEALTH_DISK_HANGS && (program_changes_state(replica) || stores_backlog(&status));
        if (advanced || (works && now_ns - progress_timeout->advanced_at_ns < UNSEEN_WORK_NS)) {
            progress_timeout->until_ns = now_ns + progress_timeout->timeout_ns;
        }
    }

    progress_timeout->progress = progress;
    return dgraft_min(next_ns, progress_timeout->until_ns);
}
