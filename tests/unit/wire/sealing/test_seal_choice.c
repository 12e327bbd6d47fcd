/* Which cipher nodes use between each other: the newer one only where all receivers open it. */
#include "tests/unit/wire/udp_ends.h"
#include "wire/sealing/aes.h"
#include "wire/transport/seal_peers.h"

#include <dgraft/sealing.h>

#define DATAGRAM_MAX 400u
#define INBOX_MAX    64u

enum version { XCHACHA = 1, AES = 2 };

static const struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "of peers"};

static struct dgraft_memory_hub *hub;
static struct dgraft_transport *nodes[4]; /* by id, from 1 */
static uint8_t last_version;              /* of the last datagram that was sent */

static void watch(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                  const uint8_t *bytes, size_t size)
{
    (void)context;
    last_version = bytes[4];
    dgraft_memory_hub_inject(hub, from, to, bytes, size);
}

static struct dgraft_transport *open_node(const char *name, bool one_send_for_all)
{
    const struct dgraft_seal_options options = {.side = DGRAFT_SIDE_PEER, .key = &key, .cluster = 7};
    struct dgraft_transport *transport = NULL;
    struct dgraft_transport *node = NULL;
    cr_assert_eq(dgraft_memory_open(hub, name, DATAGRAM_MAX, INBOX_MAX, &transport), DGRAFT_OK);
    transport->one_send_for_all = one_send_for_all;
    cr_assert_eq(dgraft_sealed_open(transport, &options, &node), DGRAFT_OK);
    return node;
}

static void open_all_as(bool one_send_for_all)
{
    static const char *const names[] = {"", "1", "2", "3"};
    hub = dgraft_memory_hub_open(watch, NULL);
    for (dgraft_node_id id = 1; id <= 3; id++) {
        nodes[id] = open_node(names[id], one_send_for_all);
    }
    for (dgraft_node_id id = 1; id <= 3; id++) {
        for (dgraft_node_id other = 1; other <= 3; other++) {
            cr_assert(id == other || nodes[id]->ops->peer_add(nodes[id], other, names[other]) == DGRAFT_OK);
        }
    }
    if (!dgraft_aes_is_fast()) {
        cr_skip("this processor has no instructions for AES-256-GCM");
    }
}

static void open_all(void)
{
    open_all_as(false);
}

static void open_all_on_a_bus(void)
{
    open_all_as(true);
}

static void close_all(void)
{
    for (dgraft_node_id id = 1; id <= 3; id++) {
        nodes[id]->ops->close(nodes[id]);
    }
    dgraft_memory_hub_close(hub);
}

TestSuite(seal_choice, .init = open_all, .fini = close_all);
TestSuite(seal_choice_on_a_bus, .init = open_all_on_a_bus, .fini = close_all);

/* Takes a datagram, and tells the transport which peer sent it, as a node does. */
static void hear(dgraft_node_id to, dgraft_node_id from)
{
    const struct dgraft_datagram datagram = take_one(nodes[to]);
    cr_assert_eq(datagram.refusal, DGRAFT_ACCEPT);
    nodes[to]->ops->peer_heard(nodes[to], from, &datagram.source);
    dgraft_buffer_release(datagram.buffer);
}

/* Sends to one peer, which receives it. Returns the version. */
static enum version say(dgraft_node_id from, dgraft_node_id to)
{
    cr_assert_eq(send_bytes(nodes[from], dgraft_node_set_of(to), "hello", 5, 0), DGRAFT_OK);
    hear(to, from);
    return (enum version)last_version;
}

/* Sends to several peers, whether they receive it or not. */
static enum version call(dgraft_node_id from, dgraft_node_set to)
{
    cr_assert_eq(send_bytes(nodes[from], to, "hello", 5, 0), DGRAFT_OK);
    return (enum version)last_version;
}

/* A datagram as nodes of the first release seal it: their count begins at 0. */
static void say_as_first_release(dgraft_node_id from, dgraft_node_id to)
{
    struct dgraft_sealer sealer;
    struct dgraft_address there;
    uint8_t bytes[5 + DGRAFT_SEAL_BYTES] = {0};
    cr_assert_eq(dgraft_sealer_init(&sealer, &key, DGRAFT_SEAL_PEERS, 7), DGRAFT_OK);
    const size_t size = dgraft_sealer_seal(&sealer, bytes, 5);
    cr_assert(nodes[from]->ops->peer_address(nodes[from], to, &there));
    dgraft_memory_hub_inject(hub, &there, &there, bytes, size);
    hear(to, from);
}

Test(seal_choice, is_aes_as_soon_as_the_receiver_was_heard)
{
    struct iovec piece = {.iov_base = (void *)(uintptr_t)("part"), .iov_len = 4};
    struct dgraft_outgoing part = {.class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1};
    cr_assert_eq(say(1, 2), XCHACHA);
    cr_assert_eq(say(2, 1), AES);
    cr_assert_eq(say(1, 2), AES);
    cr_assert_eq(say(1, 3), XCHACHA);
    for (dgraft_node_id to = 2; to <= 3; to++) { /* fragments are sent to addresses */
        cr_assert(nodes[1]->ops->peer_address(nodes[1], to, &part.address));
        cr_assert_eq(nodes[1]->ops->send(nodes[1], &part), DGRAFT_OK);
        nodes[1]->ops->flush(nodes[1]);
        cr_assert_eq(last_version, to == 2 ? AES : XCHACHA);
    }
}

Test(seal_choice, needs_all_receivers)
{
    const dgraft_node_set both = dgraft_node_set_of(2) | dgraft_node_set_of(3);
    (void)say(2, 1);
    cr_assert_eq(call(1, both), XCHACHA);
    (void)say(3, 1);
    cr_assert_eq(call(1, both), AES);
    say_as_first_release(2, 1);
    cr_assert_eq(call(1, both), XCHACHA);
    cr_assert_eq(call(1, dgraft_node_set_of(3)), AES);
}

/* Also those that a datagram reaches without being for them. */
Test(seal_choice_on_a_bus, needs_all_peers)
{
    (void)say(2, 1);
    cr_assert_eq(call(1, dgraft_node_set_of(2)), XCHACHA);
    (void)say(3, 1);
    cr_assert_eq(call(1, dgraft_node_set_of(2)), AES);
}

/* A node that was rolled back to the first release does not open what it gets. */
Test(seal_choice, goes_back_with_the_receiver)
{
    unsigned tries = 0;
    (void)say(2, 1);
    cr_assert_eq(say(1, 2), AES);
    say_as_first_release(2, 1);
    cr_assert_eq(say(1, 2), XCHACHA, "it has spoken");
    (void)say(2, 1);
    cr_assert_eq(say(1, 2), AES, "it was upgraded again");
    while (call(1, dgraft_node_set_of(2)) == AES) {
        cr_assert_leq(++tries, SEAL_SILENT_MAX, "it waits to be spoken to");
    }
    cr_assert_gt(tries, SEAL_SILENT_MAX / 2, "peers that answer now and then cost nothing");
    cr_assert_eq(call(1, dgraft_node_set_of(2)), AES, "a node that is down makes nothing slower");
}

Test(seal_choice, begins_again_at_a_new_address)
{
    (void)say(2, 1);
    cr_assert_eq(say(1, 2), AES);
    cr_assert_eq(nodes[1]->ops->peer_add(nodes[1], 2, "2"), DGRAFT_OK);
    cr_assert_eq(say(1, 2), XCHACHA);
    nodes[1]->ops->peer_remove(nodes[1], 2);
    (void)say(2, 1);
}
