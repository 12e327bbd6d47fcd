/* The carriers of replica.h (carrier.h). */
#include "carrier.h"
#include "wire/transport/nng/nng_warning.h"
#include "wire/transport/nng/pair.h"
#include "wire/transport/tcp/tcp_address.h"

#include <dgraft/replica.h>

#include <stdio.h>

static enum dgraft_status open_pair(struct pair_options options, const struct dgraft_udp_options *udp,
                                    struct dgraft_transport **transport, struct dgraft_why *why)
{
    options.self = udp->self;
    options.loopback_only = udp->loopback_only;
    if (udp->listen != NULL) {
        options.listen = dgraft_after_scheme(udp->listen, TCP_LISTEN_SCHEME);
    }

    (void)dgraft_why_set(why, DGRAFT_OK, "%s", "");
    why->code = dgraft_pair_open(&options, transport, why->text, sizeof why->text);
    if (why->code == DGRAFT_STATUS_ADDRESS_IN_USE) {
        const size_t used = strlen(why->text);
        (void)snprintf(why->text + used, sizeof why->text - used,
                       "; with `carrier`, each member needs the TCP port %u above its own, and for surveys %u above",
                       PAIR_PORTS_ABOVE, 2 * PAIR_PORTS_ABOVE);
    }
    return why->code;
}

static enum dgraft_status pair_with_bus(const struct dgraft_udp_options *udp, struct dgraft_transport **transport,
                                        struct dgraft_why *why)
{
    return open_pair((struct pair_options){.open = dgraft_bus_open}, udp, transport, why);
}

static enum dgraft_status pair_with_survey(const struct dgraft_udp_options *udp, struct dgraft_transport **transport,
                                           struct dgraft_why *why)
{
    if (udp->self == 0) {
        return pair_with_bus(udp, transport, why);
    }
    return open_pair((struct pair_options){.open = dgraft_survey_open}, udp, transport, why);
}

const struct dgraft_replica_carrier dgraft_over_bus = {
    .kind = DGRAFT_CARRIER_BUS, .ports_above = PAIR_PORTS_ABOVE, .pair = pair_with_bus, .warning = dgraft_nng_warning};
const struct dgraft_replica_carrier dgraft_over_survey = {.kind = DGRAFT_CARRIER_SURVEY,
                                                          .ports_above = 2 * PAIR_PORTS_ABOVE,
                                                          .pair = pair_with_survey,
                                                          .warning = dgraft_nng_warning};
