/* Updates the index for entries that replace damaged ones. Their batch is at the log's end, but holds older entries. */
#include "log_index.h"
#include "wire/posix/min_max.h"

#include <assert.h>
#include <string.h>

/* Inserts an extent, and removes its entries from the others. If an older extent continues after them, its rest is
 * found by reading from where it began. */
static void repair_extents(struct dgraft_log_index *log, const struct dgraft_extent *repaired)
{
    size_t at = 0;
    while (at < log->extent_count && log->extents[at].last < repaired->first) {
        at++;
    }

    size_t end = at; /* end of the extents that it touches */
    while (end < log->extent_count && log->extents[end].first <= repaired->last) {
        end++;
    }

    struct dgraft_extent around[3];
    size_t count = 0;
    if (at < end && log->extents[at].first < repaired->first) {
        around[count] = log->extents[at];
        around[count++].last = repaired->first - 1;
    }

    around[count++] = *repaired;
    if (at < end && log->extents[end - 1].last > repaired->last) {
        around[count] = log->extents[end - 1];
        around[count++].first = repaired->last + 1;
    }

    assert(log->extent_count - (end - at) + count <= log->extent_capacity);
    memmove(log->extents + at + count, log->extents + end, (log->extent_count - end) * sizeof *log->extents);
    memcpy(log->extents + at, around, count * sizeof around[0]);
    log->extent_count = log->extent_count - (end - at) + count;
}

/* Appends a run, or extends the last one if it has the same term. */
static void scratch_run(struct dgraft_log_index *log, size_t *count, struct dgraft_term_run run)
{
    if (*count == 0 || log->scratch[*count - 1].term != run.term) {
        log->scratch[(*count)++] = run;
    }
}

/* Replaces the known terms of a plan's entries by those of the plan. */
static void repair_runs(struct dgraft_log_index *log, const struct dgraft_plan *plan)
{
    const dgraft_index last = plan->last.index;
    size_t count = 0;
    uint32_t at = 0;
    struct dgraft_term_run behind = {last + 1, 0};
    if (log->run_count == 0 || last + 1 < log->runs[0].first) {
        return; /* before the known runs */
    }

    for (; at < log->run_count && log->runs[at].first <= last + 1; at++) {
        behind.term = log->runs[at].term;
        if (log->runs[at].first < plan->batch.first) {
            scratch_run(log, &count, log->runs[at]);
        }
    }

    for (size_t i = 0; i < plan->run_count; i++) {
        scratch_run(log, &count, plan->runs[i]);
    }

    if (last < log->last.index) {
        scratch_run(log, &count, behind);
    }

    for (; at < log->run_count; at++) {
        scratch_run(log, &count, log->runs[at]);
    }

    const size_t kept = dgraft_min_size(count, log->runs_max);
    memcpy(log->runs, log->scratch + (count - kept), kept * sizeof *log->runs);
    log->run_count = (uint32_t)kept;
}

/* Replaces the memberships among a plan's entries by those of the plan. */
static void repair_memberships(struct dgraft_log_index *log, const struct dgraft_plan *plan)
{
    size_t kept = 0;
    for (size_t i = 0; i < log->membership_count; i++) {
        if (log->memberships[i] < plan->batch.first || log->memberships[i] > plan->last.index) {
            log->memberships[kept++] = log->memberships[i];
        }
    }

    log->membership_count = kept;
    for (size_t i = 0; i < plan->membership_count; i++) {
        size_t at = log->membership_count;
        if (plan->memberships[i] <= log->base.index) {
            continue;
        }
        while (at > 0 && log->memberships[at - 1] > plan->memberships[i]) {
            at--;
        }
        memmove(log->memberships + at + 1, log->memberships + at,
                (log->membership_count - at) * sizeof *log->memberships);
        log->memberships[at] = plan->memberships[i];
        log->membership_count++;
    }
}

void dgraft_log_index_repair(struct dgraft_log_index *log, const struct dgraft_plan *plan)
{
    const struct dgraft_batch *batch = &plan->batch;
    struct dgraft_extent repaired = {batch->first, plan->last.index, plan->sequence, batch->offset, log->bytes};
    if (repaired.last <= log->base.index) {
        return; /* its segment is still there because of other entries */
    }
    if (repaired.first <= log->base.index) {
        repaired.first = log->base.index + 1;
    }

    for (size_t i = 0; i < log->extent_count; i++) { /* the repairing batch does not count in the log's size */
        if (log->extents[i].last >= repaired.first) {
            repaired.bytes_before = log->extents[i].bytes_before;
            break;
        }
    }

    repair_extents(log, &repaired);
    repair_runs(log, plan);
    dgraft_log_index_raise_runs(log, log->base.index); /* it may begin before the log does */
    repair_memberships(log, plan);
    dgraft_holes_subtract(&log->holes, repaired.first, repaired.last);
    log->cut = true;
}
