/* The index of a log's entries in force: where they are, the newest runs of terms, and which entries are memberships.
 * An extent covers at least 64 KiB of a file, so memory does not grow with the number of entries.
 *
 * Changes are planned first. A plan is filled from the descriptors of a batch that will be written or was read, and
 * memory for it is reserved. Applying it then cannot fail. */
#ifndef DGRAFT_LOG_INDEX_H
#define DGRAFT_LOG_INDEX_H

#include "holes.h"
#include "storage/history/log_breaks.h"

#include <dgraft/inspect.h>

/* Entries first to last in force are in order in the batches that begin at `offset`. */
struct dgraft_extent {
    dgraft_index first;
    dgraft_index last;
    uint64_t sequence;
    uint64_t offset;
    uint64_t bytes_before; /* of earlier batches, as counted by the log */
};

struct dgraft_log_index {
    bool open; /* the log's beginning was removed, and no batch has been read yet: the first one says where the log
                  begins */
    struct dgraft_position base; /* the log begins after it; its term may be unknown: 0 */
    struct dgraft_position last;
    struct dgraft_extent *extents;
    size_t extent_count;
    size_t extent_capacity;
    bool cut;    /* superseded records follow the newest extent, so the next batch needs an extent of its own */
    bool coarse; /* nobody looks up entries, so extents may be as large as segments, which saves memory */
    struct dgraft_term_run *runs; /* the newest ones, oldest first; term 0: damaged and unknown */
    uint32_t run_count;
    uint32_t runs_max;
    dgraft_index *memberships; /* all MEMBERSHIP entries in force, ascending */
    size_t membership_count;
    size_t membership_capacity;
    struct dgraft_holes holes;   /* entries in force that cannot be read */
    dgraft_index repaired_first; /* all repaired entries are in this range; 0: there are none */
    dgraft_index repaired_last;
    struct dgraft_term_run *scratch;
    size_t scratch_capacity;
    dgraft_index commit; /* the newest known commit index */
    uint64_t bytes;      /* of batches in force, counted from an arbitrary beginning */
    struct dgraft_batch newest;
    struct log_breaks breaks;
};

struct dgraft_plan {
    struct dgraft_batch batch; /* offset, number and checksum may be set later, but before the plan is applied */
    uint64_t sequence;
    dgraft_term keep_term; /* term of the entry at batch.keep */
    struct dgraft_position last;
    struct dgraft_term_run *runs;
    size_t run_count;
    size_t run_capacity;
    dgraft_index *memberships;
    size_t membership_count;
    size_t membership_capacity;
};

/* Consecutive batches that only append commands of the newest term (batch_run.h). */
struct dgraft_batch_run {
    struct dgraft_batch newest;
    uint64_t bytes;      /* of all of them */
    dgraft_index commit; /* the highest in any of them */
};

void dgraft_log_index_note_break(struct dgraft_log_index *log, uint64_t sequence);

/* Returns false if there is no memory. */
DGRAFT_MUST_USE bool dgraft_log_index_init(struct dgraft_log_index *log, uint32_t runs_max);
void dgraft_log_index_free(struct dgraft_log_index *log);

/* Returns the term of an entry if the runs have it. Returns 0 if the entry is damaged, before the known runs, or not in
 * the log, and for index 0. */
dgraft_term dgraft_log_index_term(const struct dgraft_log_index *log, dgraft_index index);

/* Returns the extent that holds an entry in force, or NULL. */
const struct dgraft_extent *dgraft_log_index_extent(const struct dgraft_log_index *log, dgraft_index index);

/* Returns the size of the batches after an entry; within an extent this is an estimate. */
uint64_t dgraft_log_index_bytes_after(const struct dgraft_log_index *log, dgraft_index index);

/* Clears a plan, but keeps its memory. keep_term is the term of the entry at `keep`. */
void dgraft_plan_begin(struct dgraft_plan *plan, dgraft_index keep, dgraft_term keep_term);

/* The same, for a batch that was read from a segment. */
void dgraft_plan_read(struct dgraft_plan *plan, const struct dgraft_batch *batch, uint64_t sequence);

/* Adds an entry that begins a run of terms or is a membership. Returns false if there is no memory. */
DGRAFT_MUST_USE bool dgraft_plan_note(struct dgraft_plan *plan, const struct dgraft_entry *entry);

/* Adds the next entry. Returns false if there is no memory. */
DGRAFT_MUST_USE static inline bool dgraft_plan_entry(struct dgraft_plan *plan, const struct dgraft_entry *entry)
{
    if (entry->term != plan->last.term || plan->run_count == 0 || entry->kind == DGRAFT_ENTRY_MEMBERSHIP) {
        return dgraft_plan_note(plan, entry);
    }
    plan->last.index = entry->index;
    return true;
}
void dgraft_plan_free(struct dgraft_plan *plan);

/* Reserves memory for a plan. It must be known whether the batch repairs older entries. Returns false if there is no
 * memory. */
DGRAFT_MUST_USE bool dgraft_log_index_reserve(struct dgraft_log_index *log, const struct dgraft_plan *plan);

/* Clears a log, which then begins after `position`. */
void dgraft_log_index_begin(struct dgraft_log_index *log, struct dgraft_position position);

/* Forgets the terms of entries up to `base`. */
void dgraft_log_index_raise_runs(struct dgraft_log_index *log, dgraft_index base);

/* Forgets all entries in segments before this sequence. `base` is the last of these entries. */
void dgraft_log_index_drop(struct dgraft_log_index *log, uint64_t sequence, struct dgraft_position base);

/* Truncates the log after `keep` and appends the new entries. If the batch repairs older entries, it replaces the
 * damaged ones instead. Memory must have been reserved. */
void dgraft_log_index_apply(struct dgraft_log_index *log, const struct dgraft_plan *plan);

/* Returns the offset before which later batches will share the extent of a plan that is not applied yet; 0 if the plan
 * does anything but append entries. */
uint64_t dgraft_log_index_extent_end(const struct dgraft_log_index *log, const struct dgraft_plan *plan);

/* Appends a run that follows the batch applied last, and shares its extent. */
void dgraft_log_index_extend(struct dgraft_log_index *log, const struct dgraft_batch_run *run);

/* log_index_repair.c: applies a batch that repairs older entries. Memory must have been reserved. */
void dgraft_log_index_repair(struct dgraft_log_index *log, const struct dgraft_plan *plan);

/* Truncates the log after `keep`, which must not be after the last index and whose term is keep_term (0: unknown). */
void dgraft_log_index_truncate(struct dgraft_log_index *log, dgraft_index keep, dgraft_term keep_term);

/* Extends the log by entries that cannot be read, up to `last`, whose term may be unknown: 0. */
void dgraft_log_index_lose(struct dgraft_log_index *log, struct dgraft_position last);

#endif
