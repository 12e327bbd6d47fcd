/* Exchanges handover intents: a follower offers to take over, or a leader that closes asks for offers.
 * driver_leaders.c decides about both. An intent is a bit of an ABOUT. It is repeated while it holds, so a cluster
 * whose best member leads sends none. */
#include "peers_parts.h"

#define INTENDS_HANDOVER 0x10u /* in `understands` */

#define REPEATS_PER_TIMEOUT 3u
#define VALID_TIMEOUTS      2u

uint32_t dgraft_peers_handover_intent_for(const struct peers *peers, dgraft_node_id id)
{
    return dgraft_node_set_has(peers->handover_intent.with, id) ? INTENDS_HANDOVER : 0;
}

/* Like a notice, it is sent as a question. */
void dgraft_peers_intend_handover(struct peers *peers, dgraft_node_set with)
{
    const struct base *base = peers->base;
    const dgraft_node_set before = peers->handover_intent.with;
    if (with == before && base->now_ns - peers->handover_intent.sent_at_ns <
                              base->options.core.election_timeout_ns / REPEATS_PER_TIMEOUT) {
        return;
    }
    peers->handover_intent = (struct own_handover_intent){.with = with, .sent_at_ns = base->now_ns};
    for (dgraft_node_set left = (with | before) & peers->members.reached; left != 0; left &= left - 1) {
        dgraft_peers_send_about(peers, dgraft_node_set_first(left), NULL, ABOUT_QUESTION);
    }
}

bool dgraft_peers_intends_handover(const struct peers *peers, dgraft_node_id id, dgraft_time_ns after_ns)
{
    const struct base *base = peers->base;
    const dgraft_time_ns at_ns = peers->of[id].handover_intent.at_ns;
    return at_ns > after_ns && base->now_ns - at_ns < VALID_TIMEOUTS * base->options.core.election_timeout_ns;
}

void dgraft_peers_take_handover_intent(struct peers *peers, dgraft_node_id id, const struct dgraft_about *about)
{
    struct peer_handover_intent *handover_intent = &peers->of[id].handover_intent;
    const dgraft_time_ns now_ns = peers->base->now_ns;
    const bool continues = dgraft_peers_intends_handover(peers, id, 0) && handover_intent->instance == about->instance;
    *handover_intent = (struct peer_handover_intent){.at_ns = (about->understands & INTENDS_HANDOVER) != 0 ? now_ns : 0,
                                                     .since_ns = continues ? handover_intent->since_ns : now_ns,
                                                     .instance = about->instance};
}
