/* Peers of the udp transport whose names have several addresses, or others than before. */
#include "tests/unit/wire/fake_names.h"
#include "tests/unit/wire/udp_ends.h"

TestSuite(udp_names, .init = hold_rounds);

/* An end at an address, as a node. */
static struct dgraft_transport *open_node(const char *listen, dgraft_node_id self, size_t datagram_bytes)
{
    const struct dgraft_udp_options options = {
        .listen = listen, .self = self, .datagram_bytes_max = datagram_bytes, .receive_buffer_bytes = 100000};
    struct dgraft_transport *end = NULL;
    char why[200] = "";
    cr_assert_eq(dgraft_udp_open(&options, &end, why, sizeof why), DGRAFT_OK, "%s", why);
    return end;
}

/* Writes NAME:PORT with the port of an end. */
static void named(const struct dgraft_transport *end, const char *name, char text[80])
{
    char local[80];
    end->ops->local_address(end, local, sizeof local);
    (void)snprintf(text, 80, "%s%s", name, strrchr(local, ':'));
}

static bool uses(const struct dgraft_transport *end, dgraft_node_id id, const char *host)
{
    struct dgraft_address address;
    char text[80] = "";
    if (end->ops->peer_address(end, id, &address)) {
        dgraft_address_text(&address, text, sizeof text);
    }
    return strncmp(text, host, strlen(host)) == 0 && text[strlen(host)] == ':';
}

static void turn(struct dgraft_transport *end)
{
    struct dgraft_datagram datagram;
    end->ops->flush(end);
    cr_assert_eq(end->ops->receive(end, &datagram, 1), 0);
}

static void turn_both(struct dgraft_transport *end, struct dgraft_transport *other)
{
    turn(end);
    turn(other);
    rest();
}

/* Has the ends take turns until the first one uses this address for peer 2. */
static void turn_until(struct dgraft_transport *end, struct dgraft_transport *other, const char *host)
{
    for (int tries = 0; tries < TRIES && !uses(end, 2, host); tries++) {
        turn_both(end, other);
    }
    cr_assert(uses(end, 2, host), "never %s", host);
}

static void keeps_what_works(size_t datagram_bytes)
{
    char text[80];
    struct dgraft_transport *end = open_node("127.0.0.1:0", 1, datagram_bytes);
    struct dgraft_transport *other = open_node("127.0.0.3:0", 2, datagram_bytes);
    add_peer(other, 1, end);
    name_set("pair", "127.0.0.2 127.0.0.3");
    named(other, "pair", text);
    cr_assert_eq(end->ops->peer_add(end, 2, text), DGRAFT_OK);
    turn_until(end, other, "127.0.0.3");
    for (int i = 0; i < 10; i++) { /* it answers there */
        turn_both(end, other);
    }
    const unsigned lookups = name_lookups("pair");
    while (name_lookups("pair") < lookups + 2) {                   /* the first has ended when the second begins */
        cr_assert_eq(end->ops->peer_add(end, 2, text), DGRAFT_OK); /* looks it up again */
        turn_both(end, other);
        cr_assert(uses(end, 2, "127.0.0.3"), "a working address is given up");
    }
    end->ops->close(end);
    other->ops->close(other);
}

Test(udp_names, a_working_address_is_kept)
{
    keeps_what_works(0);
}

Test(udp_names, that_holds_with_a_configured_size)
{
    keeps_what_works(1400);
}

/* The peer cannot say anything, because it does not know this node. */
Test(udp_names, all_addresses_are_tried_while_a_peer_is_silent)
{
    struct dgraft_transport *end = open_node("127.0.0.1:0", 1, 0);
    struct dgraft_transport *other = open_node("127.0.0.1:0", 2, 0);
    name_set("pair", "127.0.0.2 127.0.0.3");
    cr_assert_eq(end->ops->peer_add(end, 2, "pair:7001"), DGRAFT_OK);
    turn_until(end, other, "127.0.0.2");
    turn_until(end, other, "127.0.0.3");
    end->ops->close(end);
    other->ops->close(other);
}

