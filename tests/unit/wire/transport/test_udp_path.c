/* How large datagrams to peers are when nobody configured a size: see wire/transport/udp/udp_path.c. What narrower links do
 * to it is tested in network namespaces, by tests/system/cluster/narrow_ways.c. */
#include "tests/unit/wire/udp_ends.h"
#include "wire/transport/udp/udp_parts.h"

#include <dgraft/record.h>
#include <dgraft/sealing.h>

#include <arpa/inet.h>
#include <stdio.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#define ALWAYS      1232u
#define LARGEST     65000u
#define TRIP_MS     20u
#define PROBE_BYTES 32

TestSuite(udp_path, .init = hold_rounds);

/* Has both ends take turns until one has found out about the other. */
static void take_turns_until(struct dgraft_transport *end, struct dgraft_transport *other, size_t peer_bytes)
{
    for (int rounds = 0; rounds < 10 && end->peer_bytes_max != peer_bytes; rounds++) {
        clock_advance_ms(UDP_CLOCK, ROUND_MS);
        end->ops->flush(end);
        other->ops->flush(other);
        clock_advance_ms(UDP_CLOCK, TRIP_MS);
        receive_something(other);
        receive_something(end);
    }
    cr_assert_eq(end->peer_bytes_max, peer_bytes);
}

static void follows_the_path(const char *listen, size_t before)
{
    struct dgraft_transport *one = open_at(listen, 0, 0);
    struct dgraft_transport *two = open_at(listen, 0, 0);
    uint8_t *bytes = pattern(LARGEST);
    cr_assert_eq(dgraft_transport_peer_bytes(one), ALWAYS);
    add_peer(one, 2, two);
    add_peer(two, 1, one);
    cr_assert_eq(dgraft_transport_peer_bytes(one), before);
    take_turns_until(one, two, LARGEST);
    cr_assert_eq(one->datagram_bytes_max, ALWAYS, "to others than peers");
    const dgraft_time_ns trip_ns = stats_of(one).majority_trip_ns;
    cr_assert_eq(trip_ns / 1000000, TRIP_MS, "%lu ns to answer", (unsigned long)trip_ns);
    cr_assert_eq(send_bytes(one, 2, bytes, LARGEST, 0), DGRAFT_OK);
    expect_pattern(two, LARGEST, LARGEST);
    one->ops->peer_remove(one, 2);
    cr_assert_eq(dgraft_transport_peer_bytes(one), ALWAYS);
    free(bytes);
    one->ops->close(one);
    two->ops->close(two);
}

Test(udp_path, datagrams_to_peers_are_as_large_as_the_path_carries)
{
    follows_the_path("127.0.0.1:0", ALWAYS);
}

Test(udp_path, that_holds_for_ipv6)
{
    follows_the_path("[::1]:0", ALWAYS);
}

Test(udp_path, a_configured_size_stays)
{
    struct dgraft_transport *one = open_at("127.0.0.1:0", 3000, 0);
    struct dgraft_transport *two = open_any();
    add_peer(one, 2, two);
    add_peer(two, 1, one);
    take_turns_until(two, one, LARGEST); /* whoever has one answers all the same */
    cr_assert_eq(dgraft_transport_peer_bytes(one), 3000);
    one->ops->close(one);
    two->ops->close(two);
}

/* Nodes 1 and 2 with one key. */
static void open_sealed(struct dgraft_transport *ends[2])
{
    char why[200] = "";
    static const struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "one for all"};
    const struct dgraft_seal_options options = {.side = DGRAFT_SIDE_PEER, .key = &key, .cluster = 1};
    for (int i = 0; i < 2; i++) {
        const struct dgraft_udp_options udp = {.listen = "127.0.0.1:0", .self = (dgraft_node_id)(i + 1)};
        cr_assert_eq(dgraft_udp_open(&udp, &ends[i], why, sizeof why), DGRAFT_OK, "%s", why);
        cr_assert_eq(dgraft_sealed_open(ends[i], &options, &ends[i]), DGRAFT_OK);
    }
}

Test(udp_path, a_sealed_end_follows_too)
{
    struct dgraft_transport *ends[2];
    uint8_t *bytes = pattern(LARGEST);
    open_sealed(ends);
    add_peer(ends[0], 2, ends[1]);
    add_peer(ends[1], 1, ends[0]);
    cr_assert_eq(ends[0]->peer_bytes_max, ALWAYS - DGRAFT_SEAL_BYTES);
    take_turns_until(ends[0], ends[1], LARGEST - DGRAFT_SEAL_BYTES);
    cr_assert_eq(send_bytes(ends[0], 2, bytes, LARGEST - DGRAFT_SEAL_BYTES, 0), DGRAFT_OK);
    expect_pattern(ends[1], LARGEST - DGRAFT_SEAL_BYTES, LARGEST);
    free(bytes);
    ends[0]->ops->close(ends[0]);
    ends[1]->ops->close(ends[1]);
}

