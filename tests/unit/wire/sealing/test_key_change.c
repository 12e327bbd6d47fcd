/* One key takes another's place while both ends go on talking. */
#include "tests/unit/wire/udp_ends.h"

#include <dgraft/fragment.h>
#include <dgraft/sealing.h>

#define DATAGRAM_MAX 400u
#define INBOX_MAX    64u
#define LARGE_BYTES  8000u
#define MS           (UINT64_C(1000) * 1000)

/* What an end has, for struct dgraft_seal_options: the first seals. */
struct hand {
    const struct dgraft_key *key;
    const struct dgraft_key *other;
};

static const struct dgraft_key old_key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "the old one"};
static const struct dgraft_key new_key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "the new one"};
static const struct hand old_alone = {&old_key, NULL};
static const struct hand old_first = {&old_key, &new_key};
static const struct hand new_first = {&new_key, &old_key};
static const struct hand new_alone = {&new_key, NULL};

static struct dgraft_memory_hub *hub;
static struct dgraft_transport *alice;
static struct dgraft_transport *bob;
static struct dgraft_transport *bobs_clients; /* beside bob */

static struct dgraft_seal_options options_of(const struct hand *hand, enum dgraft_seal_side side)
{
    return (struct dgraft_seal_options){
        .side = side, .key = hand->key, .cluster = side == DGRAFT_SIDE_PEER ? 7 : 0, .other_key = hand->other};
}

static struct dgraft_transport *open_end(const char *name, const struct hand *hand, enum dgraft_seal_side side)
{
    const struct dgraft_seal_options options = options_of(hand, side);
    struct dgraft_transport *transport = NULL;
    struct dgraft_transport *end = NULL;
    cr_assert_eq(dgraft_memory_open(hub, name, DATAGRAM_MAX, INBOX_MAX, &transport), DGRAFT_OK);
    cr_assert_eq(dgraft_sealed_open(transport, &options, &end), DGRAFT_OK);
    return end;
}

static void open_all(void)
{
    const struct dgraft_seal_options clients = options_of(&old_alone, DGRAFT_SIDE_SERVER);
    hub = dgraft_memory_hub_open(NULL, NULL);
    alice = open_end("alice", &old_alone, DGRAFT_SIDE_PEER);
    bob = open_end("bob", &old_alone, DGRAFT_SIDE_PEER);
    cr_assert_eq(dgraft_sealed_open_beside(bob, &clients, &bobs_clients), DGRAFT_OK);
    cr_assert_eq(alice->ops->peer_add(alice, 2, "bob"), DGRAFT_OK);
    cr_assert_eq(bob->ops->peer_add(bob, 1, "alice"), DGRAFT_OK);
}

static void close_all(void)
{
    alice->ops->close(alice);
    bob->ops->close(bob);
    bobs_clients->ops->close(bobs_clients);
    dgraft_memory_hub_close(hub);
}

TestSuite(key_change, .init = open_all, .fini = close_all);

static void give(struct dgraft_transport *end, const struct hand *hand, enum dgraft_seal_side side)
{
    const struct dgraft_seal_options options = options_of(hand, side);
    cr_assert_eq(dgraft_sealed_change_keys(end, &options), DGRAFT_OK);
    cr_assert_eq(end->keys[0], dgraft_key_name(hand->key));
    cr_assert_eq(end->keys[1], hand->other != NULL ? dgraft_key_name(hand->other) : 0);
}

static void expect_both_ways(void)
{
    cr_assert_eq(send_bytes(alice, dgraft_node_set_of(2), "append", 6, 0), DGRAFT_OK);
    expect_text(bob, "append");
    cr_assert_eq(send_bytes(bob, dgraft_node_set_of(1), "ack", 3, 0), DGRAFT_OK);
    expect_text(alice, "ack");
}

