/* The udp transport of node 1 receives any datagrams, path probes and ICMP reports. It has no real sockets
 * (fake_sockets.h). The first byte of the input: bit 0, IPv6; 1, a key; 2, a multicast group; 3, a fixed datagram size.
 * Steps follow. Each begins with a byte that has the step (bits 0 to 2), the source (3 to 5), whether it arrives through
 * the group (6), and a variant (7). Numbers and sized bytes are those of input_reader.h:
 *
 *   0  datagram     copies u8, control u8, its number, sized bytes; variant: the receiver keeps them
 *   1  probe        fields u8, receiver, sender; variant: it is an answer
 *   2  ICMP report  error u8, sized quotation; variant: it quotes the token of the port's probe
 *   3  a round of probes begins: the route's MTU / 64
 *   4  a peer's port is probed: its id
 *   5  the receiver releases what it has kept
 *
 * Datagrams are handed on unchanged, an answer is never larger than its cause, and only the token closes a port. */
#include "tests/fuzz/support/fake_sockets.h"
#include "tests/fuzz/support/input_reader.h"
#include "wire/transport/udp/udp_parts.h"

#include <dgraft/sealing.h>
#include <errno.h>
#include <netinet/udp.h>

enum { KEPT_MAX = 512, PROBE_BYTES = 32 };

static struct dgraft_udp *udp;
static struct dgraft_buffer *kept[KEPT_MAX];
static size_t kept_count;

/* Sources 0 to 3 are nodes 1 to 4, of which 2 and 3 are peers. The others are unusual addresses. */
static void set_source(struct fake_message *message, unsigned source)
{
    const in_port_t port = htons(source == 4 ? 0 : (uint16_t)(7001 + source % 4));
    const struct sockaddr_in four = {.sin_family = AF_INET, .sin_port = port, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    message->address = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = port, .sin6_addr = in6addr_loopback};
    message->address_bytes = source == 7 ? 4 : sizeof message->address;
    if (source == 5) {
        memcpy(message->address.sin6_addr.s6_addr + 10, "\xff\xff\x7f\0\0\1", 6);
    } else if (udp->family == AF_INET) {
        memcpy(&message->address, &four, sizeof four);
    }
}

static void release_kept(void)
{
    while (kept_count > 0) {
        dgraft_buffer_release(kept[--kept_count]);
    }
}

static void receive_all(uint8_t first)
{
    const struct fake_message *sent = &fake_sockets.datagram;
    const size_t arriving_bytes = sent->size * fake_sockets.copies;
    struct dgraft_datagram batch[8];
    size_t count = 0;
    fake_sockets.receiver = (first & 64) != 0 && udp->group.descriptor >= 0 ? udp->group.descriptor : udp->descriptor;
    fake_sockets.sent_bytes = 0;
    while ((count = dgraft_udp_receive(&udp->transport, batch, sizeof batch / sizeof batch[0])) > 0) {
        for (const struct dgraft_datagram *got = batch; got < batch + count; got++) {
            const size_t offset = (size_t)(got->bytes - got->buffer->bytes);
            require(offset + got->size <= sent->size && memcmp(got->bytes, sent->bytes + offset, got->size) == 0);
            if (first >= 128 && kept_count < KEPT_MAX) {
                kept[kept_count++] = got->buffer;
            } else {
                dgraft_buffer_release(got->buffer);
            }
        }
    }
    require(fake_sockets.sent_bytes <= arriving_bytes && fake_sockets.copies == 0);
}

static void send_datagram(uint8_t first, struct input *input)
{
    struct fake_message *message = &fake_sockets.datagram;
    fake_sockets.copies = 1 + input_byte(input) % 64U;
    const uint8_t control = input_byte(input);
    const uint32_t value = (uint32_t)input_number(input);
    const struct input bytes = input_sized(input);
    *message =
        (struct fake_message){.bytes = bytes.at, .size = bytes.left, .truncated = control >= 192, .value = value};
    message->level = (control & 1) != 0 ? IPPROTO_UDP : SOL_SOCKET;
    message->type = (control & 1) != 0 ? UDP_GRO : (control & 2) != 0 ? SO_RXQ_OVFL : 0;
    set_source(message, first >> 3 & 7);
    receive_all(first);
}

static void send_probe(uint8_t first, struct input *input)
{
    static uint8_t bytes[PROBE_BYTES];
    const uint8_t fields = input_byte(input);
    const uint64_t sizes[4] = {PROBE_BYTES, udp->paths[1].asked, udp->group.asked, fields >> 5};
    const uint64_t tokens[4] = {udp->path_tokens[0], udp->path_tokens[1], udp->group.token, udp->port_probe.token};
    dgraft_put_u32(bytes, first >= 128 ? 0x61706764 : 0x70706764); /* "dgpa", "dgpp" */
    dgraft_put_u32(bytes + 4, (uint32_t)sizes[fields & 3]);
    dgraft_put_u64(bytes + 8, tokens[fields >> 2 & 3]);
    dgraft_put_u32(bytes + 16, (uint32_t)input_number(input));
    dgraft_put_u32(bytes + 20, (uint32_t)input_number(input));
    const bool marked = udp->transport.sealer != NULL && (fields & 16) == 0;
    dgraft_put_u64(bytes + 24, marked ? dgraft_sealer_mark(udp->transport.sealer, bytes, 24) : 0);
    fake_sockets.datagram = (struct fake_message){.bytes = bytes, .size = sizeof bytes};
    fake_sockets.copies = 1;
    set_source(&fake_sockets.datagram, first >> 3 & 7);
    receive_all(first & 127);
}

