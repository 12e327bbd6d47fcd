/* The bus transport: nng's BUS protocol over tcp and ipc. This file has its operations, and follows host names.
 *
 *   send -> bus_links.c chooses sockets -> nng's queue of 16 for each connection -> tcp or ipc
 *   receive <- bus_inbox.c <- nng's threads <- tcp or ipc
 *
 * If a queue is full, nng drops the message silently, and bus_drops.c counts it. A peer may hear messages for others,
 * so each frame names its receivers.
 *
 * Names of peers are looked up on another thread (udp_names.h). A peer whose address changes is dialed again. If the
 * host of this node gets another address, the node listens there, and dials all peers again. */
#include "bus_links.h"
#include "bus_parts.h"
#include "nng_start.h"
#include "wire/posix/min_max.h"
#include "wire/posix/time_units.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define BUS_CLOSE_PAUSE_NS (10 * NS_PER_MS)
#define PEER_PREFIX        "bus peer "

struct dgraft_bus {
    struct dgraft_transport transport;
    char local[BUS_URL_BYTES];
    const char *schemes[DGRAFT_NODE_ID_MAX]; /* of the URLs of peers with names; id is at [id - 1] */
    struct dgraft_udp_names *names;          /* NULL: there are no names */
    uint64_t url_changes;                    /* of any peer, and of this node */
    nng_listener listener;
    char *listen_name; /* HOST:PORT, if HOST is a name; otherwise NULL */
    const char *listen_scheme;
    bool loopback_only; /* as in struct dgraft_bus_options */
    uint64_t poll_at_ms;
    struct dgraft_transport_stats stats;
    struct bus_links links;
};

static struct dgraft_bus *bus_of(struct dgraft_transport *transport)
{
    return (struct dgraft_bus *)(void *)transport;
}

static const struct dgraft_bus *bus_of_const(const struct dgraft_transport *transport)
{
    return (const struct dgraft_bus *)(const void *)transport;
}

static bool may_use(const struct dgraft_bus *bus, const char *url)
{
    return !bus->loopback_only || dgraft_bus_url_is_loopback(url);
}

/* Dials a peer, unless it has this address already. */
static enum dgraft_status place(struct dgraft_bus *bus, dgraft_node_id id, const char *url)
{
    if (!may_use(bus, url)) {
        return DGRAFT_STATUS_NO_KEY;
    }

    const char *in_use = dgraft_bus_url_in_use(&bus->transport, id);
    if (in_use != NULL && strcmp(in_use, url) == 0) {
        return DGRAFT_OK;
    }
    bus->url_changes++;
    const enum dgraft_status status = dgraft_bus_links_dial(&bus->links, id, url);
    return id > bus->links.self ? status : DGRAFT_OK; /* a peer with a smaller id dials this node */
}

/* Reads the address at which this node listens. Returns false if that is not HOST:PORT. */
static bool own_address(const struct dgraft_bus *bus, struct dgraft_address *out)
{
    char url[BUS_URL_BYTES];
    const char *scheme = NULL;
    const char *host_port = NULL;
    return dgraft_bus_peer_url(bus->local, url, &scheme, &host_port) == DGRAFT_OK && host_port != NULL &&
           dgraft_udp_read_numbers(host_port, AF_UNSPEC, out) == DGRAFT_OK;
}

/* Looks up the name of this node if its host has lost the address. */
static void check_host(struct dgraft_bus *bus)
{
    struct dgraft_address own;
    if (bus->listen_name == NULL || bus->links.self == 0 || !own_address(bus, &own)) {
        return;
    }
    if (dgraft_udp_host_has(&own)) {
        dgraft_udp_names_remove(bus->names, bus->links.self);
    } else {
        (void)dgraft_udp_names_add(&bus->names, bus->links.self, bus->listen_name, AF_UNSPEC);
    }
}

/* Listens at another address of the host. All connections were at the old one, and are dead. */
static void follow_host(struct dgraft_bus *bus, const struct dgraft_address *address)
{
    struct dgraft_address gone;
    char url[BUS_URL_BYTES];
    char why[1];
    nng_listener listener;

    dgraft_bus_url_join(bus->listen_scheme, address, url);
    if (!may_use(bus, url) || !own_address(bus, &gone) || !dgraft_udp_host_moved(&gone, address) ||
        dgraft_nng_listen(bus->links.listening->handle, url, &bus->links.tls, &listener, why, sizeof why) !=
            DGRAFT_OK) {
        return;
    }

    (void)nng_listener_close(bus->listener);
    bus->listener = listener;
    dgraft_bus_url_text(url, listener, bus->local);
    bus->url_changes++;
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        dgraft_nng_peer_hang_up(&bus->links.of[id - 1].peer); /* poll_peers dials them */
    }
}

