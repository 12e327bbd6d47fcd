/* What the option `carrier` of replica.h points to. Only carriers.c refers to nng, so the linker leaves nng out of a
 * program that names no carrier. */
#ifndef DGRAFT_NODE_CARRIER_H
#define DGRAFT_NODE_CARRIER_H

#include <dgraft/node.h>

#include <stdlib.h>
#include <string.h>

struct dgraft_replica_carrier {
    enum dgraft_carrier kind;
    unsigned ports_above; /* the highest port that it uses is this far above a member's listed one */

    /* Pairs the clients' transport in *transport, which was opened with `udp`, with nng (pair.h). `udp->self` is 0 for a
     * discovery, which dials all its peers and opens no surveys. */
    enum dgraft_status (*pair)(const struct dgraft_udp_options *udp, struct dgraft_transport **transport,
                               struct dgraft_why *why);

    const char *(*warning)(void); /* dgraft_nng_warning */
};

/* Returns false and a sentence if a member's port leaves no room for those of the carrier, which may be NULL. */
static inline bool carrier_check_port(const struct dgraft_replica_carrier *carrier, unsigned id, const char *address,
                                      struct dgraft_why *why)
{
    const char *colon = strrchr(address, ':');
    if (carrier == NULL || colon == NULL || strtoul(colon + 1, NULL, 10) <= UINT16_MAX - carrier->ports_above) {
        return true;
    }
    (void)dgraft_why_set(why, DGRAFT_STATUS_CONFIG,
                         "the port of member %u at %s is too high, because `carrier` uses the one %u above: choose a "
                         "port up to %u",
                         id, address, carrier->ports_above, UINT16_MAX - carrier->ports_above);
    return false;
}

#endif
