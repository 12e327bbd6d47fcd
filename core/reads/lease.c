/* Leases [§6.4.1]: a leader reads without asking other nodes, as long as no other node can have been elected.
 *
 * A follower that has answered a heartbeat refuses votes for an election timeout, measured by its own clock from when
 * it received the heartbeat [§4.2.3]. So after a quorum has answered a round of heartbeats, no other node is elected
 * until an election timeout after the round was *sent*, less the drift of the clocks. Counting from when the answers
 * arrived would be wrong: a heartbeat is sent at 0 and its answer arrives after 0.9 timeouts. The lease would last
 * until 1.9, but the receiver votes again at 1.0.
 *
 * The follower's promise outlives the leader's term: a late answer from a candidate may tell the follower of a newer
 * one, while the leader still reads.
 *
 * Two events break the promise. In a transfer, votes are granted at once, so there is no lease after a TIMEOUT_NOW. A
 * restarted node has forgotten its promise, so it refuses votes for one timeout after its start.
 *
 * A node with other settings makes no such promise. There is no lease while any voter lacks it, although a quorum would
 * do: two such voters could elect each other as soon as one of that quorum restarts with their settings. */
#include "../parts.h"

#define MILLION UINT64_C(1000000)

void dgraft_core_round_begin(struct dgraft_core *core)
{
    core->round++;
    core->round_sent_ns[core->round % DGRAFT_CORE_ROUNDS] = core->now_ns;
}

dgraft_time_ns dgraft_core_lease_until(const struct dgraft_core *core)
{
    if (core->config.lease_drift_ppm == 0 || core->role != DGRAFT_ROLE_LEADER || core->lease_void) {
        return 0;
    }
    if ((core->unpromised & (core->membership.voters | core->membership.outgoing)) != 0) {
        return 0;
    }

    const uint64_t round = dgraft_core_quorum(core, QUORUM_OF_ROUND);
    if (round == 0 || core->round - round >= DGRAFT_CORE_ROUNDS) {
        return 0; /* no quorum has answered yet, or the time of its round is overwritten */
    }
    const dgraft_time_ns lease_ns =
        core->config.election_timeout_ns / MILLION * (MILLION - core->config.lease_drift_ppm);
    return core->round_sent_ns[round % DGRAFT_CORE_ROUNDS] + lease_ns;
}

bool dgraft_core_lease_remembered(const struct dgraft_core *core)
{
    const dgraft_time_ns since_ns = dgraft_core_max(core->started_ns, core->leader_heard_ns);
    return core->config.lease_drift_ppm != 0 && core->now_ns - since_ns < core->config.election_timeout_ns;
}
