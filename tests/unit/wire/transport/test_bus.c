/* The bus transport over loopback tcp and ipc. */
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"
#include "tests/unit/wire/bus_rig.h"
#include "tests/unit/wire/held_clock.h"

#include <dgraft/transport.h>

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <criterion/parameterized.h>
#include <netinet/in.h>
#include <nng/nng.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define LARGEST_BYTES (2u * 1024 * 1024)

enum kind { TCP = 1, IPC = 2 };

static char folder[] = "bus-test-XXXXXX";

/* A bus dials and hangs up by itself only when the test moves the clock. */
static void hold_looks(void)
{
    clock_hold(NNG_CLOCK);
}

TestSuite(bus, .init = hold_looks);

static void make_folder(void)
{
    temp_directory_make(folder);
}

static void remove_folder(void)
{
    char path[40];
    for (int i = 0; i < 10; i++) {
        snprintf(path, sizeof path, "%s/%d", folder, i);
        (void)unlink(path);
    }
    cr_assert_eq(rmdir(folder), 0);
}

/* An ipc address has space for some 70 characters only: the path is given from the root by way of /proc. */
static void address_for(enum kind kind, int number, char text[64])
{
    if (kind == TCP) {
        snprintf(text, 64, "127.0.0.1:0");
        return;
    }
    snprintf(text, 64, "ipc:///proc/self/cwd/%s/%d", folder, number);
}

struct trio {
    struct dgraft_transport *nodes[3];
};

static void trio_open(struct trio *trio, enum kind kind)
{
    for (int i = 0; i < 3; i++) {
        char text[64];
        address_for(kind, i, text);
        trio->nodes[i] = open_at(text, (dgraft_node_id)i + 1);
    }
    for (int i = 0; i < 3; i++) {
        for (int j = 0; j < 3; j++) {
            if (i != j) {
                add_peer(trio->nodes[i], (dgraft_node_id)j + 1, trio->nodes[j]);
            }
        }
    }
    for (int i = 0; i < 3; i++) {
        greet(trio->nodes[i], trio->nodes[(i + 1) % 3], 2);
        greet(trio->nodes[i], trio->nodes[(i + 2) % 3], 2);
    }
}

static void trio_close(struct trio *trio)
{
    for (int i = 0; i < 3; i++) {
        trio->nodes[i]->ops->close(trio->nodes[i]);
    }
}

ParameterizedTestParameters(bus, a_message_reaches_only_its_receiver)
{
    static enum kind kinds[] = {TCP, IPC};
    return cr_make_param_array(enum kind, kinds, 2);
}

ParameterizedTest(enum kind *kind, bus, a_message_reaches_only_its_receiver, .init = make_folder, .fini = remove_folder)
{
    struct trio trio;
    trio_open(&trio, *kind);
    cr_assert(trio.nodes[0]->one_send_for_all);
    for (int i = 0; i < 3; i++) {
        char text[20];
        snprintf(text, sizeof text, "from %d", i);
        cr_assert_eq(send_bytes(trio.nodes[i], dgraft_node_set_of((dgraft_node_id)(i + 1) % 3 + 1), text, strlen(text)),
                     DGRAFT_OK);
        expect_text(trio.nodes[(i + 1) % 3], text);
    }
    for (int i = 0; i < 3; i++) {
        struct dgraft_datagram datagram;
        cr_assert_not(take_within(trio.nodes[i], QUIET_MS, &datagram), "%d hears too much", i);
    }
    trio_close(&trio);
}

/* Says `text` to node 2 once, and counts how often it arrives, waiting `first_ms` for the first copy. */
static int hear(struct dgraft_transport *from, struct dgraft_transport *by, const char *text, int first_ms)
{
    struct dgraft_datagram datagram;
    int heard = 0;
    cr_assert_eq(send_bytes(from, 2, text, strlen(text)), DGRAFT_OK);
    while (take_within(by, heard == 0 ? first_ms : QUIET_MS, &datagram)) {
        heard += holds(&datagram, text) ? 1 : 0;
        dgraft_buffer_release(datagram.buffer);
    }
    return heard;
}

