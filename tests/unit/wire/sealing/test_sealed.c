/* Sealed transports over the memory transport, and over udp where the kernel cuts segments. */
#include "tests/unit/wire/udp_ends.h"

#include <dgraft/sealing.h>

#define DATAGRAM_MAX 400u
#define INBOX_MAX    64u

static struct dgraft_memory_hub *hub;
static struct dgraft_transport *alice;
static struct dgraft_transport *bob;
static struct dgraft_transport *bobs_clients; /* beside bob */
static struct dgraft_transport *client;
static struct dgraft_transport *mallory; /* not sealed */

static struct dgraft_transport *transport_open(const char *name)
{
    struct dgraft_transport *inner = NULL;
    cr_assert_eq(dgraft_memory_open(hub, name, DATAGRAM_MAX, INBOX_MAX, &inner), DGRAFT_OK);
    return inner;
}

static struct dgraft_transport *sealed_over(struct dgraft_transport *inner, enum dgraft_seal_side side)
{
    struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "a key of thirty-two bytes, say."};
    if (side == DGRAFT_SIDE_CLIENT) {
        dgraft_key_for_clients(&key, &key);
    }
    const struct dgraft_seal_options options = {
        .side = side, .key = &key, .cluster = side == DGRAFT_SIDE_CLIENT ? 0 : 7};
    struct dgraft_transport *out = NULL;
    if (side == DGRAFT_SIDE_SERVER) {
        cr_assert_eq(dgraft_sealed_open_beside(inner, &options, &out), DGRAFT_OK);
    } else {
        cr_assert_eq(dgraft_sealed_open(inner, &options, &out), DGRAFT_OK);
    }
    return out;
}

static void open_all(void)
{
    hub = dgraft_memory_hub_open(NULL, NULL);
    alice = sealed_over(transport_open("alice"), DGRAFT_SIDE_PEER);
    bob = sealed_over(transport_open("bob"), DGRAFT_SIDE_PEER);
    bobs_clients = sealed_over(bob, DGRAFT_SIDE_SERVER);
    client = sealed_over(transport_open("client"), DGRAFT_SIDE_CLIENT);
    mallory = transport_open("mallory");
    cr_assert_eq(alice->ops->peer_add(alice, 2, "bob"), DGRAFT_OK);
    cr_assert_eq(client->ops->peer_add(client, 2, "bob"), DGRAFT_OK);
    cr_assert_eq(mallory->ops->peer_add(mallory, 2, "bob"), DGRAFT_OK);
}

static void close_all(void)
{
    alice->ops->close(alice);
    bob->ops->close(bob);
    bobs_clients->ops->close(bobs_clients);
    client->ops->close(client);
    mallory->ops->close(mallory);
    dgraft_memory_hub_close(hub);
}

TestSuite(sealed, .init = open_all, .fini = close_all);

/* Takes one datagram, which must be an empty one, refused for this reason. */
static void expect_refused(struct dgraft_transport *transport, enum dgraft_refusal refusal)
{
    struct dgraft_datagram datagram;
    cr_assert_eq(transport->ops->receive(transport, &datagram, 1), 1);
    cr_assert_eq(datagram.refusal, refusal, "%s", dgraft_refusal_name(datagram.refusal));
    cr_assert_eq(datagram.size, 0);
    dgraft_buffer_release(datagram.buffer);
}

Test(sealed, carries_what_it_was_given_and_shows_none_of_it)
{
    cr_assert(alice->encrypted);
    cr_assert_eq(alice->datagram_bytes_max, DATAGRAM_MAX - DGRAFT_SEAL_BYTES);
    cr_assert_eq(send_bytes(alice, dgraft_node_set_of(2), "attack at dawn", 14, 0), DGRAFT_OK);
    expect_text(bob, "attack at dawn");
    cr_assert_eq(mallory->ops->peer_add(mallory, 1, "alice"), DGRAFT_OK);
    cr_assert_eq(alice->ops->peer_add(alice, 3, "mallory"), DGRAFT_OK);
    cr_assert_eq(send_bytes(alice, dgraft_node_set_of(2) | dgraft_node_set_of(3), "attack at dawn", 14, 0), DGRAFT_OK);
    const struct dgraft_datagram seen = take_one(mallory);
    cr_assert_eq(seen.size, 14 + DGRAFT_SEAL_BYTES);
    cr_assert_null(memmem(seen.bytes, seen.size, "attack", 6));
    dgraft_buffer_release(seen.buffer);
    expect_text(bob, "attack at dawn");
}

