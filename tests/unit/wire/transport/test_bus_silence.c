/* The bus transport and a peer of which nothing is heard. The peer is a plain socket. */
#include "tests/support/temp_directory.h"
#include "tests/unit/wire/bus_rig.h"

#include <dgraft/transport.h>

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <netinet/in.h>
#include <nng/nng.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#define POLL_MS 500 /* the bus looks after its connections this often */

static struct dgraft_transport *transport; /* of node 1 */
static int peer;                           /* node 2 listens */
static unsigned dials; /* by the transport; nng also repeats a dial by itself, after 10 s without a greeting */

int __real_nng_dialer_start(nng_dialer dialer, int flags);
int __wrap_nng_dialer_start(nng_dialer dialer, int flags);

int __wrap_nng_dialer_start(nng_dialer dialer, int flags)
{
    dials++;
    return __real_nng_dialer_start(dialer, flags);
}

static void open_with_peer_at(const char *text)
{
    clock_hold(NNG_CLOCK);
    transport = open_at("127.0.0.1:0", 1);
    cr_assert_eq(transport->ops->peer_add(transport, 2, text), DGRAFT_OK);
    transport->ops->flush(transport);
}

static void open_ends(void)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    char text[40];
    peer = socket(AF_INET, SOCK_STREAM, 0);
    cr_assert_eq(bind(peer, (struct sockaddr *)&at, size), 0);
    cr_assert(listen(peer, 8) == 0 && getsockname(peer, (struct sockaddr *)&at, &size) == 0);
    (void)snprintf(text, sizeof text, "127.0.0.1:%u", ntohs(at.sin_port));
    open_with_peer_at(text);
}

static void close_ends(void)
{
    transport->ops->close(transport);
    (void)close(peer);
}

TestSuite(bus_silence, .init = open_ends, .fini = close_ends);

static int accept_next(void)
{
    struct pollfd ready = {.fd = peer, .events = POLLIN};
    cr_assert_eq(poll(&ready, 1, HANG_MS), 1, "nothing connects");
    return accept(peer, NULL, NULL);
}

/* Returns whether node 1 dials again within this time. Meanwhile it speaks to node 2, or only looks after its
 * connections. */
static bool dials_within(int wait_ms, bool speaks)
{
    const struct iovec piece = {.iov_base = "there?", .iov_len = 6};
    const struct dgraft_outgoing outgoing = {
        .to = dgraft_node_set_of(2), .class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1};
    const unsigned before = dials;
    for (int ms = 0; ms < wait_ms && dials == before; ms += POLL_MS) {
        cr_assert(!speaks || transport->ops->send(transport, &outgoing) == DGRAFT_OK);
        clock_advance_ms(NNG_CLOCK, POLL_MS);
        transport->ops->flush(transport);
    }
    return dials > before;
}

static void hear_node_2(void)
{
    struct dgraft_datagram datagram;
    cr_assert(take_any_within(transport, HANG_MS, &datagram));
    transport->ops->peer_heard(transport, 2, &datagram.source);
    dgraft_buffer_release(datagram.buffer);
}

static void send_message(int connection)
{
    static const uint8_t bytes[9] = {0, 0, 0, 0, 0, 0, 0, 1, '!'};
    cr_assert_eq(send(connection, bytes, sizeof bytes, MSG_NOSIGNAL), (ssize_t)sizeof bytes);
    hear_node_2();
}

/* Sends a greeting and a message, which node 1 hears. */
static void speak(int connection)
{
    static const uint8_t bytes[8] = {0, 'S', 'P', 0, 0, 0x70, 0, 0};
    cr_assert_eq(send(connection, bytes, sizeof bytes, MSG_NOSIGNAL), (ssize_t)sizeof bytes);
    send_message(connection);
}

Test(bus_silence, a_peer_that_stops_answering_is_dialed_again)
{
    const int first = accept_next();
    speak(first);
    cr_assert_not(dials_within(2000, true));
    cr_assert(dials_within(3000, true));
    const int second = accept_next();
    cr_assert_geq(second, 0);
    (void)close(second);
    (void)close(first);
}

Test(bus_silence, a_connection_that_does_not_come_about_is_tried_again)
{
    const int first = accept_next();
    cr_assert(dials_within(5000, false));
    const int second = accept_next();
    cr_assert_geq(second, 0);
    (void)close(second);
    (void)close(first);
}

Test(bus_silence, a_peer_that_was_not_asked_may_be_silent)
{
    const int only = accept_next();
    speak(only);
    cr_assert_not(dials_within(60000, false));
    (void)close(only);
}

/* A firewall may have forgotten only one of the two connections. */
Test(bus_silence, a_peer_that_is_heard_only_on_its_own_connection_is_dialed_again)
{
    const int dialed = accept_next();
    const int own = non_peer_to(transport);
    speak(dialed);
    for (int polls = 0; polls < 20; polls++) {
        cr_assert_not(dials_within(POLL_MS, true));
        send_message(dialed);
    }

    bool has_dialed = false;
    for (int polls = 0; polls < 10 && !has_dialed; polls++) {
        has_dialed = dials_within(POLL_MS, true);
        send_message(own);
    }
    cr_assert(has_dialed);
    (void)close(own);
    (void)close(dialed);
}

Test(bus_silence_ipc, a_paused_peer_is_not_dialed_again)
{
    char folder[] = "bus-silence-XXXXXX";
    char text[80];
    temp_directory_make(folder);
    (void)snprintf(text, sizeof text, "ipc:///proc/self/cwd/%s/2", folder);
    struct dgraft_transport *paused = open_at(text, 2);
    open_with_peer_at(text);
    greet(transport, paused, 1);
    cr_assert_eq(send_bytes(paused, 1, "!", 1), DGRAFT_OK);
    hear_node_2();

    cr_assert_not(dials_within(60000, true));
    close_patiently(transport);
    close_patiently(paused);
    temp_directory_remove(folder);
}
