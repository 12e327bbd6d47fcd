/* Peers of the transports bus and survey that are given by name. */
#include "tests/support/harness.h"
#include "tests/unit/wire/fake_names.h"
#include "tests/unit/wire/held_clock.h"

#include <dgraft/transport.h>

#include <criterion/criterion.h>
#include <criterion/parameterized.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#define TRY_MS 10
#define TRIES  (HANG_MS / TRY_MS)

enum kind { BUS = 1, SURVEY = 2 };

static struct dgraft_transport *open_end(enum kind kind, const char *listen, dgraft_node_id self)
{
    const struct dgraft_bus_options options = {.listen = listen, .self = self};
    struct dgraft_transport *end = NULL;
    char why[200] = "";
    const enum dgraft_status status = kind == BUS ? dgraft_bus_open(&options, &end, why, sizeof why)
                                                  : dgraft_survey_open(&options, &end, why, sizeof why);
    cr_assert_eq(status, DGRAFT_OK, "%s", why);
    return end;
}

/* Writes HOST:PORT with the port of an end. */
static void beside(const struct dgraft_transport *end, const char *host, char text[80])
{
    char local[80];
    end->ops->local_address(end, local, sizeof local);
    (void)snprintf(text, 80, "%s%s", host, strrchr(local, ':'));
}

/* Asks until the question arrives: with a survey by the route of surveys, which has a token. */
static void ask_until_heard(enum kind kind, struct dgraft_transport *end, struct dgraft_transport *other)
{
    char question[] = "there?";
    const struct iovec piece = {question, sizeof question - 1};
    const struct dgraft_outgoing outgoing = {
        .to = dgraft_node_set_of(2), .class_ = DGRAFT_SEND_QUESTION, .pieces = &piece, .piece_count = 1};
    bool heard = false;
    for (int tries = 0; tries < TRIES && !heard; tries++) {
        struct dgraft_datagram datagram;
        struct pollfd ready = {.fd = other->ops->descriptor(other), .events = POLLIN};
        cr_assert_eq(end->ops->send(end, &outgoing), DGRAFT_OK);
        end->ops->flush(end);
        (void)poll(&ready, 1, TRY_MS);
        while (other->ops->receive(other, &datagram, 1) == 1) {
            heard = heard || kind == BUS || datagram.token != 0;
            dgraft_buffer_release(datagram.buffer);
        }
    }
    cr_assert(heard, "nothing arrives");
}

ParameterizedTestParameters(bus_names, a_peer_is_dialed_when_its_name_gets_an_address)
{
    static enum kind kinds[] = {BUS, SURVEY};
    return cr_make_param_array(enum kind, kinds, 2);
}

ParameterizedTest(enum kind *kind, bus_names, a_peer_is_dialed_when_its_name_gets_an_address)
{
    char text[80];
    struct dgraft_transport *end = open_end(*kind, "127.0.0.1:0", 1);
    struct dgraft_transport *other = open_end(*kind, "127.0.0.2:0", 2);
    name_set("late", "");
    beside(other, "late", text);
    cr_assert_eq(end->ops->peer_add(end, 2, text), DGRAFT_OK);
    name_set("late", "127.0.0.2");
    ask_until_heard(*kind, end, other);
    end->ops->close(end);
    other->ops->close(other);
}

ParameterizedTestParameters(bus_names, a_peer_is_dialed_at_its_new_address)
{
    static enum kind kinds[] = {BUS, SURVEY};
    return cr_make_param_array(enum kind, kinds, 2);
}

ParameterizedTest(enum kind *kind, bus_names, a_peer_is_dialed_at_its_new_address)
{
    char text[80];
    struct dgraft_transport *end = open_end(*kind, "127.0.0.1:0", 1);
    struct dgraft_transport *other = open_end(*kind, "127.0.0.2:0", 2);
    name_set("moves", "127.0.0.2");
    beside(other, "moves", text);
    cr_assert_eq(end->ops->peer_add(end, 2, text), DGRAFT_OK);
    ask_until_heard(*kind, end, other);
    char moved[80];
    beside(other, "127.0.0.3", moved);
    other->ops->close(other);
    other = open_end(*kind, moved, 2);
    name_set("moves", "127.0.0.3");
    cr_assert_eq(end->ops->peer_add(end, 2, text), DGRAFT_OK); /* looks it up again */
    ask_until_heard(*kind, end, other);
    end->ops->close(end);
    other->ops->close(other);
}

ParameterizedTestParameters(bus_names, a_node_follows_its_host_to_another_address)
{
    static enum kind kinds[] = {BUS, SURVEY};
    return cr_make_param_array(enum kind, kinds, 2);
}

ParameterizedTest(enum kind *kind, bus_names, a_node_follows_its_host_to_another_address)
{
    char text[80];
    char moved[80];
    struct dgraft_transport *end = open_end(*kind, "127.0.0.1:0", 1);
    struct dgraft_transport *other = open_end(*kind, "127.0.0.3:0", 2); /* for a port that is free */
    beside(other, "home", text);
    beside(other, "127.0.0.4", moved);
    close_patiently(other);
    name_set("home", "127.0.0.3");
    other = open_end(*kind, text, 2);
    host_loses("127.0.0.3");
    name_set("home", "127.0.0.4");
    for (int tries = 0; tries < TRIES && strcmp(text, moved) != 0; tries++) {
        other->ops->flush(other);
        nap_ms(TRY_MS);
        other->ops->local_address(other, text, sizeof text);
    }
    cr_assert_str_eq(text, moved);
    cr_assert_eq(end->ops->peer_add(end, 2, moved), DGRAFT_OK);
    ask_until_heard(*kind, end, other);
    end->ops->close(end);
    other->ops->close(other);
}

/* The lookup never ends, so a call that waited for it would hang. */
Test(bus_names, a_silent_name_server_delays_nothing)
{
    struct dgraft_transport *end = open_end(BUS, "127.0.0.1:0", 1);
    name_set("silent", NULL);
    cr_assert_eq(end->ops->peer_add(end, 2, "silent:7001"), DGRAFT_OK);
    end->ops->close(end);
}

/* There the surveys of the peer would have no port. */
Test(bus_names, a_survey_refuses_the_highest_ports_of_names)
{
    struct dgraft_transport *end = open_end(SURVEY, "127.0.0.1:0", 1);
    name_set("late", "");
    cr_assert_eq(end->ops->peer_add(end, 2, "late:65000"), DGRAFT_STATUS_ADDRESS);
    cr_assert_eq(end->ops->peer_add(end, 2, "late:64000"), DGRAFT_OK);
    end->ops->close(end);
}
