/* One transport that is nng for the members, and a UDP transport for clients (pair.h). */
#include "pair.h"

#include "pair_address.h"
#include "wire/posix/c_locale.h"
#include "wire/posix/clock.h"
#include "wire/posix/time_units.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { ADDRESS_BYTES = 320 };

struct pair {
    struct dgraft_transport transport;
    struct dgraft_transport *members;
    struct dgraft_transport *clients;
    int descriptor;     /* polls readable if one of them does */
    bool clients_first; /* in the next receive */
    dgraft_time_ns watch_at_ns;
};

static struct pair *pair_of(struct dgraft_transport *transport)
{
    return (struct pair *)(void *)transport;
}

static const struct pair *pair_of_const(const struct dgraft_transport *transport)
{
    return (const struct pair *)(const void *)transport;
}

/* Writes the bus's address for that of a clients' socket. Port 0 stays "any". Returns false if there is no such port. */
static bool bus_address(const char *text, char out[ADDRESS_BYTES])
{
    const char *colon = strrchr(text, ':');
    char *end = NULL;
    if (colon == NULL || colon[1] < '0' || colon[1] > '9' || strstr(text, "://") != NULL) {
        return false;
    }

    const unsigned long port = strtoul(colon + 1, &end, 10);
    if (*end != 0 || port > UINT16_MAX - PAIR_PORTS_ABOVE) {
        return false;
    }
    const unsigned long bus_port = port != 0 ? port + PAIR_PORTS_ABOVE : 0;
    return snprintf(out, ADDRESS_BYTES, "%.*s:%lu", (int)(colon - text), text, bus_port) < ADDRESS_BYTES;
}

static enum dgraft_status pair_peer_add(struct dgraft_transport *transport, dgraft_node_id id, const char *text)
{
    struct dgraft_transport *members = pair_of(transport)->members;
    char address[ADDRESS_BYTES];
    return bus_address(text, address) ? members->ops->peer_add(members, id, address) : DGRAFT_STATUS_ADDRESS;
}

static void pair_peer_remove(struct dgraft_transport *transport, dgraft_node_id id)
{
    struct dgraft_transport *members = pair_of(transport)->members;
    members->ops->peer_remove(members, id);
}

static bool pair_peer_address(const struct dgraft_transport *transport, dgraft_node_id id, struct dgraft_address *out)
{
    const struct dgraft_transport *members = pair_of_const(transport)->members;
    if (!members->ops->peer_address(members, id, out)) {
        return false;
    }
    dgraft_pair_tag_set(out, PAIR_TAG_BUS);
    return true;
}

static void pair_peer_heard(struct dgraft_transport *transport, dgraft_node_id id, const struct dgraft_address *source)
{
    struct dgraft_transport *members = pair_of(transport)->members;
    members->ops->peer_heard(members, id, source);
}

static enum dgraft_status pair_send(struct dgraft_transport *transport, const struct dgraft_outgoing *outgoing)
{
    const struct pair *pair = pair_of(transport);
    const bool is_for_members = outgoing->to != 0 || dgraft_pair_tag(&outgoing->address) == PAIR_TAG_BUS;
    struct dgraft_transport *half = is_for_members ? pair->members : pair->clients;
    return half->ops->send(half, outgoing);
}

static bool watch_half(int descriptor, const struct dgraft_transport *half)
{
    struct epoll_event readable = {.events = EPOLLIN};
    return epoll_ctl(descriptor, EPOLL_CTL_ADD, half->ops->descriptor(half), &readable) == 0;
}

static void pair_flush(struct dgraft_transport *transport)
{
    struct pair *pair = pair_of(transport);
    pair->members->ops->flush(pair->members);
    pair->clients->ops->flush(pair->clients);

    /* If the host's name gets another address, the clients' socket is replaced, and epoll forgets it. */
    const dgraft_time_ns now_ns = clock_now_ns(CLOCK_MONOTONIC);
    if (now_ns >= pair->watch_at_ns) {
        pair->watch_at_ns = now_ns + NS_PER_S;
        (void)watch_half(pair->descriptor, pair->clients);
    }
}

static size_t receive_from(const struct pair *pair, enum pair_tag tag, struct dgraft_datagram *out, size_t count)
{
    struct dgraft_transport *half = tag == PAIR_TAG_BUS ? pair->members : pair->clients;
    const size_t taken = count > 0 ? half->ops->receive(half, out, count) : 0;
    for (size_t i = 0; i < taken; i++) {
        dgraft_pair_tag_set(&out[i].source, tag);
    }
    return taken;
}

