/* Carries the datagrams of a memory hub over the simulated network, which knows only hosts. A socket of host N has the
 * name "10.0.0.N:PORT" in the hub. */
#ifndef SIM_SOCKETS_H
#define SIM_SOCKETS_H

#include "sim_network.h"

#include <dgraft/transport.h>

#define SIM_SUBNET                "10.0.0."
#define SIM_MEMBER_PORT           7000u
#define SIM_SOCKET_DATAGRAM_BYTES 4400u /* a backup's header fits */

/* What a packet begins with. */
struct sim_envelope {
    struct dgraft_address from;
    struct dgraft_address to;
};

/* Returns the host of a name in the hub; SIM_NODES_MAX if the network has no such host. */
uint32_t dgraft_sim_host_of(const struct dgraft_address *name);

/* Clients and first starts know members by their IPv4 addresses. These two convert from and to such an address. */
struct dgraft_address dgraft_sim_name_in_hub(const struct dgraft_address *address);
struct dgraft_address dgraft_sim_member_ipv4(uint32_t host);

void dgraft_sim_send_enveloped(struct sim_network *network, uint64_t now_ns, const struct sim_envelope *envelope,
                               const uint8_t *bytes, size_t size);

#endif