/* 1 has just been given an empty disk, and knows nobody. */
Test(bus, a_node_that_knows_no_peer_answers_those_that_have_dialed_it)
{
    struct dgraft_transport *a = open_at("127.0.0.1:0", 1);
    struct dgraft_transport *b = open_at("127.0.0.1:0", 2);
    struct dgraft_transport_stats stats;
    cr_assert_eq(hear(a, b, "nobody?", QUIET_MS), 0);
    a->ops->stats(a, &stats);
    cr_assert_eq(stats.send_failures, 1u);

    add_peer(b, 1, a);
    greet(b, a, 1);
    cr_assert_eq(hear(a, b, "an answer to somebody unknown", HANG_MS), 1);
    add_peer(a, 2, b);
    greet(a, b, 2);
    cr_assert_eq(hear(a, b, "by its own connection", HANG_MS), 1);
    a->ops->close(a);
    b->ops->close(b);
}

Test(bus, a_message_outlives_the_transport_that_it_came_by)
{
    struct dgraft_transport *a = open_at("127.0.0.1:0", 1);
    struct dgraft_transport *b = open_at("127.0.0.1:0", 2);
    struct dgraft_datagram kept;
    char source[80];
    add_peer(a, 2, b);
    greet(a, b, 1);
    cr_assert_eq(send_bytes(a, 2, "kept", 4), DGRAFT_OK);
    cr_assert(take_within(b, HANG_MS, &kept));
    cr_assert_eq(kept.bytes, kept.buffer->bytes, "a view, no copy");
    dgraft_address_text(&kept.source, source, sizeof source);
    cr_assert_eq(strncmp(source, "127.0.0.1:", 10), 0, "%s", source);
    a->ops->close(a);
    b->ops->close(b);
    cr_assert(holds(&kept, "kept"));
    dgraft_buffer_release(kept.buffer);
}

static void put_length(uint8_t out[8], uint64_t length)
{
    for (int i = 0; i < 8; i++) {
        out[i] = (uint8_t)(length >> (56 - 8 * i));
    }
}

static bool is_hung_up_on(int non_peer)
{
    struct pollfd ended = {.fd = non_peer, .events = POLLRDHUP};
    return poll(&ended, 1, HANG_MS) == 1;
}

Test(bus, delivers_messages_of_a_non_peer_and_hangs_up_on_an_oversized_one)
{
    static const uint64_t lengths[] = {LARGEST_BYTES + 1, UINT32_MAX, UINT64_C(1) << 40, UINT64_MAX};
    struct dgraft_transport *transport = open_at("127.0.0.1:0", 1);
    uint8_t message[11];
    int non_peer = non_peer_to(transport);
    put_length(message, 3);
    memcpy(message + 8, "odd", 3);
    cr_assert_eq(send(non_peer, message, sizeof message, MSG_NOSIGNAL), 11);
    expect_text(transport, "odd");
    put_length(message, 0);
    cr_assert_eq(send(non_peer, message, 8, MSG_NOSIGNAL), 8);
    expect_text(transport, "");
    close(non_peer);
    for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        non_peer = non_peer_to(transport);
        put_length(message, lengths[i]);
        cr_assert_eq(send(non_peer, message, sizeof message, MSG_NOSIGNAL), 11);
        cr_assert(is_hung_up_on(non_peer), "not hung up on after announcing %llu bytes",
                  (unsigned long long)lengths[i]);
        close(non_peer);
    }
    struct dgraft_datagram datagram;
    cr_assert_not(take_within(transport, QUIET_MS, &datagram));
    transport->ops->close(transport);
}

