/* Decides which snapshots are suspect, and when a node with a wrong state must save it (quarantine.h). */
#include "quarantine.h"

#include <errno.h>
#include <string.h>

/* The log is too long at this many times the length at which a snapshot is usually made. */
#define LONG_LOG_TIMES 4u

/* Stands for that length if a program sets no number of bytes. */
#define USUAL_LOG_BYTES (UINT64_C(64) * 1024 * 1024)

#define LOOK_EVERY_NS (100 * NS_PER_MS)

void dgraft_quarantine_open(struct quarantine *quarantine, struct applier *applier, struct jobs *jobs)
{
    quarantine->base = applier->base;
    quarantine->log = applier->log;
    quarantine->peers = applier->peers;
    quarantine->jobs = jobs;
    quarantine->applier = applier;
}

static dgraft_index wrong_from(const struct quarantine *quarantine)
{
    return quarantine->applier->checkpoints.wrong_from;
}

bool dgraft_quarantine_withholds(const struct quarantine *quarantine)
{
    return dgraft_suspects_have(&quarantine->suspects, dgraft_quarantine_newest(quarantine)) ||
           (wrong_from(quarantine) != 0 && dgraft_quarantine_newest(quarantine) >= wrong_from(quarantine));
}

bool dgraft_quarantine_holds(const struct quarantine *quarantine)
{
    return wrong_from(quarantine) != 0 && quarantine->stage <= QUARANTINE_KEEPS;
}

void dgraft_quarantine_suspect(struct quarantine *quarantine, dgraft_index index)
{
    struct suspect_snapshots *suspects = &quarantine->suspects;
    suspects->first = dgraft_quarantine_withholds(quarantine) ? dgraft_quarantine_newest(quarantine)
                      : wrong_from(quarantine) != 0           ? wrong_from(quarantine)
                                                              : index;
    suspects->last = index > suspects->last ? index : suspects->last;
}

