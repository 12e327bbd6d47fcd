/* Tells an operator why admission keeps a disk out, and how it could take part (peers_admission.c). */
#include "peers_parts.h"
#include "wire/advice/words.h"

/* If the list of members here lacks the node, or this one, the list may be outdated:
 * then the other node's data is not to be given up. */
void dgraft_peers_warn_other_cluster(struct peers *peers, dgraft_node_id id)
{
    const struct peer_handshake *peer = &peers->of[id].handshake;
    const dgraft_node_id self = peers->base->identity.node;
    if (dgraft_members_find(&peers->members.now, id) == NULL ||
        dgraft_members_find(&peers->members.now, self) == NULL) {
        dgraft_base_log(peers->base, DGRAFT_LOG_ERROR,
                        "node %u's disk (id %016llx) belongs to another cluster of the same name, or this node was "
                        "removed from its cluster long ago: the two exchange nothing. If this node is to join node "
                        "%u's cluster, stop it, move %.200s aside, and make a new directory with %s%u%s",
                        id, (unsigned long long)peer->disk_id, id, peers->base->options.directory,
                        dgraft_words()->replace_node, self, dgraft_words()->replace_node_end);
    } else {
        dgraft_base_log(peers->base, DGRAFT_LOG_ERROR,
                        "node %u's disk (id %016llx) belongs to another cluster of the same name and members: the two "
                        "exchange nothing. If node %u is to join this one, stop it, move its directory aside, which "
                        "may hold that cluster's only data, and make a new one with %s%u%s",
                        id, (unsigned long long)peer->disk_id, id, dgraft_words()->replace_node, id,
                        dgraft_words()->replace_node_end);
    }
}

void dgraft_peers_warn_remembered(struct peers *peers, dgraft_node_id by)
{
    const struct base *base = peers->base;
    dgraft_base_log(
        peers->base, DGRAFT_LOG_ERROR,
        "node %u remembers another disk of node %u: this cluster exists already, and this new disk "
        "does not vote. If another node %u runs, this one was made with the wrong number. To keep the "
        "cluster's data, move %.200s aside and make it again with %s%u%s. Node %u may hold the last copy of that "
        "data: format it again only if the data is no longer wanted",
        by, base->identity.node, base->identity.node, base->options.directory, dgraft_words()->replace_node,
        base->identity.node, dgraft_words()->replace_node_end, by);
}
