/* A client's transport: it dials each address that it sends to (tcp.h).
 *
 * If a connection is accepted but not greeted, a balancer may have chosen a member that hangs, or a tunnel may be slow.
 * So after a wait (tcp_max_wait.h), the client keeps it as a *spare* while it tries others, and uses the first one that
 * is greeted. */
#include "tcp_links.h"
#include "wire/posix/c_locale.h"

#include "tcp_max_wait.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#define LINKS_MAX 64u
#define SILENT_NS (2 * NS_PER_S) /* TCP backs off for minutes, and a proxy acknowledges what it cannot deliver */
#define ACTIVE_NS NS_PER_S       /* a client that waits for an answer sends at least so often */
#define SPARE_NS  (30 * NS_PER_S)

struct tcp_client {
    struct dgraft_transport transport;
    struct tcp_links links;
    struct dgraft_address peer; /* size 0: none */
    dgraft_node_id peer_id;
    bool peer_refused; /* since the last report */
    dgraft_time_ns sent_at_ns;
    struct tcp_max_waits max_waits;
};

static struct tcp_client *client_of(struct dgraft_transport *transport)
{
    return (struct tcp_client *)(void *)transport;
}

static const struct tcp_client *client_of_const(const struct dgraft_transport *transport)
{
    return (const struct tcp_client *)(const void *)transport;
}

static struct tcp_client *owner_of(struct tcp_links *links)
{
    return (struct tcp_client *)(void *)((char *)links - offsetof(struct tcp_client, links));
}

static struct tcp_max_wait *max_wait_for(struct tcp_links *links, const struct dgraft_address *address)
{
    return dgraft_tcp_max_wait_for(&owner_of(links)->max_waits, address);
}

/* The first news of a link shows how long the other end's queue is. An idle client reads it late, so that time does not
 * count. */
static void learn_wait(struct tcp_links *links, const struct tcp_link *link)
{
    if (link->is_known) {
        return;
    }

    const dgraft_time_ns now_ns = tcp_now_ns();
    const dgraft_time_ns news_at_ns = dgraft_min(now_ns, owner_of(links)->sent_at_ns + ACTIVE_NS);
    dgraft_tcp_max_wait_learn(max_wait_for(links, &link->address), dgraft_sub_or_zero(news_at_ns, link->opened_at_ns),
                              now_ns);
}

/* A link that fails also fails for the members behind it. */
static void note_refusal(struct tcp_client *client, const struct dgraft_address *address)
{
    const struct dgraft_address server = dgraft_tcp_tagged(&client->peer, 0);
    if (dgraft_address_equal(address, &client->peer) || dgraft_address_equal(address, &server)) {
        client->peer_refused = true;
    }
}

/* A proxy accepts a connection before it has one to the member, so it is the lack of an answer, or of the greeting, that
 * shows a closed port. A member also closes links that are idle. */
static void note_ending(struct tcp_links *links, const struct tcp_link *link)
{
    struct tcp_client *client = owner_of(links);
    const bool peer_is_relayed = dgraft_tcp_tag(&client->peer) != 0;
    learn_wait(links, link);
    if ((link->asked_at_ns != 0 || peer_is_relayed) && !link->is_spare) {
        note_refusal(client, &link->address);
    }
}

/* Returns the link in use for an address, with or without a tag; NULL: none. */
static struct tcp_link *find_link(struct tcp_links *links, const struct dgraft_address *address)
{
    const struct dgraft_address server = dgraft_tcp_tagged(address, 0);
    for (struct tcp_link *link = links->slots; link < links->slots + links->slot_count; link++) {
        if (link->descriptor >= 0 && !link->is_spare && dgraft_address_equal(&link->address, &server)) {
            return link;
        }
    }
    return NULL;
}

/* Returns the other link to the same address; NULL: none. */
static struct tcp_link *find_rival(struct tcp_links *links, const struct tcp_link *link)
{
    for (struct tcp_link *other = links->slots; other < links->slots + links->slot_count; other++) {
        if (other != link && dgraft_address_equal(&other->address, &link->address)) {
            return other;
        }
    }
    return NULL;
}

static bool sort_item(struct tcp_links *links, struct tcp_link *link, dgraft_node_id member,
                      struct dgraft_datagram *datagram)
{
    struct tcp_link *rival = link->is_known ? NULL : find_rival(links, link);
    if (rival != NULL) {
        dgraft_tcp_link_drop(links, rival);
    }
    learn_wait(links, link);
    link->is_known = true;
    link->is_spare = false;

    if (member == 0 && datagram->size >= TCP_OFFER_BYTES && dgraft_get_u32(datagram->bytes) == TCP_OFFER_MAGIC) {
        link->relays = true;
        return false;
    }
    datagram->source = dgraft_tcp_tagged(&link->address, member);
    if (member != 0 && datagram->size == 0) {
        note_refusal(owner_of(links), &datagram->source);
    }
    return datagram->size > 0;
}

static bool is_silent(const struct tcp_link *link, dgraft_time_ns now_ns)
{
    return link->asked_at_ns != 0 && now_ns - link->asked_at_ns > SILENT_NS;
}

static bool awaits_greeting(const struct tcp_link *link)
{
    struct sockaddr_in6 peer;
    socklen_t size = sizeof peer;
    return !link->is_known && getpeername(link->descriptor, (struct sockaddr *)&peer, &size) == 0;
}