/* The bound holds for whom we dial, too: an address may be somebody else's by now. */
Test(bus, hangs_up_on_a_dialed_non_peer_that_announces_an_oversized_message)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof at;
    uint8_t message[16] = {0, 'S', 'P', 0, 0, 0x70, 0, 0};
    char text[40];
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    cr_assert_eq(bind(listener, (struct sockaddr *)&at, size), 0);
    cr_assert(listen(listener, 1) == 0 && getsockname(listener, (struct sockaddr *)&at, &size) == 0);
    snprintf(text, sizeof text, "127.0.0.1:%u", ntohs(at.sin_port));
    struct dgraft_transport *transport = open_at(NULL, 1);
    cr_assert_eq(transport->ops->peer_add(transport, 2, text), DGRAFT_OK);
    const int non_peer = accept(listener, NULL, NULL);
    cr_assert(non_peer >= 0);
    put_length(message + 8, LARGEST_BYTES + 1);
    cr_assert_eq(send(non_peer, message, sizeof message, MSG_NOSIGNAL), 16);
    cr_assert(is_hung_up_on(non_peer), "not hung up on");
    close(non_peer);
    close(listener);
    transport->ops->close(transport);
}

Test(bus, lets_non_peers_open_only_so_many_connections)
{
    enum { MANY = 300, AT_MOST = 256 };
    static struct pollfd non_peers[MANY];
    struct dgraft_transport *transport = open_at("127.0.0.1:0", 1);
    struct dgraft_transport *peer = open_at("127.0.0.1:0", 2);
    for (int i = 0; i < MANY; i++) {
        non_peers[i] = (struct pollfd){.fd = non_peer_to(transport), .events = POLLRDHUP};
    }
    for (int ms = 0; ms < HANG_MS && poll(non_peers, MANY, 0) < MANY - AT_MOST; ms += TRY_MS) {
        nap_ms(TRY_MS);
    }
    nap_ms(QUIET_MS);
    const int open_count = MANY - poll(non_peers, MANY, 0);
    cr_assert_leq(open_count, AT_MOST);
    cr_assert_geq(open_count, AT_MOST / 2);
    add_peer(transport, 2, peer); /* whom we dial is let in all the same */
    greet(transport, peer, 1);
    for (int i = 0; i < MANY; i++) {
        close(non_peers[i].fd);
    }
    peer->ops->close(peer);
    transport->ops->close(transport);
}

Test(bus, takes_over_the_path_that_a_killed_process_left, .init = make_folder, .fini = remove_folder)
{
    struct sockaddr_un left = {.sun_family = AF_UNIX};
    char text[64];
    address_for(IPC, 1, text);
    snprintf(left.sun_path, sizeof left.sun_path, "%s/1", folder);
    int dead = socket(AF_UNIX, SOCK_STREAM, 0);
    cr_assert_eq(bind(dead, (struct sockaddr *)&left, sizeof left), 0);
    close(dead); /* the file stays */
    struct dgraft_transport *transport = open_at(text, 1);
    transport->ops->close(transport);
}

Test(bus, says_what_is_wrong_with_an_address)
{
    static const struct {
        const char *text;
        const char *words;
    } cases[] = {{"", "HOST:PORT"},
                 {"localhost", "HOST:PORT"},
                 {"127.0.0.1:65536", "port"},
                 {"::1:7001", "brackets"},
                 {"no such host:7001", "space"},
                 {"ipc://relative", "ipc:///PATH"},
                 {"ipc://", "ipc:///PATH"},
                 {"ipc:///12345678901234567890123456789012345678901234567890123456789012345678901234567890", "at most"},
                 {"ipc:///no/such/folder/socket", "cannot listen"},
                 {"192.0.2.1:7001", "host"},
                 {"[fe80::1%lo]:7001", "link-local"}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct dgraft_transport *transport = NULL;
        char why[200] = "";
        cr_assert_neq(try_open(cases[i].text, 1, &transport, why, sizeof why), DGRAFT_OK, "%s", cases[i].text);
        cr_assert_null(transport);
        cr_assert_not_null(strstr(why, cases[i].words), "'%s' gives: %s", cases[i].text, why);
    }
    struct dgraft_transport *transport = open_at("127.0.0.1:0", 1);
    cr_assert_eq(transport->ops->peer_add(transport, 2, "nonsense"), DGRAFT_STATUS_ADDRESS);
    cr_assert_eq(transport->ops->peer_add(transport, 2, "ipc://relative"), DGRAFT_STATUS_ADDRESS);
    cr_assert_eq(transport->ops->peer_add(transport, 2, "[fe80::1%lo]:7001"), DGRAFT_STATUS_UNSUPPORTED);
    cr_assert_eq(transport->ops->peer_add(transport, 0, "127.0.0.1:7001"), DGRAFT_STATUS_MISUSE);
    transport->ops->close(transport);
}