void dgraft_quarantine_note_loaded(struct quarantine *quarantine)
{
    const struct suspect_snapshots *suspects = &quarantine->suspects;
    if (dgraft_suspects_reach(suspects, dgraft_quarantine_newest(quarantine))) {
        dgraft_applier_distrust(quarantine->applier, suspects->first, suspects->last);
    }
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

/* The state is right again. A suspect snapshot is replaced, because it may have come from another member. */
static enum quarantine_demand end_quarantine(struct quarantine *quarantine, const struct quarantine_saves *saves)
{
    quarantine->stage = QUARANTINE_NONE;
    if (saves->making != 0 || !dgraft_jobs_idle(quarantine->jobs) || dgraft_applier_rebuilds(quarantine->applier)) {
        return QUARANTINE_DEMANDS_NOTHING;
    }
    if (!dgraft_quarantine_withholds(quarantine)) {
        quarantine->suspects = (struct suspect_snapshots){0, 0};
        return QUARANTINE_DEMANDS_NOTHING;
    }
    return QUARANTINE_DEMANDS_SAVE;
}

enum quarantine_demand dgraft_quarantine_tend(struct quarantine *quarantine, const struct quarantine_saves *saves)
{
    if (wrong_from(quarantine) == 0) {
        const bool lasts = quarantine->stage != QUARANTINE_NONE || quarantine->suspects.last != 0;
        return lasts ? end_quarantine(quarantine, saves) : QUARANTINE_DEMANDS_NOTHING;
    }
    if (dgraft_quarantine_withholds(quarantine) &&
        !dgraft_suspects_have(&quarantine->suspects, dgraft_quarantine_newest(quarantine))) {
        dgraft_quarantine_suspect(quarantine, dgraft_quarantine_newest(quarantine));
    }
    if (quarantine->stage == QUARANTINE_NONE && quarantine->applier->checkpoints.load_differs == 0) {
        dgraft_quarantine_suspect(quarantine,
                                  quarantine->applier->applied); /* after a wrong load, a start loads again */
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

void dgraft_quarantine_begin_save(struct quarantine *quarantine, dgraft_index index)
{
    if (wrong_from(quarantine) != 0) {
        dgraft_quarantine_suspect(quarantine, index);
    }
}

/* A suspect snapshot sets the older one aside, except in the routine saves that follow the first. */
static void prepare_publish(struct quarantine *quarantine, dgraft_index index, bool suspect, bool received)
{
    const bool is_routine = !received && quarantine->stage == QUARANTINE_SAVES;
    quarantine->publish = (struct quarantine_publish){.suspect = suspect,
                                                      .received = received,
                                                      .sets_aside = suspect && !is_routine &&
                                                                    index > dgraft_quarantine_newest(quarantine)};
    if (suspect) {
        dgraft_quarantine_suspect(quarantine, index);
        quarantine->marks.suspects = quarantine->suspects;
    }
}

void dgraft_quarantine_prepare_own(struct quarantine *quarantine, dgraft_index index)
{
    prepare_publish(quarantine, index, wrong_from(quarantine) != 0 && index >= wrong_from(quarantine), false);
}

void dgraft_quarantine_prepare_received(struct quarantine *quarantine, dgraft_index index, enum snapshot_trust trust)
{
    quarantine->received_at_ns = quarantine->base->now_ns;
    prepare_publish(quarantine, index, trust == SNAPSHOT_SUSPECT && index > dgraft_quarantine_newest(quarantine), true);
}

void dgraft_quarantine_set_aside(struct quarantine *quarantine, enum dgraft_snapshot_draft which)
{
    struct quarantine_publish *publish = &quarantine->publish;
    if (publish->sets_aside) {
        publish->aside_result = dgraft_backup_file_set_aside(quarantine->log->storage, which, publish->aside_name);
    }
}

static void log_set_aside(const struct quarantine *quarantine, dgraft_index replaced)
{
    struct base *base = quarantine->base;
    const struct quarantine_publish *publish = &quarantine->publish;
    const char *cause = publish->received ? "had to take a snapshot that may hold a wrong state to catch up"
                                          : "had to save its wrong state to drop its log";
    if (publish->aside_result == -ENOENT || publish->aside_result == -EALREADY) {
        dgraft_base_log(base, DGRAFT_LOG_ERROR, "node %u %s, and has set no older snapshot aside", base->identity.node,
                        cause);
        return;
    }
    dgraft_base_log(base, DGRAFT_LOG_ERROR,
                    "the snapshot of entry %llu %s %s/%s, because node %u %s. That file is a backup "
                    "without the later commands%s",
                    (unsigned long long)replaced, publish->aside_result == 0 ? "was set aside as" : "stays in",
                    base->options.directory, publish->aside_name, base->identity.node, cause,
                    dgraft_suspects_have(&quarantine->suspects, replaced) ? ", and its state may be wrong, too" : "");
    if (publish->aside_result < 0) {
        dgraft_base_log(base, DGRAFT_LOG_WARNING, "cannot rename %s/%s: %s. The next start tries again",
                        base->options.directory, publish->aside_name, strerror(-publish->aside_result));
    }
}

void dgraft_quarantine_end_publish(struct quarantine *quarantine, dgraft_index replaced)
{
    const struct quarantine_publish *publish = &quarantine->publish;
    quarantine->marks.header = publish->suspect ? dgraft_quarantine_newest(quarantine) : 0;
    if (!publish->suspect && wrong_from(quarantine) == 0) {
        quarantine->suspects = (struct suspect_snapshots){0, 0};
    }
    if (quarantine->stage >= QUARANTINE_YIELDS) { /* a trusted snapshot is the new one to keep */
        quarantine->stage = publish->suspect ? QUARANTINE_SAVES : QUARANTINE_KEEPS;
    }
    if (publish->sets_aside) {
        log_set_aside(quarantine, replaced);
    }
}
