/* Names and envelopes of simulated sockets (sim_sockets.h). */
#include "sim_sockets.h"

#include <arpa/inet.h>
#include <assert.h>
#include <dgraft/membership.h>
#include <string.h>

enum { HOST_DIGIT = sizeof SIM_SUBNET - 1 };

uint32_t dgraft_sim_host_of(const struct dgraft_address *name)
{
    const uint32_t host = (uint32_t)(name->bytes[HOST_DIGIT] - '0');
    if (memcmp(name->bytes, SIM_SUBNET, HOST_DIGIT) != 0 || name->bytes[HOST_DIGIT + 1] != ':' ||
        host > SIM_NODES_MAX) {
        return SIM_NODES_MAX;
    }
    return host;
}

struct dgraft_address dgraft_sim_name_in_hub(const struct dgraft_address *address)
{
    struct dgraft_address name = *address;
    char text[DGRAFT_ADDRESS_TEXT_BYTES];
    if (memcmp(address->bytes, SIM_SUBNET, HOST_DIGIT) != 0) {
        dgraft_address_text(address, text, sizeof text);
        dgraft_memory_address(text, &name);
    }
    return name;
}

struct dgraft_address dgraft_sim_member_ipv4(uint32_t host)
{
    const struct sockaddr_in member = {
        .sin_family = AF_INET, .sin_port = htons(SIM_MEMBER_PORT), .sin_addr.s_addr = htonl(10u << 24 | host)};
    struct dgraft_address address = {.size = sizeof member};
    memcpy(address.bytes, &member, sizeof member);
    return address;
}

void dgraft_sim_send_enveloped(struct sim_network *network, uint64_t now_ns, const struct sim_envelope *envelope,
                               const uint8_t *bytes, size_t size)
{
    uint8_t packet[sizeof *envelope + SIM_SOCKET_DATAGRAM_BYTES];
    assert(size <= SIM_SOCKET_DATAGRAM_BYTES);
    memcpy(packet, envelope, sizeof *envelope);
    memcpy(packet + sizeof *envelope, bytes, size);
    dgraft_sim_network_send(network, now_ns, dgraft_sim_host_of(&envelope->from), dgraft_sim_host_of(&envelope->to),
                            packet, sizeof *envelope + size);
}