Test(sealed, cuts_and_joins_as_transports_do_and_refuses_what_is_too_large)
{
    static char long_text[DATAGRAM_MAX];
    struct iovec pieces[3] = {{.iov_base = (void *)(uintptr_t)("abc"), .iov_len = 3},
                              {.iov_base = NULL, .iov_len = 0},
                              {.iov_base = (void *)(uintptr_t)("defgh"), .iov_len = 5}};
    const struct dgraft_outgoing outgoing = {.to = dgraft_node_set_of(2),
                                             .class_ = DGRAFT_SEND_ONE_WAY,
                                             .pieces = pieces,
                                             .piece_count = 3,
                                             .segment_bytes = 3};
    cr_assert_eq(alice->ops->send(alice, &outgoing), DGRAFT_OK);
    alice->ops->flush(alice);
    expect_text(bob, "abc");
    expect_text(bob, "def");
    expect_text(bob, "gh");
    memset(long_text, 'x', sizeof long_text - 1);
    const size_t largest = alice->datagram_bytes_max;
    cr_assert_eq(send_bytes(alice, dgraft_node_set_of(2), long_text, largest + 1, 0), DGRAFT_STATUS_TOO_LARGE);
    cr_assert_eq(send_bytes(alice, dgraft_node_set_of(2), long_text, largest, 0), DGRAFT_OK);
    long_text[largest] = 0;
    expect_text(bob, long_text);
    cr_assert_eq(send_bytes(alice, dgraft_node_set_of(2), "", 0, 0), DGRAFT_OK);
    expect_text(bob, "");
    expect_nothing(bob);
}

Test(sealed, parts_clients_from_peers_that_come_to_one_transport)
{
    cr_assert_eq(send_bytes(client, dgraft_node_set_of(2), "request", 7, 0), DGRAFT_OK);
    cr_assert_eq(send_bytes(alice, dgraft_node_set_of(2), "append", 6, 0), DGRAFT_OK);
    expect_nothing(bobs_clients); /* not before the first has received */
    expect_refused(bob, DGRAFT_ACCEPT);
    expect_text(bob, "append");
    const struct dgraft_datagram request = take_one(bobs_clients);
    cr_assert_eq(request.size, 7);
    cr_assert_eq(memcmp(request.bytes, "request", 7), 0);
    struct iovec piece = {.iov_base = (void *)(uintptr_t)("answer"), .iov_len = 6};
    const struct dgraft_outgoing answer = {
        .address = request.source, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1};
    cr_assert_eq(bobs_clients->ops->send(bobs_clients, &answer), DGRAFT_OK);
    bobs_clients->ops->flush(bobs_clients);
    dgraft_buffer_release(request.buffer);
    expect_text(client, "answer");
}

Test(sealed, lets_no_client_speak_as_a_peer)
{
    struct dgraft_transport *carol = transport_open("carol"); /* hears a client's request, and a peer's datagram */
    cr_assert_eq(client->ops->peer_add(client, 3, "carol"), DGRAFT_OK);
    cr_assert_eq(alice->ops->peer_add(alice, 3, "carol"), DGRAFT_OK);
    cr_assert_eq(send_bytes(client, dgraft_node_set_of(3), "vote for me", 11, 0), DGRAFT_OK);
    cr_assert_eq(send_bytes(alice, dgraft_node_set_of(3), "anything", 8, 0), DGRAFT_OK);
    const struct dgraft_datagram forged = take_one(carol);
    const struct dgraft_datagram peers = take_one(carol);
    memcpy(forged.buffer->bytes, peers.bytes, 8); /* the header says now that a peer sealed it */
    cr_assert_eq(send_bytes(mallory, dgraft_node_set_of(2), forged.bytes, forged.size, 0), DGRAFT_OK);
    expect_refused(bob, DGRAFT_REFUSAL_SEAL);
    expect_nothing(bobs_clients);
    dgraft_buffer_release(forged.buffer);
    dgraft_buffer_release(peers.buffer);
    carol->ops->close(carol);
}

