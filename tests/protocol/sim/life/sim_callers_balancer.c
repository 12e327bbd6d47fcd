/* A caller's TCP transport to one load balancer before all members, whose own addresses it cannot reach
 * (sim_callers.h). A link is a socket of its own that leads to one member. That member relays from a second socket,
 * while it runs and no partition is in the way. */
#include "sim_callers.h"
#include "wire/transport/tcp/tcp_address.h"

#include <stdlib.h>
#include <string.h>

#define SILENT_NS (2 * NS_PER_S) /* as in tcp_client.c */

struct balancer {
    struct dgraft_transport transport;
    struct sim_callers_client *client;
    struct dgraft_address address;
    struct dgraft_transport *link;  /* NULL: not connected */
    struct dgraft_transport *relay; /* NULL: the link has not needed it */
    uint64_t starts;                /* of the link's member, when it was made */
    uint64_t asked_at_ns;           /* 0: something has arrived since */
    dgraft_node_id peer;            /* the tag of the watched address */
    bool has_offer;
    bool is_watched;
    bool was_refused;
};

static struct balancer *balancer_of(struct dgraft_transport *transport)
{
    return (struct balancer *)(void *)transport;
}

static void close_socket(struct dgraft_transport **socket)
{
    if (*socket != NULL) {
        (*socket)->ops->close(*socket);
    }
    *socket = NULL;
}

static bool ensure_socket(struct sim_callers_client *client, struct dgraft_transport **socket)
{
    char why[1];
    return *socket != NULL || client->host.open_socket(client, socket, why, sizeof why) == DGRAFT_OK;
}

static void flush_link(struct dgraft_transport *transport)
{
    const struct balancer *balancer = balancer_of(transport);
    if (balancer->link != NULL) {
        balancer->link->ops->flush(balancer->link);
    }
    if (balancer->relay != NULL) {
        balancer->relay->ops->flush(balancer->relay);
    }
}

static void hang_up(struct balancer *balancer)
{
    flush_link(&balancer->transport);
    close_socket(&balancer->link);
    close_socket(&balancer->relay);
    balancer->has_offer = false;
    balancer->asked_at_ns = 0;
}

static dgraft_node_id choose_member(const struct sim_callers_client *client)
{
    const struct sim_life_world *world = client->world;
    if (world->callers->balancer == SIM_BALANCER_STICKY && client->balanced_to != 0) {
        return client->balanced_to;
    }
    return (dgraft_node_id)(1 + sim_random_below(world->random, world->size));
}

static bool is_silent(const struct balancer *balancer)
{
    return balancer->asked_at_ns != 0 && balancer->client->world->now_ns - balancer->asked_at_ns > SILENT_NS;
}

static bool member_runs(const struct balancer *balancer)
{
    const struct sim_life_member *member = &balancer->client->world->members[balancer->client->balanced_to];
    return member->host.process.replica != NULL && member->host.starts == balancer->starts;
}

/* Returns false if the link ends, because its member has. */
static bool ensure_link(struct balancer *balancer)
{
    struct sim_callers_client *client = balancer->client;
    if (is_silent(balancer)) {
        hang_up(balancer);
    }

    if (balancer->link == NULL) {
        client->balanced_to = choose_member(client);
        balancer->starts = client->world->members[client->balanced_to].host.starts;
    }
    return ensure_socket(client, &balancer->link) && member_runs(balancer);
}

static bool is_balancer(const struct balancer *balancer, const struct dgraft_address *address)
{
    const struct dgraft_address link = dgraft_tcp_tagged(address, 0);
    return dgraft_address_equal(&link, &balancer->address);
}

bool sim_callers_balancer_relays(struct dgraft_transport *transport, const struct dgraft_address *address)
{
    const struct balancer *balancer = balancer_of(transport);
    return is_balancer(balancer, address) && balancer->has_offer && !is_silent(balancer);
}

void sim_callers_balancer_tag_peer(struct dgraft_transport *transport, dgraft_node_id member)
{
    balancer_of(transport)->peer = member;
}

static enum dgraft_status send_to_member(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    struct balancer *balancer = balancer_of(transport);
    const struct sim_life_world *world = balancer->client->world;
    const dgraft_node_id named = (dgraft_node_id)dgraft_tcp_tag(&outgoing->address);
    if (!is_balancer(balancer, &outgoing->address)) {
        return DGRAFT_OK;
    }
    if (named != 0 && !sim_callers_balancer_relays(transport, &outgoing->address)) {
        balancer->was_refused = balancer->was_refused || named == balancer->peer;
        return DGRAFT_OK;
    }
    if (!ensure_link(balancer)) {
        hang_up(balancer);
        balancer->was_refused = balancer->is_watched;
        return DGRAFT_OK;
    }

    const dgraft_node_id end = balancer->client->balanced_to;
    const dgraft_node_id receiver = named != 0 ? named : end;
    if (balancer->asked_at_ns == 0 && named == 0) {
        balancer->asked_at_ns = world->now_ns;
    }
    struct dgraft_transport **socket = named != 0 ? &balancer->relay : &balancer->link;
    if ((receiver != end && world->network.blocked[end][receiver]) || !ensure_socket(balancer->client, socket)) {
        return DGRAFT_OK;
    }

    struct dgraft_outgoing forwarded = *outgoing;
    char member[SIM_LIFE_TEXT_BYTES];
    sim_host_address(receiver, member);
    dgraft_memory_address(member, &forwarded.address);
    return (*socket)->ops->send(*socket, &forwarded);
}

