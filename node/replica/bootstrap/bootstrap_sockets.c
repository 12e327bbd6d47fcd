/* Sends and receives the datagrams of a discovery (bootstrap_sockets.h). */
#include "bootstrap_sockets.h"

#include "node/runtime/forks.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <dgraft/fragment.h>

#include <stdlib.h>

#define BACKOFF_MIN_NS (25 * NS_PER_MS) /* between two requests to a member; it doubles */
#define BACKOFF_MAX_NS (250 * NS_PER_MS)
#define OWN_AFTER_NS   NS_PER_S /* after this time requests also leave from the member's own address */

enum { TURN_MS = 20, BATCH = 8, BATCHES_PER_TURN = 64, SOCKET_BYTES = 256 * 1024, MESSAGE_BYTES_MAX = 64 * 1024 };

/* Sends requests and receives their answers. A long list of initial members arrives in fragments. */
struct channel {
    struct dgraft_transport *transport; /* NULL: not open */
    struct dgraft_fragments *fragments;
    bool overhears; /* it also gets the running members' requests to each other, which its key does not open */
};

struct bootstrap_sockets {
    const struct node_system *system;
    struct discovery *discovery;
    struct channel client;
    struct channel own;
    struct dgraft_transport *server; /* the socket of `own`, for requests of others; without a key the same transport */
    struct node_loop forks;          /* only for forks.h, so that children close that socket */
    dgraft_time_ns began_ns;
    dgraft_time_ns due_ns;
    dgraft_time_ns backoff_ns;
};

/* Replaces *transport by a sealed one, if there is a key. */
static enum dgraft_status seal_transport(struct dgraft_transport **transport, const struct dgraft_seal_options *options)
{
    struct dgraft_transport *sealed = *transport;
    const enum dgraft_status status =
        options->key != NULL ? dgraft_sealed_open(*transport, options, &sealed) : DGRAFT_OK;
    if (status == DGRAFT_OK) {
        *transport = sealed;
    }
    return status;
}

static enum dgraft_status open_fragments(struct channel *channel, uint64_t seed)
{
    const struct dgraft_fragments_options options = {.seed = seed,
                                                     .message_bytes_max = MESSAGE_BYTES_MAX,
                                                     .incoming_bytes_max = (size_t)16 * MESSAGE_BYTES_MAX,
                                                     .outgoing_bytes_max = MESSAGE_BYTES_MAX};
    return dgraft_fragments_open(&options, channel->transport, &channel->fragments);
}

/* Seals the sockets, and prepares the channels. */
static enum dgraft_status open_channels(struct bootstrap_sockets *sockets,
                                        const struct bootstrap_sockets_options *options)
{
    const struct dgraft_seal_options client = {.side = DGRAFT_SIDE_CLIENT, .key = options->client_key};
    const struct dgraft_seal_options server = {.side = DGRAFT_SIDE_SERVER,
                                               .key = options->keys,
                                               .other_key = options->keys != NULL ? &options->keys[1] : NULL};
    enum dgraft_status status = seal_transport(&sockets->client.transport, &client);
    if (status == DGRAFT_OK) {
        status = open_fragments(&sockets->client, sockets->discovery->sequence);
    }
    if (status != DGRAFT_OK || sockets->server == NULL) {
        return status;
    }

    status = seal_transport(&sockets->server, &server);
    if (status == DGRAFT_OK && options->keys != NULL) {
        status = dgraft_sealed_open_beside(sockets->server, &client, &sockets->own.transport);
    } else {
        sockets->own.transport = sockets->server;
    }
    return status == DGRAFT_OK ? open_fragments(&sockets->own, sockets->discovery->sequence) : status;
}

static struct dgraft_udp_options udp_options(const struct bootstrap_sockets *sockets, const char *listen)
{
    return (struct dgraft_udp_options){
        .listen = listen, .receive_buffer_bytes = SOCKET_BYTES, .loopback_only = sockets->discovery->loopback_only};
}

static bool open_udp(const struct bootstrap_sockets *sockets, const char *listen, struct dgraft_transport **out,
                     struct dgraft_why *why)
{
    const struct dgraft_udp_options udp = udp_options(sockets, listen);
    return sockets->system->open_udp(sockets->system->context, &udp, out, why) == DGRAFT_OK;
}

