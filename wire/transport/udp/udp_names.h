/* Peers whose addresses are names. A name server may be slow or silent, and a host's address may change. So a thread
 * looks up the names regularly, and the transport uses the results. */
#ifndef DGRAFT_UDP_NAMES_H
#define DGRAFT_UDP_NAMES_H

#include <dgraft/transport.h>

struct dgraft_udp_names; /* opaque; created with the first name */

/* Looks up a peer's name regularly from now on, instead of an earlier one, and waits a moment for the first result.
 * `family` is as for dgraft_udp_lookup. Returns OK or NO_MEMORY. */
enum dgraft_status dgraft_udp_names_add(struct dgraft_udp_names **names, dgraft_node_id id, const char *text,
                                        int family);

/* Stops looking up a peer's name. */
void dgraft_udp_names_remove(struct dgraft_udp_names *names, dgraft_node_id id);

/* Stops using a peer's name, but goes on looking it up. */
void dgraft_udp_names_suspend(struct dgraft_udp_names *names, dgraft_node_id id);

/* Returns the peers whose names have never been found, or not in the last two lookups. `names` may be NULL. */
dgraft_node_set dgraft_udp_names_unresolved(struct dgraft_udp_names *names);

/* A name may have several addresses, in an order that changes with every lookup. The one in use is kept while the peer
 * answers there; otherwise the others are tried in turn. */

/* Says which peers have answered at their addresses since the last call, which was at most a second ago. Those in
 * `held` have not, but are connected, and need not have anything to say: their addresses are kept as long as the names have
 * them. */
void dgraft_udp_names_judge(struct dgraft_udp_names *names, dgraft_node_set answered, dgraft_node_set held);

/* Uses the address from which a peer was heard, if it is one of its name's, and the one in use is silent. */
void dgraft_udp_names_hear(struct dgraft_udp_names *names, dgraft_node_id id, const struct dgraft_address *source);

/* Returns a peer with a new address since the last call, and the address; 0: none. Once per name, an address of size 0
 * says that the name has only addresses of the other family. */
dgraft_node_id dgraft_udp_names_found(struct dgraft_udp_names *names, struct dgraft_address *address);

/* Ends the thread, without waiting for a name server. NULL is ignored. */
void dgraft_udp_names_close(struct dgraft_udp_names *names);

#endif
