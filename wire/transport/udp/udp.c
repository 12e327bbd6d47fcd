/* The udp transport: opening, peers, closing. udp_send.c sends and udp_receive.c receives. */
#include "udp_parts.h"
#include "wire/advice/words.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/sparse_memory.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Forgets what is known about the path to a peer, because the peer or its address has changed. */
static void forget(struct dgraft_udp *udp, dgraft_node_id id)
{
    const dgraft_node_set others = ~dgraft_node_set_of(id);
    udp->stats.unreachable &= others;
    dgraft_udp_pause_end(udp, id);
    udp->group.hears &= others;
    udp->group.answered &= others;
}

/* Leaves a peer without an address, so that it gets no probes and no relayed requests either. */
static void keep_out(struct dgraft_udp *udp, dgraft_node_id id, const struct dgraft_address *address)
{
    char text[80];
    udp->peers[id - 1].size = 0;
    forget(udp, id);
    dgraft_udp_path_end(udp);

    if (!dgraft_node_set_has(udp->beyond_loopback, id)) {
        udp->beyond_loopback |= dgraft_node_set_of(id);
        dgraft_address_text(address, text, sizeof text);
        dgraft_udp_report(udp, WITHOUT_KEY_PEER_FORMAT, (unsigned)id, text);
    }
}

static void place(struct dgraft_udp *udp, dgraft_node_id id, const struct dgraft_address *address)
{
    if (!dgraft_udp_may_use(udp, address)) {
        keep_out(udp, id, address);
        return;
    }

    udp->beyond_loopback &= ~dgraft_node_set_of(id);
    udp->peers[id - 1] = *address;
    udp->peers[id - 1].local = 0; /* it may be the source of a datagram */
    forget(udp, id);
    dgraft_udp_path_begin(udp, id);
}

void dgraft_udp_report(const struct dgraft_udp *udp, const char *format, ...)
{
    char text[500];
    va_list values;
    if (udp->report != NULL) {
        va_start(values, format);
        (void)vsnprintf(text, sizeof text, format, values);
        va_end(values);
        udp->report(udp->report_context, text);
    }
}

/* The socket reaches only addresses of its own family. */
static void report_family(const struct dgraft_udp *udp, dgraft_node_id id, const char *remedy)
{
    const bool four = udp->family == AF_INET;
    dgraft_udp_report(udp,
                      "node %u has only %s addresses, and this node listens at an %s one, so it cannot reach it: %s",
                      (unsigned)id, four ? "IPv6" : "IPv4", four ? "IPv4" : "IPv6", remedy);
}

void dgraft_udp_names_take(struct dgraft_udp *udp)
{
    struct dgraft_address address;
    for (dgraft_node_id id = dgraft_udp_names_found(udp->names, &address); id != 0;
         id = dgraft_udp_names_found(udp->names, &address)) {
        if (id == udp->self) {
            dgraft_udp_listen_move(udp, &address);
        } else if (address.size == 0) {
            const char *any = udp->family == AF_INET ? "[::]" : "0.0.0.0";
            report_family(udp, id, dgraft_sentence("set this node's %s to %s:PORT", dgraft_words()->listen, any));
        } else {
            place(udp, id, &address);
        }
    }
}

void dgraft_udp_peer_heard(struct dgraft_transport *transport, dgraft_node_id id, const struct dgraft_address *source)
{
    struct dgraft_udp *udp = dgraft_udp_of(transport);
    if (!dgraft_node_id_valid(id)) {
        return;
    }

    dgraft_udp_pause_end(udp, id);
    if (udp->names == NULL) {
        return;
    }
    if (dgraft_address_equal(&udp->peers[id - 1], source)) {
        udp->named_heard |= dgraft_node_set_of(id);
    } else {
        dgraft_udp_names_hear(udp->names, id, source);
        dgraft_udp_names_take(udp);
    }
}

static void udp_frame_heard(struct dgraft_transport *transport, dgraft_node_id id, const struct dgraft_address *source)
{
    if (dgraft_node_id_valid(id)) {
        dgraft_udp_of(transport)->paths[id - 1].source = *source;
    }
    dgraft_udp_peer_heard(transport, id, source);
}

static enum dgraft_status udp_peer_add(struct dgraft_transport *transport, dgraft_node_id id, const char *text)
{
    struct dgraft_udp *udp = dgraft_udp_of(transport);
    if (!dgraft_node_id_valid(id)) {
        return DGRAFT_STATUS_MISUSE;
    }

    const int family = udp->both_families ? AF_UNSPEC : udp->family;
    struct dgraft_address address;
    if (dgraft_udp_needs_lookups(text, family)) {
        const enum dgraft_status named = dgraft_udp_names_add(&udp->names, id, text, family);
        dgraft_udp_names_take(udp);
        return named;
    }

