/* A disk that is short of space, or takes too long to write. Its node should lead only if no other can. It must still
 * be able to, because the disks of a cluster fill up together: they hold the same data. As a follower it campaigns
 * later than others (deadlines.c). As a leader it asks one voter after the other to take over. Nodes whose own disks
 * have such a problem refuse; if all do, this node keeps leading and asks again later. Each attempt delays proposals
 * for up to an election timeout, so the intervals between attempts grow. A node whose host has made it reluctant does
 * the same. */
#include "../parts.h"

/* Intervals between two attempts, in election timeouts. So failed attempts stop proposals for a tenth of the time at
 * first, and later for less than a hundredth. */
#define WAIT_TIMEOUTS_LEAST 10u
#define WAIT_TIMEOUTS_MOST  160u

bool dgraft_core_avoids_leading(const struct dgraft_core *core)
{
    return core->reluctant || dgraft_core_disk_alarmed(core);
}

/* RELUCTANCE. The only voter has nobody to wait for. */
void dgraft_core_reluctance(struct step *step)
{
    struct dgraft_core *core = step->core;
    core->reluctant = step->event->u.reluctance.reluctant;
    if (core->role == DGRAFT_ROLE_FOLLOWER && dgraft_core_voters(core) != dgraft_node_set_of(core->config.self)) {
        dgraft_core_election_extend(core);
    }
    dgraft_core_disk_watch(step);
}

/* DISK */
void dgraft_core_disk(struct step *step)
{
    struct dgraft_core *core = step->core;
    const bool changes = core->disk_full != step->event->u.disk.full;
    core->disk_full = step->event->u.disk.full;
    core->keeps_no_tail = core->disk_full && !step->event->u.disk.keeps_tail;
    if (core->disk_full) {
        step->consider_compact = true; /* that may free some space */
    }
    if (changes && core->role == DGRAFT_ROLE_FOLLOWER) {
        dgraft_core_election_extend(core); /* it now campaigns later than the others, or no longer does */
    }
    dgraft_core_disk_watch(step);
}

static void seek_successor(struct step *step)
{
    struct dgraft_core *core = step->core;
    struct step_down *step_down = &core->step_down;
    const dgraft_time_ns timeout_ns = core->config.election_timeout_ns;
    if (step_down->term != core->term) { /* the first attempt of this leadership need not wait */
        *step_down = (struct step_down){.term = core->term, .wait_ns = WAIT_TIMEOUTS_LEAST * timeout_ns};
    }
    if (core->now_ns < step_down->again_ns || dgraft_core_transfer_best(core) == 0) {
        return;
    }

    step_down->again_ns = dgraft_core_after(core, timeout_ns + step_down->wait_ns);
    step_down->wait_ns = dgraft_core_min(2 * step_down->wait_ns, WAIT_TIMEOUTS_MOST * timeout_ns);
    dgraft_core_transfer_to_any(step, core->round + 1);
}

void dgraft_core_disk_watch(struct step *step)
{
    struct dgraft_core *core = step->core;
    core->disk_alarm = dgraft_core_disk_alarmed(core);

    const bool avoids_leading = core->disk_alarm || core->reluctant;
    if (avoids_leading && core->role == DGRAFT_ROLE_LEADER && core->transfer.target == 0) {
        seek_successor(step);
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
