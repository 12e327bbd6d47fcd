/* A transport at 0.0.0.0 answers from the address that it was asked at. Loopback has all of 127.0.0.0/8. */
#include "tests/unit/wire/udp_ends.h"
#include "wire/transport/udp/udp_parts.h"

static struct dgraft_transport *server;
static int client;

static void open_ends(void)
{
    char text[80];
    hold_rounds();
    server = open_at("0.0.0.0:0", 0, 0);
    client = open_bare(text, sizeof text);
}

static void close_ends(void)
{
    server->ops->close(server);
    close(client);
}

TestSuite(udp_local, .init = open_ends, .fini = close_ends);

/* Asks at 127.0.0.HOST, and returns the address for the answer. */
static struct dgraft_address ask_at(unsigned host)
{
    char own[80];
    char text[80];
    server->ops->local_address(server, own, sizeof own);
    (void)snprintf(text, sizeof text, "127.0.0.%u%.10s", host, strchr(own, ':'));
    send_bare(client, text, "question", 8);

    const struct dgraft_datagram datagram = take_one(server);
    dgraft_buffer_release(datagram.buffer);
    return datagram.source;
}

/* Queues so many answers of equal size. */
static void answer(const struct dgraft_address *to, size_t count)
{
    static char bytes[400];
    const struct iovec piece = {.iov_base = bytes, .iov_len = 100 * count};
    const struct dgraft_outgoing outgoing = {
        .address = *to, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1, .segment_bytes = 100};
    cr_assert_eq(server->ops->send(server, &outgoing), DGRAFT_OK);
}

static void expect_answers_from(unsigned host, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        char bytes[500];
        struct sockaddr_in from = {0};
        socklen_t size = sizeof from;
        cr_assert_eq(poll(&(struct pollfd){.fd = client, .events = POLLIN}, 1, HANG_MS), 1, "nothing arrived");
        cr_assert_eq(recvfrom(client, bytes, sizeof bytes, 0, (struct sockaddr *)&from, &size), 100);
        cr_assert_eq(ntohl(from.sin_addr.s_addr), INADDR_LOOPBACK - 1 + host);
    }
}

Test(udp_local, each_answer_of_a_batch_has_its_own_source)
{
    const struct dgraft_address second = ask_at(2);
    const struct dgraft_address third = ask_at(3);
    answer(&second, 3);
    answer(&third, 1);
    answer(&third, 1);
    answer(&second, 1);
    server->ops->flush(server);

    expect_answers_from(2, 3);
    expect_answers_from(3, 2);
    expect_answers_from(2, 1);
}

Test(udp_local, a_host_may_have_more_addresses_than_the_table)
{
    for (unsigned host = 1; host <= 3 * UDP_LOCALS_MAX; host++) {
        const struct dgraft_address to = ask_at(host);
        answer(&to, 1);
        server->ops->flush(server);
        expect_answers_from(host, 1);
    }
}

Test(udp_local, an_answer_leaves_although_its_address_is_gone)
{
    struct dgraft_udp *udp = dgraft_udp_of(server);
    const struct dgraft_address to = ask_at(2);
    cr_assert_eq(inet_pton(AF_INET, "192.0.2.1", &udp->locals.of[to.local - 1].four.ipi_spec_dst), 1);
    answer(&to, 3);
    server->ops->flush(server);

    expect_answers_from(1, 3);
    cr_assert_eq(stats_of(server).send_failures, 0);
    cr_assert(udp->segmentation && udp->segment_bytes_max == UDP_DATAGRAM_BYTES_MAX);
}