    const enum dgraft_status status = dgraft_udp_read_numbers(text, family, &address);
    if (status == DGRAFT_OK) {
        dgraft_udp_names_remove(udp->names, id);
        place(udp, id, &address);
    }
    if (status == DGRAFT_STATUS_UNSUPPORTED) {
        report_family(udp, id, "give all members addresses of the same family");
        return DGRAFT_STATUS_ADDRESS;
    }
    return status;
}

static enum dgraft_status udp_peer_divert(struct dgraft_transport *transport, dgraft_node_id id, const char *text)
{
    struct dgraft_udp *udp = dgraft_udp_of(transport);
    struct dgraft_address address;
    if (!dgraft_node_id_valid(id) || dgraft_udp_read_numbers(text, udp->family, &address) != DGRAFT_OK) {
        return udp_peer_add(transport, id, text);
    }
    dgraft_udp_names_suspend(udp->names, id);
    place(udp, id, &address);
    return DGRAFT_OK;
}

static void udp_peer_remove(struct dgraft_transport *transport, dgraft_node_id id)
{
    if (dgraft_node_id_valid(id)) {
        struct dgraft_udp *udp = dgraft_udp_of(transport);
        udp->peers[id - 1].size = 0;
        dgraft_udp_names_remove(udp->names, id);
        forget(udp, id);
        dgraft_udp_path_end(udp);
    }
}

static bool udp_peer_address(const struct dgraft_transport *transport, dgraft_node_id id, struct dgraft_address *out)
{
    const struct dgraft_udp *udp = dgraft_udp_of_const(transport);
    if (!dgraft_node_id_valid(id) || udp->peers[id - 1].size == 0) {
        return false;
    }
    *out = udp->peers[id - 1];
    return true;
}

/* A peer with several addresses answers from the one that its frames come from. A former member may have had either. */
static dgraft_node_id find_peer(const struct dgraft_transport *transport, const struct dgraft_address *source)
{
    const struct dgraft_udp *udp = dgraft_udp_of_const(transport);
    dgraft_node_id found = 0;
    for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
        const bool is_listed_there = dgraft_address_equal(&udp->peers[id - 1], source);
        const bool is_member = dgraft_node_set_has(udp->tcp_peers.members, id);
        if (is_listed_there && is_member) {
            return id;
        }
        if ((is_listed_there && found == 0) ||
            (is_member && dgraft_address_equal(&udp->paths[id - 1].source, source))) {
            found = id;
        }
    }
    return found;
}

static void udp_members_set(struct dgraft_transport *transport, dgraft_node_set members)
{
    dgraft_udp_of(transport)->tcp_peers.members = members;
}

static int udp_descriptor(const struct dgraft_transport *transport)
{
    const struct dgraft_udp *udp = dgraft_udp_of_const(transport);
    return udp->tcp != NULL ? dgraft_tcp_server_descriptor(udp->tcp) : dgraft_udp_sockets_descriptor(udp);
}

static void udp_local_address(const struct dgraft_transport *transport, char *text, size_t text_bytes)
{
    struct dgraft_address address = {0};
    struct sockaddr_in6 local;
    socklen_t size = sizeof local;
    if (getsockname(dgraft_udp_of_const(transport)->descriptor, (struct sockaddr *)&local, &size) == 0 &&
        size <= sizeof local) {
        address.size = size;
        memcpy(address.bytes, &local, size);
    }
    dgraft_address_text(&address, text, text_bytes);
}

static void udp_stats(const struct dgraft_transport *transport, struct dgraft_transport_stats *stats)
{
    const struct dgraft_udp *udp = dgraft_udp_of_const(transport);
    *stats = udp->stats;
    stats->hears_group = udp->group.hears;
    stats->majority_trip_ns = dgraft_udp_majority_trip(udp);
    stats->unresolved = dgraft_udp_names_unresolved(udp->names);
    stats->probes = udp->serves;
    if (udp->tcp != NULL) {
        dgraft_tcp_server_count(udp->tcp, stats);
    }
}

void dgraft_udp_close_sockets(struct dgraft_transport *transport)
{
    struct dgraft_udp *udp = dgraft_udp_of(transport);
    if (udp->descriptor >= 0) {
        close(udp->descriptor);
        udp->descriptor = -1;
    }
    dgraft_udp_group_close(&udp->group);
    if (udp->tcp != NULL) {
        dgraft_tcp_server_close_sockets(udp->tcp);
    }
}

