/* What becomes of nodes in a child made by fork: it has none of their threads, but would keep their ports in use after
 * its parent has closed them or died. */
#ifndef DGRAFT_FORKS_H
#define DGRAFT_FORKS_H

#include "node_loop.h"

/* Makes children close the node's sockets, those included that it opens after this. */
void dgraft_forks_add(struct node_loop *loop);

/* Closes the node's UDP sockets. No child keeps them, even if another thread forks at the same time. Must be called
 * before the transports are closed. */
void dgraft_forks_remove(struct node_loop *loop);

/* Returns whether this process forked a moment ago. The child may not have run yet, and then it still has the ports of
 * nodes that this process has closed since. */
bool dgraft_forks_just_now(void);

/* Returns whether the node was opened by a process from which this one was forked. */
bool dgraft_forks_in_child(const struct dgraft_node *node);

#endif