Test(key_change, peers_hear_each_other_between_any_two_steps)
{
    static const struct hand *const steps[] = {&old_first, &new_first, &new_alone};
    expect_both_ways();
    for (unsigned i = 0; i < 3; i++) {
        give(alice, steps[i], DGRAFT_SIDE_PEER);
        expect_both_ways();
        give(bob, steps[i], DGRAFT_SIDE_PEER);
        expect_both_ways();
    }
}

static struct dgraft_fragments *cut(struct dgraft_transport *end, uint64_t seed)
{
    const struct dgraft_fragments_options options = {.seed = seed,
                                                     .message_bytes_max = LARGE_BYTES,
                                                     .window_bytes = LARGE_BYTES / 4,
                                                     .incoming_bytes_max = 1 << 20,
                                                     .outgoing_bytes_max = 1 << 20};
    struct dgraft_fragments *fragments = NULL;
    cr_assert_eq(dgraft_fragments_open(&options, end, &fragments), DGRAFT_OK);
    return fragments;
}

/* Gives an end what has arrived there. Returns how many messages became whole. */
static unsigned take_pieces(struct dgraft_transport *end, struct dgraft_fragments *fragments, dgraft_time_ns now_ns)
{
    struct dgraft_datagram datagram;
    struct dgraft_datagram message;
    unsigned whole = 0;
    while (end->ops->receive(end, &datagram, 1) == 1) {
        if (datagram.refusal == DGRAFT_ACCEPT &&
            dgraft_fragments_receive(fragments, now_ns, &datagram, &message, NULL)) {
            whole++;
            dgraft_buffer_release(message.buffer);
        }
        dgraft_buffer_release(datagram.buffer);
    }
    (void)dgraft_fragments_wake(fragments, now_ns);
    end->ops->flush(end);
    return whole;
}

struct cut_ends {
    struct dgraft_fragments *from; /* alice's */
    struct dgraft_fragments *to;
    dgraft_time_ns now_ns;
};

static struct cut_ends cut_both(void)
{
    return (struct cut_ends){cut(alice, 1), cut(bob, 2), MS};
}

static void close_cut(const struct cut_ends *ends)
{
    dgraft_fragments_close(ends->from);
    dgraft_fragments_close(ends->to);
}

/* Sends a large message to the address from which alice hears bob. It arrives only with acknowledgements in between. */
static void expect_large(struct cut_ends *ends, const char *when)
{
    static uint8_t large[LARGE_BYTES];
    struct iovec piece = {.iov_base = large, .iov_len = sizeof large};
    struct dgraft_fragments_stats before;
    struct dgraft_fragments_stats after;
    unsigned whole = 0;
    dgraft_fragments_stats(ends->from, &before);
    cr_assert_eq(send_bytes(bob, dgraft_node_set_of(1), "here", 4, 0), DGRAFT_OK);
    const struct dgraft_datagram heard = take_one(alice);
    cr_assert_eq(dgraft_fragments_send(ends->from, ends->now_ns, &heard.source, 0, &piece, 1), DGRAFT_OK);
    dgraft_buffer_release(heard.buffer);
    alice->ops->flush(alice);
    for (unsigned round = 0; round < 20; round++, ends->now_ns += MS) {
        whole += take_pieces(bob, ends->to, ends->now_ns);
        (void)take_pieces(alice, ends->from, ends->now_ns);
    }
    dgraft_fragments_stats(ends->from, &after);
    cr_assert_eq(whole, 1, "%s: %u messages became whole", when, whole);
    cr_assert_eq(after.messages_sent, before.messages_sent + 1, "%s: not acknowledged", when);
}

Test(key_change, large_messages_arrive_between_any_two_steps)
{
    static const struct hand *const steps[] = {&old_alone, &old_first, &new_first, &new_alone};
    struct cut_ends ends = cut_both();
    for (unsigned i = 0; i < 4; i++) {
        give(alice, steps[i], DGRAFT_SIDE_PEER);
        expect_large(&ends, "the sender is ahead");
        give(bob, steps[i], DGRAFT_SIDE_PEER);
        expect_large(&ends, "both have the same");
    }
    close_cut(&ends);
}