/* A datagram that the link's member does not pass on becomes empty. */
static void pass_to_caller(struct balancer *balancer, const struct dgraft_transport *socket,
                           struct dgraft_datagram *datagram)
{
    const struct sim_life_world *world = balancer->client->world;
    const enum sim_balancer kind = world->callers->balancer;
    const dgraft_node_id end = balancer->client->balanced_to;
    const dgraft_node_id sender = datagram->source.bytes[offsetof(struct sockaddr_in, sin_addr) + 3];
    if (sender != end &&
        (kind == SIM_BALANCER_FIREWALL || !member_runs(balancer) || world->network.blocked[sender][end])) {
        datagram->size = 0;
        return;
    }

    datagram->source = dgraft_tcp_tagged(&balancer->address, socket == balancer->relay ? sender : 0);
    balancer->asked_at_ns = 0;
    balancer->has_offer = kind != SIM_BALANCER_MIXED || end == 1;
}

static size_t receive_from_member(struct dgraft_transport *transport, struct dgraft_datagram *out, size_t count)
{
    struct balancer *balancer = balancer_of(transport);
    struct dgraft_transport *const sockets[] = {balancer->link, balancer->relay};
    size_t taken = 0;
    for (size_t i = 0; i < 2 && sockets[i] != NULL; i++) {
        while (taken < count && sockets[i]->ops->receive(sockets[i], &out[taken], 1) == 1) {
            pass_to_caller(balancer, sockets[i], &out[taken++]);
        }
    }
    return taken;
}

static enum dgraft_status watch_peer(struct dgraft_transport *transport, dgraft_node_id id, const char *text)
{
    (void)id;
    balancer_of(transport)->is_watched = strcmp(text, SIM_CALLERS_BALANCER) == 0;
    balancer_of(transport)->peer = 0;
    return DGRAFT_OK;
}

static void remove_peer(struct dgraft_transport *transport, dgraft_node_id id)
{
    (void)id;
    if (balancer_of(transport)->is_watched) {
        hang_up(balancer_of(transport));
    }
    balancer_of(transport)->is_watched = false;
}

static bool find_peer(const struct dgraft_transport *transport, dgraft_node_id id, struct dgraft_address *out)
{
    const struct balancer *balancer = (const struct balancer *)(const void *)transport;
    *out = dgraft_tcp_tagged(&balancer->address, balancer->peer);
    return balancer->is_watched && id == 1;
}

static enum dgraft_port_report report_port(struct dgraft_transport *transport, dgraft_node_id id)
{
    const bool was_refused = balancer_of(transport)->was_refused && id != 0;
    balancer_of(transport)->was_refused = false;
    return was_refused ? DGRAFT_PORT_SUSPECT : DGRAFT_PORT_NO_NEWS;
}

static void count_nothing(const struct dgraft_transport *transport, struct dgraft_transport_stats *stats)
{
    (void)transport;
    *stats = (struct dgraft_transport_stats){.sent_bytes = 0};
}

static void close_balancer(struct dgraft_transport *transport)
{
    hang_up(balancer_of(transport));
    free(transport);
}

enum dgraft_status sim_callers_open_balancer(void *client, struct dgraft_transport **out, char *why, size_t why_bytes)
{
    static const struct dgraft_transport_ops ops = {.name = "balancer",
                                                    .peer_add = watch_peer,
                                                    .peer_remove = remove_peer,
                                                    .peer_address = find_peer,
                                                    .send = send_to_member,
                                                    .flush = flush_link,
                                                    .receive = receive_from_member,
                                                    .stats = count_nothing,
                                                    .close = close_balancer,
                                                    .port_report = report_port};
    struct balancer *balancer = malloc(sizeof *balancer);
    if (balancer == NULL) {
        (void)snprintf(why, why_bytes, "out of memory");
        return DGRAFT_STATUS_NO_MEMORY;
    }

    *balancer = (struct balancer){.transport = {.ops = &ops, .datagram_bytes_max = SIM_SOCKET_DATAGRAM_BYTES},
                                  .client = client};
    *out = &balancer->transport;
    return dgraft_udp_resolve(SIM_CALLERS_BALANCER, &balancer->address, why, why_bytes);
}