/* While a key is changed, one end may mark with the new one and the other still with the old one. */
Test(udp_path, ends_with_two_keys_find_out_about_each_other)
{
    static const struct dgraft_key keys[2] = {{.kind = DGRAFT_KEY_CLUSTER, .bytes = "the old one"},
                                              {.kind = DGRAFT_KEY_CLUSTER, .bytes = "the new one"}};
    struct dgraft_transport *ends[2];
    open_sealed(ends);
    for (int i = 0; i < 2; i++) {
        const struct dgraft_seal_options options = {
            .side = DGRAFT_SIDE_PEER, .key = &keys[i], .cluster = 1, .other_key = &keys[1 - i]};
        cr_assert_eq(dgraft_sealed_change_keys(ends[i], &options), DGRAFT_OK);
    }
    add_peer(ends[0], 2, ends[1]);
    add_peer(ends[1], 1, ends[0]);
    take_turns_until(ends[0], ends[1], LARGEST - DGRAFT_SEAL_BYTES);
    take_turns_until(ends[1], ends[0], LARGEST - DGRAFT_SEAL_BYTES);
    ends[0]->ops->close(ends[0]);
    ends[1]->ops->close(ends[1]);
}

/* A peer that is a bare socket, and answers probes up to a size of its choice. */
struct bare {
    int socket;
    char text[40];
    int large_count; /* probes that came, but for small ones */
};

static struct bare bare_open(void)
{
    struct bare bare = {.large_count = 0};
    bare.socket = open_bare(bare.text, sizeof bare.text);
    return bare;
}

/* Answers what waits, and returns how many rounds of probes that were: each has a small one. */
static int bare_answers(struct bare *bare, size_t largest)
{
    static uint8_t bytes[65536];
    struct sockaddr_in from;
    socklen_t from_size = sizeof from;
    ssize_t size = 0;
    int count = 0;
    while ((size = recvfrom(bare->socket, bytes, sizeof bytes, 0, (struct sockaddr *)&from, &from_size)) > 0) {
        cr_assert_eq(memcmp(bytes, "dgpp", 4), 0);
        cr_assert_eq(dgraft_get_u32(bytes + 4), (uint32_t)size);
        count += size == PROBE_BYTES ? 1 : 0;
        bare->large_count += size == PROBE_BYTES ? 0 : 1;
        if ((size_t)size <= largest) {
            memcpy(bytes, "dgpa", 4);
            cr_assert_eq(sendto(bare->socket, bytes, PROBE_BYTES, 0, (struct sockaddr *)&from, from_size), PROBE_BYTES);
        }
    }
    return count;
}

/* Lets so many rounds of probes pass; answers come up to a size. Returns how many further ones were left out. */
static int pass_rounds(struct dgraft_transport *transport, struct bare *bare, int rounds, size_t largest)
{
    struct pollfd ready = {.fd = bare->socket, .events = POLLIN};
    int skipped = 0;
    for (int i = 0; i < rounds; i++) {
        clock_advance_ms(UDP_CLOCK, ROUND_MS);
        transport->ops->flush(transport);
        if (dgraft_udp_of(transport)->skipped_round) {
            skipped++;
            clock_advance_ms(UDP_CLOCK, ROUND_MS);
            transport->ops->flush(transport);
        }
        cr_assert_eq(poll(&ready, 1, HANG_MS), 1);
        cr_assert_eq(bare_answers(bare, largest), 1);
        expect_nothing(transport);
    }
    return skipped;
}

Test(udp_path, small_probes_are_rarer_only_while_they_are_answered)
{
    struct dgraft_transport *transport = open_any();
    struct bare bare = bare_open();
    cr_assert_eq(transport->ops->peer_add(transport, 2, bare.text), DGRAFT_OK);
    cr_assert_eq(pass_rounds(transport, &bare, 2, LARGEST), 0);
    cr_assert_eq(pass_rounds(transport, &bare, 2, LARGEST), 2);
    cr_assert_eq(pass_rounds(transport, &bare, 6, 0), 1);
    close(bare.socket);
    transport->ops->close(transport);
}