/* A client may get the port of an earlier one that had the other key. */
Test(key_change, large_messages_use_the_key_that_was_heard_last)
{
    struct cut_ends ends = cut_both();
    give(alice, &old_first, DGRAFT_SIDE_PEER);
    give(bob, &new_alone, DGRAFT_SIDE_PEER);
    expect_large(&ends, "the new key");
    give(bob, &old_alone, DGRAFT_SIDE_PEER);
    expect_large(&ends, "the old key");
    close_cut(&ends);
}

Test(key_change, a_key_that_was_taken_away_opens_nothing)
{
    struct dgraft_datagram datagram;
    give(bob, &new_alone, DGRAFT_SIDE_PEER);
    cr_assert_eq(send_bytes(alice, dgraft_node_set_of(2), "append", 6, 0), DGRAFT_OK);
    cr_assert_eq(bob->ops->receive(bob, &datagram, 1), 1);
    cr_assert_eq(datagram.refusal, DGRAFT_REFUSAL_KEY);
    dgraft_buffer_release(datagram.buffer);
}

static struct dgraft_datagram take_request(struct dgraft_transport *client)
{
    struct dgraft_datagram nothing;
    cr_assert_eq(client->ops->peer_add(client, 2, "bob"), DGRAFT_OK);
    cr_assert_eq(send_bytes(client, dgraft_node_set_of(2), "request", 7, 0), DGRAFT_OK);
    cr_assert_eq(bob->ops->receive(bob, &nothing, 1), 1);
    dgraft_buffer_release(nothing.buffer);
    return take_one(bobs_clients);
}

static void answer(const struct dgraft_datagram *request)
{
    struct iovec piece = {.iov_base = (void *)(uintptr_t)("answer"), .iov_len = 6};
    const struct dgraft_outgoing outgoing = {
        .address = request->source, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1};
    cr_assert_eq(bobs_clients->ops->send(bobs_clients, &outgoing), DGRAFT_OK);
    bobs_clients->ops->flush(bobs_clients);
    dgraft_buffer_release(request->buffer);
}

/* Also when the node's keys change places while the request is under way. */
Test(key_change, clients_are_answered_under_the_key_that_they_have)
{
    struct dgraft_transport *early = open_end("early", &new_alone, DGRAFT_SIDE_CLIENT);
    struct dgraft_transport *late = open_end("late", &old_alone, DGRAFT_SIDE_CLIENT);
    for (unsigned i = 0; i < 2; i++) {
        give(bobs_clients, i == 0 ? &old_first : &new_first, DGRAFT_SIDE_SERVER);
        const struct dgraft_datagram requests[2] = {take_request(early), take_request(late)};
        give(bobs_clients, i == 0 ? &new_first : &old_first, DGRAFT_SIDE_SERVER);
        answer(&requests[0]);
        answer(&requests[1]);
        expect_text(early, "answer");
        expect_text(late, "answer");
    }
    early->ops->close(early);
    late->ops->close(late);
}

static struct dgraft_key numbered(uint32_t number)
{
    struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER};
    memcpy(key.bytes, &number, sizeof number);
    return key;
}

/* Datagrams name their key by two bytes: one new key in 65,536 has the old one's. */
Test(key_change, works_between_keys_that_look_alike)
{
    struct dgraft_sealer wanted;
    struct dgraft_sealer found;
    struct dgraft_key twin;
    uint32_t number = 0;
    cr_assert_eq(dgraft_sealer_init(&wanted, &old_key, DGRAFT_SEAL_PEERS, 7), DGRAFT_OK);
    do {
        twin = numbered(number++);
        cr_assert_eq(dgraft_sealer_init(&found, &twin, DGRAFT_SEAL_PEERS, 7), DGRAFT_OK);
    } while (memcmp(found.head, wanted.head, sizeof found.head) != 0);
    give(alice, &(struct hand){&old_key, &twin}, DGRAFT_SIDE_PEER);
    give(bob, &(struct hand){&twin, &old_key}, DGRAFT_SIDE_PEER);
    expect_both_ways();
}
