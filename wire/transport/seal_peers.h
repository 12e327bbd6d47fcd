/* Decides which datagrams to peers are sealed with AES-256-GCM: those whose receivers all open it. A client's
 * only peer is the server that it takes for the leader.
 *
 * A peer opens it if its newest datagram says so. So a peer that was restarted without the cipher, as on another
 * machine, is noticed as soon as it sends anything. It may send nothing by itself, because it cannot open what it gets:
 * so a peer that does not answer gets every SEAL_SILENT_MAX-th datagram sealed with XChaCha20-Poly1305, which every
 * node opens. */
#ifndef DGRAFT_SEAL_PEERS_H
#define DGRAFT_SEAL_PEERS_H

#include <dgraft/transport.h>

#define SEAL_SILENT_MAX 32u

/* Must be all zero at the beginning. */
struct seal_peers {
    dgraft_node_set added;
    dgraft_node_set open_aes;
    uint8_t unanswered[DGRAFT_NODE_ID_MAX + 1]; /* by id: datagrams since it was heard, or since the last one that every
                                                   version opens */
};

/* A new address may be that of another program. */
void dgraft_seal_peers_add(struct seal_peers *peers, dgraft_node_id id);
void dgraft_seal_peers_remove(struct seal_peers *peers, dgraft_node_id id);

/* Note what an authentic datagram says: one of a peer, or one from an address that may be a peer's. */
void dgraft_seal_peers_hear(struct seal_peers *peers, dgraft_node_id id, bool opens_aes);
void dgraft_seal_peers_hear_at(struct seal_peers *peers, const struct dgraft_transport *inner,
                               const struct dgraft_address *source);

/* Returns whether to seal this with AES-256-GCM, and counts it. `inner` sends it. */
bool dgraft_seal_peers_take_aes(struct seal_peers *peers, const struct dgraft_transport *inner,
                                const struct dgraft_outgoing *outgoing);

#endif
