/* The callers' key on a sealed transport. */
#include "tests/unit/wire/udp_ends.h"

#include <dgraft/sealing.h>

static const struct dgraft_key first_key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "a key of thirty-two bytes, say."};
static const struct dgraft_key second_key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "and another key of that length."};

static struct dgraft_memory_hub *hub;
static struct dgraft_transport *server;

static struct dgraft_transport *open_sealed(const char *name, const struct dgraft_seal_options *options)
{
    struct dgraft_transport *inner = NULL;
    struct dgraft_transport *out = NULL;
    hub = hub != NULL ? hub : dgraft_memory_hub_open(NULL, NULL);
    cr_assert_eq(dgraft_memory_open(hub, name, 400, 64, &inner), DGRAFT_OK);
    cr_assert_eq(dgraft_sealed_open(inner, options, &out), DGRAFT_OK);
    return out;
}

static void open_server(struct dgraft_seal_options options)
{
    options.side = DGRAFT_SIDE_SERVER;
    options.key = &first_key;
    server = open_sealed("server", &options);
}

static void close_server(void)
{
    server->ops->close(server);
    dgraft_memory_hub_close(hub);
}

TestSuite(sealed_callers, .fini = close_server);

/* Sends a request with a key that is derived from `key`. Returns its source, or one of size 0 if it is refused. */
static struct dgraft_address exchange(void (*derive)(const struct dgraft_key *, struct dgraft_key *),
                                      const struct dgraft_key *key)
{
    struct dgraft_key derived;
    struct dgraft_datagram request;
    derive(key, &derived);
    struct dgraft_transport *client =
        open_sealed("client", &(struct dgraft_seal_options){.side = DGRAFT_SIDE_CLIENT, .key = &derived});
    cr_assert_eq(client->ops->peer_add(client, 2, "server"), DGRAFT_OK);
    cr_assert_eq(send_bytes(client, dgraft_node_set_of(2), "request", 7, 0), DGRAFT_OK);
    cr_assert_eq(server->ops->receive(server, &request, 1), 1);
    dgraft_buffer_release(request.buffer);
    if (request.refusal == DGRAFT_ACCEPT) {
        const struct iovec piece = {.iov_base = (void *)(uintptr_t)("answer"), .iov_len = 6};
        const struct dgraft_outgoing answer = {
            .address = request.source, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = &piece, .piece_count = 1};
        cr_assert_eq(server->ops->send(server, &answer), DGRAFT_OK);
        server->ops->flush(server);
        expect_text(client, "answer");
    }
    client->ops->close(client);
    return request.refusal == DGRAFT_ACCEPT ? request.source : (struct dgraft_address){.size = 0};
}

Test(sealed_callers, are_marked_and_answered_with_their_own_key)
{
    open_server((struct dgraft_seal_options){.other_key = &second_key, .monitors = true, .callers = true});
    for (unsigned i = 0; i < 2; i++) {
        const struct dgraft_key *key = i == 0 ? &first_key : &second_key;
        const struct dgraft_address caller = exchange(dgraft_key_for_callers, key);
        const struct dgraft_address monitor = exchange(dgraft_key_for_monitors, key);
        const struct dgraft_address client = exchange(dgraft_key_for_clients, key);
        cr_assert(caller.caller && !caller.monitor && caller.key == dgraft_key_name(key));
        cr_assert(monitor.monitor && !monitor.caller);
        cr_assert(client.size != 0 && !client.caller && !client.monitor);
    }
}

Test(sealed_callers, are_refused_unless_the_server_takes_them)
{
    open_server((struct dgraft_seal_options){.monitors = true});
    cr_assert_eq(exchange(dgraft_key_for_callers, &first_key).size, 0);
}

Test(sealed_callers, let_in_no_monitor_and_no_other_key)
{
    open_server((struct dgraft_seal_options){.callers = true});
    cr_assert(exchange(dgraft_key_for_callers, &first_key).caller);
    cr_assert_eq(exchange(dgraft_key_for_monitors, &first_key).size, 0);
    cr_assert_eq(exchange(dgraft_key_for_callers, &second_key).size, 0);
}

Test(sealed_callers, cannot_derive_a_key_with_other_rights)
{
    struct dgraft_key callers;
    open_server((struct dgraft_seal_options){.monitors = true, .callers = true});
    dgraft_key_for_callers(&first_key, &callers);
    cr_assert(exchange(dgraft_key_for_clients, &callers).caller);
    cr_assert(exchange(dgraft_key_for_monitors, &callers).caller);
    callers.kind = DGRAFT_KEY_CLIENTS;
    cr_assert(exchange(dgraft_key_for_clients, &callers).caller, "the bytes decide, not the kind");
}
