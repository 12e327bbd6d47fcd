/* How a leader determines the commit index. */
#include "../parts.h"

/* Followers learn the new commit index from the next append. Without one, the leader sends the index after this
 * fraction of the heartbeat interval, by default a millisecond. A nearby client that continues at once then causes no
 * extra message and no extra replies. */
#define NOTIFY_PART 32u

void dgraft_core_notify_commit(struct dgraft_core *core)
{
    const dgraft_time_ns wait_ns =
        core->notify_wait_ns != 0 ? core->notify_wait_ns : core->config.heartbeat_interval_ns / NOTIFY_PART;

    /* A running timer is kept, so the wait counts from the oldest commit that was not announced. */
    if (core->peer_count > 0 && core->notify_due_ns == DGRAFT_CORE_NEVER) {
        core->notify_due_ns = dgraft_core_after(core, wait_ns);
    }
}

bool dgraft_core_load_is_steady(const struct dgraft_core *core)
{
    return core->now_ns < core->steady_until_ns && core->now_ns >= core->forwarded_until_ns;
}

/* While commands follow each other within a heartbeat interval, the next one or the heartbeat is soon enough. That does
 * not hold if followers send commands: one of them may be waiting for this commit, as for the release of a lock. If
 * commands are rare, waiting would only cost a wake-up: the index is then sent as soon as time has moved on, so that
 * the host answers its client first. */
void dgraft_core_note_command(struct dgraft_core *core)
{
    const dgraft_time_ns interval_ns = core->config.heartbeat_interval_ns;
    const bool is_rare =
        core->commit == core->last.index && core->now_ns - core->committed_ns > interval_ns / NOTIFY_PART;
    if (dgraft_core_load_is_steady(core)) {
        core->notify_wait_ns = DGRAFT_CORE_NEVER;
    } else if (is_rare) {
        core->notify_wait_ns = 1;
    } else {
        core->notify_wait_ns = 0; /* the usual time */
    }
    core->steady_until_ns = dgraft_core_after(core, interval_ns);
}

/* An entry is committed when a majority has it on disk and it is of this leader's own term. Older entries are committed
 * with it, and never by counting them [§3.6.2]. The leader's own disk counts as one member of the majority, if it has
 * the entry [§10.2.1]. */
void dgraft_core_commit_advance(struct step *step)
{
    struct dgraft_core *core = step->core;
    const dgraft_index match = dgraft_core_quorum(core, QUORUM_OF_MATCH);
    if (match <= core->commit || match < core->term_start) {
        return;
    }

    DGRAFT_CORE_ASSERT(match <= core->last.index);
    core->commit = match;
    core->committed_ns = core->now_ns;
    dgraft_core_thrift_note_commit(core);
    dgraft_core_bytes_release(core);
    dgraft_core_notify_commit(core);
    step->consider_reads = true;
    step->consider_sends = true;
}
