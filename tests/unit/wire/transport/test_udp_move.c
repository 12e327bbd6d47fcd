/* A host gets another address while a transport listens at its name. */
#include "tests/support/harness.h"
#include "tests/unit/wire/fake_names.h"
#include "tests/unit/wire/udp_ends.h"

#include <unistd.h>

TestSuite(udp_move, .init = hold_rounds);

static void follows_its_host(const char *group)
{
    char text[80];
    char home[80];
    char moved[80];
    char why[200] = "";
    const struct dgraft_udp_options options = {.listen = home, .self = 1, .multicast = group};
    struct dgraft_datagram datagram;
    struct dgraft_transport *end = open_any(); /* for a port that is free */
    struct dgraft_transport *other = open_any();
    end->ops->local_address(end, text, sizeof text);
    end->ops->close(end);
    (void)snprintf(home, sizeof home, "home%s", strrchr(text, ':'));
    (void)snprintf(moved, sizeof moved, "127.0.0.4%s", strrchr(text, ':'));
    name_set("home", "127.0.0.3");
    cr_assert_eq(dgraft_udp_open(&options, &end, why, sizeof why), DGRAFT_OK, "%s", why);
    const int descriptor = end->ops->descriptor(end);
    host_loses("127.0.0.3");
    name_set("home", "127.0.0.4");
    for (int tries = 0; tries < TRIES && strcmp(text, moved) != 0; tries++) {
        end->ops->flush(end);
        cr_assert_eq(end->ops->receive(end, &datagram, 1), 0);
        rest();
        end->ops->local_address(end, text, sizeof text);
    }
    cr_assert_str_eq(text, moved);
    cr_assert_eq(end->ops->descriptor(end), descriptor, "others wait for it");
    add_peer(end, 2, other);
    add_peer(other, 1, end);
    cr_assert_eq(send_bytes(other, dgraft_node_set_of(1), "there?", 6, 0), DGRAFT_OK);
    expect_text(end, "there?");
    cr_assert_eq(send_bytes(end, dgraft_node_set_of(2), "here", 4, 0), DGRAFT_OK);
    expect_text(other, "here");
    end->ops->close(end);
    other->ops->close(other);
}

Test(udp_move, a_node_follows_its_host_to_another_address)
{
    follows_its_host(NULL);
}

Test(udp_move, that_holds_with_a_group)
{
    char group[OWN_ADDRESS_BYTES];
    follows_its_host(own_group(group));
}

static void keep_report(void *context, const char *text)
{
    (void)snprintf(context, 400, "%s", text);
}

Test(udp_move, a_lost_address_without_a_name_is_reported)
{
    char reported[400] = "";
    char why[200] = "";
    struct dgraft_transport *end = NULL;
    const struct dgraft_udp_options options = {
        .listen = "127.0.0.3:0", .self = 1, .report = keep_report, .report_context = reported};
    cr_assert_eq(dgraft_udp_open(&options, &end, why, sizeof why), DGRAFT_OK, "%s", why);
    host_loses("127.0.0.3");
    for (int tries = 0; tries < TRIES && reported[0] == 0; tries++) {
        end->ops->flush(end);
        rest();
    }
    cr_assert_not_null(strstr(reported, "127.0.0.3:"), "%s", reported);
    end->ops->close(end);
}

Test(udp_move, a_listener_that_cannot_follow_says_so_and_tries_again)
{
    char reported[400] = "";
    char home[80];
    char why[200] = "";
    struct sockaddr_in moved = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK + 3)};
    socklen_t size = sizeof moved;
    const int squatter = socket(AF_INET, SOCK_STREAM, 0);
    cr_assert_eq(bind(squatter, (struct sockaddr *)&moved, size), 0);
    cr_assert_eq(getsockname(squatter, (struct sockaddr *)&moved, &size), 0);

    struct dgraft_transport *end = NULL;
    const struct dgraft_udp_options options = {
        .listen = home, .self = 1, .report = keep_report, .report_context = reported};
    (void)snprintf(home, sizeof home, "udp+tcp://home:%u", ntohs(moved.sin_port));
    name_set("home", "127.0.0.3");
    cr_assert_eq(dgraft_udp_open(&options, &end, why, sizeof why), DGRAFT_OK, "%s", why);
    host_loses("127.0.0.3");
    name_set("home", "127.0.0.4");
    for (int tries = 0; strstr(reported, "TCP") == NULL; tries++) {
        cr_assert_lt(tries, TRIES, "%s", reported);
        end->ops->flush(end);
        expect_nothing(end);
        rest();
    }

    (void)close(squatter);
    const int client = socket(AF_INET, SOCK_STREAM, 0);
    for (int tries = 0; connect(client, (struct sockaddr *)&moved, size) != 0; tries++) {
        cr_assert_lt(tries, TRIES);
        expect_nothing(end);
        rest();
    }
    (void)close(client);
    end->ops->close(end);
}
