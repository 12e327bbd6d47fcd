#ifndef DGRAFT_CONNECTIONS_H
#define DGRAFT_CONNECTIONS_H

#include <dgraft/transport.h>

/* Returns whether a transport runs over connections, as nng's do. It then repeats lost packets and controls its flow by
 * itself. Only such a transport states how many messages its queues hold. */
static inline bool has_connections(const struct dgraft_transport *transport)
{
    return transport->on_way_max != 0;
}

#endif
