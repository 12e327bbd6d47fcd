/* What goes to several peers leaves once, to a multicast group, when they hear it: see wire/transport/udp/udp_group.c. */
#include "tests/support/harness.h"
#include "tests/unit/wire/udp_ends.h"

#include <dgraft/record.h>
#include <dgraft/sealing.h>

#include <arpa/inet.h>
#include <stdio.h>
#include <unistd.h>

#define ENDS     4
#define LARGE    2000u
#define OTHERS   (dgraft_node_set_of(2) | dgraft_node_set_of(3))
#define EVERYONE (OTHERS | dgraft_node_set_of(4))

static const char *listen_at = "127.0.0.1:0";

TestSuite(udp_group, .init = hold_rounds);

/* A group of the test's own: others run at the same time. */
static const char *group(void)
{
    static char text[40];
    if (listen_at[0] != '[') {
        return own_group(text);
    }
    (void)snprintf(text, sizeof text, "[ff05::78:%x]:7100", (unsigned)getpid() % 65536);
    return text;
}

static struct dgraft_transport *open_with(const char *multicast, size_t datagram_bytes)
{
    const struct dgraft_udp_options options = {
        .listen = listen_at, .multicast = multicast, .datagram_bytes_max = datagram_bytes};
    struct dgraft_transport *transport = NULL;
    char why[200] = "";
    cr_assert_eq(dgraft_udp_open(&options, &transport, why, sizeof why), DGRAFT_OK, "%s", why);
    return transport;
}

static void open_all(struct dgraft_transport *ends[ENDS], size_t datagram_bytes, int deaf)
{
    for (int i = 0; i < ENDS; i++) {
        ends[i] = open_with(i == deaf ? NULL : group(), datagram_bytes);
    }
    for (int i = 0; i < ENDS; i++) {
        for (int j = 0; j < ENDS; j++) {
            if (i != j) {
                add_peer(ends[i], (dgraft_node_id)(j + 1), ends[j]);
            }
        }
    }
}

static void close_all(struct dgraft_transport *ends[ENDS])
{
    for (int i = 0; i < ENDS; i++) {
        ends[i]->ops->close(ends[i]);
    }
}

/* Returns how many datagrams of the pattern came. */
static unsigned hear(struct dgraft_transport *end)
{
    struct dgraft_datagram datagram;
    unsigned count = 0;
    while (end->ops->receive(end, &datagram, 1) == 1) {
        cr_assert_eq(datagram.size, LARGE);
        cr_assert_eq(datagram.bytes[LARGE - 1], byte_at(LARGE - 1));
        dgraft_buffer_release(datagram.buffer);
        count++;
    }
    return count;
}

/* Sends to a set until it takes so many datagrams. Says in `heard` who got the last one. */
static void send_until(struct dgraft_transport *ends[ENDS], dgraft_node_set to, uint64_t datagrams,
                       unsigned heard[ENDS])
{
    uint8_t *bytes = pattern(LARGE);
    uint64_t took = 0;
    for (int tries = 0; tries < TRIES && took != datagrams; tries++) {
        const uint64_t before = stats_of(ends[0]).sent_datagrams;
        cr_assert_eq(send_bytes(ends[0], to, bytes, LARGE, 0), DGRAFT_OK);
        took = stats_of(ends[0]).sent_datagrams - before;
        rest();
        for (int i = 0; i < ENDS; i++) {
            heard[i] = hear(ends[i]);
        }
    }
    free(bytes);
    cr_assert_eq(took, datagrams);
}

Test(udp_group, one_datagram_reaches_all_peers_in_the_group)
{
    struct dgraft_transport *ends[ENDS];
    unsigned heard[ENDS];
    open_all(ends, 0, -1);
    cr_assert(ends[0]->overhears);
    send_until(ends, OTHERS, 2, heard);
    cr_assert(heard[1] == 1 && heard[2] == 1 && heard[3] == 0, "nobody has answered yet: to each by itself");
    send_until(ends, OTHERS, 1, heard);
    cr_assert(heard[0] == 0 && heard[1] == 1 && heard[2] == 1);
    cr_assert_eq(heard[3], 1, "it overhears");
    cr_assert_eq(stats_of(ends[0]).hears_group, EVERYONE);
    send_until(ends, dgraft_node_set_of(2), 1, heard);
    cr_assert(heard[1] == 1 && heard[2] == 0, "to one alone");
    const uint64_t before = stats_of(ends[0]).sent_datagrams;
    cr_assert_eq(send_bytes(ends[0], EVERYONE, "small", 5, 0), DGRAFT_OK);
    cr_assert_eq(stats_of(ends[0]).sent_datagrams - before, 3, "what is small goes to each by itself");
    close_all(ends);
}

