/* Keeps what no save has, before a suspect snapshot replaces the log (snapshotter_offer.c).
 *
 * A node cannot apply the last entries that it has stored if it does not know them to be committed, although their
 * commands may have been confirmed. So its log is copied (log_aside.h), unless the machine has a keeper for that. */
#include "snapshotter_parts.h"

#define KEEP_AGAIN_NS (2 * NS_PER_S)

static const struct dgraft_machine_keeper *keeper_of(const struct snapshotter *snapshotter)
{
    const struct dgraft_machine_extension *extension = snapshotter->base->options.machine.extension;
    return extension != NULL && extension->keeper.keep != NULL ? &extension->keeper : NULL;
}

/* A keeper is not waited for, because it may be able to save only when it has caught up. */
bool dgraft_keep_replaces_save(const struct snapshotter *snapshotter)
{
    const struct snapshot_retry *retry = &snapshotter->retry;
    return keeper_of(snapshotter) != NULL && (dgraft_applier_rebuilds(snapshotter->applier) ||
                                              retry->put_off_since_ns != 0 || retry->failure == FAILURE_OTHER);
}

/* A log that is being repaired may go on growing, and keeps its entries after the snapshot. */
static dgraft_index last_replaced(const struct snapshotter *snapshotter)
{
    const dgraft_index index = snapshotter->receiving.snapshot.position.index;
    return snapshotter->log->durable < index ? snapshotter->log->durable : index;
}

/* The log after a suspect snapshot is not worth the room. Such a state does not count as wrong while it is lost. */
static bool has_unsaved_entries(const struct snapshotter *snapshotter)
{
    const struct applier *applier = snapshotter->applier;
    const dgraft_index last = last_replaced(snapshotter);
    const bool is_lost = applier->state_lost || dgraft_applier_rebuilds(applier);
    return last > dgraft_quarantine_newest(snapshotter->quarantine) && last > snapshotter->making.copied &&
           !(is_lost && snapshotter->quarantine->suspects.first != 0);
}

/* A later leader may have replaced the last entries by as many others. */
static bool is_planned(const struct snapshotter *snapshotter)
{
    const struct snapshot_keeping *keeping = &snapshotter->keeping;
    const dgraft_index last = last_replaced(snapshotter);
    return keeping->last == last && keeping->after == dgraft_quarantine_newest(snapshotter->quarantine) &&
           keeping->term == snapshotter->receiving.offered_in;
}

static bool is_needed(const struct snapshotter *snapshotter)
{
    return (keeper_of(snapshotter) != NULL || has_unsaved_entries(snapshotter)) &&
           snapshotter->applier->checkpoints.wrong_from == 0 &&
           !(snapshotter->keeping.stage == KEEP_DONE && is_planned(snapshotter));
}

bool dgraft_keep_has_failed(const struct snapshotter *snapshotter)
{
    return is_needed(snapshotter) && snapshotter->base->now_ns < snapshotter->keeping.again_at_ns;
}

static void keep_files(void *owner, struct job_result *result)
{
    struct snapshotter *snapshotter = owner;
    struct snapshot_keeping *keeping = &snapshotter->keeping;
    const struct dgraft_machine_keeper *keeper = &keeping->keeper;
    result->complete = true;
    result->status =
        keeper->keep != NULL
            ? keeper->keep(keeper->context, keeping->last, keeping->is_saved, &result->why)
            : dgraft_log_aside_step(snapshotter->log->storage, &keeping->log, &result->complete, &result->why);
}

static bool finish_keeping(void *owner, const struct job_result *result, struct dgraft_event *event)
{
    struct snapshotter *snapshotter = owner;
    struct snapshot_keeping *keeping = &snapshotter->keeping;
    struct base *base = snapshotter->base;
    (void)event;
    if (result->status != DGRAFT_OK && result->status != keeping->status) {
        dgraft_base_log(base, DGRAFT_LOG_WARNING, "%s", result->why.text);
    }
    if (result->status == DGRAFT_STATUS_FULL) {
        snapshotter->receiving.no_space_at = snapshotter->applier->applied + 1;
    }
    if (result->status != DGRAFT_OK) {
        keeping->stage = KEEP_NONE;
        keeping->status = result->status;
        keeping->again_at_ns = base->now_ns + KEEP_AGAIN_NS;
    } else if (result->complete) {
        keeping->stage = KEEP_DONE;
        keeping->status = DGRAFT_OK;
    }
    if (keeping->stage == KEEP_DONE && keeping->keeper.keep == NULL) {
        dgraft_base_log(base, DGRAFT_LOG_WARNING,
                        "%s/" DGRAFT_ASIDE_LOG_FORMAT " has the entries %llu to %llu, which node %u could not save "
                        "and may have been confirmed, because it needs a snapshot that may hold a wrong state",
                        base->options.directory, keeping->log.number, (unsigned long long)keeping->after + 1,
                        (unsigned long long)keeping->last, base->identity.node);
    }
    return false;
}

bool dgraft_keep_plan(struct snapshotter *snapshotter)
{
    static const struct job_kind keep_job = {.work = keep_files, .finish = finish_keeping};
    struct snapshot_keeping *keeping = &snapshotter->keeping;
    const struct dgraft_machine_keeper *keeper = keeper_of(snapshotter);
    if (!is_needed(snapshotter)) {
        return false;
    }
    if (keeping->stage != KEEP_BEGUN || !is_planned(snapshotter)) {
        struct log_aside log = dgraft_log_aside_plan(snapshotter->log->storage);
        log.copied_to = is_planned(snapshotter) ? keeping->log.copied_to : 0;
        *keeping = (struct snapshot_keeping){
            .stage = KEEP_BEGUN,
            .keeper = keeper != NULL ? *keeper : (struct dgraft_machine_keeper){.keep = NULL},
            .log = log,
            .after = dgraft_quarantine_newest(snapshotter->quarantine),
            .last = last_replaced(snapshotter),
            .term = snapshotter->receiving.offered_in,
            .is_saved = !dgraft_keep_replaces_save(snapshotter) && !has_unsaved_entries(snapshotter),
            .status = keeping->status};
    }
    dgraft_jobs_plan(snapshotter->jobs, &keep_job, snapshotter);
    return true;
}
