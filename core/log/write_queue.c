/* The WRITEs under way, in the order of their seq (rule C5). */
#include "../parts.h"

static struct pending_write *write_at(struct dgraft_core *core, uint32_t nth)
{
    return &core->writes[(core->writes_head + nth) % DGRAFT_CORE_WRITES];
}

/* Adds the newest WRITE, which contains the core's current term, vote and last entry. */
void dgraft_core_writes_push(struct dgraft_core *core, uint64_t seq)
{
    if (core->writes_count < DGRAFT_CORE_WRITES) {
        core->writes_count++;
    }
    /* If the queue is full, its newest element covers both WRITEs, and is done when the later one is. That may delay an
     * acknowledgement, but is never wrong. */
    *write_at(core, core->writes_count - 1) = (struct pending_write){
        .seq = seq, .term = core->term, .last = core->last.index, .vote = core->vote, .begun_ns = core->now_ns};
}

/* Returns when the oldest WRITE under way began; NEVER: no WRITE is under way. */
dgraft_time_ns dgraft_core_writes_begun(const struct dgraft_core *core)
{
    return core->writes_count == 0 ? DGRAFT_CORE_NEVER : core->writes[core->writes_head].begun_ns;
}

/* Truncates the log after `keep`: later entries no longer count as durable, whether they are on disk or still being
 * written. */
void dgraft_core_writes_clip(struct dgraft_core *core, dgraft_index keep)
{
    core->durable = dgraft_core_min(core->durable, keep);
    for (uint32_t i = 0; i < core->writes_count; i++) {
        struct pending_write *write = write_at(core, i);
        write->last = dgraft_core_min(write->last, keep);
    }
}

void dgraft_core_writes_done(struct dgraft_core *core, uint64_t seq)
{
    core->durable_seq = seq;
    while (core->writes_count > 0 && write_at(core, 0)->seq <= seq) {
        const struct pending_write *write = write_at(core, 0);
        DGRAFT_CORE_ASSERT(write->last <= core->last.index && write->term >= core->durable_term);
        core->durable_term = write->term;
        core->durable_vote = write->vote;
        core->durable = dgraft_core_max(write->last, core->compacted.index); /* a snapshot's entries are durable */
        if (core->repairing) { /* nothing after a damaged entry may be acknowledged or applied (repair.c) */
            core->durable = dgraft_core_min(core->durable, core->intact);
        }
        core->writes_head = (core->writes_head + 1) % DGRAFT_CORE_WRITES;
        core->writes_count--;
    }
}

static bool write_stalls(const struct dgraft_core *core)
{
    const dgraft_time_ns begun_ns = dgraft_core_writes_begun(core);
    return core->config.write_stall_ns != 0 && begun_ns != DGRAFT_CORE_NEVER &&
           core->now_ns - begun_ns >= core->config.write_stall_ns;
}

bool dgraft_core_disk_alarmed(const struct dgraft_core *core)
{
    return core->disk_full || write_stalls(core);
}
