/* The filter and the sockets of the relay (tcp_relay.h). */
#include "tcp_relay.h"

#include "wire/fragments/fragment_format.h"
#include "wire/transport/udp/udp_parts.h"

#include <dgraft/frame.h>
#include <dgraft/sealing.h>

#define READS_AT_ONCE 64u
#define BUFFER_BYTES  (1024u * 1024)

enum { FRAME_LENGTH_AT = 4, FRAME_TYPE_AT = 18, SEAL_WAY_AT = 5 };

/* Returns whether a message that begins with these bytes is one request, with no frame after it. */
static bool begins_request(const uint8_t *bytes, size_t size, size_t message_bytes)
{
    return size >= DGRAFT_FRAME_HEADER_BYTES && dgraft_get_u32(bytes) == DGRAFT_FRAME_MAGIC &&
           dgraft_get_u32(bytes + FRAME_LENGTH_AT) == message_bytes &&
           dgraft_get_u16(bytes + FRAME_TYPE_AT) == DGRAFT_FRAME_CLIENT_REQUEST;
}

bool dgraft_tcp_relay_allows(const uint8_t *bytes, size_t size)
{
    if (size > TCP_CLIENT_BYTES) {
        return false;
    }
    if (size >= DGRAFT_SEAL_BYTES && dgraft_get_u32(bytes) == DGRAFT_SEAL_MAGIC) {
        return bytes[SEAL_WAY_AT] == DGRAFT_SEAL_REQUESTS; /* members' datagrams have another key */
    }
    if (!dgraft_fragments_claims(bytes, size)) {
        return begins_request(bytes, size, size);
    }

    /* No message is complete without its first piece, from the same address and with the same length. */
    struct dgraft_fragment fragment;
    if (dgraft_fragment_decode(bytes, size, UINT32_MAX, &fragment) != DGRAFT_ACCEPT) {
        return false;
    }
    return fragment.kind == DGRAFT_FRAGMENT_ACK || fragment.number > 0 ||
           begins_request(fragment.payload, fragment.payload_bytes, fragment.message_bytes);
}

static void queue_item(struct tcp_links *links, struct tcp_link *link, dgraft_node_id member, struct iovec bytes)
{
    dgraft_tcp_link_send(links, link, member, &(struct dgraft_outgoing){.pieces = &bytes, .piece_count = 1});
}

void dgraft_tcp_relay_offer(struct tcp_links *links, struct tcp_link *link)
{
    uint8_t offer[TCP_OFFER_BYTES] = {0};
    assert(link->is_known);

    dgraft_put_u32(offer, TCP_OFFER_MAGIC);
    queue_item(links, link, 0, (struct iovec){offer, sizeof offer});
    link->relays = true;
}

void dgraft_tcp_relay_refuse(struct tcp_links *links, struct tcp_link *link, dgraft_node_id member)
{
    dgraft_tcp_link_send(links, link, member, &(struct dgraft_outgoing){.piece_count = 0});
}

void dgraft_tcp_relay_open(const struct tcp_links *links, struct tcp_link *link, const struct dgraft_address *local)
{
    const int on = 1;
    const uint32_t event = TCP_EVENT_RELAY + (uint32_t)(link - links->slots);
    struct sockaddr_in6 any_port;
    memcpy(&any_port, local->bytes, sizeof any_port);
    any_port.sin6_port = 0; /* the port is at the same place for IPv4 */

    link->relay = socket(any_port.sin6_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (link->relay < 0 || bind(link->relay, (struct sockaddr *)&any_port, local->size) != 0 ||
        !dgraft_tcp_links_watch(links, EPOLL_CTL_ADD, link->relay, EPOLLIN, event)) {
        dgraft_tcp_close(&link->relay);
        return;
    }

    (void)setsockopt(link->relay, IPPROTO_IP, IP_RECVERR, &on, sizeof on);
    (void)setsockopt(link->relay, IPPROTO_IPV6, IPV6_RECVERR, &on, sizeof on);
    (void)dgraft_udp_buffer_ask(link->relay, SO_RCVBUF, SO_RCVBUFFORCE, BUFFER_BYTES);
}

void dgraft_tcp_relay_send(struct tcp_link *link, const struct dgraft_address *to,
                           const struct dgraft_datagram *datagram)
{
    struct sockaddr_in6 there;
    memcpy(&there, to->bytes, sizeof there);
    link->relayed_at_ns = link->heard_at_ns;

    /* The first try may only return the error of an earlier datagram, to any member. */
    for (unsigned tries = 0; tries < 2; tries++) {
        if (sendto(link->relay, datagram->bytes, datagram->size, 0, (struct sockaddr *)&there, to->size) >= 0) {
            return;
        }
    }
}

/* With MSG_ERRQUEUE, the source is the address that the network has refused. */
static void pass_to_client(struct tcp_links *links, struct tcp_link *link, const struct tcp_peers *peers, int flags)
{
    for (unsigned i = 0; i < READS_AT_ONCE; i++) {
        struct sockaddr_in6 from = {.sin6_family = AF_UNSPEC};
        socklen_t from_bytes = sizeof from;
        const ssize_t size =
            recvfrom(link->relay, links->scratch, TCP_DATAGRAM_BYTES_MAX, flags, (struct sockaddr *)&from, &from_bytes);
        if (size < 0) {
            return;
        }

        struct dgraft_address source;
        const dgraft_node_id member =
            dgraft_udp_source(&from, from_bytes, &source) ? peers->find(peers->transport, &source) : 0;
        if (member != 0 && flags == MSG_ERRQUEUE) {
            dgraft_tcp_relay_refuse(links, link, member);
        } else if (member != 0) {
            queue_item(links, link, member, (struct iovec){links->scratch, (size_t)size});
        }
    }
}

void dgraft_tcp_relay_receive(struct tcp_links *links, const struct tcp_peers *peers, const struct epoll_event *event)
{
    struct tcp_link *link = &links->slots[event->data.u32 - TCP_EVENT_RELAY];
    if (link->relay < 0) {
        return; /* it was closed after the event */
    }

    if ((event->events & EPOLLERR) != 0) {
        pass_to_client(links, link, peers, MSG_ERRQUEUE);
    }
    pass_to_client(links, link, peers, 0);
}