/* Uses the addresses that were found for names. A peer that cannot be dialed now is dialed later (poll_peers). */
static void names_take(struct dgraft_bus *bus)
{
    struct dgraft_address address;
    char url[BUS_URL_BYTES];
    for (dgraft_node_id id = dgraft_udp_names_found(bus->names, &address); id != 0;
         id = dgraft_udp_names_found(bus->names, &address)) {
        if (id == bus->links.self) {
            follow_host(bus, &address);
            continue;
        }
        dgraft_bus_url_join(bus->schemes[id - 1], &address, url);
        (void)place(bus, id, url);
    }
}

static enum dgraft_status bus_peer_add(struct dgraft_transport *transport, dgraft_node_id id, const char *text)
{
    struct dgraft_bus *bus = bus_of(transport);
    char url[BUS_URL_BYTES];
    const char *scheme = NULL;
    const char *host_port = NULL;
    if (!dgraft_node_id_valid(id)) {
        return DGRAFT_STATUS_MISUSE;
    }

    enum dgraft_status status = dgraft_bus_peer_url(text, url, &scheme, &host_port);
    if (status == DGRAFT_STATUS_NOT_FOUND) {
        bus->schemes[id - 1] = scheme;
        status = dgraft_udp_names_add(&bus->names, id, host_port, AF_UNSPEC);
        names_take(bus);
    } else if (status == DGRAFT_OK) {
        dgraft_udp_names_remove(bus->names, id);
        status = place(bus, id, url);
    }
    if (status == DGRAFT_OK) {
        bus->links.added |= dgraft_node_set_of(id);
    }
    return status;
}

const char *dgraft_bus_url_in_use(const struct dgraft_transport *transport, dgraft_node_id id)
{
    const struct dgraft_nng_peer *peer = &bus_of_const(transport)->links.of[id - 1].peer;
    return peer->known ? peer->url : NULL;
}

uint64_t dgraft_bus_url_changes(const struct dgraft_transport *transport)
{
    return bus_of_const(transport)->url_changes;
}

uint32_t dgraft_bus_unanswered(const struct dgraft_transport *transport, dgraft_node_id id)
{
    return bus_of_const(transport)->links.of[id - 1].unanswered;
}

/* Dials silent peers again, and finds out which addresses of names work. */
static void poll_peers(struct dgraft_bus *bus)
{
    const uint64_t now_ms = dgraft_nng_now_ms();
    if (now_ms < bus->poll_at_ms) {
        return;
    }

    bus->poll_at_ms = now_ms + DGRAFT_NNG_POLL_MS;
    const struct bus_poll_result result = dgraft_bus_links_poll(&bus->links);
    dgraft_udp_names_judge(bus->names, result.answered, result.connected);
    check_host(bus);
}

static void bus_peer_heard(struct dgraft_transport *transport, dgraft_node_id id, const struct dgraft_address *source)
{
    if (dgraft_node_id_valid(id)) {
        dgraft_bus_links_heard(&bus_of(transport)->links, id, source);
    }
}

static void bus_peer_remove(struct dgraft_transport *transport, dgraft_node_id id)
{
    if (dgraft_node_id_valid(id)) {
        struct dgraft_bus *bus = bus_of(transport);
        dgraft_udp_names_remove(bus->names, id);
        dgraft_bus_links_remove(&bus->links, id);
    }
}

/* The address is only a name, which stays the same when the peer's connections change. */
static bool bus_peer_address(const struct dgraft_transport *transport, dgraft_node_id id, struct dgraft_address *out)
{
    if (!dgraft_node_id_valid(id) || !dgraft_node_set_has(bus_of_const(transport)->links.added, id)) {
        return false;
    }
    *out = (struct dgraft_address){0};
    int size = snprintf((char *)out->bytes, sizeof out->bytes, PEER_PREFIX "%u", (unsigned)id);
    out->size = (uint32_t)size;
    return true;
}

/* Returns the peer that bus_peer_address gives this address; 0: none. */
static dgraft_node_id peer_named(const struct dgraft_transport *transport, const struct dgraft_address *address)
{
    if (memcmp(address->bytes, PEER_PREFIX, sizeof PEER_PREFIX - 1) != 0) {
        return 0;
    }

    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        struct dgraft_address name;
        if (bus_peer_address(transport, id, &name) && dgraft_address_equal(&name, address)) {
            return id;
        }
    }
    return 0;
}

