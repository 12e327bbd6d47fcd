/* Frees the disk space that a snapshot has made unnecessary, in jobs, and looks after the segments that are kept.
 *
 * Invariants: nothing after the newest snapshot is compacted, or about to be.
 *
 *     forget (memory) -> drop ... (files) -> history ... (kept segments) */
#ifndef DGRAFT_NODE_COMPACTOR_H
#define DGRAFT_NODE_COMPACTOR_H

#include "node/driver/jobs/jobs.h"
#include "node/driver/log/log.h"
#include "storage/history/kept_segments.h"

struct compactor_history {
    struct span_scan known; /* as the last job found it */
    uint64_t kept_segments;
    dgraft_index gap_after; /* the newest gap that was logged */
    bool is_stale;          /* a job is due at once */
    dgraft_time_ns looked_at_ns;
    dgraft_index durable;      /* the log's end at that time */
    struct kept_limits limits; /* for the job */
    struct kept_report report; /* from the job */
    enum kept_loss warned_of;
    dgraft_time_ns warned_at_ns;
};

struct compactor {
    struct base *base;
    struct log *log;
    struct jobs *jobs;
    bool drop_due;       /* there are files to remove; the log forgets nothing more until they are gone */
    atomic_int unclosed; /* a file that the next drop closes; -1: none */
    struct compactor_history history;
};

/* compactor.c */

void dgraft_compactor_open(struct compactor *compactor, struct log *log, struct jobs *jobs);
/* Called before the storage is opened again, and after it was opened. */
void dgraft_compactor_reset(struct compactor *compactor);
void dgraft_compactor_load(struct compactor *compactor, const struct dgraft_found *found);
void dgraft_compactor_close(struct compactor *compactor);
const char *dgraft_compactor_check(const struct compactor *compactor, const struct dgraft_core_status *core);
/* Lets the log forget compacted entries, if no job uses them. */
void dgraft_compactor_forget(struct compactor *compactor);
/* Notes that a snapshot has replaced an older one, whose file is to be removed. */
void dgraft_compactor_want_drop(struct compactor *compactor);
/* Has a job close a file, because freeing its space may take long. The descriptor is transferred. */
void dgraft_compactor_close_later(struct compactor *compactor, int file);
/* Before a job is planned: makes a drop due if such a file waits. */
void dgraft_compactor_note_unclosed(struct compactor *compactor);
/* Plans a job that removes files, if one is due. Returns whether it has. */
bool dgraft_compactor_plan_drop(struct compactor *compactor);

/* compactor_history.c */

/* The same for the kept segments. They must leave space for the next snapshot, and `log_bytes` of log before it. */
bool dgraft_compactor_plan_history(struct compactor *compactor, uint64_t log_bytes);
dgraft_time_ns dgraft_compactor_wake_at(const struct compactor *compactor);
/* Fills in the fields about the history. */
void dgraft_compactor_status(const struct compactor *compactor, struct dgraft_driver_status *status);

#endif