static void udp_close(struct dgraft_transport *transport)
{
    struct dgraft_udp *udp = dgraft_udp_of(transport);
    dgraft_udp_close_sockets(transport);
    if (udp->tcp != NULL) {
        dgraft_tcp_server_free(udp->tcp);
    }
    free(udp->listen_name);
    dgraft_udp_names_close(udp->names);
    dgraft_udp_inbox_close(&udp->in);
    free(udp->out.arena);
    free(udp);
}

static const struct dgraft_transport_ops udp_ops = {.name = "udp",
                                                    .peer_add = udp_peer_add,
                                                    .peer_remove = udp_peer_remove,
                                                    .peer_address = udp_peer_address,
                                                    .send = dgraft_udp_send,
                                                    .flush = dgraft_udp_flush,
                                                    .receive = dgraft_udp_receive,
                                                    .descriptor = udp_descriptor,
                                                    .local_address = udp_local_address,
                                                    .stats = udp_stats,
                                                    .close = udp_close,
                                                    .peer_heard = udp_frame_heard,
                                                    .port_probe = dgraft_udp_port_probe,
                                                    .port_report = dgraft_udp_port_report,
                                                    .peer_divert = udp_peer_divert,
                                                    .members_set = udp_members_set,
                                                    .peer_trip_ns = dgraft_udp_peer_trip_ns,
                                                    .port_watch = dgraft_udp_port_watch};

static enum dgraft_status bind_failed(const char *listen, char *why, size_t why_bytes)
{
    switch (errno) {
    case EADDRINUSE:
        snprintf(why, why_bytes, "%.80s is in use by another program: find out which one, or listen on another port",
                 listen);
        return DGRAFT_STATUS_ADDRESS_IN_USE;
    case EADDRNOTAVAIL:
        snprintf(why, why_bytes, "this machine has no address %.80s: listen on one of its own", listen);
        return DGRAFT_STATUS_ADDRESS;
    case EACCES:
        snprintf(why, why_bytes, "no permission to listen on %.80s: take a port above 1023", listen);
        return DGRAFT_STATUS_NETWORK;
    default:
        snprintf(why, why_bytes, "cannot listen on %.80s: %s", listen, dgraft_errno_text(errno));
        return DGRAFT_STATUS_NETWORK;
    }
}

/* Says why the operating system gave no socket, from errno. */
static enum dgraft_status socket_failed(const char *purpose, char *why, size_t why_bytes)
{
    (void)snprintf(why, why_bytes, "cannot make a UDP socket%s%.80s: %s%s", purpose[0] != 0 ? " for " : "", purpose,
                   dgraft_errno_text(errno),
                   errno == EMFILE ? "; let this process open more files: `ulimit -n`, or LimitNOFILE= of its service"
                                   : "");
    return DGRAFT_STATUS_NETWORK;
}

/* Opens the socket of a server. Its address determines the family. */
static enum dgraft_status listen_open(struct dgraft_udp *udp, const char *listen, char *why, size_t why_bytes)
{
    struct dgraft_address address;
    enum dgraft_status status = dgraft_udp_lookup(listen, AF_UNSPEC, DGRAFT_UDP_PORT_ANY, &address, why, why_bytes);
    if (status != DGRAFT_OK) {
        return status;
    }
    if (!dgraft_udp_may_use(udp, &address)) {
        return dgraft_refuse_to_listen(listen, why, why_bytes);
    }

