/* Decides whether a new snapshot is suspect, and sets the older one aside if it is (quarantine.h). */
#include "quarantine.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <string.h>

static bool has_diverged(const struct quarantine *quarantine)
{
    return quarantine->applier->checkpoints.diverged_from != 0;
}

/* After a start, the state may have diverged before the entry that the mark names. */
static void suspect_draft(struct quarantine *quarantine, dgraft_index index)
{
    dgraft_quarantine_suspect(quarantine, index);
    quarantine->suspects.first = dgraft_min(index, quarantine->suspects.first);
}

void dgraft_quarantine_begin_save(struct quarantine *quarantine, dgraft_index index)
{
    if (has_diverged(quarantine)) {
        suspect_draft(quarantine, index);
    }
}

static void verify_older(void *owner, struct job_result *result)
{
    const struct quarantine *quarantine = owner;
    struct dgraft_storage *storage = quarantine->log->storage;
    result->status = dgraft_backup_file_would_overwrite(storage)
                         ? dgraft_storage_snapshot_prove(storage, &result->complete, &result->why)
                         : DGRAFT_STATUS_BUSY; /* it need not be read */
}

static bool finish_older(void *owner, const struct job_result *result, struct dgraft_event *event)
{
    struct quarantine *quarantine = owner;
    (void)event;
    quarantine->older.status = result->status;
    quarantine->older.is_done = result->complete || result->status != DGRAFT_OK;
    if (result->status == DGRAFT_STATUS_DAMAGED) {
        dgraft_base_log(quarantine->base, DGRAFT_LOG_WARNING, "%s", result->why.text);
    }
    return false;
}

/* Before the older snapshot overwrites a file, it is read again, one part in each job. */
static bool plan_verify(struct quarantine *quarantine, dgraft_index draft)
{
    static const struct job_kind verify_job = {.work = verify_older, .finish = finish_older};
    if (quarantine->older.draft == draft && quarantine->older.is_done) {
        return false;
    }
    quarantine->older = (struct quarantine_older){.draft = draft};
    dgraft_jobs_plan(quarantine->jobs, &verify_job, quarantine);
    return true;
}

/* Returns the mark of a diverged state that goes on beside this trusted snapshot. */
static struct suspect_snapshots suspects_after(const struct quarantine *quarantine, dgraft_index trusted)
{
    const struct suspect_snapshots *suspects = &quarantine->suspects;
    if (!has_diverged(quarantine) || suspects->first == 0) {
        return (struct suspect_snapshots){0, 0};
    }
    return (struct suspect_snapshots){trusted + 1, dgraft_max(trusted, suspects->last)};
}

/* A suspect snapshot sets the older one aside, except in the routine saves that follow the first. */
bool dgraft_quarantine_prepare_own(struct quarantine *quarantine, dgraft_index index)
{
    const bool may_have_error =
        index >= quarantine->applier->checkpoints.diverged_from || dgraft_suspects_have(&quarantine->suspects, index);
    const bool suspect = has_diverged(quarantine) && may_have_error;
    const bool is_routine = quarantine->stage == QUARANTINE_SAVES;
    const bool sets_aside = suspect && !is_routine && index > dgraft_quarantine_newest(quarantine);
    if (sets_aside && plan_verify(quarantine, index)) {
        return false;
    }

    quarantine->older.draft = 0;
    quarantine->publish =
        (struct quarantine_publish){.which = DGRAFT_SNAPSHOT_OWN, .suspect = suspect, .sets_aside = sets_aside};
    if (suspect) {
        suspect_draft(quarantine, index);
        quarantine->publish.suspects = quarantine->markers.suspects = quarantine->suspects;
    }
    return true;
}

void dgraft_quarantine_prepare_received(struct quarantine *quarantine, dgraft_index index)
{
    quarantine->received_at_ns = quarantine->base->now_ns;
    quarantine->older.draft = 0;
    quarantine->publish = (struct quarantine_publish){.which = DGRAFT_SNAPSHOT_RECEIVED};
    if (index > dgraft_quarantine_newest(quarantine)) {
        quarantine->publish.suspects = suspects_after(quarantine, index);
    }
}

void dgraft_quarantine_set_aside(struct quarantine *quarantine)
{
    struct quarantine_publish *publish = &quarantine->publish;
    if (publish->sets_aside) {
        publish->aside_result =
            dgraft_backup_file_set_aside(quarantine->log->storage, quarantine->older.status, publish->aside_name);
    }
}

static void log_set_aside(const struct quarantine *quarantine, dgraft_index replaced)
{
    struct base *base = quarantine->base;
    const struct quarantine_publish *publish = &quarantine->publish;
    const char *cause = "had to save its diverged state to drop its log";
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
                    dgraft_suspects_have(&quarantine->suspects, replaced) ? ", and its state may have diverged, too"
                                                                          : "");
    if (publish->aside_result < 0) {
        dgraft_base_log(base, DGRAFT_LOG_WARNING, "cannot set %s/%s aside: %s. The next start tries again",
                        base->options.directory, publish->aside_name, dgraft_errno_text(-publish->aside_result));
    }
}

void dgraft_quarantine_end_publish(struct quarantine *quarantine, dgraft_index replaced)
{
    const struct quarantine_publish *publish = &quarantine->publish;
    const dgraft_index newest = dgraft_quarantine_newest(quarantine);
    quarantine->markers.header = publish->suspect ? newest : 0;
    quarantine->unloaded = publish->which == DGRAFT_SNAPSHOT_RECEIVED ? newest : 0;
    if (!publish->suspect && (!has_diverged(quarantine) || quarantine->unloaded != 0)) {
        quarantine->suspects = suspects_after(quarantine, newest);
    }
    if (quarantine->stage >= QUARANTINE_YIELDS) { /* a trusted snapshot is the new one to keep */
        quarantine->stage = publish->suspect ? QUARANTINE_SAVES : QUARANTINE_KEEPS;
    }
    if (publish->sets_aside) {
        log_set_aside(quarantine, replaced);
    }
}
