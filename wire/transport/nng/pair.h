/* A pair is one transport made of two: nng for the members, and a UDP transport for clients. A replica uses it below the
 * seal, so that members can send requests to each other as clients do.
 *
 * Frames for members, and answers to what came by nng, go to nng. The rest goes to the clients' socket. Peers are added
 * with their listed addresses, which stay the clients': the bus is PAIR_PORTS_ABOVE higher. */
#ifndef DGRAFT_PAIR_H
#define DGRAFT_PAIR_H

#include <dgraft/transport.h>

#define PAIR_PORTS_ABOVE 1000u

struct pair_options {
    /* dgraft_bus_open or dgraft_survey_open */
    enum dgraft_status (*open)(const struct dgraft_bus_options *options, struct dgraft_transport **out, char *why,
                               size_t why_bytes);
    const char *listen;  /* "HOST:PORT" of the clients' socket; NULL: nng only dials */
    dgraft_node_id self; /* as in struct dgraft_bus_options */
    bool loopback_only;  /* the same */
};

/* Replaces the clients' transport in *transport by a pair, which owns it. After a failure it is unchanged, and `why` has a
 * sentence. Returns what `open` does. */
DGRAFT_MUST_USE enum dgraft_status dgraft_pair_open(const struct pair_options *options,
                                                    struct dgraft_transport **transport, char *why, size_t why_bytes);

#endif
