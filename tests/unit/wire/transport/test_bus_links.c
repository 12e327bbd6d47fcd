/* Which connections a message of the bus takes. */
#include "tests/unit/wire/bus_rig.h"

#include <criterion/criterion.h>
#include <netinet/in.h>
#include <nng/nng.h>
#include <string.h>
#include <sys/socket.h>

#define POLL_MS 500
#define NOWHERE "127.0.0.1:1"

enum { ONE = 1, TWO = 2, THREE = 4 }; /* as sets */

static struct dgraft_transport *nodes[4]; /* by id; NULL: closed */

static bool sockets_fail;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */
int __real_nng_bus0_open(nng_socket *socket);
int __wrap_nng_bus0_open(nng_socket *socket);

int __wrap_nng_bus0_open(nng_socket *socket)
{
    return sockets_fail ? NNG_ENOMEM : __real_nng_bus0_open(socket);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming) */

static void open_nodes(void)
{
    clock_hold(NNG_CLOCK);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        nodes[id] = open_at("127.0.0.1:0", id);
    }
}

static void close_nodes(void)
{
    for (dgraft_node_id id = 1; id <= 3; id++) {
        if (nodes[id] != NULL) {
            nodes[id]->ops->close(nodes[id]);
        }
    }
}

TestSuite(bus_links, .init = open_nodes, .fini = close_nodes);

static void say(dgraft_node_id from, dgraft_node_set to, const char *text)
{
    cr_assert_eq(send_bytes(nodes[from], to, text, strlen(text)), DGRAFT_OK);
}

/* Sends texts that node 1 must hear, and tells its transport who sent them. Returns the last source. */
static struct dgraft_address tell_1(dgraft_node_id from, dgraft_node_set to, int texts)
{
    struct dgraft_datagram datagram = {0};
    for (int i = 0; i < texts; i++) {
        say(from, to, "it is me");
        cr_assert(take_within(nodes[1], HANG_MS, &datagram) && holds(&datagram, "it is me"));
        nodes[1]->ops->peer_heard(nodes[1], from, &datagram.source);
        dgraft_buffer_release(datagram.buffer);
    }
    return datagram.source;
}

/* Lets a node and node 1 dial each other. */
static void link_with_1(dgraft_node_id id)
{
    add_peer(nodes[id], 1, nodes[1]);
    add_peer(nodes[1], id, nodes[id]);
    greet(nodes[1], nodes[id], 2);
    greet(nodes[id], nodes[1], 2);
    (void)tell_1(id, dgraft_node_set_of(id), 2);
}

/* Lets node 3 dial node 1, which knows it only at an address that does not lead to it. */
static void hide_3_behind(const char *address)
{
    add_peer(nodes[3], 1, nodes[1]);
    cr_assert_eq(nodes[1]->ops->peer_add(nodes[1], 3, address), DGRAFT_OK);
    greet(nodes[3], nodes[1], 1);
    greet(nodes[1], nodes[3], 1);
    (void)tell_1(3, ONE, 1);
}

static void expect_quiet(dgraft_node_id id)
{
    struct dgraft_datagram datagram;
    cr_assert_not(take_within(nodes[id], QUIET_MS, &datagram), "node %u hears %.*s", id, (int)datagram.size,
                  (const char *)datagram.bytes);
}

/* Node 1 sends a text, which each of the hearers gets once, and nobody else. */
static void expect_route(dgraft_node_set to, dgraft_node_set hearers)
{
    say(1, to, "for you");
    for (dgraft_node_id id = 2; id <= 3; id++) {
        if (dgraft_node_set_has(hearers, id)) {
            expect_text(nodes[id], "for you");
        }
        if (nodes[id] != NULL) {
            expect_quiet(id);
        }
    }
}

static void poll_links(int times)
{
    for (int i = 0; i < times; i++) {
        clock_advance_ms(NNG_CLOCK, POLL_MS);
        nodes[1]->ops->flush(nodes[1]);
    }
}

static void send_to_address(const struct dgraft_address *address)
{
    const struct iovec piece = {.iov_base = "answer", .iov_len = 6};
    const struct dgraft_outgoing outgoing = {
        .address = *address, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1};
    cr_assert_eq(nodes[1]->ops->send(nodes[1], &outgoing), DGRAFT_OK);
}

Test(bus_links, each_copy_of_a_message_is_counted)
{
    struct dgraft_transport_stats before;
    struct dgraft_transport_stats after;
    link_with_1(2);
    link_with_1(3);
    nodes[1]->ops->stats(nodes[1], &before);
    expect_route(TWO | THREE, TWO | THREE);
    expect_route(THREE, THREE);
    nodes[1]->ops->stats(nodes[1], &after);
    cr_assert_eq(after.sent_datagrams - before.sent_datagrams, 3);
    cr_assert_eq(after.sent_bytes - before.sent_bytes, 3 * strlen("for you"));
}

