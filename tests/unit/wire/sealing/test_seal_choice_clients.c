/* Which cipher a client and a server use: AES-256-GCM for large datagrams, where both sides open it. */
#include "tests/unit/wire/udp_ends.h"
#include "wire/sealing/aes.h"

#include <dgraft/sealing.h>

enum { DATAGRAM_MAX = 1400, INBOX_MAX = 64, SMALL = 511, LARGE = 512, SERVER = 1 };
enum version { XCHACHA = 1, AES = 2 };

static const struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "of clients"};

static struct dgraft_memory_hub *hub;
static struct dgraft_transport *client, *server;
static struct dgraft_address to_client, to_server; /* the first as the server has last heard it */
static uint8_t last_version;                       /* of the last datagram that was sent */

static void watch(void *context, const struct dgraft_address *from, const struct dgraft_address *to,
                  const uint8_t *bytes, size_t size)
{
    (void)context;
    last_version = bytes[4];
    dgraft_memory_hub_inject(hub, from, to, bytes, size);
}

static struct dgraft_transport *open_side(const char *name, enum dgraft_seal_side side)
{
    const struct dgraft_seal_options options = {.side = side, .key = &key};
    struct dgraft_transport *transport = NULL;
    cr_assert_eq(dgraft_memory_open(hub, name, DATAGRAM_MAX, INBOX_MAX, &transport), DGRAFT_OK);
    cr_assert_eq(dgraft_sealed_open(transport, &options, &transport), DGRAFT_OK);
    return transport;
}

static void open_both(void)
{
    hub = dgraft_memory_hub_open(watch, NULL);
    client = open_side("client", DGRAFT_SIDE_CLIENT);
    server = open_side("server", DGRAFT_SIDE_SERVER);
    cr_assert_eq(client->ops->peer_add(client, SERVER, "server"), DGRAFT_OK);
    dgraft_memory_address("server", &to_server);
    dgraft_memory_address("client", &to_client);
    if (!dgraft_aes_is_fast()) {
        cr_skip("this processor has no instructions for AES-256-GCM");
    }
}

static void close_both(void)
{
    client->ops->close(client);
    server->ops->close(server);
    dgraft_memory_hub_close(hub);
}

TestSuite(seal_choice_clients, .init = open_both, .fini = close_both);

/* Returns the source. */
static struct dgraft_address receive(struct dgraft_transport *transport)
{
    const struct dgraft_datagram datagram = take_one(transport);
    cr_assert_eq(datagram.refusal, DGRAFT_ACCEPT);
    dgraft_buffer_release(datagram.buffer);
    return datagram.source;
}

static void send_zeros(struct dgraft_transport *from, const struct dgraft_address *to, size_t size, bool is_repeated)
{
    static uint8_t zeros[LARGE];
    const struct iovec piece = {zeros, size};
    const struct dgraft_outgoing outgoing = {
        .address = *to, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1, .singly = is_repeated};
    cr_assert_eq(from->ops->send(from, &outgoing), DGRAFT_OK);
    from->ops->flush(from);
}

static enum version ask(size_t size, bool is_repeated)
{
    send_zeros(client, &to_server, size, is_repeated);
    to_client = receive(server);
    return (enum version)last_version;
}

static enum version answer(size_t size)
{
    send_zeros(server, &to_client, size, false);
    (void)receive(client);
    return (enum version)last_version;
}

/* A datagram as 0.9.0 seals it, or a machine without the cipher: its count does not announce AES. */
static void inject_without_aes(enum dgraft_seal_way direction, const char *from_name, const char *to_name)
{
    struct dgraft_sealer sealer;
    struct dgraft_address from;
    struct dgraft_address to;
    uint8_t bytes[8 + DGRAFT_SEAL_BYTES] = {0};
    cr_assert_eq(dgraft_sealer_init(&sealer, &key, direction, 0), DGRAFT_OK);
    dgraft_memory_address(from_name, &from);
    dgraft_memory_address(to_name, &to);
    dgraft_memory_hub_inject(hub, &from, &to, bytes, dgraft_sealer_seal(&sealer, bytes, 8));
}

Test(seal_choice_clients, is_aes_for_large_datagrams_once_the_other_side_was_heard)
{
    cr_assert_eq(ask(LARGE, false), XCHACHA);
    cr_assert_eq(answer(LARGE), AES);
    cr_assert_eq(ask(LARGE, false), AES);
    cr_assert_eq(ask(SMALL, false), XCHACHA);
    cr_assert_eq(answer(SMALL), XCHACHA);
}

Test(seal_choice_clients, is_not_aes_for_a_client_without_it)
{
    inject_without_aes(DGRAFT_SEAL_REQUESTS, "client", "server");
    to_client = receive(server);
    cr_assert_eq(answer(LARGE), XCHACHA);
}

Test(seal_choice_clients, goes_back_when_a_silent_server_is_replaced_by_one_without_aes)
{
    (void)ask(SMALL, false);
    (void)answer(SMALL);
    cr_assert_eq(ask(LARGE, false), AES);
    cr_assert_eq(ask(LARGE, true), XCHACHA, "the repetition must reach any server");

    inject_without_aes(DGRAFT_SEAL_ANSWERS, "server", "client");
    (void)receive(client);
    cr_assert_eq(ask(LARGE, false), XCHACHA);
}