Test(bus, names_an_address_in_use)
{
    struct dgraft_transport *first = open_at("127.0.0.1:0", 1);
    struct dgraft_transport *second = NULL;
    char text[80];
    char why[200] = "";
    first->ops->local_address(first, text, sizeof text);
    cr_assert_eq(try_open(text, 2, &second, why, sizeof why), DGRAFT_STATUS_ADDRESS_IN_USE);
    cr_assert_not_null(strstr(why, text), "%s", why);
    close_patiently(first);
    second = open_at(text, 2);
    second->ops->close(second);
}

/* Reads from a socket until nothing comes for a moment. Returns how many bytes came. */
static uint64_t read_until_quiet(int non_peer)
{
    static uint8_t bytes[65536];
    struct pollfd ready = {.fd = non_peer, .events = POLLIN};
    uint64_t count = 0;
    while (poll(&ready, 1, QUIET_MS) == 1) {
        const ssize_t got = recv(non_peer, bytes, sizeof bytes, 0);
        cr_assert_gt(got, 0);
        count += (uint64_t)got;
    }
    return count;
}

/* The receiver is a plain socket: from 1.6 on nng also drops what it has received, which no sender can count. */
Test(bus, counts_what_finds_a_full_queue)
{
    enum { COUNT = 3000, SIZE = 20000, UNCOUNTED = 2 * 17 };
    static const uint8_t bytes[SIZE];
    static const uint8_t empty[8];
    struct dgraft_transport *transport = open_at("127.0.0.1:0", 1);
    struct dgraft_transport_stats stats = {.send_failures = 0};
    const int non_peer = non_peer_to(transport);
    uint64_t came_bytes = 0;
    uint64_t came = 0;
    cr_assert_eq(transport->on_way_max, 16);
    cr_assert_eq(send(non_peer, empty, sizeof empty, MSG_NOSIGNAL), 8);
    expect_text(transport, "");
    (void)read_until_quiet(non_peer); /* its greeting */
    for (uint32_t i = 0; i < COUNT; i++) {
        cr_assert_eq(send_bytes(transport, 2, bytes, SIZE), DGRAFT_OK);
        if (i % 32 == 0) {
            nap_ms(1); /* nng takes messages, so its queue overflows, too */
        }
    }
    for (int ms = 0; ms < HANG_MS && came + stats.send_failures + UNCOUNTED < COUNT; ms += QUIET_MS) {
        came_bytes += read_until_quiet(non_peer);
        came = came_bytes / (8 + SIZE);
        transport->ops->stats(transport, &stats);
    }
    cr_assert_lt(came, COUNT, "this test needs more messages");
    cr_assert(came + stats.send_failures <= COUNT && came + stats.send_failures + UNCOUNTED >= COUNT,
              "%llu came, %llu counted as lost", (unsigned long long)came, (unsigned long long)stats.send_failures);
    close(non_peer);
    transport->ops->close(transport);
}

/* A node that comes back is heard again before the others would elect without it: they dial it often, however long it
 * was away. nng by itself waits for a second. The test finds a socket by its number, the first of this process. */