Test(udp_names, a_silent_peer_is_followed_to_its_new_address)
{
    struct dgraft_transport *end = open_node("127.0.0.1:0", 1, 0);
    struct dgraft_transport *other = open_node("127.0.0.1:0", 2, 0);
    name_set("moves", "127.0.0.2");
    cr_assert_eq(end->ops->peer_add(end, 2, "moves:7001"), DGRAFT_OK);
    turn_until(end, other, "127.0.0.2");
    name_set("moves", "127.0.0.3");
    cr_assert_eq(end->ops->peer_add(end, 2, "moves:7001"), DGRAFT_OK);
    turn_until(end, other, "127.0.0.3");
    end->ops->close(end);
    other->ops->close(other);
}

static void keep_report(void *context, const char *text)
{
    (void)snprintf(context, 400, "%s", text);
}

/* The socket of a node has one family. */
Test(udp_names, a_peer_of_the_other_family_is_reported)
{
    char reported[400] = "";
    char why[200] = "";
    struct dgraft_transport *end = NULL;
    const struct dgraft_udp_options options = {
        .listen = "127.0.0.1:0", .self = 1, .report = keep_report, .report_context = reported};
    cr_assert_eq(dgraft_udp_open(&options, &end, why, sizeof why), DGRAFT_OK, "%s", why);
    name_set("six", "::1");
    cr_assert_eq(end->ops->peer_add(end, 2, "six:7001"), DGRAFT_OK);
    for (int tries = 0; tries < TRIES && reported[0] == 0; tries++) {
        rest();
        turn(end);
    }
    cr_assert_not_null(strstr(reported, "node 2 has only IPv6"), "%s", reported);
    cr_assert_eq(end->ops->peer_add(end, 3, "[::1]:7001"), DGRAFT_STATUS_ADDRESS);
    cr_assert_not_null(strstr(reported, "node 3 has only IPv6"), "%s", reported);
    end->ops->close(end);
}

Test(udp_names, an_unknown_name_is_reported_even_while_another_address_stands_in)
{
    struct dgraft_transport *end = open_node("127.0.0.1:0", 1, 0);
    name_set("late", "");
    cr_assert_eq(end->ops->peer_add(end, 2, "late:7001"), DGRAFT_OK);
    cr_assert_eq(end->ops->peer_divert(end, 2, "127.0.0.3:7001"), DGRAFT_OK);
    for (int tries = 0; stats_of(end).unresolved != dgraft_node_set_of(2); tries++) {
        cr_assert_lt(tries, TRIES);
        turn_both(end, end);
    }
    name_set("late", "127.0.0.2");
    for (int tries = 0; stats_of(end).unresolved != 0; tries++) {
        cr_assert_lt(tries, TRIES);
        turn_both(end, end);
    }
    turn(end);
    cr_assert(uses(end, 2, "127.0.0.3"));
    end->ops->close(end);
}

/* The other end knows another address of this one, as behind address translation, and gets no answers. */
Test(udp_names, probes_are_heard_from_any_address_and_with_a_configured_size)
{
    struct dgraft_transport *end = open_node("127.0.0.1:0", 1, 1400);
    struct dgraft_transport *other = open_node("127.0.0.3:0", 2, 1400);
    add_peer(other, 1, end);
    cr_assert_eq(end->ops->peer_add(end, 2, "127.0.0.2:7001"), DGRAFT_OK);
    for (int tries = 0; stats_of(end).probes_heard[1] == 0; tries++) {
        cr_assert_lt(tries, TRIES);
        turn_both(end, other);
    }
    cr_assert(stats_of(end).probes && stats_of(other).probes_heard[0] == 0);
    end->ops->close(end);
    other->ops->close(other);
}
