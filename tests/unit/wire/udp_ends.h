/* Transports over loopback, and what is expected to come out of them: for the tests of udp. */
#ifndef DGRAFT_TEST_UDP_ENDS_H
#define DGRAFT_TEST_UDP_ENDS_H

#include "held_clock.h"
#include "tests/support/harness.h"

#include <dgraft/transport.h>

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#define ROUND_MS 500     /* from one round of probes to the next */
#define TRIES    HANG_MS /* with a rest after each */

/* After its first round, a transport sends probes only when the test moves the clock. */
static inline void hold_rounds(void)
{
    clock_hold(UDP_CLOCK);
}

/* Lets a fifth of a round pass, and other threads run. */
static inline void rest(void)
{
    clock_advance_ms(UDP_CLOCK, ROUND_MS / 5);
    nap_ms(1);
}

static inline struct dgraft_transport *open_at(const char *listen, size_t datagram_bytes, uint32_t receive_buffer_bytes)
{
    struct dgraft_udp_options options = {
        .listen = listen, .datagram_bytes_max = datagram_bytes, .receive_buffer_bytes = receive_buffer_bytes};
    struct dgraft_transport *transport = NULL;
    char why[200] = "";
    enum dgraft_status status = dgraft_udp_open(&options, &transport, why, sizeof why);
    cr_assert_eq(status, DGRAFT_OK, "%s", why);
    return transport;
}

static inline struct dgraft_transport *open_any(void)
{
    return open_at("127.0.0.1:0", 0, 0);
}

static inline void add_peer(struct dgraft_transport *transport, dgraft_node_id id, const struct dgraft_transport *peer)
{
    char text[80];
    peer->ops->local_address(peer, text, sizeof text);
    cr_assert_eq(transport->ops->peer_add(transport, id, text), DGRAFT_OK, "%s", text);
}

static inline enum dgraft_status send_bytes(struct dgraft_transport *transport, dgraft_node_set to, const void *bytes,
                                            size_t size, size_t segment_bytes)
{
    struct iovec piece = {.iov_base = (void *)(uintptr_t)bytes, .iov_len = size};
    struct dgraft_outgoing outgoing = {
        .to = to, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1, .segment_bytes = segment_bytes};
    enum dgraft_status status = transport->ops->send(transport, &outgoing);
    transport->ops->flush(transport);
    return status;
}

/* Takes exactly one datagram, waiting for it. */
static inline struct dgraft_datagram take_one(struct dgraft_transport *transport)
{
    struct dgraft_datagram datagram = {.size = 0};
    while (transport->ops->receive(transport, &datagram, 1) == 0) {
        struct pollfd ready = {.fd = transport->ops->descriptor(transport), .events = POLLIN};
        cr_assert_eq(poll(&ready, 1, HANG_MS), 1, "nothing arrived");
    }
    return datagram;
}

static inline void expect_text(struct dgraft_transport *transport, const char *text)
{
    struct dgraft_datagram datagram = take_one(transport);
    cr_assert_eq(datagram.size, strlen(text));
    cr_assert_eq(memcmp(datagram.bytes, text, datagram.size), 0);
    dgraft_buffer_release(datagram.buffer);
}

static inline void expect_nothing(struct dgraft_transport *transport)
{
    struct dgraft_datagram datagram;
    cr_assert_eq(transport->ops->receive(transport, &datagram, 1), 0);
}

/* Waits for something that the transport keeps to itself: a probe, an answer to one, or an error. */
static inline void receive_something(struct dgraft_transport *transport)
{
    struct pollfd ready = {.fd = transport->ops->descriptor(transport), .events = POLLIN};
    cr_assert_eq(poll(&ready, 1, HANG_MS), 1, "nothing arrived");
    expect_nothing(transport);
}

static inline struct dgraft_transport_stats stats_of(const struct dgraft_transport *transport)
{
    struct dgraft_transport_stats stats;
    transport->ops->stats(transport, &stats);
    return stats;
}

/* Opens a socket that is no transport, and writes its address. */
static inline int open_bare(char *text, size_t text_bytes)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    const int bare = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
    cr_assert_eq(bind(bare, (struct sockaddr *)&at, size), 0);
    cr_assert_eq(getsockname(bare, (struct sockaddr *)&at, &size), 0);
    (void)snprintf(text, text_bytes, "127.0.0.1:%u", ntohs(at.sin_port));
    return bare;
}

/* Sends from such a socket. */
static inline void send_bare(int bare, const char *to, const void *bytes, size_t size)
{
    struct dgraft_address address;
    struct sockaddr_in at;
    char why[80];
    cr_assert_eq(dgraft_udp_resolve(to, &address, why, sizeof why), DGRAFT_OK, "%s", why);
    memcpy(&at, address.bytes, sizeof at);
    cr_assert_eq(sendto(bare, bytes, size, 0, (struct sockaddr *)&at, sizeof at), (ssize_t)size);
}

static inline uint8_t byte_at(size_t offset)
{
    return (uint8_t)((offset * 2654435761u) >> 13);
}

static inline uint8_t *pattern(size_t size)
{
    uint8_t *bytes = malloc(size);
    cr_assert_not_null(bytes);
    for (size_t i = 0; i < size; i++) {
        bytes[i] = byte_at(i);
    }
    return bytes;
}

/* Takes datagrams until `size` bytes of the pattern came, in order; all but the last are `segment` bytes. */
static inline void expect_pattern(struct dgraft_transport *transport, size_t size, size_t segment)
{
    for (size_t at = 0; at < size;) {
        struct dgraft_datagram datagram = take_one(transport);
        cr_assert_eq(datagram.size, size - at < segment ? size - at : segment, "at %zu", at);
        for (size_t i = 0; i < datagram.size; i++) {
            cr_assert_eq(datagram.bytes[i], byte_at(at + i), "byte %zu", at + i);
        }
        at += datagram.size;
        dgraft_buffer_release(datagram.buffer);
    }
}

#endif