Test(udp_group, a_peer_without_multicast_gets_unicast)
{
    struct dgraft_transport *ends[ENDS];
    unsigned heard[ENDS];
    open_all(ends, 3000, 3); /* that holds for a configured size, too */
    send_until(ends, EVERYONE, 3, heard);
    send_until(ends, EVERYONE, 2, heard);
    cr_assert(heard[1] == 1 && heard[2] == 1 && heard[3] == 1);
    /* Another one falls silent: nobody is left to share with. */
    ends[2]->ops->close(ends[2]);
    ends[2] = open_with(NULL, 0);
    add_peer(ends[0], 3, ends[2]);
    add_peer(ends[2], 1, ends[0]);
    send_until(ends, EVERYONE, 3, heard);
    cr_assert(heard[1] == 1 && heard[2] == 1 && heard[3] == 1);
    close_all(ends);
}

Test(udp_group, a_peer_that_has_moved_is_probed_again)
{
    struct dgraft_transport *ends[ENDS];
    unsigned heard[ENDS];
    uint8_t *bytes = pattern(LARGE);
    open_all(ends, 0, -1);
    send_until(ends, EVERYONE, 1, heard);
    for (int round = 0; round < 2; round++) { /* nobody is asked meanwhile, and all have answered */
        for (int i = ENDS - 1; i >= 0; i--) {
            (void)hear(ends[i]);
        }
    }
    ends[2]->ops->close(ends[2]);
    ends[2] = open_with(NULL, 0);
    add_peer(ends[0], 3, ends[2]);
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(send_bytes(ends[0], EVERYONE, bytes, LARGE, 0), DGRAFT_OK);
    }
    cr_assert_eq(hear(ends[2]), 2);
    free(bytes);
    close_all(ends);
}

/* Returns what was drawn for the next probe that comes to a socket. */
static uint64_t next_drawn(int descriptor)
{
    static uint8_t bytes[65536];
    struct pollfd ready = {.fd = descriptor, .events = POLLIN};
    cr_assert_eq(poll(&ready, 1, HANG_MS), 1);
    cr_assert_geq(recv(descriptor, bytes, sizeof bytes, 0), 32);
    cr_assert_eq(memcmp(bytes, "dgpp", 4), 0);
    return dgraft_get_u64(bytes + 8);
}

/* A socket of somebody who has joined the group and is no peer. */
static int join_group(void)
{
    struct ip_mreqn membership = {.imr_address.s_addr = htonl(INADDR_LOOPBACK)};
    char text[40];
    const int on = 1;
    const int listener = socket(AF_INET, SOCK_DGRAM, 0);
    (void)snprintf(text, sizeof text, "%s", group());
    *strchr(text, ':') = '\0';
    cr_assert_eq(inet_pton(AF_INET, text, &membership.imr_multiaddr), 1);
    const struct sockaddr_in at = {
        .sin_family = AF_INET, .sin_port = htons(7100), .sin_addr = membership.imr_multiaddr};
    cr_assert_eq(setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on), 0);
    cr_assert_eq(bind(listener, (const struct sockaddr *)&at, sizeof at), 0);
    cr_assert_eq(setsockopt(listener, IPPROTO_IP, IP_ADD_MEMBERSHIP, &membership, sizeof membership), 0);
    return listener;
}

Test(udp_group, another_listener_cannot_answer_for_a_peer)
{
    char text[40];
    const int peer = open_bare(text, sizeof text);
    const int listener = join_group();
    struct dgraft_transport *transport = open_with(group(), 0);
    cr_assert_eq(transport->ops->peer_add(transport, 2, text), DGRAFT_OK);
    transport->ops->flush(transport);
    cr_assert_neq(next_drawn(listener), next_drawn(peer));
    close(listener);
    close(peer);
    transport->ops->close(transport);
}

/* Sends the next probe (magic "dgpp") or answer ("dgpa") that comes to a socket from another one to an address. */
static void pass_on(int from, const char *magic, int by, const char *to)
{
    static uint8_t bytes[65536];
    struct pollfd ready = {.fd = from, .events = POLLIN};
    ssize_t size = 0;
    do {
        cr_assert_eq(poll(&ready, 1, HANG_MS), 1);
        size = recv(from, bytes, sizeof bytes, 0);
        cr_assert_geq(size, 32);
    } while (memcmp(bytes, magic, 4) != 0);
    send_bare(by, to, bytes, (size_t)size);
}

/* Returns whether an answer waits at a socket. Discards the probes that it is sent as a peer. */
static bool has_answer(int descriptor)
{
    char magic[4];
    while (recv(descriptor, magic, sizeof magic, MSG_PEEK | MSG_DONTWAIT) == sizeof magic) {
        if (memcmp(magic, "dgpa", sizeof magic) == 0) {
            return true;
        }
        (void)recv(descriptor, magic, sizeof magic, 0);
    }
    return false;
}

/* Somebody without a key sits at node 3's address, passes the group's question on to node 2, and the answer to that
 * back as if it were his own. */