static void send_report(uint8_t first, struct input *input)
{
    static const uint32_t errors[4] = {ECONNREFUSED, EMSGSIZE, EHOSTUNREACH, 0};
    static uint8_t bytes[256];
    const uint8_t error = input_byte(input);
    const struct input quoted = input_sized(input);
    const dgraft_node_id id = udp->port_probe.id;
    memcpy(bytes, quoted.at, quoted.left);
    dgraft_put_u64(bytes + 8, first >= 128 ? udp->port_probe.token : ~udp->port_probe.token);
    struct fake_message *report = &fake_sockets.report;
    *report = (struct fake_message){.bytes = bytes, .size = quoted.left, .value = errors[error & 3]};
    report->level = udp->family == AF_INET ? IPPROTO_IP : IPPROTO_IPV6;
    report->type = report->value == 0 ? 0 : udp->family == AF_INET ? IP_RECVERR : IPV6_RECVERR;
    set_source(report, first >> 3 & 7);
    fake_sockets.reports = error >= 252 ? 300 : 1;
    fake_sockets.fails = true;
    receive_all(0);
    fake_sockets.reports = 0;
    require(dgraft_udp_port_report(&udp->transport, id) != DGRAFT_PORT_CLOSED || (first >= 128 && quoted.left >= 16));
    require(dgraft_udp_port_watch(&udp->transport, udp->watch.id, 1) == 0 || quoted.left >= UDP_PROBE_BYTES);
}

/* Probes the port, and sends enough datagrams for a marker, and a sealed one. */
static void watch_port(dgraft_node_id id)
{
    uint8_t bytes[UDP_QUOTED_BYTES] = {0};
    uint8_t marker[UDP_PROBE_BYTES];
    const struct iovec piece = {bytes, sizeof bytes};
    const struct dgraft_outgoing outgoing = {.to = UINT64_MAX, .pieces = &piece, .piece_count = 1};
    (void)dgraft_udp_port_watch(&udp->transport, id, 1);
    dgraft_udp_port_probe(&udp->transport, id);
    for (unsigned i = 0; i <= UDP_PLAIN_MAX; i++) {
        (void)dgraft_udp_watch_sending(udp, &outgoing, marker);
    }
    memset(bytes, 1, sizeof bytes);
    dgraft_put_u32(bytes, DGRAFT_SEAL_MAGIC);
    require(!dgraft_udp_watch_sending(udp, &outgoing, marker));
}

static void step(struct input *input)
{
    const uint8_t first = input_byte(input);
    struct dgraft_transport_stats stats;
    switch (first & 7) {
    case 1:
        send_probe(first, input);
        break;
    case 2:
        send_report(first, input);
        break;
    case 3:
        fake_sockets.mtu = (int)(input_number(input) % 2048) * 64;
        udp->path_round_ns = 0;
        dgraft_udp_paths_probe(udp);
        break;
    case 4:
        watch_port((dgraft_node_id)input_number(input));
        break;
    case 5:
        release_kept();
        break;
    default:
        send_datagram(first, input);
    }
    udp->transport.ops->stats(&udp->transport, &stats);
    const size_t size = dgraft_transport_peer_bytes(&udp->transport);
    require(size >= 512 && size <= UDP_DATAGRAM_BYTES_MAX);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const addresses[2][3] = {{"127.0.0.1:7001", "127.0.0.1:7002", "127.0.0.1:7003"},
                                                {"[::1]:7001", "[::1]:7002", "[::1]:7003"}};
    static const struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = {1}};
    static struct dgraft_sealer sealer;
    struct input input = {data, size};
    const uint8_t flags = input_byte(&input);
    const struct dgraft_udp_options options = {
        .listen = addresses[flags & 1][0], .self = 1, .datagram_bytes_max = (flags & 8) != 0 ? 1400 : 0};
    struct dgraft_transport *transport = NULL;
    char why[200];
    fake_sockets = (struct fake_sockets){.mtu = 1500};
    require(dgraft_udp_open(&options, &transport, why, sizeof why) == DGRAFT_OK);
    udp = dgraft_udp_of(transport);
    for (dgraft_node_id id = 2; id <= 3; id++) {
        require(transport->ops->peer_add(transport, id, addresses[flags & 1][id - 1]) == DGRAFT_OK);
    }
    if ((flags & 2) != 0) {
        require(dgraft_sealer_init(&sealer, &key, DGRAFT_SEAL_PEERS, 1) == DGRAFT_OK);
        transport->sealer = &sealer;
    }
    if ((flags & 4) != 0) {
        udp->group.descriptor = socket(udp->family, SOCK_DGRAM, 0);
        require(dgraft_udp_read_numbers(options.listen, udp->family, &udp->group.self) == DGRAFT_OK);
        udp->group.address = udp->group.self;
    }
    while (input.left > 0) {
        step(&input);
    }
    transport->ops->close(transport);
    release_kept(); /* buffers may outlive their transport */
    return 0;
}
