/* What the option `carrier` of replica.h points to. Only carriers.c refers to nng, so the linker leaves nng out of a
 * program that names no carrier. */
#ifndef DGRAFT_NODE_CARRIER_H
#define DGRAFT_NODE_CARRIER_H

#include <dgraft/node.h>

struct dgraft_replica_carrier {
    enum dgraft_carrier kind;
    unsigned ports_above; /* the highest port that it uses is this far above a member's listed one */

    /* Pairs the clients' transport in *transport with nng (pair.h). `listen` is that transport's address, or NULL.
     * `self` is 0 for a discovery, which dials all its peers and opens no surveys. */
    enum dgraft_status (*pair)(const char *listen, dgraft_node_id self, struct dgraft_transport **transport,
                               struct dgraft_why *why);
};

#endif
