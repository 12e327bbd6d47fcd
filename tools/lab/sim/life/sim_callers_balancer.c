/* A caller's TCP transport to one load balancer before all members, whose own addresses it cannot reach
 * (sim_callers.h). A link is a socket of its own that leads to one member, and each new link leads to the next one. */
#include "sim_callers.h"

#include <stdlib.h>
#include <string.h>

#define SILENT_NS (2 * NS_PER_S) /* as in tcp_client.c */

struct balancer {
    struct dgraft_transport transport;
    struct sim_callers_client *client;
    struct dgraft_address address;
    struct dgraft_transport *link; /* NULL: not connected */
    uint64_t starts;               /* of the link's member, when it was made */
    uint64_t asked_at_ns;          /* 0: something has arrived since */
    bool is_watched;
    bool was_refused;
};

static struct balancer *balancer_of(struct dgraft_transport *transport)
{
    return (struct balancer *)(void *)transport;
}

static void hang_up(struct balancer *balancer)
{
    if (balancer->link != NULL) {
        balancer->link->ops->flush(balancer->link);
        balancer->link->ops->close(balancer->link);
    }
    balancer->link = NULL;
    balancer->asked_at_ns = 0;
}

/* Returns false if the link ends, because its member has. */
static bool ensure_link(struct balancer *balancer)
{
    struct sim_callers_client *client = balancer->client;
    const struct sim_life_world *world = client->world;
    char why[1];
    if (balancer->asked_at_ns != 0 && world->now_ns - balancer->asked_at_ns > SILENT_NS) {
        hang_up(balancer);
    }
    if (balancer->link == NULL) {
        client->balanced_to = client->balanced_to % world->size + 1;
        balancer->starts = world->members[client->balanced_to].starts;
        if (client->host.open_socket(client, &balancer->link, why, sizeof why) != DGRAFT_OK) {
            return false;
        }
    }
    const struct sim_life_member *member = &world->members[client->balanced_to];
    return member->process.replica != NULL && member->starts == balancer->starts;
}

static enum dgraft_status send_to_member(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    struct balancer *balancer = balancer_of(transport);
    struct dgraft_outgoing forwarded = *outgoing;
    char member[SIM_LIFE_TEXT_BYTES];
    if (!dgraft_address_equal(&outgoing->address, &balancer->address)) {
        return DGRAFT_OK;
    }
    if (!ensure_link(balancer)) {
        hang_up(balancer);
        balancer->was_refused = balancer->is_watched;
        return DGRAFT_OK;
    }
    if (balancer->asked_at_ns == 0) {
        balancer->asked_at_ns = balancer->client->world->now_ns;
    }
    sim_life_address(balancer->client->balanced_to, member);
    dgraft_memory_address(member, &forwarded.address);
    return balancer->link->ops->send(balancer->link, &forwarded);
}

static void flush_link(struct dgraft_transport *transport)
{
    struct dgraft_transport *link = balancer_of(transport)->link;
    if (link != NULL) {
        link->ops->flush(link);
    }
}

static size_t receive_from_member(struct dgraft_transport *transport, struct dgraft_datagram *out, size_t count)
{
    struct balancer *balancer = balancer_of(transport);
    const size_t taken = balancer->link != NULL ? balancer->link->ops->receive(balancer->link, out, count) : 0;
    for (size_t i = 0; i < taken; i++) {
        out[i].source = balancer->address;
        balancer->asked_at_ns = 0;
    }
    return taken;
}

static enum dgraft_status watch_peer(struct dgraft_transport *transport, dgraft_node_id id, const char *text)
{
    (void)id;
    balancer_of(transport)->is_watched = strcmp(text, SIM_CALLERS_BALANCER) == 0;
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
    (void)id;
    *out = balancer->address;
    return balancer->is_watched;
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
    *balancer =
        (struct balancer){.transport = {.ops = &ops, .datagram_bytes_max = SIM_LIFE_DATAGRAM_BYTES}, .client = client};
    *out = &balancer->transport;
    return dgraft_udp_resolve(SIM_CALLERS_BALANCER, &balancer->address, why, why_bytes);
}