    struct sockaddr_in6 local;
    memcpy(&local, address.bytes, address.size);
    udp->family = local.sin6_family;
    udp->descriptor = socket(udp->family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (udp->descriptor < 0) {
        return socket_failed(listen, why, why_bytes);
    }

    int on = 1;
    if (udp->family == AF_INET6) { /* so that [::] and 0.0.0.0 with the same port are two addresses on every system */
        (void)setsockopt(udp->descriptor, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
    }
    if (bind(udp->descriptor, (struct sockaddr *)&local, address.size) != 0) {
        status = bind_failed(listen, why, why_bytes);
        close(udp->descriptor);
        return status;
    }
    if (dgraft_udp_needs_lookups(listen, udp->family)) {
        udp->listen_name = strdup(listen); /* NULL: the address is not followed */
    }
    return DGRAFT_OK;
}

/* Opens the socket of a client, for both families if the system has IPv6. It is bound at once to a port that the system
 * chooses, so that it can be polled before anything was sent. */
static enum dgraft_status client_open(struct dgraft_udp *udp, char *why, size_t why_bytes)
{
    int off = 0;
    struct sockaddr_in6 any = {.sin6_family = AF_INET6};
    udp->family = AF_INET6;
    udp->descriptor = socket(AF_INET6, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (udp->descriptor >= 0) {
        if (setsockopt(udp->descriptor, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off) == 0 &&
            bind(udp->descriptor, (struct sockaddr *)&any, sizeof any) == 0) {
            udp->both_families = true;
            return DGRAFT_OK;
        }
        close(udp->descriptor);
    }

    struct sockaddr_in any_four = {.sin_family = AF_INET};
    udp->family = AF_INET;
    udp->descriptor = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (udp->descriptor >= 0) {
        if (bind(udp->descriptor, (struct sockaddr *)&any_four, sizeof any_four) == 0) {
            return DGRAFT_OK;
        }
        close(udp->descriptor);
    }
    return socket_failed("", why, why_bytes);
}

static enum dgraft_status accept_tcp(struct dgraft_udp *udp, const char *listen, char *why, size_t why_bytes)
{
    char port[100];
    (void)snprintf(port, sizeof port, "%.70s (TCP)", listen);
    udp->tcp_peers = (struct tcp_peers){.transport = &udp->transport, .find = find_peer, .self = udp->self};
    udp->tcp = dgraft_tcp_server_open(udp->descriptor, dgraft_udp_sockets_descriptor(udp), &udp->tcp_peers);
    return udp->tcp != NULL ? DGRAFT_OK : bind_failed(port, why, why_bytes);
}

enum dgraft_status dgraft_udp_open(const struct dgraft_udp_options *options, struct dgraft_transport **out, char *why,
                                   size_t why_bytes)
{
    size_t datagram = options->datagram_bytes_max != 0 ? options->datagram_bytes_max : UDP_DATAGRAM_BYTES_DEFAULT;
    if (datagram > UDP_DATAGRAM_BYTES_MAX) {
        snprintf(why, why_bytes, "a datagram of %zu bytes is too large: at most %u", datagram, UDP_DATAGRAM_BYTES_MAX);
        return DGRAFT_STATUS_CONFIG;
    }

    const char *listen = options->listen != NULL ? dgraft_after_scheme(options->listen, TCP_LISTEN_SCHEME) : NULL;
    if (listen != NULL && dgraft_after_scheme(listen, TCP_SERVERS_SCHEME) != listen) {
        snprintf(why, why_bytes,
                 "cannot listen at %.80s: members need UDP between them; write " TCP_LISTEN_SCHEME
                 " to accept clients by TCP, too",
                 listen);
        return DGRAFT_STATUS_ADDRESS;
    }

    if (options->loopback_only && options->multicast != NULL) {
        return dgraft_refuse_to_listen(options->multicast, why, why_bytes);
    }

    struct dgraft_udp *udp = sparse_calloc(1, sizeof *udp);
    uint8_t *arena = sparse_malloc(UDP_SEND_ARENA_BYTES);
    if (udp == NULL || arena == NULL || !dgraft_udp_inbox_open(&udp->in)) {
        free(udp);
        free(arena);
        snprintf(why, why_bytes, "out of memory for a socket's buffers");
        return DGRAFT_STATUS_NO_MEMORY;
    }

    udp->loopback_only = options->loopback_only;
    enum dgraft_status status =
        listen != NULL ? listen_open(udp, listen, why, why_bytes) : client_open(udp, why, why_bytes);
    if (status != DGRAFT_OK) {
        dgraft_udp_inbox_close(&udp->in);
        free(udp);
        free(arena);
        return status;
    }

    udp->self = options->self;
    udp->report = options->report;
    udp->report_context = options->report_context;
    udp->serves = options->listen != NULL;
    udp->transport = (struct dgraft_transport){.ops = &udp_ops, .datagram_bytes_max = datagram};
    udp->follows_paths = options->datagram_bytes_max == 0 && options->listen != NULL;
    udp->out.arena = arena;
    udp->out.arena_bytes = UDP_SEND_ARENA_BYTES;

    /* udp_close cleans up after any later failure, and must not take 0 for an open descriptor. */
    udp->group = (struct dgraft_udp_group){.descriptor = -1, .either = -1};
    dgraft_udp_options_set(udp, options->receive_buffer_bytes, options->send_buffer_bytes);
    if (options->multicast != NULL) {
        status = dgraft_udp_group_open(udp, options->multicast, udp->stats.receive_buffer_bytes, why, why_bytes);
    }

    /* The pointers differ if the address began with TCP_LISTEN_SCHEME. */
    if (status == DGRAFT_OK && listen != options->listen) {
        status = accept_tcp(udp, listen, why, why_bytes);
    }
    if (status != DGRAFT_OK) {
        udp_close(&udp->transport);
        return status;
    }

    *out = &udp->transport;
    return DGRAFT_OK;
}
