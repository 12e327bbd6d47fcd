/* The keys of a node, from which the keys for its peers' and clients' datagrams are derived. */
#ifndef DGRAFT_NODE_KEYS_H
#define DGRAFT_NODE_KEYS_H

#include "node_loop.h"

/* Replaces the node's transports by sealed ones. Returns OK; CONFIG, NO_MEMORY, UNSUPPORTED with a sentence. The caller
 * closes what is open, also after an error. `other` may be NULL. */
enum dgraft_status dgraft_node_seal(struct dgraft_node *node, const struct dgraft_key *key,
                                    const struct dgraft_key *other, struct dgraft_why *why);

/* Begins to use the keys that dgraft_node_change_keys has left. The caller holds `turn`. */
void dgraft_node_take_keys(struct node_loop *loop);

#endif
