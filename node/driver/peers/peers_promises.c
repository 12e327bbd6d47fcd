/* Keeps a read lease from resting on a member that would not honour it. A member with leases refuses votes for an
 * election timeout after it has heard a leader (core/reads/lease.c). One without leases, or with a shorter timeout, may
 * vote while the leader still reads.
 *
 * So a member with leases states its promise in the datagram of each answer, vote and report. No promise can then be
 * credited to another process, and a datagram without one withdraws it. Only members with leases keep track. */
#include "peers_parts.h"
#include "wire/posix/min_max.h"

static bool has_leases(const struct peers *peers)
{
    return peers->base->options.core.lease_drift_ppm != 0;
}

static bool is_shorter_than_timeout(const struct peers *peers, uint32_t duration_us)
{
    return duration_us < peers->base->options.core.election_timeout_ns / NS_PER_US;
}

void dgraft_peers_take_promise(struct peers *peers, dgraft_node_id id, struct promise promise)
{
    dgraft_time_ns *short_until_ns = &peers->of[id].short_promise_until_ns;
    if (!has_leases(peers)) {
        return;
    }

    /* A late datagram of an earlier process must not revive the promise while this answer could still give a lease. The
     * turn may have begun long before the answer arrived. */
    if (is_shorter_than_timeout(peers, promise.refuses_us)) {
        *short_until_ns = dgraft_max(dgraft_base_clock_ns(peers->base), peers->base->now_ns) +
                          peers->base->options.core.election_timeout_ns;
        peers->promises.given &= ~dgraft_node_set_of(id);
    } else if (peers->base->now_ns >= *short_until_ns) {
        peers->promises.given |= dgraft_node_set_of(id);
    }
}

/* A member forgets its promise if it restarts with other settings:
 *   1. Node 2 answers a heartbeat, which gives the leader a lease. Then the leader is cut off.
 *   2. Node 2 restarts without leases, and votes for node 3 at once.
 * So node 3 ignores it until it has run for an election timeout. A transfer has ended the lease. */
bool dgraft_peers_may_break_promise(const struct peers *peers, const struct dgraft_message *message,
                                    struct promise promise)
{
    const bool is_grant = message->type == DGRAFT_MESSAGE_PRE_VOTE_GRANT || message->type == DGRAFT_MESSAGE_VOTE_GRANT;
    const bool is_request =
        message->type == DGRAFT_MESSAGE_PRE_VOTE_REQUEST || message->type == DGRAFT_MESSAGE_VOTE_REQUEST;
    const bool helps_to_elect = is_grant || (is_request && !message->u.vote_request.transfer);
    return has_leases(peers) && helps_to_elect && is_shorter_than_timeout(peers, promise.refuses_us) &&
           is_shorter_than_timeout(peers, promise.uptime_us);
}

static dgraft_node_set unpromised_nodes(const struct peers *peers)
{
    return has_leases(peers) ? ~peers->promises.given & ~dgraft_node_set_of(peers->base->identity.node) : 0;
}

bool dgraft_peers_promises_event(struct peers *peers, struct dgraft_event *event)
{
    const dgraft_node_set unpromised = unpromised_nodes(peers);
    if (unpromised == peers->promises.told_missing) {
        return false;
    }

    peers->promises.told_missing = unpromised;
    *event = (struct dgraft_event){.kind = DGRAFT_EVENT_PROMISES, .u.promises.missing = unpromised};
    return true;
}

dgraft_node_set dgraft_peers_unpromised(const struct peers *peers)
{
    const struct dgraft_membership *membership = dgraft_core_membership(peers->base->core);
    return peers->base->leads ? unpromised_nodes(peers) & (membership->voters | membership->outgoing) : 0;
}