static struct bus_route choose_route(struct dgraft_bus *bus, const struct dgraft_outgoing *outgoing)
{
    if (outgoing->to != 0) {
        return dgraft_bus_links_route(&bus->links, outgoing->to);
    }

    const dgraft_node_id id = peer_named(&bus->transport, &outgoing->address);
    if (id != 0) {
        return dgraft_bus_links_route(&bus->links, dgraft_node_set_of(id));
    }
    return dgraft_bus_links_route_back(&bus->links, &outgoing->address);
}

/* Sends the datagrams of `outgoing`, each as a message. Without a connection they are lost, as on a network. */
static void send_on(struct dgraft_bus *bus, struct bus_socket *socket, const struct dgraft_outgoing *outgoing,
                    size_t unit)
{
    struct dgraft_pieces pieces = {.items = outgoing->pieces, .count = outgoing->piece_count};
    size_t left = dgraft_pieces_bytes(outgoing->pieces, outgoing->piece_count);
    while (left > 0 && dgraft_bus_socket_is_connected(socket)) {
        const size_t bytes = dgraft_min_size(left, unit);
        if (!dgraft_bus_socket_send(socket, &pieces, bytes)) {
            bus->stats.send_failures++;
            return;
        }
        bus->stats.sent_datagrams++;
        bus->stats.sent_bytes += bytes;
        left -= bytes;
    }
}

/* A node that does not know the members' addresses yet can still answer those that have dialed it. */
static bool has_receiver(const struct dgraft_bus *bus, const struct dgraft_outgoing *outgoing)
{
    const struct bus_links *links = &bus->links;
    if (outgoing->to == 0) {
        return outgoing->address.size != 0;
    }
    const dgraft_node_set known = links->added | (links->self != 0 ? dgraft_node_set_of(links->self) : 0);
    return (outgoing->to & known) != 0 || dgraft_bus_socket_is_connected(links->listening);
}

static enum dgraft_status bus_send(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    struct dgraft_bus *bus = bus_of(transport);
    const size_t bytes = dgraft_pieces_bytes(outgoing->pieces, outgoing->piece_count);
    const size_t unit = outgoing->segment_bytes != 0 ? outgoing->segment_bytes : bytes;
    if (unit > transport->datagram_bytes_max) {
        return DGRAFT_STATUS_TOO_LARGE;
    }
    if (!has_receiver(bus, outgoing)) {
        bus->stats.send_failures++;
        return DGRAFT_OK;
    }

    const struct bus_route route = choose_route(bus, outgoing);
    for (dgraft_node_set left = route.dialed; left != 0; left &= left - 1) {
        send_on(bus, bus->links.of[dgraft_node_set_first(left) - 1].socket, outgoing, unit);
    }
    if (route.by_listener) {
        send_on(bus, bus->links.listening, outgoing, unit);
    }
    return DGRAFT_OK;
}

static void bus_flush(struct dgraft_transport *transport)
{
    struct dgraft_bus *bus = bus_of(transport); /* messages are already in flight */
    names_take(bus);
    poll_peers(bus);
}

static size_t bus_receive(struct dgraft_transport *transport, struct dgraft_datagram *out, size_t count)
{
    struct dgraft_bus *bus = bus_of(transport);
    struct bus_message received;
    size_t taken = 0;

    while (taken < count && dgraft_bus_inbox_take(&bus->links.inbox, &received)) {
        const struct dgraft_address *source = dgraft_bus_links_source(&bus->links, &received);
        if (!dgraft_nng_datagram(received.message, &out[taken])) {
            bus->stats.dropped_overflow++;
            continue;
        }
        out[taken].source = *source;
        bus->stats.received_datagrams++;
        bus->stats.received_bytes += out[taken].size;
        taken++;
    }
    return taken;
}

static int bus_descriptor(const struct dgraft_transport *transport)
{
    return bus_of_const(transport)->links.inbox.descriptor;
}

static void bus_local_address(const struct dgraft_transport *transport, char *text, size_t text_bytes)
{
    snprintf(text, text_bytes, "%s", bus_of_const(transport)->local);
}

static void bus_stats(const struct dgraft_transport *transport, struct dgraft_transport_stats *stats)
{
    const struct dgraft_bus *bus = bus_of_const(transport);
    *stats = bus->stats;
    stats->send_failures += dgraft_bus_drops_count(bus->links.drops);
    stats->unresolved = dgraft_udp_names_unresolved(bus->names);
}