Test(bus_links, two_beacons_take_different_connections)
{
    link_with_1(2);
    const struct dgraft_address first = tell_1(2, TWO, 1);
    const struct dgraft_address second = tell_1(2, TWO, 1);
    cr_assert_not(dgraft_address_equal(&first, &second));
    expect_quiet(1);
}

Test(bus_links, a_set_with_the_sender_in_it_reaches_the_others_once)
{
    link_with_1(2);
    link_with_1(3);
    expect_route(ONE | TWO, TWO);
}

Test(bus_links, a_peer_is_dialed_later_if_there_is_no_memory_for_its_socket)
{
    char address[80];
    nodes[1]->ops->local_address(nodes[1], address, sizeof address);
    sockets_fail = true;
    cr_assert_eq(nodes[2]->ops->peer_add(nodes[2], 1, address), DGRAFT_OK);
    sockets_fail = false;

    clock_advance_ms(NNG_CLOCK, POLL_MS);
    nodes[2]->ops->flush(nodes[2]);
    greet(nodes[2], nodes[1], 1);
}

Test(bus_links, a_message_to_an_address_reaches_only_that_peer)
{
    struct dgraft_address addresses[2];
    link_with_1(2);
    link_with_1(3);
    addresses[0] = tell_1(2, ONE, 1);
    cr_assert(nodes[1]->ops->peer_address(nodes[1], 2, &addresses[1]));
    for (int i = 0; i < 2; i++) {
        send_to_address(&addresses[i]);
        expect_text(nodes[2], "answer");
        expect_quiet(3);
    }
}

Test(bus_links, a_peer_that_cannot_be_dialed_is_reached_over_its_own_connection)
{
    link_with_1(2);
    hide_3_behind(NOWHERE);
    expect_route(THREE, TWO | THREE);
    expect_route(TWO | THREE, TWO | THREE);
    expect_route(TWO, TWO);
}

Test(bus_links, messages_for_a_peer_that_has_stopped_reach_nobody)
{
    link_with_1(2);
    hide_3_behind(NOWHERE);
    close_patiently(nodes[3]);
    nodes[3] = NULL;

    struct dgraft_datagram datagram;
    bool is_overheard = true;
    for (int tries = 0; tries < TRIES && is_overheard; tries++) { /* until nng has seen the connection end */
        say(1, THREE, "anybody?");
        is_overheard = take_within(nodes[2], QUIET_MS, &datagram);
        dgraft_buffer_release(is_overheard ? datagram.buffer : NULL);
    }
    cr_assert_not(is_overheard);
}

/* The host of node 3 may have died, which leaves its connection open. */
Test(bus_links, messages_for_a_peer_that_has_fallen_silent_reach_nobody)
{
    link_with_1(2);
    hide_3_behind(NOWHERE);
    poll_links(5);
    expect_route(THREE, 0);

    (void)tell_1(3, ONE, 1);
    expect_route(THREE, TWO | THREE);
}

/* Node 2 has taken over the address of node 3, so the connection stands, but node 3 is never heard on it. */
Test(bus_links, a_peer_whose_address_leads_to_another_node_is_reached_over_its_own_connection)
{
    char address[80];
    nodes[2]->ops->local_address(nodes[2], address, sizeof address);
    cr_assert_eq(nodes[1]->ops->peer_add(nodes[1], 3, address), DGRAFT_OK);
    greet(nodes[1], nodes[2], 1);
    hide_3_behind(address);
    expect_route(THREE, TWO);

    for (int polls = 0; polls < 6; polls++) {
        say(1, THREE, GREETING);
        (void)tell_1(3, ONE, 1);
        poll_links(1);
    }
    expect_route(THREE, THREE);
}

Test(bus_links, connections_have_keepalive)
{
    int connections = 0;
    link_with_1(2);
    for (int descriptor = 0; descriptor < 256; descriptor++) {
        struct sockaddr_in peer = {0};
        socklen_t size = sizeof peer;
        int is_on = 0;
        if (getpeername(descriptor, (struct sockaddr *)&peer, &size) == 0 && peer.sin_family == AF_INET) {
            size = sizeof is_on;
            cr_assert_eq(getsockopt(descriptor, SOL_SOCKET, SO_KEEPALIVE, &is_on, &size), 0);
            connections += is_on != 0;
        }
    }
    cr_assert_eq(connections, 4, "both ends of two connections");
}