/* The halves take turns at being first, so that neither can starve the other. */
static size_t pair_receive(struct dgraft_transport *transport, struct dgraft_datagram *out, size_t count)
{
    struct pair *pair = pair_of(transport);
    const enum pair_tag first = pair->clients_first ? PAIR_TAG_CLIENTS : PAIR_TAG_BUS;
    const enum pair_tag second = pair->clients_first ? PAIR_TAG_BUS : PAIR_TAG_CLIENTS;
    pair->clients_first = !pair->clients_first;

    const size_t taken = receive_from(pair, first, out, count);
    return taken + receive_from(pair, second, out + taken, count - taken);
}

static int pair_descriptor(const struct dgraft_transport *transport)
{
    return pair_of_const(transport)->descriptor;
}

static void pair_local_address(const struct dgraft_transport *transport, char *text, size_t text_bytes)
{
    const struct dgraft_transport *clients = pair_of_const(transport)->clients;
    clients->ops->local_address(clients, text, text_bytes);
}

/* The counters are sums. The rest describes the members' half. */
static void pair_stats(const struct dgraft_transport *transport, struct dgraft_transport_stats *stats)
{
    const struct pair *pair = pair_of_const(transport);
    struct dgraft_transport_stats clients;
    pair->members->ops->stats(pair->members, stats);
    pair->clients->ops->stats(pair->clients, &clients);

    stats->sent_datagrams += clients.sent_datagrams;
    stats->sent_bytes += clients.sent_bytes;
    stats->received_datagrams += clients.received_datagrams;
    stats->received_bytes += clients.received_bytes;
    stats->send_failures += clients.send_failures;
    stats->dropped_overflow += clients.dropped_overflow;
    stats->system_calls += clients.system_calls;
}

static void pair_close(struct dgraft_transport *transport)
{
    struct pair *pair = pair_of(transport);
    (void)close(pair->descriptor);
    pair->clients->ops->close(pair->clients);
    pair->members->ops->close(pair->members);
    free(pair);
}

static const struct dgraft_transport_ops pair_ops = {.name = "pair",
                                                     .peer_add = pair_peer_add,
                                                     .peer_remove = pair_peer_remove,
                                                     .peer_address = pair_peer_address,
                                                     .peer_heard = pair_peer_heard,
                                                     .send = pair_send,
                                                     .flush = pair_flush,
                                                     .receive = pair_receive,
                                                     .descriptor = pair_descriptor,
                                                     .local_address = pair_local_address,
                                                     .stats = pair_stats,
                                                     .close = pair_close};

/* Returns NULL and sets errno on failure. */
static struct pair *join_halves(struct dgraft_transport *members, struct dgraft_transport *clients)
{
    struct pair *pair = malloc(sizeof *pair);
    const int descriptor = pair != NULL ? epoll_create1(EPOLL_CLOEXEC) : -1;
    if (descriptor < 0 || !watch_half(descriptor, members) || !watch_half(descriptor, clients)) {
        const int error = errno;
        if (descriptor >= 0) {
            (void)close(descriptor);
        }
        free(pair);
        errno = error;
        return NULL;
    }

    *pair = (struct pair){.transport = *members, .members = members, .clients = clients, .descriptor = descriptor};
    pair->transport.ops = &pair_ops;
    pair->transport.peer_bytes_max = members->datagram_bytes_max;
    pair->transport.datagram_bytes_max = clients->datagram_bytes_max;
    return pair;
}

enum dgraft_status dgraft_pair_open(const struct pair_options *options, struct dgraft_transport **transport, char *why,
                                    size_t why_bytes)
{
    char address[ADDRESS_BYTES];
    if (options->listen != NULL && !bus_address(options->listen, address)) {
        (void)snprintf(why, why_bytes, "%.255s has no port for nng, which is %u above: choose a lower port",
                       options->listen, PAIR_PORTS_ABOVE);
        return DGRAFT_STATUS_ADDRESS;
    }

    const struct dgraft_bus_options bus = {.listen = options->listen != NULL ? address : NULL,
                                           .self = options->self,
                                           .loopback_only = options->loopback_only};
    struct dgraft_transport *members = NULL;
    const enum dgraft_status status = options->open(&bus, &members, why, why_bytes);
    if (status != DGRAFT_OK) {
        return status;
    }

    struct pair *pair = join_halves(members, *transport);
    if (pair == NULL) {
        (void)snprintf(why, why_bytes, "cannot wait for nng and the clients together: %s", dgraft_errno_text(errno));
        members->ops->close(members);
        return DGRAFT_STATUS_NO_MEMORY;
    }
    *transport = &pair->transport;
    return DGRAFT_OK;
}
