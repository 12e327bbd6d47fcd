/* Probes of a peer's port, with the kernel's own reports over loopback. */
#include "tests/unit/wire/udp_ends.h"
#include "wire/transport/udp/udp_parts.h"

#include <dgraft/sealing.h>

#include <unistd.h>

TestSuite(udp_port, .init = hold_rounds);

static enum dgraft_port_report next_report(struct dgraft_transport *transport)
{
    receive_something(transport);
    return transport->ops->port_report(transport, 2);
}

/* With a configured size no other probes are sent. */
static struct dgraft_transport *open_end(const char *listen, const struct dgraft_key *key)
{
    struct dgraft_transport *transport = open_at(listen, 1200, 0);
    const struct dgraft_seal_options options = {.side = DGRAFT_SIDE_PEER, .key = key, .cluster = 7};
    cr_assert(key == NULL || dgraft_sealed_open(transport, &options, &transport) == DGRAFT_OK);
    return transport;
}

static void tells_open_from_closed(const char *listen, const struct dgraft_key *key)
{
    struct dgraft_transport *one = open_end(listen, key);
    struct dgraft_transport *two = open_end(listen, key);
    add_peer(one, 2, two);
    add_peer(two, 1, one);
    one->ops->port_probe(one, 2);
    cr_assert_eq(one->ops->port_report(one, 2), DGRAFT_PORT_NO_NEWS);
    receive_something(two);
    cr_assert_eq(next_report(one), DGRAFT_PORT_OPEN);

    two->ops->close(two);
    one->ops->port_probe(one, 2);
    cr_assert_eq(next_report(one), DGRAFT_PORT_CLOSED);
    cr_assert_eq(one->ops->port_report(one, 2), DGRAFT_PORT_NO_NEWS);
    one->ops->close(one);
}

Test(udp_port, is_open_or_closed)
{
    const struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "of this test"};
    tells_open_from_closed("127.0.0.1:0", NULL);
    tells_open_from_closed("127.0.0.1:0", &key);
    tells_open_from_closed("[::1]:0", &key);
}

static struct dgraft_transport *ends[4];

static bool sends_to_peer(dgraft_node_id id)
{
    const uint64_t before = stats_of(ends[1]).sent_datagrams;
    cr_assert_eq(send_bytes(ends[1], dgraft_node_set_of(id), "next", 4, 0), DGRAFT_OK);
    return stats_of(ends[1]).sent_datagrams > before;
}

static void hear_peer(dgraft_node_id id)
{
    struct dgraft_address address;
    cr_assert(ends[1]->ops->peer_address(ends[1], id, &address));
    ends[1]->ops->peer_heard(ends[1], id, &address);
}

static void open_three(void)
{
    for (dgraft_node_id id = 1; id <= 3; id++) {
        ends[id] = open_end("127.0.0.1:0", NULL);
    }
    for (dgraft_node_id id = 2; id <= 3; id++) {
        add_peer(ends[1], id, ends[id]);
        hear_peer(id);
    }
    ends[1]->ops->flush(ends[1]);
}

static void await_closed(dgraft_node_id id)
{
    while (!dgraft_node_set_has(dgraft_udp_of(ends[1])->closed, id)) {
        receive_something(ends[1]);
    }
}

/* The report about a plain datagram leads to a probe. */
static void close_peer(dgraft_node_id id)
{
    (void)ends[1]->ops->port_watch(ends[1], 0, 0);
    ends[id]->ops->close(ends[id]);
    cr_assert(sends_to_peer(id));
    await_closed(id);
}

Test(udp_port, that_stays_closed_gets_nothing_for_up_to_four_rounds)
{
    static const int pauses[] = {1, 2, 4, 4};
    open_three();
    close_peer(2);
    for (size_t i = 0; i < sizeof pauses / sizeof *pauses; i++) {
        for (int round = 0; round < pauses[i]; round++) {
            cr_assert_not(sends_to_peer(2));
            clock_advance_ms(UDP_CLOCK, ROUND_MS);
            ends[1]->ops->flush(ends[1]);
        }
        cr_assert(sends_to_peer(2));
        await_closed(2);
    }
    hear_peer(2);
    cr_assert(sends_to_peer(2));
    ends[1]->ops->close(ends[1]);
    ends[3]->ops->close(ends[3]);
}

Test(udp_port, that_is_closed_is_used_if_most_others_are_closed_too)
{
    open_three();
    close_peer(2);
    close_peer(3);
    cr_assert(sends_to_peer(2) && sends_to_peer(3));
    ends[1]->ops->close(ends[1]);
}

Test(udp_port, that_is_closed_is_used_if_reports_are_ignored)
{
    open_three();
    ends[2]->ops->close(ends[2]);
    ends[1]->ops->port_probe(ends[1], 2);
    cr_assert_eq(next_report(ends[1]), DGRAFT_PORT_CLOSED);
    cr_assert(sends_to_peer(2));
    ends[1]->ops->close(ends[1]);
    ends[3]->ops->close(ends[3]);
}

