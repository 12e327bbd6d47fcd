/* A disk that is short of space, or takes too long to write. Its node should lead only if no other can. It must still
 * be able to, because the disks of a cluster fill up together: they hold the same data. As a follower it campaigns
 * later than others (deadlines.c). As a leader it asks one voter after the other to take over. Nodes whose own disks
 * have such a problem refuse; if all do, this node keeps leading and asks again later. Each attempt delays proposals
 * for up to an election timeout, so the intervals between attempts grow. */
#include "parts.h"

/* Intervals between two series of attempts, in election timeouts. */
#define WAIT_TIMEOUTS_LEAST 10u
#define WAIT_TIMEOUTS_MOST  160u

/* DISK */
void dgraft_core_disk(struct step *step)
{
    struct dgraft_core *core = step->core;
    const bool changes = core->disk_full != step->event->u.disk.full;
    core->disk_full = step->event->u.disk.full;
    step->consider_compact = step->consider_compact || core->disk_full;
    if (changes && core->role == DGRAFT_ROLE_FOLLOWER) {
        dgraft_core_election_extend(core);
    }
    dgraft_core_disk_watch(step);
}

/* Returns the voter that should take over; 0: none for now. */
static dgraft_node_id successor(struct dgraft_core *core)
{
    struct step_down *step_down = &core->step_down;
    if (step_down->term != core->term) {
        *step_down =
            (struct step_down){.term = core->term, .wait_ns = WAIT_TIMEOUTS_LEAST * core->config.election_timeout_ns};
    }
    if (core->now_ns < step_down->again_ns) {
        return 0;
    }
    const dgraft_node_id best = dgraft_core_transfer_best(core);
    if (dgraft_node_set_has(step_down->tried, best)) { /* all others were tried, too */
        step_down->tried = 0;
        step_down->again_ns = dgraft_core_after(core, step_down->wait_ns);
        step_down->wait_ns =
            dgraft_core_min(2 * step_down->wait_ns, WAIT_TIMEOUTS_MOST * core->config.election_timeout_ns);
        return 0;
    }
    step_down->tried |= dgraft_node_set_of(best);
    return best;
}

void dgraft_core_disk_watch(struct step *step)
{
    struct dgraft_core *core = step->core;
    core->disk_alarm = dgraft_core_disk_alarmed(core);
    if (!core->disk_alarm || core->role != DGRAFT_ROLE_LEADER || core->transfer.target != 0) {
        return;
    }
    const dgraft_node_id best = successor(core);
    if (best != 0) {
        dgraft_core_transfer_begin(step, best);
    }
}

/* Returns when the oldest write under way will have taken too long; NEVER if it already has, or if there is no
 * limit. */
dgraft_time_ns dgraft_core_disk_wake_at(const struct dgraft_core *core)
{
    const dgraft_time_ns begun_ns = dgraft_core_writes_begun(core);
    if (core->config.write_stall_ns == 0 || begun_ns == DGRAFT_CORE_NEVER || core->disk_alarm) {
        return DGRAFT_CORE_NEVER;
    }
    return begun_ns + core->config.write_stall_ns;
}