static bool pair_with_bus(struct bootstrap_sockets *sockets, const struct bootstrap_sockets_options *options,
                          struct dgraft_why *why)
{
    const struct dgraft_replica_carrier *carrier = options->carrier;
    const struct dgraft_udp_options listening = udp_options(sockets, options->listen);
    const struct dgraft_udp_options dialing = udp_options(sockets, NULL);
    if (sockets->server != NULL && carrier->pair(&listening, &sockets->server, why) != DGRAFT_OK) {
        return false;
    }
    if (carrier->pair(&dialing, &sockets->client.transport, why) != DGRAFT_OK) {
        return false;
    }

    struct dgraft_transport *client = sockets->client.transport;
    sockets->client.overhears = true;
    for (uint32_t i = 0; i < sockets->discovery->count; i++) {
        const struct discovery_peer *peer = &sockets->discovery->peers[i];
        const enum dgraft_status status = client->ops->peer_add(client, peer->member->id, peer->address);
        if (status != DGRAFT_OK && status != DGRAFT_STATUS_NO_KEY) { /* the discovery explains that one */
            (void)dgraft_why_set(why, status, "nng cannot use the address %s of member %u: %s", peer->address,
                                 peer->member->id,
                                 status == DGRAFT_STATUS_UNSUPPORTED ? "give it one that is not link-local"
                                                                     : dgraft_status_text(status));
            return false;
        }
    }
    return true;
}

static bool open_sockets(struct bootstrap_sockets *sockets, const struct bootstrap_sockets_options *options,
                         struct dgraft_why *why)
{
    if (!open_udp(sockets, NULL, &sockets->client.transport, why) ||
        (options->listen != NULL && !open_udp(sockets, options->listen, &sockets->server, why))) {
        return false;
    }
    sockets->forks.udp = options->system == dgraft_system_posix() ? sockets->server : NULL;
    dgraft_forks_add(&sockets->forks);
    if (options->carrier != NULL && !pair_with_bus(sockets, options, why)) {
        return false;
    }

    const enum dgraft_status status = open_channels(sockets, options);
    if (status != DGRAFT_OK) {
        (void)dgraft_why_set(why, status, "cannot prepare the sockets for asking the other members: %s",
                             dgraft_status_text(status));
    }
    return status == DGRAFT_OK;
}

struct bootstrap_sockets *dgraft_bootstrap_sockets_open(const struct bootstrap_sockets_options *options,
                                                        struct discovery *discovery, struct dgraft_why *why)
{
    struct bootstrap_sockets *sockets = calloc(1, sizeof *sockets);
    if (sockets == NULL) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "out of memory");
        return NULL;
    }

    sockets->system = options->system;
    sockets->discovery = discovery;
    sockets->backoff_ns = BACKOFF_MIN_NS;
    if (!open_sockets(sockets, options, why)) {
        dgraft_bootstrap_sockets_close(sockets);
        return NULL;
    }
    return sockets;
}

static void close_channel(const struct channel *channel)
{
    if (channel->fragments != NULL) {
        dgraft_fragments_close(channel->fragments);
    }
    if (channel->transport != NULL) {
        channel->transport->ops->close(channel->transport);
    }
}

void dgraft_bootstrap_sockets_close(struct bootstrap_sockets *sockets)
{
    if (sockets == NULL) {
        return;
    }

    for (uint32_t i = 0; i < sockets->discovery->count; i++) {
        dgraft_bootstrap_name_close(&sockets->discovery->peers[i].name);
    }

    dgraft_forks_remove(&sockets->forks);
    if (sockets->server != NULL && sockets->server != sockets->own.transport) {
        sockets->server->ops->close(sockets->server);
    }

    close_channel(&sockets->own);
    close_channel(&sockets->client);
    free(sockets);
}

/* A datagram that cannot be sent counts as lost. */
static void send_datagram(struct dgraft_transport *transport, const struct dgraft_address *to,
                          const struct iovec *piece)
{
    const struct dgraft_outgoing outgoing = {
        .address = *to, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = piece, .piece_count = 1};
    (void)transport->ops->send(transport, &outgoing);
    transport->ops->flush(transport);
}

static void send_request(const struct bootstrap_sockets *sockets, const struct discovery_peer *peer,
                         enum request_kind kind, dgraft_time_ns now_ns)
{
    uint8_t bytes[DISCOVERY_FRAME_BYTES];
    const struct iovec piece = {.iov_base = bytes,
                                .iov_len = dgraft_discovery_request(sockets->discovery, peer, kind, bytes)};
    struct dgraft_transport *client = sockets->client.transport;
    struct dgraft_address bus;
    if (sockets->discovery->is_on_bus && client->ops->peer_address(client, peer->member->id, &bus)) {
        send_datagram(client, &bus, &piece);
        return;
    }

