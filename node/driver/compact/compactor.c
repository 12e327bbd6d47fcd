/* Removes the files of compacted entries and of older snapshots (compactor.h). */
#include "compactor.h"

#include "storage/backup/backup_file.h"
#include "wire/posix/min_max.h"

void dgraft_compactor_open(struct compactor *compactor, struct log *log, struct jobs *jobs)
{
    compactor->base = log->base;
    compactor->log = log;
    compactor->jobs = jobs;
    atomic_init(&compactor->unclosed, -1);
}

void dgraft_compactor_reset(struct compactor *compactor)
{
    compactor->drop_due = false;
}

void dgraft_compactor_load(struct compactor *compactor, const struct dgraft_found *found)
{
    compactor->history.is_stale =
        found->snapshot.position.index != 0 || compactor->base->options.storage.keep_log_ns != 0;

    /* The indexes that a restore has skipped are no loss to warn of. */
    compactor->history.gap_after = dgraft_max(compactor->history.gap_after, found->inherited);
}

void dgraft_compactor_close(struct compactor *compactor)
{
    dgraft_compactor_close_later(compactor, -1);
}

void dgraft_compactor_forget(struct compactor *compactor)
{
    if (!compactor->drop_due && dgraft_jobs_idle(compactor->jobs)) {
        compactor->drop_due = dgraft_log_forget_compacted(compactor->log);
    }
}

void dgraft_compactor_want_drop(struct compactor *compactor)
{
    compactor->drop_due = true;
}

/* Only one file can wait, so an earlier one is closed at once. */
void dgraft_compactor_close_later(struct compactor *compactor, int file)
{
    struct dgraft_fs *fs = compactor->base->options.fs;
    const int earlier = atomic_exchange(&compactor->unclosed, file);
    if (earlier >= 0) {
        (void)fs->ops->close(fs, earlier);
    }
}

void dgraft_compactor_note_unclosed(struct compactor *compactor)
{
    compactor->drop_due = compactor->drop_due || atomic_load(&compactor->unclosed) >= 0;
}

static void drop_files(void *owner, struct job_result *result)
{
    struct compactor *compactor = owner;
    dgraft_backup_file_close(compactor->log->storage, atomic_exchange(&compactor->unclosed, -1));
    result->complete = !dgraft_storage_drop(compactor->log->storage);
}

static bool finish_drop(void *owner, const struct job_result *result, struct dgraft_event *event)
{
    struct compactor *compactor = owner;
    (void)event;
    compactor->drop_due = !result->complete;
    compactor->history.is_stale = compactor->history.is_stale || result->complete;
    return false;
}

bool dgraft_compactor_plan_drop(struct compactor *compactor)
{
    static const struct job_kind drop_job = {.work = drop_files, .finish = finish_drop};
    if (!compactor->drop_due) {
        return false;
    }
    dgraft_jobs_plan(compactor->jobs, &drop_job, compactor);
    return true;
}

const char *dgraft_compactor_check(const struct compactor *compactor, const struct dgraft_core_status *core)
{
    const dgraft_index stored = dgraft_storage_snapshot(compactor->log->storage).position.index;
    if (core->compacted.index > core->snapshot.position.index || compactor->log->forget > stored) {
        return "nothing after the newest snapshot is compacted";
    }
    return NULL;
}