Test(udp_path, large_probes_are_rare_unless_large_datagrams_are_sent)
{
    static const uint8_t large[ALWAYS + 1];
    uint8_t sink[16];
    struct dgraft_transport *transport = open_any();
    struct bare bare = bare_open();
    cr_assert_eq(transport->ops->peer_add(transport, 2, bare.text), DGRAFT_OK);
    cr_assert_eq(12 + pass_rounds(transport, &bare, 12, LARGEST), 22);
    cr_assert_eq(bare.large_count, 3);
    cr_assert_eq(send_bytes(transport, dgraft_node_set_of(2), large, sizeof large, 0), DGRAFT_OK);
    cr_assert_eq(recv(bare.socket, sink, sizeof sink, 0), (ssize_t)sizeof sink);
    pass_rounds(transport, &bare, 4, 100);
    cr_assert_eq(transport->peer_bytes_max, ALWAYS);
    close(bare.socket);
    transport->ops->close(transport);
}

Test(udp_path, what_loses_large_datagrams_silently_is_noticed_and_silence_says_nothing)
{
    struct dgraft_transport *transport = open_any();
    struct bare bare = bare_open();
    cr_assert_eq(transport->ops->peer_add(transport, 2, bare.text), DGRAFT_OK);
    pass_rounds(transport, &bare, 2, 0);
    cr_assert_eq(transport->peer_bytes_max, ALWAYS, "never answered");
    cr_assert_eq(bare.large_count, 0, "who says nothing is not sent much");
    pass_rounds(transport, &bare, 2, LARGEST);
    cr_assert_eq(transport->peer_bytes_max, LARGEST);
    pass_rounds(transport, &bare, 4, 0);
    cr_assert_eq(transport->peer_bytes_max, LARGEST, "it is away");
    pass_rounds(transport, &bare, 5, 100);
    cr_assert_eq(transport->peer_bytes_max, ALWAYS, "it is there, and large ones are lost");
    pass_rounds(transport, &bare, 1, LARGEST);
    cr_assert_eq(transport->peer_bytes_max, LARGEST);
    close(bare.socket);
    transport->ops->close(transport);
}

static void send_to(const struct bare *from, const struct dgraft_transport *to, const uint8_t *bytes)
{
    char text[80];
    to->ops->local_address(to, text, sizeof text);
    send_bare(from->socket, text, bytes, PROBE_BYTES);
}

Test(udp_path, non_peers_get_no_answer_and_forged_answers_are_ignored)
{
    struct dgraft_transport *transport = open_any();
    const struct bare peer = bare_open();
    const struct bare non_peer = bare_open();
    uint8_t bytes[PROBE_BYTES] = "dgpp";
    cr_assert_eq(transport->ops->peer_add(transport, 2, peer.text), DGRAFT_OK);
    memcpy(bytes, "dgpa", 4); /* to nothing: all that it names is 0 */
    dgraft_put_u32(bytes + 16, 2);
    send_to(&non_peer, transport, bytes);
    receive_something(transport);
    cr_assert_eq(transport->peer_bytes_max, ALWAYS);
    transport->ops->flush(transport); /* its probes have a token by now */
    memcpy(bytes, "dgpp", 4);
    dgraft_put_u32(bytes + 4, sizeof bytes);
    send_to(&non_peer, transport, bytes);
    memcpy(bytes, "dgpa", 4);
    dgraft_put_u32(bytes + 4, LARGEST);
    dgraft_put_u32(bytes + 16, 2);
    send_to(&peer, transport, bytes);
    receive_something(transport);
    cr_assert_eq(recv(non_peer.socket, bytes, sizeof bytes, 0), -1);
    cr_assert_eq(transport->peer_bytes_max, ALWAYS);
    close(peer.socket);
    close(non_peer.socket);
    transport->ops->close(transport);
}

Test(udp_path, a_peer_is_answered_at_the_translated_source_of_its_frames)
{
    struct dgraft_transport *transport = open_any();
    const struct bare peer = bare_open();
    const struct bare translated = bare_open();
    struct dgraft_address source;
    struct pollfd ready = {.fd = translated.socket, .events = POLLIN};
    uint8_t bytes[PROBE_BYTES] = "dgpp";
    dgraft_put_u32(bytes + 4, sizeof bytes);
    dgraft_put_u32(bytes + 16, 1);
    dgraft_put_u32(bytes + 20, 2);
    cr_assert_eq(transport->ops->peer_add(transport, 2, peer.text), DGRAFT_OK);
    cr_assert_eq(dgraft_udp_resolve(translated.text, &source, NULL, 0), DGRAFT_OK);
    transport->ops->peer_heard(transport, 2, &source);
    send_to(&translated, transport, bytes);
    receive_something(transport);
    cr_assert_eq(poll(&ready, 1, HANG_MS), 1);
    close(peer.socket);
    close(translated.socket);
    transport->ops->close(transport);
}