Test(udp_group, an_answer_counts_only_for_the_peer_that_made_it)
{
    static const struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "one for all"};
    const struct dgraft_seal_options seal = {.side = DGRAFT_SIDE_PEER, .key = &key, .cluster = 1};
    struct dgraft_transport *ends[2];
    char text[40];
    char why[200] = "";
    const int third = open_bare(text, sizeof text);
    const int listener = join_group();
    const struct in_addr loopback = {.s_addr = htonl(INADDR_LOOPBACK)};
    char asks[80];
    char answers[80];
    for (int i = 0; i < 2; i++) {
        const struct dgraft_udp_options udp = {
            .listen = listen_at, .multicast = group(), .datagram_bytes_max = 3000, .self = (dgraft_node_id)(i + 1)};
        cr_assert_eq(dgraft_udp_open(&udp, &ends[i], why, sizeof why), DGRAFT_OK, "%s", why);
        cr_assert_eq(dgraft_sealed_open(ends[i], &seal, &ends[i]), DGRAFT_OK);
    }
    add_peer(ends[0], 2, ends[1]);
    cr_assert_eq(ends[0]->ops->peer_add(ends[0], 3, text), DGRAFT_OK);
    cr_assert_eq(ends[1]->ops->peer_add(ends[1], 3, text), DGRAFT_OK);
    add_peer(ends[1], 1, ends[0]);
    ends[0]->ops->local_address(ends[0], asks, sizeof asks);
    ends[1]->ops->local_address(ends[1], answers, sizeof answers);
    cr_assert_eq(setsockopt(third, IPPROTO_IP, IP_MULTICAST_IF, &loopback, sizeof loopback), 0);
    ends[0]->ops->flush(ends[0]);
    pass_on(listener, "dgpp", third, answers);
    receive_something(ends[1]);
    cr_assert_not(has_answer(third), "it came to node 2 alone: that says nothing of the group");
    clock_advance_ms(UDP_CLOCK, ROUND_MS);
    ends[0]->ops->flush(ends[0]);
    pass_on(listener, "dgpp", third, group());
    receive_something(ends[1]);
    pass_on(third, "dgpa", third, asks);
    receive_something(ends[0]);
    clock_advance_ms(UDP_CLOCK, ROUND_MS);
    ends[0]->ops->flush(ends[0]); /* the next question draws the conclusion */
    cr_assert_eq(stats_of(ends[0]).hears_group, dgraft_node_set_of(2));
    for (int i = 0; i < 2; i++) {
        ends[i]->ops->close(ends[i]);
    }
    close(listener);
    close(third);
}

/* Linux has no way to IPv6's groups over the loopback device. */
Test(udp_group, that_cannot_be_reached_keeps_nothing_from_its_peers)
{
    struct dgraft_transport *ends[ENDS];
    unsigned heard[ENDS];
    listen_at = "[::1]:0";
    open_all(ends, 0, -1);
    send_until(ends, OTHERS, 2, heard);
    cr_assert(heard[0] == 0 && heard[1] == 1 && heard[2] == 1 && heard[3] == 0);
    close_all(ends);
}

Test(udp_group, is_a_multicast_address)
{
    struct dgraft_udp_options options = {.listen = "127.0.0.1:0", .multicast = "127.0.0.1:7100"};
    struct dgraft_transport *transport = NULL;
    char why[200] = "";
    cr_assert_eq(dgraft_udp_open(&options, &transport, why, sizeof why), DGRAFT_STATUS_ADDRESS);
    cr_assert_not_null(strstr(why, "is no multicast group"), "%s", why);
    options.multicast = "[ff05::77]:7100";
    cr_assert_eq(dgraft_udp_open(&options, &transport, why, sizeof why), DGRAFT_STATUS_ADDRESS, "of another family");
    options = (struct dgraft_udp_options){.listen = "[::1]:0", .multicast = "[::1]:7100"};
    cr_assert_eq(dgraft_udp_open(&options, &transport, why, sizeof why), DGRAFT_STATUS_ADDRESS);
    cr_assert_not_null(strstr(why, "is no multicast group"), "%s", why);
}

Test(udp_group, wants_a_port_that_is_free_at_all_addresses)
{
    struct dgraft_transport *everywhere = open_at("0.0.0.0:0", 0, 0);
    char text[80];
    char at[80];
    char why[200] = "";
    everywhere->ops->local_address(everywhere, text, sizeof text);
    (void)snprintf(at, sizeof at, "239.78.0.1%s", strchr(text, ':'));
    const struct dgraft_udp_options options = {.listen = "127.0.0.1:0", .multicast = at};
    struct dgraft_transport *transport = NULL;
    cr_assert_eq(dgraft_udp_open(&options, &transport, why, sizeof why), DGRAFT_STATUS_ADDRESS_IN_USE, "%s: %s", at,
                 why);
    cr_assert_not_null(strstr(why, "take another one"), "%s", why);
    everywhere->ops->close(everywhere);
}