Test(sealed, hands_on_what_it_refuses_as_nothing_but_a_reason)
{
    struct dgraft_transport *other = NULL;
    const struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "another key"};
    const struct dgraft_seal_options options = {.side = DGRAFT_SIDE_PEER, .key = &key, .cluster = 7};
    cr_assert_eq(dgraft_sealed_open(transport_open("other"), &options, &other), DGRAFT_OK);
    cr_assert_eq(other->ops->peer_add(other, 2, "bob"), DGRAFT_OK);
    cr_assert_eq(send_bytes(other, dgraft_node_set_of(2), "hello", 5, 0), DGRAFT_OK);
    cr_assert_eq(send_bytes(mallory, dgraft_node_set_of(2), "hello", 5, 0), DGRAFT_OK);
    cr_assert_eq(send_bytes(mallory, dgraft_node_set_of(2), "", 0, 0), DGRAFT_OK);
    cr_assert_eq(send_bytes(mallory, dgraft_node_set_of(2), "dgsl", 4, 0), DGRAFT_OK);
    expect_refused(bob, DGRAFT_REFUSAL_KEY);
    expect_refused(bob, DGRAFT_REFUSAL_UNSEALED);
    expect_refused(bob, DGRAFT_REFUSAL_UNSEALED);
    expect_refused(bob, DGRAFT_REFUSAL_SHORT);
    expect_nothing(bob);
    other->ops->close(other);
}

/* A recorded conversation, sent again in another order and from another place. */
Test(sealed, takes_nothing_twice)
{
    struct dgraft_transport *carol = transport_open("carol");
    struct dgraft_datagram recorded[10];
    cr_assert_eq(alice->ops->peer_add(alice, 3, "carol"), DGRAFT_OK);
    for (unsigned i = 0; i < 10; i++) {
        cr_assert_eq(send_bytes(alice, dgraft_node_set_of(2) | dgraft_node_set_of(3), "vote for me", 11, 0), DGRAFT_OK);
        recorded[i] = take_one(carol);
        expect_text(bob, "vote for me");
    }
    for (unsigned i = 0; i < 10; i++) {
        const struct dgraft_datagram *again = &recorded[i * 7 % 10];
        cr_assert_eq(send_bytes(mallory, dgraft_node_set_of(2), again->bytes, again->size, 0), DGRAFT_OK);
        expect_refused(bob, DGRAFT_REFUSAL_REPEATED);
    }
    for (unsigned i = 0; i < 10; i++) {
        dgraft_buffer_release(recorded[i].buffer);
    }
    carol->ops->close(carol);
}

/* The second end takes nothing; the first one is not kept from receiving. */
Test(sealed, queues_a_bounded_number_and_counts_the_rest)
{
    struct dgraft_transport_stats stats;
    for (unsigned i = 0; i < 1024 + 6; i++) {
        cr_assert_eq(send_bytes(client, dgraft_node_set_of(2), "request", 7, 0), DGRAFT_OK);
        expect_refused(bob, DGRAFT_ACCEPT);
    }
    bob->ops->stats(bob, &stats);
    cr_assert_eq(stats.dropped_overflow, 6u);
    cr_assert_eq(send_bytes(alice, dgraft_node_set_of(2), "append", 6, 0), DGRAFT_OK);
    expect_text(bob, "append");
    for (unsigned i = 0; i < 1024; i++) {
        expect_text(bobs_clients, "request");
    }
    expect_nothing(bobs_clients);
}

