/* Decides which snapshots are suspect, and when a node with a wrong state must save it (quarantine.h). */
#include "quarantine.h"
#include "backup_file.h"

/* The log is too long at this many times the length at which a snapshot is usually made. */
#define LONG_LOG_TIMES 4u

/* Stands for that length if a program sets no number of bytes. */
#define USUAL_LOG_BYTES (UINT64_C(64) * 1024 * 1024)

#define LOOK_EVERY_NS (100 * NS_PER_MS)

void dgraft_quarantine_open(struct quarantine *quarantine, struct applier *applier, struct jobs *jobs)
{
    quarantine->base = applier->base;
    quarantine->log = applier->log;
    quarantine->jobs = jobs;
    quarantine->applier = applier;
}

static dgraft_index newest_index(const struct quarantine *quarantine)
{
    return dgraft_storage_snapshot(quarantine->log->storage).position.index;
}

static dgraft_index wrong_from(const struct quarantine *quarantine)
{
    return quarantine->applier->checkpoints.wrong_from;
}

bool dgraft_quarantine_withholds(const struct quarantine *quarantine)
{
    return dgraft_suspects_have(&quarantine->suspects, newest_index(quarantine)) ||
           (wrong_from(quarantine) != 0 && newest_index(quarantine) >= wrong_from(quarantine));
}

bool dgraft_quarantine_holds(const struct quarantine *quarantine)
{
    return wrong_from(quarantine) != 0 && quarantine->stage <= QUARANTINE_KEEPS;
}

enum dgraft_status dgraft_quarantine_load(struct quarantine *quarantine, struct dgraft_why *why)
{
    const struct dgraft_driver_options *options = &quarantine->base->options;
    if (options->machine.digest == NULL) { /* no comparison could ever clear the state */
        return DGRAFT_OK;
    }
    const enum dgraft_status status =
        dgraft_suspects_read(options->fs, options->directory, quarantine->applier->disk_id, &quarantine->marked, why);
    quarantine->suspects = quarantine->marked;
    if (quarantine->suspects.first != 0 && quarantine->suspects.last != 0 &&
        newest_index(quarantine) <= quarantine->suspects.last) {
        dgraft_applier_distrust(quarantine->applier, quarantine->suspects.first, quarantine->suspects.last);
    }
    return status;
}

static void add_suspect(struct quarantine *quarantine, dgraft_index index)
{
    struct suspect_snapshots *suspects = &quarantine->suspects;
    suspects->first = dgraft_quarantine_withholds(quarantine) ? newest_index(quarantine) : wrong_from(quarantine);
    suspects->last = index > suspects->last ? index : suspects->last;
}

/* Returns whether the log must be compacted. If the disk is getting short, that is as early as usual. */
static bool is_log_too_long(const struct quarantine *quarantine)
{
    const struct dgraft_driver_options *options = &quarantine->base->options;
    struct dgraft_storage *storage = quarantine->log->storage;
    const struct dgraft_snapshot newest = dgraft_storage_snapshot(storage);
    const uint64_t set = options->snapshot_log_bytes != 0 ? options->snapshot_log_bytes : USUAL_LOG_BYTES;
    const uint64_t usual = set > newest.size ? set : newest.size;
    const uint64_t bytes = dgraft_storage_bytes_after(storage, newest.position.index);
    const uint64_t entries = quarantine->applier->applied - newest.position.index;
    if (quarantine->applier->applied <= newest.position.index) {
        return false;
    }
    return quarantine->base->health.reported_full || bytes / LONG_LOG_TIMES >= usual ||
           (options->snapshot_every != 0 && entries / LONG_LOG_TIMES >= options->snapshot_every) ||
           (bytes >= usual && options->fs->ops->free_bytes != NULL &&
            dgraft_storage_free_bytes(storage) / LONG_LOG_TIMES < usual);
}

/* The state is right again. A suspect snapshot is cleared if a majority has confirmed its very state, and is replaced
 * otherwise. */
static enum quarantine_demand end_quarantine(struct quarantine *quarantine, const struct quarantine_saves *saves)
{
    quarantine->stage = QUARANTINE_NONE;
    if (saves->making != 0) {
        return QUARANTINE_DEMANDS_NOTHING;
    }
    if (!dgraft_quarantine_withholds(quarantine) || quarantine->applier->applied == newest_index(quarantine)) {
        quarantine->suspects = (struct suspect_snapshots){0, 0};
        return QUARANTINE_DEMANDS_NOTHING;
    }
    return saves->may_retry ? QUARANTINE_DEMANDS_SAVE : QUARANTINE_DEMANDS_NOTHING;
}

