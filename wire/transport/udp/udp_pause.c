/* Sends nothing for a while to a peer whose port is closed. Its host reports only one datagram a second, so each further one
 * would use up a report that the next crash needs.
 *
 * A firewall that rejects datagrams for a moment looks the same, and two nodes that pause for each other hear nothing that
 * would end it. So the first pause ends with the round of probes, and only later ones are longer. There is none if most
 * peers seem closed, or if the transport's user ignores such reports. */
#include "udp_parts.h"

#include <dgraft/record.h>

#define DOUBLINGS_MAX 2u /* of a pause, which makes four rounds */

/* A report without a token may be forged, so it only causes a probe. A peer that was never heard may be about to join, and
 * then waits to be called. */
void dgraft_udp_pause_begin(struct dgraft_udp *udp, dgraft_node_id id, const uint8_t *bytes, size_t size)
{
    struct dgraft_udp_path *path = &udp->paths[id - 1];
    const uint64_t token = size >= 16 ? dgraft_get_u64(bytes + 8) : 0;
    if (!udp->watch.is_wanted || path->source.size == 0 || udp->path_tokens[0] == 0 ||
        dgraft_node_set_has(udp->closed, id)) {
        return;
    }
    if (token == udp->path_tokens[0] || dgraft_udp_port_probe_quoted(udp, id, bytes, size)) {
        udp->closed |= dgraft_node_set_of(id);
        path->pause = 1u << path->pauses;
        path->pauses += path->pauses < DOUBLINGS_MAX;
    } else if (!path->doubted) {
        path->doubted = true;
        dgraft_udp_path_probe(udp, id);
    }
}

void dgraft_udp_pause_end(struct dgraft_udp *udp, dgraft_node_id id)
{
    udp->closed &= ~dgraft_node_set_of(id);
    udp->paths[id - 1].pauses = 0;
}

void dgraft_udp_pause_count_round(struct dgraft_udp *udp, dgraft_node_id id)
{
    struct dgraft_udp_path *path = &udp->paths[id - 1];
    path->doubted = false;
    if (dgraft_node_set_has(udp->closed, id) && --path->pause == 0) {
        udp->closed &= ~dgraft_node_set_of(id);
    }
}

dgraft_node_set dgraft_udp_paused(const struct dgraft_udp *udp)
{
    uint32_t peers = 0;
    for (unsigned i = 0; udp->closed != 0 && i < DGRAFT_NODE_ID_MAX; i++) {
        peers += udp->peers[i].size != 0;
    }
    return 2 * dgraft_node_set_count(udp->closed) <= peers ? udp->closed : 0;
}
