/* A client's transport: it dials each address that it sends to (tcp.h). */
#include "tcp_links.h"

#include "time_units.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#define LINKS_MAX 64u
#define SILENT_NS (2 * NS_PER_S) /* TCP backs off for minutes, and a proxy acknowledges what it cannot deliver */

struct tcp_client {
    struct dgraft_transport transport;
    struct tcp_links links;
    struct dgraft_address peer; /* size 0: none */
    bool peer_refused;          /* since the last report */
};

static struct tcp_client *client_of(struct dgraft_transport *transport)
{
    return (struct tcp_client *)(void *)transport;
}

static const struct tcp_client *client_of_const(const struct dgraft_transport *transport)
{
    return (const struct tcp_client *)(const void *)transport;
}

static void note_refusal(struct tcp_client *client, const struct dgraft_address *address)
{
    client->peer_refused = client->peer_refused || dgraft_address_equal(address, &client->peer);
}

/* A proxy accepts a connection before it has one to the member, so it is the lack of an answer, or of the greeting, that
 * shows a closed port. A member also closes links that are idle. */
static void note_ending(struct tcp_links *links, const struct tcp_link *link)
{
    struct tcp_client *client = (struct tcp_client *)(void *)((char *)links - offsetof(struct tcp_client, links));
    if (link->asked_at_ns != 0) {
        note_refusal(client, &link->address);
    }
}

/* Returns the link to an address; or else a free slot, or the link that has been silent longest. */
static struct tcp_link *choose_slot(struct tcp_links *links, const struct dgraft_address *address)
{
    struct tcp_link *idlest = links->slots;
    for (struct tcp_link *link = links->slots; link < links->slots + links->slot_count; link++) {
        if (dgraft_address_equal(&link->address, address)) {
            return link;
        }
        if (link->heard_at_ns < idlest->heard_at_ns) {
            idlest = link;
        }
    }
    return idlest;
}

static bool dial(struct tcp_links *links, struct tcp_link *link, const struct dgraft_address *address)
{
    struct sockaddr_in6 to;
    memcpy(&to, address->bytes, sizeof to);
    dgraft_tcp_link_drop(links, link);
    int descriptor = socket(to.sin6_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (descriptor < 0 || (connect(descriptor, (struct sockaddr *)&to, address->size) != 0 && errno != EINPROGRESS)) {
        dgraft_tcp_close(&descriptor);
        return false;
    }
    return dgraft_tcp_link_begin(links, link, descriptor, address);
}

static enum dgraft_status tcp_send(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    struct tcp_client *client = client_of(transport);
    const size_t bytes = dgraft_pieces_bytes(outgoing->pieces, outgoing->piece_count);
    if ((outgoing->segment_bytes != 0 ? outgoing->segment_bytes : bytes) > transport->datagram_bytes_max) {
        return DGRAFT_STATUS_TOO_LARGE;
    }
    const dgraft_time_ns now_ns = tcp_now_ns();
    struct tcp_link *link = choose_slot(&client->links, &outgoing->address);
    const bool is_silent = link->asked_at_ns != 0 && now_ns - link->asked_at_ns > SILENT_NS;
    const bool is_usable =
        link->descriptor >= 0 && dgraft_address_equal(&link->address, &outgoing->address) && !is_silent;
    if (!is_usable && !dial(&client->links, link, &outgoing->address)) {
        client->links.stats.send_failures++;
        note_refusal(client, &outgoing->address);
        return DGRAFT_OK;
    }
    if (link->asked_at_ns == 0) {
        link->asked_at_ns = now_ns;
    }
    dgraft_tcp_link_send(&client->links, link, outgoing);
    return DGRAFT_OK;
}

static void tcp_flush(struct dgraft_transport *transport)
{
    dgraft_tcp_links_flush(&client_of(transport)->links);
}

static size_t tcp_receive(struct dgraft_transport *transport, struct dgraft_datagram *out, size_t count)
{
    return dgraft_tcp_links_receive(&client_of(transport)->links, out, count);
}

static enum dgraft_status tcp_peer_add(struct dgraft_transport *transport, dgraft_node_id id, const char *text)
{
    char why[1];
    (void)id;
    return dgraft_udp_resolve(text, &client_of(transport)->peer, why, sizeof why);
}

static void tcp_peer_remove(struct dgraft_transport *transport, dgraft_node_id id)
{
    struct tcp_client *client = client_of(transport);
    struct tcp_link *link = choose_slot(&client->links, &client->peer);
    (void)id;
    if (dgraft_address_equal(&link->address, &client->peer)) {
        dgraft_tcp_link_drop(&client->links, link);
    }
    client->peer.size = 0;
}

static bool tcp_peer_address(const struct dgraft_transport *transport, dgraft_node_id id, struct dgraft_address *out)
{
    (void)id;
    *out = client_of_const(transport)->peer;
    return out->size != 0;
}

static enum dgraft_port_report tcp_port_report(struct dgraft_transport *transport, dgraft_node_id id)
{
    struct tcp_client *client = client_of(transport);
    const bool was_refused = client->peer_refused && id != 0;
    client->peer_refused = false;
    return was_refused ? DGRAFT_PORT_SUSPECT : DGRAFT_PORT_NO_NEWS;
}

static int tcp_descriptor(const struct dgraft_transport *transport)
{
    return client_of_const(transport)->links.poller;
}

static void tcp_local_address(const struct dgraft_transport *transport, char *text, size_t text_bytes)
{
    (void)transport;
    dgraft_address_text(&(struct dgraft_address){.size = 0}, text, text_bytes);
}

static void tcp_stats(const struct dgraft_transport *transport, struct dgraft_transport_stats *stats)
{
    *stats = client_of_const(transport)->links.stats;
}

static void tcp_close(struct dgraft_transport *transport)
{
    dgraft_tcp_links_free(&client_of(transport)->links);
    free(transport);
}

enum dgraft_status dgraft_tcp_client_open(struct dgraft_transport **out, char *why, size_t why_bytes)
{
    static const struct dgraft_transport_ops ops = {.name = "tcp",
                                                    .peer_add = tcp_peer_add,
                                                    .peer_remove = tcp_peer_remove,
                                                    .peer_address = tcp_peer_address,
                                                    .send = tcp_send,
                                                    .flush = tcp_flush,
                                                    .receive = tcp_receive,
                                                    .descriptor = tcp_descriptor,
                                                    .local_address = tcp_local_address,
                                                    .stats = tcp_stats,
                                                    .close = tcp_close,
                                                    .port_report = tcp_port_report};
    struct tcp_client *client = malloc(sizeof *client);
    if (client == NULL) {
        (void)snprintf(why, why_bytes, "out of memory");
        return DGRAFT_STATUS_NO_MEMORY;
    }
    *client = (struct tcp_client){.transport = {.ops = &ops, .datagram_bytes_max = TCP_CLIENT_BYTES},
                                  .links.ending = note_ending};
    if (!dgraft_tcp_links_open(&client->links, LINKS_MAX)) {
        (void)snprintf(why, why_bytes, "cannot prepare for TCP connections: %s", strerror(errno));
        tcp_close(&client->transport);
        return DGRAFT_STATUS_NETWORK;
    }
    *out = &client->transport;
    return DGRAFT_OK;
}