Test(udp_port, is_only_suspect_if_the_report_does_not_quote_the_current_probe)
{
    char text[80];
    uint8_t probe[32];
    struct dgraft_transport *one = open_end("127.0.0.1:0", NULL);
    struct pollfd bare = {.fd = open_bare(text, sizeof text), .events = POLLIN};
    cr_assert_eq(one->ops->peer_add(one, 2, text), DGRAFT_OK);
    one->ops->port_probe(one, 2);
    cr_assert_eq(poll(&bare, 1, HANG_MS), 1);
    cr_assert_eq(recv(bare.fd, probe, sizeof probe, 0), (ssize_t)sizeof probe);
    close(bare.fd);

    cr_assert_eq(send_bytes(one, 2, probe, sizeof probe, 0), DGRAFT_OK);
    cr_assert_eq(next_report(one), DGRAFT_PORT_CLOSED);
    cr_assert_eq(send_bytes(one, 2, probe, 15, 0), DGRAFT_OK);
    cr_assert_eq(next_report(one), DGRAFT_PORT_SUSPECT, "too short");
    probe[15] ^= 1;
    cr_assert_eq(send_bytes(one, 2, probe, sizeof probe, 0), DGRAFT_OK);
    cr_assert_eq(next_report(one), DGRAFT_PORT_SUSPECT, "another token");
    probe[15] ^= 1;
    one->ops->port_probe(one, 0);
    cr_assert_eq(send_bytes(one, 2, probe, sizeof probe, 0), DGRAFT_OK);
    cr_assert_eq(next_report(one), DGRAFT_PORT_SUSPECT, "the probe has ended");
    one->ops->close(one);
}

/* Returns a transport that watches its peer 2 from time 100 on. That port is closed. */
static struct dgraft_transport *open_watching(const char *listen, const struct dgraft_key *key)
{
    struct dgraft_transport *one = open_end(listen, key);
    struct dgraft_transport *two = open_end(listen, key);
    add_peer(one, 2, two);
    one->ops->flush(one);
    two->ops->close(two);
    cr_assert_eq(one->ops->port_watch(one, 2, 100), 0);
    return one;
}

static dgraft_time_ns send_refused(struct dgraft_transport *transport, dgraft_time_ns next_ns)
{
    uint8_t frame[80] = "dgrf and what anybody can guess";
    cr_assert_eq(send_bytes(transport, 2, frame, sizeof frame, 0), DGRAFT_OK);
    receive_something(transport);
    return transport->ops->port_watch(transport, 2, next_ns);
}

Test(udp_port, a_report_about_any_sealed_datagram_counts)
{
    const struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "of this test"};
    struct dgraft_transport *one = open_watching("[::1]:0", &key);
    cr_assert_eq(send_refused(one, 200), 100);
    cr_assert_eq(send_refused(one, 300), 200);
    cr_assert_eq(one->ops->port_watch(one, 2, 400), 0);
    one->ops->close(one);
}

Test(udp_port, without_a_key_only_a_marker_counts_and_only_a_busy_node_sends_one)
{
    struct dgraft_transport *one = open_watching("127.0.0.1:0", NULL);
    for (dgraft_time_ns next_ns = 200; next_ns <= 1000; next_ns += 100) {
        cr_assert_eq(send_refused(one, next_ns), 0);
    }
    for (unsigned i = 0; i < 12; i++) {
        cr_assert_eq(send_refused(one, 1000), i > 0 && i % 3 == 0 ? 1000 : 0, "datagram %u", i);
    }
    one->ops->close(one);
}

Test(udp_port, a_report_must_quote_the_encrypted_bytes_and_counts_once)
{
    uint8_t sealed[UDP_QUOTED_BYTES] = "dgsl, then 28 predictable bytes:secret";
    struct dgraft_transport *one = open_watching("127.0.0.1:0", NULL);
    struct dgraft_udp *udp = dgraft_udp_of(one);
    cr_assert_eq(send_bytes(one, 2, sealed, sizeof sealed, 0), DGRAFT_OK);
    dgraft_udp_watch_refused(udp, 2, sealed, sizeof sealed - 1);
    dgraft_udp_watch_refused(udp, 3, sealed, sizeof sealed);
    sealed[39] ^= 1;
    dgraft_udp_watch_refused(udp, 2, sealed, sizeof sealed);
    sealed[39] ^= 1;
    for (unsigned i = 0; i < 3; i++) {
        cr_assert_eq(one->ops->port_watch(one, 2, 200), i == 1 ? 100 : 0);
        dgraft_udp_watch_refused(udp, 2, sealed, sizeof sealed);
    }
    one->ops->close(one);
}
