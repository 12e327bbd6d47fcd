/* The transport of a node that no other process shall reach. */
#ifndef DGRAFT_NODE_NO_TRANSPORT_H
#define DGRAFT_NODE_NO_TRANSPORT_H

#include <dgraft/transport.h>

/* Returns a transport that has no socket, reaches no peer, and receives nothing. Closing it frees nothing. */
struct dgraft_transport dgraft_no_transport(void);

#endif