static void *close_sockets(void *context)
{
    struct dgraft_bus *bus = context;
    dgraft_bus_links_close(&bus->links);
    free(bus->listen_name);
    free(bus);
    return NULL;
}

/* Pauses before closing, without receiving. A busy connection then has a message waiting, does not request another one,
 * and can be closed safely (see nng_endpoints.c). The peer also has time to read what was sent to it. */
static void bus_close(struct dgraft_transport *transport)
{
    struct dgraft_bus *bus = bus_of(transport);
    const struct timespec pause = {.tv_nsec = BUS_CLOSE_PAUSE_NS};
    dgraft_udp_names_close(bus->names);
    dgraft_bus_inbox_stop(&bus->links.inbox);
    (void)nanosleep(&pause, NULL);

    dgraft_bus_links_stop(&bus->links, bus->listener);
    dgraft_nng_close_in_time(close_sockets, bus);
}

static const struct dgraft_transport_ops bus_ops = {.name = "bus",
                                                    .peer_add = bus_peer_add,
                                                    .peer_remove = bus_peer_remove,
                                                    .peer_address = bus_peer_address,
                                                    .send = bus_send,
                                                    .flush = bus_flush,
                                                    .receive = bus_receive,
                                                    .descriptor = bus_descriptor,
                                                    .local_address = bus_local_address,
                                                    .stats = bus_stats,
                                                    .close = bus_close,
                                                    .peer_heard = bus_peer_heard};

static enum dgraft_status start_listening(struct dgraft_bus *bus, const char *listen, char *why, size_t why_bytes)
{
    char url[BUS_URL_BYTES];
    const char *name = NULL;
    enum dgraft_status status = dgraft_bus_url(listen, DGRAFT_UDP_PORT_ANY, url, why, why_bytes);
    if (status != DGRAFT_OK) {
        return status;
    }
    if (!may_use(bus, url)) {
        return dgraft_refuse_to_listen(listen, why, why_bytes);
    }

    status = dgraft_nng_listen(bus->links.listening->handle, url, &bus->links.tls, &bus->listener, why, why_bytes);
    if (status != DGRAFT_OK) {
        return status;
    }

    dgraft_bus_url_text(url, bus->listener, bus->local);
    if (dgraft_bus_peer_url(listen, url, &bus->listen_scheme, &name) == DGRAFT_STATUS_NOT_FOUND) {
        bus->listen_name = strdup(name); /* NULL: the host's address is not followed */
    }
    return DGRAFT_OK;
}

enum dgraft_status dgraft_bus_open(const struct dgraft_bus_options *options, struct dgraft_transport **out, char *why,
                                   size_t why_bytes)
{
    size_t datagram = options->datagram_bytes_max != 0 ? options->datagram_bytes_max : DGRAFT_NNG_MESSAGE_BYTES;
    if (datagram > DGRAFT_NNG_MESSAGE_BYTES || options->self > DGRAFT_NODE_ID_MAX) {
        snprintf(why, why_bytes, "a message of %zu bytes is too large (at most %u), or %u is not a node's id", datagram,
                 DGRAFT_NNG_MESSAGE_BYTES, (unsigned)options->self);
        return DGRAFT_STATUS_CONFIG;
    }

    enum dgraft_status status = dgraft_nng_start(why, why_bytes);
    if (status != DGRAFT_OK) {
        return status;
    }

    struct dgraft_bus *bus = calloc(1, sizeof *bus);
    const int error = bus != NULL ? dgraft_bus_links_open(&bus->links, options) : NNG_ENOMEM;
    if (error != 0) {
        snprintf(why, why_bytes, "cannot make a bus: %s", dgraft_nng_error_text(error));
        free(bus);
        return dgraft_nng_status(error);
    }

    bus->transport = (struct dgraft_transport){.ops = &bus_ops,
                                               .datagram_bytes_max = datagram,
                                               .one_send_for_all = true,
                                               .overhears = true,
                                               .on_way_max = BUS_QUEUE_MESSAGES};
    bus->loopback_only = options->loopback_only;
    snprintf(bus->local, sizeof bus->local, "nowhere");
    status = options->listen != NULL ? start_listening(bus, options->listen, why, why_bytes) : DGRAFT_OK;
    if (status != DGRAFT_OK) {
        bus_close(&bus->transport);
        return status;
    }

    *out = &bus->transport;
    return DGRAFT_OK;
}