Test(bus, reaches_a_peer_that_was_away_within_an_election_timeout)
{
    enum { ELECTION_TIMEOUT_MS = 300 };
    nng_duration first_ms = 0;
    nng_duration longest_ms = 0;
    struct dgraft_transport *stays = open_at("127.0.0.1:0", 1);
    struct dgraft_transport *comes = open_at("127.0.0.1:0", 2);
    char text[80];
    comes->ops->local_address(comes, text, sizeof text);
    add_peer(stays, 2, comes);
    cr_assert_eq(nng_socket_get_ms((nng_socket){1}, NNG_OPT_RECONNMINT, &first_ms), 0);
    cr_assert_eq(nng_socket_get_ms((nng_socket){1}, NNG_OPT_RECONNMAXT, &longest_ms), 0);
    cr_assert(first_ms < ELECTION_TIMEOUT_MS && longest_ms < ELECTION_TIMEOUT_MS, "pauses of %d to %d ms",
              (int)first_ms, (int)longest_ms);
    greet(stays, comes, 1);
    close_patiently(comes);
    nap_ms(ELECTION_TIMEOUT_MS); /* some dials fail */
    comes = open_at(text, 2);
    greet(stays, comes, 1);
    comes->ops->close(comes);
    stays->ops->close(stays);
}

/* A member gets its next address while it still runs at the old one, and must hear of it there. */
Test(bus, a_peer_that_will_move_is_heard_where_it_is_until_it_has_moved)
{
    struct dgraft_transport *a = open_at("127.0.0.1:0", 1);
    struct dgraft_transport *b = open_at("127.0.0.1:0", 2);
    struct dgraft_transport *moved = open_at("127.0.0.1:0", 2);
    char text[80];
    int heard = 1;
    add_peer(a, 2, b);
    greet(a, b, 1);
    moved->ops->local_address(moved, text, sizeof text);
    close_patiently(moved);
    cr_assert_eq(a->ops->peer_add(a, 2, text), DGRAFT_OK);
    cr_assert_eq(hear(a, b, "you will move", HANG_MS), 1);
    moved = open_at(text, 2);
    greet(a, moved, 1);
    for (int tries = 0; tries < TRIES && heard > 0; tries++) {
        clock_advance_ms(NNG_CLOCK, 500);
        heard = hear(a, b, "still there?", QUIET_MS);
    }
    cr_assert_eq(heard, 0);
    moved->ops->close(moved);
    b->ops->close(b);
    a->ops->close(a);
}

/* A certificate made out to 127.0.0.1, signed by itself, and its key: for this test, and worth nothing. */
static const char identity[] = "-----BEGIN PRIVATE KEY-----\n"
                               "MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgA2E3CRXrDUviWTbx\n"
                               "wRi2eTO+H1BEZpJeDAVS7KYWxXGhRANCAASdTZBw7Zv1aEXauQQ7kTsVPcn6lga8\n"
                               "+0GMqKLhqOdUCCav0ZMJLYb4nRuGmHonoMmylNRnpzNxFtaqCjJnNL5K\n"
                               "-----END PRIVATE KEY-----\n"
                               "-----BEGIN CERTIFICATE-----\n"
                               "MIIBRzCB7qADAgECAgEBMAoGCCqGSM49BAMCMBQxEjAQBgNVBAMMCTEyNy4wLjAu\n"
                               "MTAgFw0yMDAxMDEwMDAwMDBaGA8yMTIwMDEwMTAwMDAwMFowFDESMBAGA1UEAwwJ\n"
                               "MTI3LjAuMC4xMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEnU2QcO2b9WhF2rkE\n"
                               "O5E7FT3J+pYGvPtBjKii4ajnVAgmr9GTCS2G+J0bhph6J6DJspTUZ6czcRbWqgoy\n"
                               "ZzS+SqMvMC0wDAYDVR0TBAUwAwEB/zAdBgNVHQ4EFgQU0aYJNEvBOEjSuVRAt6PA\n"
                               "7e8//IowCgYIKoZIzj0EAwIDSAAwRQIgDFJ28Q4zkiwRUVLluHcziPJwCTA4FkC2\n"
                               "TNcWEnKpWHECIQDIBTW95FgNIjUBRhgYrE5YOg3jOTqL8kc5dFcj5rA5Wg==\n"
                               "-----END CERTIFICATE-----\n";