Test(sealed, keeps_its_transport_until_both_ends_are_closed)
{
    struct dgraft_transport *carol = sealed_over(transport_open("carol"), DGRAFT_SIDE_PEER);
    struct dgraft_transport *carols_clients = sealed_over(carol, DGRAFT_SIDE_SERVER);
    char name[20];
    cr_assert_eq(client->ops->peer_add(client, 3, "carol"), DGRAFT_OK);
    cr_assert_eq(send_bytes(client, dgraft_node_set_of(3), "never taken", 11, 0), DGRAFT_OK);
    expect_refused(carol, DGRAFT_ACCEPT);
    carols_clients->ops->close(carols_clients);
    cr_assert_eq(send_bytes(client, dgraft_node_set_of(3), "too late", 8, 0), DGRAFT_OK);
    expect_refused(carol, DGRAFT_REFUSAL_KEY);
    carol->ops->local_address(carol, name, sizeof name);
    cr_assert_str_eq(name, "carol");
    carol->ops->close(carol);
}

Test(sealed, is_refused_a_transport_of_too_small_datagrams_and_a_key_that_is_not_for_it)
{
    struct dgraft_transport *small = NULL;
    struct dgraft_transport *out = NULL;
    struct dgraft_key key = {.kind = DGRAFT_KEY_CLIENTS};
    const struct dgraft_seal_options options = {.side = DGRAFT_SIDE_PEER, .key = &key};
    cr_assert_eq(dgraft_memory_open(hub, "small", 159, 1, &small), DGRAFT_OK);
    cr_assert_eq(dgraft_sealed_open(small, &options, &out), DGRAFT_STATUS_CONFIG);
    cr_assert_eq(dgraft_sealed_open(mallory, &options, &out), DGRAFT_STATUS_MISUSE);
    small->ops->close(small);
}

/* Equal datagrams stay equal, so that the kernel takes them as one message: far fewer calls than datagrams. More than
 * one arena is sealed, and each arrives as it was. */
Test(sealed_udp, sends_equal_datagrams_as_segments_of_one_message)
{
    struct dgraft_transport *from = sealed_over(open_any(), DGRAFT_SIDE_PEER);
    struct dgraft_transport *to = sealed_over(open_any(), DGRAFT_SIDE_PEER);
    static uint8_t block[60][1232 - DGRAFT_SEAL_BYTES];
    struct dgraft_transport_stats stats;
    cr_assert_eq(from->datagram_bytes_max, sizeof block[0]);
    add_peer(from, 2, to);
    for (unsigned round = 0; round < 20; round++) {
        for (unsigned i = 0; i < 60; i++) {
            memset(block[i], (int)(round + i), sizeof block[i]);
            struct iovec piece = {.iov_base = block[i], .iov_len = sizeof block[i]};
            const struct dgraft_outgoing outgoing = {.to = dgraft_node_set_of(2),
                                                     .class_ = DGRAFT_SEND_ONE_WAY,
                                                     .pieces = &piece,
                                                     .piece_count = 1,
                                                     .life = DGRAFT_PIECES_UNTIL_FLUSH};
            cr_assert_eq(from->ops->send(from, &outgoing), DGRAFT_OK);
        }
        from->ops->flush(from);
        for (unsigned i = 0; i < 60; i++) {
            const struct dgraft_datagram datagram = take_one(to);
            cr_assert_eq(datagram.refusal, DGRAFT_ACCEPT);
            cr_assert_eq(datagram.size, sizeof block[i]);
            cr_assert_eq(memcmp(datagram.bytes, block[i], datagram.size), 0);
            dgraft_buffer_release(datagram.buffer);
        }
    }
    from->ops->stats(from, &stats);
    cr_assert_eq(stats.sent_datagrams, 1200);
    cr_assert_leq(stats.system_calls, 40);
    from->ops->close(from);
    to->ops->close(to);
}