static void expect_unsealed(struct dgraft_transport *end)
{
    const struct dgraft_datagram refused = take_one(end);
    cr_assert_eq(refused.refusal, DGRAFT_REFUSAL_UNSEALED, "counted as what a non-peer sends");
    cr_assert_eq(refused.size, 0);
    dgraft_buffer_release(refused.buffer);
}

/* It sits at a peer's address, and sees all that goes there. */
Test(udp_path, probes_and_answers_without_the_key_are_ignored)
{
    struct dgraft_transport *ends[2];
    struct bare peer = bare_open();
    struct pollfd ready = {.fd = peer.socket, .events = POLLIN};
    uint8_t asked[PROBE_BYTES];
    uint8_t forged[PROBE_BYTES];
    open_sealed(ends);
    cr_assert_eq(ends[0]->ops->peer_add(ends[0], 2, peer.text), DGRAFT_OK);
    ends[0]->ops->flush(ends[0]);
    cr_assert_eq(poll(&ready, 1, HANG_MS), 1);
    cr_assert_eq(recv(peer.socket, asked, sizeof asked, 0), PROBE_BYTES);

    memcpy(forged, asked, sizeof forged);
    memcpy(forged, "dgpa", 4);
    dgraft_put_u32(forged + 4, LARGEST);
    send_to(&peer, ends[0], forged);
    expect_unsealed(ends[0]);
    memcpy(forged, asked, sizeof forged);
    forged[8] ^= 1;
    send_to(&peer, ends[0], forged);
    expect_unsealed(ends[0]);
    cr_assert_eq(recv(peer.socket, forged, sizeof forged, 0), -1, "no answer");

    /* Sent back its own question, it answers that, and hears its answer as if from the peer. */
    send_to(&peer, ends[0], asked);
    receive_something(ends[0]);
    cr_assert_eq(poll(&ready, 1, HANG_MS), 1);
    cr_assert_eq(recv(peer.socket, forged, sizeof forged, 0), PROBE_BYTES);
    cr_assert_eq(memcmp(forged, "dgpa", 4), 0);
    send_to(&peer, ends[0], forged);
    receive_something(ends[0]);
    pass_rounds(ends[0], &peer, 1, 0);
    cr_assert_eq(peer.large_count, 0, "the peer has answered nothing");
    ends[0]->ops->close(ends[0]);
    ends[1]->ops->close(ends[1]);
    close(peer.socket);
}

/* The second probe meets the error of the first: who does not read it is woken for ever. */
Test(udp_path, a_dead_peer_lets_its_owner_sleep)
{
    struct dgraft_transport *transport = open_any();
    const struct bare dead = bare_open();
    close(dead.socket);
    cr_assert_eq(transport->ops->peer_add(transport, 2, dead.text), DGRAFT_OK);
    transport->ops->flush(transport);
    expect_nothing(transport);
    struct pollfd ready = {.fd = transport->ops->descriptor(transport), .events = POLLIN};
    cr_assert_eq(poll(&ready, 1, 0), 0);
    cr_assert_eq(stats_of(transport).unreachable, dgraft_node_set_of(2));
    transport->ops->close(transport);
}

/* Without a free descriptor, the route's MTU cannot be read. */
Test(udp_path, a_peer_is_probed_although_the_route_tells_no_size)
{
    struct dgraft_transport *one = open_any();
    char text[80];
    uint8_t probe[2 * PROBE_BYTES];
    struct rlimit files;
    const int peer = open_bare(text, sizeof text);
    cr_assert_eq(one->ops->peer_add(one, 2, text), DGRAFT_OK);

    cr_assert_eq(getrlimit(RLIMIT_NOFILE, &files), 0);
    cr_assert_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, files.rlim_max}), 0);
    one->ops->flush(one);
    cr_assert_eq(setrlimit(RLIMIT_NOFILE, &files), 0);

    cr_assert_eq(poll(&(struct pollfd){.fd = peer, .events = POLLIN}, 1, HANG_MS), 1, "no probe arrived");
    cr_assert_eq(recv(peer, probe, sizeof probe, 0), PROBE_BYTES);
    close(peer);
    one->ops->close(one);
}