static struct dgraft_transport *open_secured(const char *listen, dgraft_node_id self, const char *file)
{
    const struct dgraft_bus_options options = {
        .listen = listen, .self = self, .tls_identity = file, .tls_authority = file};
    struct dgraft_transport *transport = NULL;
    char why[200] = "";
    cr_assert_eq(dgraft_bus_open(&options, &transport, why, sizeof why), DGRAFT_OK, "%s", why);
    return transport;
}

/* A port that was free a moment ago, after a scheme. */
static void address_over(const char *scheme, char text[80])
{
    struct dgraft_transport *once = open_at("127.0.0.1:0", 1);
    char host_port[64];
    once->ops->local_address(once, host_port, sizeof host_port);
    close_patiently(once);
    snprintf(text, 80, "%s%s", scheme, host_port);
}

Test(bus, speaks_over_websockets)
{
    char text[80];
    address_over("ws://", text);
    struct dgraft_transport *a = open_at(NULL, 1);
    struct dgraft_transport *b = open_at(text, 2);
    cr_assert_eq(a->ops->peer_add(a, 2, text), DGRAFT_OK);
    cr_assert_eq(b->ops->peer_add(b, 1, "127.0.0.1:1"), DGRAFT_OK); /* which dials: where it listens does not matter */
    greet(a, b, 1);
    greet(b, a, 1);
    a->ops->close(a);
    b->ops->close(b);
}

Test(bus, requires_a_certificate_over_tls, .init = make_folder, .fini = remove_folder)
{
    char text[80];
    char path[40];
    struct dgraft_datagram datagram;
    snprintf(path, sizeof path, "%s/1", folder);
    FILE *file = fopen(path, "w");
    cr_assert(file != NULL && fputs(identity, file) >= 0 && fclose(file) == 0);
    address_over("tls+tcp://", text);
    struct dgraft_transport *a = open_secured(NULL, 1, path);
    struct dgraft_transport *b = open_secured(text, 2, path);
    struct dgraft_transport *non_peer = open_at(NULL, 1);
    cr_assert_eq(a->ops->peer_add(a, 2, text), DGRAFT_OK);
    cr_assert_eq(non_peer->ops->peer_add(non_peer, 2, text), DGRAFT_OK);
    cr_assert_eq(b->ops->peer_add(b, 1, "127.0.0.1:1"), DGRAFT_OK); /* which dials: where it listens does not matter */
    greet(a, b, 1);
    greet(b, a, 1);
    for (int i = 0; i < 20; i++) {
        cr_assert_eq(send_bytes(non_peer, 2, "let me in", 9), DGRAFT_OK);
        cr_assert_not(take_within(b, TRY_MS, &datagram), "a non-peer is heard");
    }
    non_peer->ops->close(non_peer);
    a->ops->close(a);
    b->ops->close(b);
}

/* With a queue that can be full, nng crashes now and then when a connection closes (nng_endpoints.c). The test finds the
 * socket by its number, the first of this process. */
Test(bus, has_no_receive_queue_that_connections_wait_for)
{
    struct dgraft_transport *transport = open_at("127.0.0.1:0", 1);
    const bool is_old = strncmp(nng_version(), "1.5.", 4) == 0;
    int receiving = -1;
    cr_assert_eq(nng_socket_get_int((nng_socket){1}, NNG_OPT_RECVBUF, &receiving), 0);
    cr_assert_eq(receiving == 0, is_old, "from 1.6 on nng needs a queue");
    transport->ops->close(transport);
}