/* The older of two spares is kept, because a slow tunnel completes it first. */
static void make_spare(struct tcp_links *links, struct tcp_link *link, dgraft_time_ns now_ns)
{
    struct tcp_link *older = find_rival(links, link);
    link->is_spare = true;
    if (older != NULL) {
        dgraft_tcp_link_drop(links, now_ns - older->opened_at_ns > SPARE_NS ? older : link);
    }
}

/* Takes a free slot, or that of the link that has been silent longest. Returns NULL on failure. */
static struct tcp_link *dial(struct tcp_links *links, const struct dgraft_address *address)
{
    struct tcp_link *idlest = links->slots;
    for (struct tcp_link *link = links->slots; link < links->slots + links->slot_count; link++) {
        if (link->heard_at_ns < idlest->heard_at_ns) {
            idlest = link;
        }
    }
    dgraft_tcp_link_drop(links, idlest);

    struct sockaddr_in6 to;
    memcpy(&to, address->bytes, sizeof to);
    int descriptor = socket(to.sin6_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (descriptor < 0 || (connect(descriptor, (struct sockaddr *)&to, address->size) != 0 && errno != EINPROGRESS)) {
        dgraft_tcp_close(&descriptor);
        return NULL;
    }
    return dgraft_tcp_link_begin(links, idlest, descriptor, address) ? idlest : NULL;
}

/* Returns the link for an address without a tag, which may be a new one; NULL on failure. */
static struct tcp_link *ensure_link(struct tcp_links *links, const struct dgraft_address *address,
                                    dgraft_time_ns now_ns)
{
    struct tcp_link *link = find_link(links, address);
    if (link == NULL) {
        dgraft_tcp_max_wait_forget_old(max_wait_for(links, address), now_ns);
        return dial(links, address);
    }

    if (awaits_greeting(link)) {
        struct tcp_max_wait *max_wait = max_wait_for(links, address);
        if (dgraft_sub_or_zero(now_ns, link->opened_at_ns) <= max_wait->wait_ns) {
            return link;
        }
        dgraft_tcp_max_wait_double(max_wait);
        make_spare(links, link, now_ns);
        return dial(links, address);
    }

    if (!is_silent(link, now_ns)) {
        return link;
    }
    if (link->is_known) {
        dgraft_tcp_max_wait_forget(max_wait_for(links, address));
    }
    dgraft_tcp_link_drop(links, link);
    return dial(links, address);
}

static struct tcp_link *find_relay(struct tcp_links *links, const struct dgraft_address *address, dgraft_time_ns now_ns)
{
    struct tcp_link *link = find_link(links, address);
    return link != NULL && link->relays && !is_silent(link, now_ns) ? link : NULL;
}

bool dgraft_tcp_client_relays(struct dgraft_transport *transport, const struct dgraft_address *address)
{
    return find_relay(&client_of(transport)->links, address, tcp_now_ns()) != NULL;
}

void dgraft_tcp_client_tag_peer(struct dgraft_transport *transport, dgraft_node_id member)
{
    struct tcp_client *client = client_of(transport);
    client->peer = dgraft_tcp_tagged(&client->peer, member);
}

static enum dgraft_status tcp_send(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    struct tcp_client *client = client_of(transport);
    const size_t bytes = dgraft_pieces_bytes(outgoing->pieces, outgoing->piece_count);
    if ((outgoing->segment_bytes != 0 ? outgoing->segment_bytes : bytes) > transport->datagram_bytes_max) {
        return DGRAFT_STATUS_TOO_LARGE;
    }

    const dgraft_time_ns now_ns = tcp_now_ns();
    client->sent_at_ns = now_ns;
    const dgraft_node_id member = (dgraft_node_id)dgraft_tcp_tag(&outgoing->address);
    struct tcp_link *link = member != 0 ? find_relay(&client->links, &outgoing->address, now_ns)
                                        : ensure_link(&client->links, &outgoing->address, now_ns);
    if (link == NULL) {
        client->links.stats.send_failures++;
        note_refusal(client, &outgoing->address);
        return DGRAFT_OK;
    }

    if (link->asked_at_ns == 0 && member == 0) { /* another member's silence says nothing about the link */
        link->asked_at_ns = now_ns;
    }
    dgraft_tcp_link_send(&client->links, link, member, outgoing);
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
    client_of(transport)->peer_id = id;
    return dgraft_udp_resolve(text, &client_of(transport)->peer, why, sizeof why);
}

static void tcp_peer_remove(struct dgraft_transport *transport, dgraft_node_id id)
{
    struct tcp_client *client = client_of(transport);
    struct tcp_link *link = find_link(&client->links, &client->peer);
    (void)id;
    if (link != NULL) {
        dgraft_tcp_link_drop(&client->links, link);
    }
    client->peer.size = 0;
}

static bool tcp_peer_address(const struct dgraft_transport *transport, dgraft_node_id id, struct dgraft_address *out)
{
    const struct tcp_client *client = client_of_const(transport);
    *out = client->peer;
    return id == client->peer_id && out->size != 0;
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
                                  .links = {.ending = note_ending, .sort_item = sort_item}};
    if (!dgraft_tcp_links_open(&client->links, LINKS_MAX)) {
        (void)snprintf(why, why_bytes, "cannot prepare for TCP connections: %s", dgraft_errno_text(errno));
        tcp_close(&client->transport);
        return DGRAFT_STATUS_NETWORK;
    }

    *out = &client->transport;
    return DGRAFT_OK;
}