enum quarantine_demand dgraft_quarantine_tend(struct quarantine *quarantine, const struct quarantine_saves *saves)
{
    if (wrong_from(quarantine) == 0) {
        const bool lasts = quarantine->stage != QUARANTINE_NONE || quarantine->suspects.last != 0;
        return lasts ? end_quarantine(quarantine, saves) : QUARANTINE_DEMANDS_NOTHING;
    }
    if (dgraft_quarantine_withholds(quarantine) &&
        !dgraft_suspects_have(&quarantine->suspects, newest_index(quarantine))) {
        add_suspect(quarantine, newest_index(quarantine));
    }
    if (quarantine->stage == QUARANTINE_NONE && quarantine->applier->checkpoints.load_differs == 0) {
        add_suspect(quarantine, quarantine->applier->applied); /* a start finds a wrong load again by itself */
    }
    if (quarantine->stage != QUARANTINE_NONE || !dgraft_jobs_idle(quarantine->jobs)) {
        return QUARANTINE_DEMANDS_NOTHING;
    }
    quarantine->stage = QUARANTINE_KEEPS;
    return saves->making >= wrong_from(quarantine) ? QUARANTINE_DEMANDS_ABORT : QUARANTINE_DEMANDS_NOTHING;
}

void dgraft_quarantine_yield_if_due(struct quarantine *quarantine, const struct quarantine_saves *saves)
{
    if (quarantine->stage == QUARANTINE_KEEPS && saves->making == 0 &&
        quarantine->base->now_ns >= quarantine->look_at_ns) {
        quarantine->look_at_ns = quarantine->base->now_ns + LOOK_EVERY_NS;
        quarantine->stage = saves->must_replace || is_log_too_long(quarantine) ? QUARANTINE_YIELDS : QUARANTINE_KEEPS;
    }
}

static void write_mark(void *owner, struct job_result *result)
{
    const struct quarantine *quarantine = owner;
    const struct dgraft_driver_options *options = &quarantine->base->options;
    result->status = dgraft_suspects_write(options->fs, options->directory, quarantine->applier->disk_id,
                                           &quarantine->marked, &result->why);
}

bool dgraft_quarantine_plan_mark(struct quarantine *quarantine)
{
    static const struct job_kind mark_job = {.work = write_mark};
    if (quarantine->marked.first == quarantine->suspects.first &&
        quarantine->marked.last == quarantine->suspects.last) {
        return false;
    }
    quarantine->marked = quarantine->suspects;
    dgraft_jobs_plan(quarantine->jobs, &mark_job, quarantine);
    return true;
}

void dgraft_quarantine_begin_save(struct quarantine *quarantine, dgraft_index index)
{
    if (wrong_from(quarantine) != 0) {
        add_suspect(quarantine, index);
    }
}

void dgraft_quarantine_prepare_publish(struct quarantine *quarantine, dgraft_index index)
{
    quarantine->sets_aside = quarantine->stage == QUARANTINE_YIELDS && index > newest_index(quarantine);
}

void dgraft_quarantine_set_aside(struct quarantine *quarantine)
{
    quarantine->set_aside_as = quarantine->sets_aside ? dgraft_backup_file_set_aside(quarantine->log->storage) : NULL;
}

void dgraft_quarantine_end_save(struct quarantine *quarantine, dgraft_index replaced)
{
    struct base *base = quarantine->base;
    if (quarantine->stage != QUARANTINE_YIELDS) {
        return;
    }
    quarantine->stage = QUARANTINE_SAVES;
    if (quarantine->set_aside_as != NULL) {
        dgraft_base_log(
            base, DGRAFT_LOG_ERROR,
            "the snapshot of entry %llu was set aside as %s/%s, because node %u had to save its wrong state "
            "to drop its log. That file is a backup without the later commands%s",
            (unsigned long long)replaced, base->options.directory, quarantine->set_aside_as, base->identity.node,
            replaced >= wrong_from(quarantine) ? ", and its state may be wrong, too" : "");
    } else {
        dgraft_base_log(base, DGRAFT_LOG_ERROR,
                        "node %u had to save its wrong state to drop its log, and has set no older snapshot aside",
                        base->identity.node);
    }
}
