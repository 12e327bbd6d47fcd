/* Keeps the distrust of a state across starts (quarantine.h).
 *
 * The state machine writes lost.mark itself, because a program may end right after it has reported a loss. It also does
 * so before it replaces a stored state. The mark is removed here, once the new state has the saved digest. But the
 * program need not sync its commits:
 *   1. A damaged state with a bookmark at entry 90 is rebuilt and committed, and lost.mark is removed.
 *   2. The power fails. The program finds the damaged state again.
 * So the new state's bookmarks up to entry 90 have a stamp, and rebuilt.mark voids those without it. */
#include "quarantine.h"
#include "wire/posix/min_max.h"

#define WRITE_RETRY_NS NS_PER_S

/* A damaged mark may have named any snapshot and state. */
enum dgraft_status dgraft_quarantine_recall(struct quarantine *quarantine, const struct dgraft_found *found,
                                            struct dgraft_why *why)
{
    struct base *base = quarantine->base;
    struct quarantine_markers *markers = &quarantine->markers;
    const dgraft_index newest = found->snapshot.position.index;
    enum dgraft_status status =
        dgraft_suspects_read(base->options.fs, base->path, quarantine->applier->disk_id, &markers->suspects, why);

    markers->header = dgraft_backup_file_trust(quarantine->log->storage) == SNAPSHOT_SUSPECT ? newest : 0;
    quarantine->suspects = markers->suspects;
    if (status == DGRAFT_STATUS_DAMAGED) {
        dgraft_base_log(base, DGRAFT_LOG_ERROR, "%s: the state counts as diverged until a majority has confirmed it",
                        why->text);
        quarantine->suspects = (struct suspect_snapshots){newest > 0 ? newest : 1, newest > 0 ? newest : 1};
        status = DGRAFT_OK;
    }
    if (markers->header != 0) {
        dgraft_quarantine_suspect(quarantine, newest);
    }

    const bool is_endless = quarantine->suspects.last == SUSPECTS_ENDLESS;
    if (base->options.machine.digest == NULL && quarantine->suspects.first != 0 && !is_endless) {
        dgraft_base_log(base, DGRAFT_LOG_WARNING,
                        "the state of node %u had diverged, and is trusted again, because this program has no `digest` "
                        "with which members could confirm it",
                        base->identity.node);
        quarantine->suspects = (struct suspect_snapshots){0, 0};
    }
    return status;
}

/* A bookmark before the newest snapshot is void anyway. */
void dgraft_quarantine_confirm(struct quarantine *quarantine)
{
    struct base *base = quarantine->base;
    struct applier *applier = quarantine->applier;
    const struct dgraft_state_machine *machine = &base->options.machine;
    const struct rebuilt_state rebuilt = applier->stored.rebuilt;
    if (!applier->stored.unconfirmed || applier->state_lost || applier->checkpoints.loaded.index != 0 ||
        applier->checkpoints.load_differs != 0 || base->now_ns < quarantine->markers.retry_at_ns) {
        return;
    }

    const bool is_needed =
        rebuilt.invalid_through != 0 && rebuilt.invalid_through >= dgraft_quarantine_newest(quarantine);
    dgraft_applier_begin_snapshot_call(applier);
    const bool written =
        !is_needed || dgraft_rebuilt_write(base->options.fs, base->path, applier->disk_id, rebuilt) == DGRAFT_OK;
    if (written && machine->extension->trust != NULL) {
        machine->extension->trust(machine->context);
    }

    dgraft_applier_end_snapshot_call(applier);
    if (written) {
        dgraft_applier_confirm_state(applier);
    } else {
        quarantine->markers.retry_at_ns = base->now_ns + WRITE_RETRY_NS;
    }
    dgraft_applier_resume(applier);
}

static enum dgraft_status write_suspects(const struct quarantine *quarantine, const struct suspect_snapshots *suspects,
                                         struct dgraft_why *why)
{
    const struct base *base = quarantine->base;
    return dgraft_suspects_write(base->options.fs, base->path, quarantine->applier->disk_id, suspects, why);
}

/* The header comes first, because it needs no free space. */
static void write_markers(void *owner, struct job_result *result)
{
    const struct quarantine *quarantine = owner;
    struct dgraft_storage *storage = quarantine->log->storage;
    if (quarantine->markers.header != 0 && dgraft_backup_file_trust(storage) != SNAPSHOT_SUSPECT) {
        result->status = dgraft_backup_file_mark(storage, &result->why);
    }
    const enum dgraft_status status = write_suspects(quarantine, &quarantine->markers.suspects, &result->why);
    if (status != DGRAFT_OK) {
        result->status = status;
    }
}

static bool finish_markers(void *owner, const struct job_result *result, struct dgraft_event *event)
{
    struct quarantine *quarantine = owner;
    struct quarantine_markers *markers = &quarantine->markers;
    (void)event;
    if (result->status != DGRAFT_OK && !markers->failed) {
        dgraft_base_log(quarantine->base, DGRAFT_LOG_ERROR,
                        "node %u cannot note whether its state has diverged, and tries again: %s",
                        quarantine->base->identity.node, result->why.text);
    }
    markers->failed = result->status != DGRAFT_OK;
    markers->retry_at_ns = markers->failed ? quarantine->base->now_ns + WRITE_RETRY_NS : 0;
    return false;
}

bool dgraft_quarantine_plan_marker(struct quarantine *quarantine)
{
    static const struct job_kind marker_job = {.work = write_markers, .finish = finish_markers};
    struct quarantine_markers *markers = &quarantine->markers;
    const dgraft_index header = dgraft_quarantine_withholds(quarantine) ? dgraft_quarantine_newest(quarantine) : 0;
    const bool changed = markers->suspects.first != quarantine->suspects.first ||
                         markers->suspects.last != quarantine->suspects.last ||
                         (header != 0 && header != markers->header);
    if (!changed && !(markers->failed && quarantine->base->now_ns >= markers->retry_at_ns)) {
        return false;
    }

    markers->suspects = quarantine->suspects;
    markers->header = header;
    dgraft_jobs_plan(quarantine->jobs, &marker_job, quarantine);
    return true;
}

/* A trusted snapshot may be what mends the member, so it does not wait for a mark that cannot be written. */
enum dgraft_status dgraft_quarantine_mark_draft(struct quarantine *quarantine, struct dgraft_why *why)
{
    const struct quarantine_publish *publish = &quarantine->publish;
    const enum dgraft_status status =
        publish->suspects.first != 0 ? write_suspects(quarantine, &publish->suspects, why) : DGRAFT_OK;
    if (!publish->suspect) {
        return DGRAFT_OK;
    }
    return status == DGRAFT_OK ? dgraft_backup_file_mark_draft(quarantine->log->storage, why) : status;
}