    for (size_t i = 0; i < peer->name.result.count; i++) {
        send_datagram(client, &peer->name.result.addresses[i], &piece);
        if (sockets->own.transport != NULL && now_ns - sockets->began_ns >= OWN_AFTER_NS) {
            send_datagram(sockets->own.transport, &peer->name.result.addresses[i], &piece);
        }
    }
}

/* Members that have answered are asked again, too: one of them may have heard all others, and formed the cluster. */
static void send_due_requests(struct bootstrap_sockets *sockets, dgraft_time_ns now_ns)
{
    struct discovery *discovery = sockets->discovery;
    const bool due = now_ns >= sockets->due_ns;
    if (due) {
        sockets->due_ns = now_ns + sockets->backoff_ns;
        sockets->backoff_ns = dgraft_min(2 * sockets->backoff_ns, BACKOFF_MAX_NS);
    }

    for (uint32_t i = 0; i < discovery->count; i++) {
        struct discovery_peer *peer = &discovery->peers[i];
        const bool looked_up = !peer->is_new && dgraft_bootstrap_name_refresh(&peer->name, now_ns);
        if (due || looked_up) {
            send_request(sockets, peer, discovery->kind, now_ns);
        }
        if (due && discovery->kind == REPLICA_WHO && peer->reason >= REASON_OBJECTION) {
            send_request(sockets, peer, REPLICA_NEWCOMER, now_ns);
        }
        if (peer->wants_initial_list) {
            peer->wants_initial_list = false;
            send_request(sockets, peer, REPLICA_INITIAL_MEMBERS, now_ns);
        }
    }
}

static void take_datagram(struct discovery *discovery, const struct channel *channel,
                          const struct dgraft_datagram *datagram, dgraft_time_ns now_ns)
{
    uint8_t reply[DISCOVERY_FRAME_BYTES];
    struct iovec piece = {.iov_base = reply};
    struct dgraft_datagram message;
    if (channel->overhears && datagram->refusal == DGRAFT_REFUSAL_KEY) {
        return;
    }
    if (!dgraft_fragments_claims(datagram->bytes, datagram->size)) {
        piece.iov_len = dgraft_discovery_take(discovery, datagram, reply);
    } else if (channel->fragments != NULL &&
               dgraft_fragments_receive(channel->fragments, now_ns, datagram, &message, NULL)) {
        piece.iov_len = dgraft_discovery_take(discovery, &message, reply);
        dgraft_buffer_release(message.buffer);
    }
    if (piece.iov_len > 0) {
        send_datagram(channel->transport, &datagram->source, &piece);
    }
}

/* The number of batches is limited, so that a flood does not suspend the deadline. */
static void receive_datagrams(struct discovery *discovery, const struct channel *channel, dgraft_time_ns now_ns)
{
    struct dgraft_datagram batch[BATCH];
    size_t count = BATCH;
    if (channel->transport == NULL) {
        return;
    }

    for (unsigned batches = 0; batches < BATCHES_PER_TURN && count == BATCH; batches++) {
        count = channel->transport->ops->receive(channel->transport, batch, BATCH);
        for (size_t i = 0; i < count; i++) {
            take_datagram(discovery, channel, &batch[i], now_ns);
            dgraft_buffer_release(batch[i].buffer);
        }
    }

    if (channel->fragments != NULL) {
        (void)dgraft_fragments_wake(channel->fragments, now_ns);
        channel->transport->ops->flush(channel->transport);
    }
}

void dgraft_bootstrap_sockets_turn(struct bootstrap_sockets *sockets, dgraft_time_ns now_ns)
{
    if (sockets->began_ns == 0) {
        sockets->began_ns = now_ns;
    }
    send_due_requests(sockets, now_ns);
    sockets->system->await_datagram(sockets->system->context, sockets->client.transport, sockets->server, TURN_MS);
    if (sockets->server != sockets->own.transport) {
        receive_datagrams(sockets->discovery, &(struct channel){.transport = sockets->server}, now_ns);
    }
    receive_datagrams(sockets->discovery, &sockets->own, now_ns);
    receive_datagrams(sockets->discovery, &sockets->client, now_ns);
}
