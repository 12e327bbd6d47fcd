/* Decides which datagrams to peers are sealed with AES-256-GCM (seal_peers.h). */
#include "seal_peers.h"

void dgraft_seal_peers_remove(struct seal_peers *peers, dgraft_node_id id)
{
    if (dgraft_node_id_valid(id)) {
        peers->added &= ~dgraft_node_set_of(id);
        peers->open_aes &= ~dgraft_node_set_of(id);
    }
}

void dgraft_seal_peers_add(struct seal_peers *peers, dgraft_node_id id)
{
    dgraft_seal_peers_remove(peers, id);
    peers->added |= dgraft_node_id_valid(id) ? dgraft_node_set_of(id) : 0;
}

void dgraft_seal_peers_hear(struct seal_peers *peers, dgraft_node_id id, bool opens_aes)
{
    if (dgraft_node_id_valid(id)) {
        const dgraft_node_set peer = dgraft_node_set_of(id);
        peers->open_aes = opens_aes ? peers->open_aes | peer : peers->open_aes & ~peer;
        peers->unanswered[id] = 0;
    }
}

/* Returns which of these peers is at an address. */
static dgraft_node_set peer_at(dgraft_node_set peers, const struct dgraft_transport *inner,
                               const struct dgraft_address *address)
{
    for (dgraft_node_set left = peers; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        struct dgraft_address there;
        if (inner->ops->peer_address(inner, id, &there) && dgraft_address_equal(&there, address)) {
            return dgraft_node_set_of(id);
        }
    }
    return 0;
}

void dgraft_seal_peers_hear_at(struct seal_peers *peers, const struct dgraft_transport *inner,
                               const struct dgraft_address *source)
{
    const dgraft_node_set peer = peer_at(peers->added, inner, source);
    if (peer != 0) {
        dgraft_seal_peers_hear(peers, dgraft_node_set_first(peer), source->opens_aes);
    }
}

/* Returns all that may hear it. */
static dgraft_node_set receivers_of(const struct seal_peers *peers, const struct dgraft_transport *inner,
                                    const struct dgraft_outgoing *outgoing)
{
    if (inner->one_send_for_all || inner->overhears) {
        return peers->added | outgoing->to;
    }
    return outgoing->to != 0 ? outgoing->to : peer_at(peers->open_aes, inner, &outgoing->address);
}

bool dgraft_seal_peers_take_aes(struct seal_peers *peers, const struct dgraft_transport *inner,
                                const struct dgraft_outgoing *outgoing)
{
    const dgraft_node_set receivers = peers->open_aes != 0 ? receivers_of(peers, inner, outgoing) : 0;
    bool all_hear = true;
    if (receivers == 0 || (receivers & ~peers->open_aes) != 0) {
        return false;
    }
    for (dgraft_node_set left = receivers; left != 0; left &= left - 1) {
        uint8_t *unanswered = &peers->unanswered[dgraft_node_set_first(left)];
        *unanswered = (uint8_t)((*unanswered + 1) % SEAL_SILENT_MAX);
        all_hear = all_hear && *unanswered != 0;
    }
    return all_hear;
}
