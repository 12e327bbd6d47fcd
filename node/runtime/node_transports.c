/* Opens and closes a node's transports for node.c: chooses the address to listen at, opens the transports for peers and
 * clients, and has them sealed if there is a key (node_keys.h). It reaches nng only through the pointers in
 * `struct node_variant`; node_open.c says why. */
#include "forks.h"
#include "listen_default.h"
#include "no_transport.h"
#include "node/state/machine_stream.h"
#include "node_keys.h"
#include "node_parts.h"
#include "wire/advice/words.h"
#include "wire/transport/tcp/tcp_address.h"
#include "wire/transport/without_key.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define SOCKET_BUFFER_BYTES (4u * 1024 * 1024)

static uint32_t socket_buffer_bytes(const struct dgraft_node_options *options)
{
    return options->socket_buffer_bytes != 0 ? options->socket_buffer_bytes : SOCKET_BUFFER_BYTES;
}

static void log_report(void *context, const char *text)
{
    const struct node_loop *loop = context;
    if (loop->driver != NULL) {
        dgraft_driver_log(loop->driver, DGRAFT_LOG_ERROR, "%s", text); /* waits while another callback runs */
    } else if (loop->sink.log != NULL) {
        loop->sink.log(loop->sink.context, DGRAFT_LOG_ERROR, text);
    }
}

static enum dgraft_status open_udp(const struct dgraft_udp_options *options, struct dgraft_node *node,
                                   struct dgraft_transport **out, struct dgraft_why *why)
{
    const enum dgraft_status status = node->system->open_udp(node->system->context, options, out, why);
    node->loop.udp = node->system == dgraft_system_posix() ? *out : NULL; /* only real sockets reach a child */
    return status;
}

/* Returns whether clients would be accepted at the TCP port at which nng meets the peers. */
static bool clashes_with_nng(const char *peers, const char *clients)
{
    const char *peers_port = strrchr(peers, ':');
    if (dgraft_after_scheme(peers, TCP_LISTEN_SCHEME) != peers || strcmp(clients, TCP_LISTEN_SCHEME) == 0) {
        return true;
    }
    return dgraft_after_scheme(clients, TCP_LISTEN_SCHEME) != clients && peers_port != NULL &&
           strcmp(peers_port, strrchr(clients, ':')) == 0;
}

static bool is_loopback_only(const struct dgraft_node *node, const struct dgraft_node_options *options)
{
    return options->key == NULL && dgraft_system_needs_key(node->system);
}

/* Opens the peers' transport and, unless that is UDP, a socket for clients. The caller must close what was opened, even
 * after a failure. */
static enum dgraft_status open_transports(struct dgraft_node *node, const struct dgraft_node_options *options,
                                          dgraft_node_id id, const char *listen, struct dgraft_why *why)
{
    struct node_loop *loop = &node->loop;
    const bool loopback_only = is_loopback_only(node, options);
    struct dgraft_udp_options udp = {.listen = listen,
                                     .self = id,
                                     .datagram_bytes_max = options->datagram_bytes_max,
                                     .receive_buffer_bytes = socket_buffer_bytes(options),
                                     .send_buffer_bytes = socket_buffer_bytes(options),
                                     .report = log_report,
                                     .report_context = loop,
                                     .loopback_only = loopback_only};
    struct dgraft_bus_options bus = {.listen = listen, .self = id, .loopback_only = loopback_only};

    loop->sink = options->sink;
    if (options->carrier == DGRAFT_CARRIER_UDP && options->listen_clients != NULL) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "over udp clients come to the same address as peers, %s",
                              listen);
    }
    if (options->carrier != DGRAFT_CARRIER_UDP && options->multicast != NULL) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG, "a multicast group is for the udp transport");
    }
    if (options->carrier == DGRAFT_CARRIER_UDP) {
        udp.multicast = options->multicast;
        const enum dgraft_status opened = open_udp(&udp, node, &loop->transport, why);
        if (opened != DGRAFT_OK || loop->variant.carrier == NULL) {
            return opened;
        }
        return loop->variant.carrier->pair(&udp, &loop->transport, why);
    }

    udp.listen = options->listen_clients != NULL ? options->listen_clients : listen;
    if (clashes_with_nng(listen, udp.listen)) {
        return dgraft_why_set(
            why, DGRAFT_STATUS_CONFIG,
            "the transports bus and survey use the TCP port of the node's address themselves: give " TCP_LISTEN_SCHEME
            "HOST:PORT, with another port, only to %s",
            dgraft_words()->listen_clients);
    }
    if (options->listen_clients == NULL && strncmp(listen, "ipc:", 4) == 0) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG,
                              "peers meet at %s, where no client can come: say at which HOST:PORT clients are served "
                              "(%s)",
                              listen, dgraft_words()->listen_clients);
    }

    enum dgraft_status status =
        options->carrier == DGRAFT_CARRIER_BUS
            ? loop->variant.nng->open_bus(&bus, &loop->transport, dgraft_why_clear(why), sizeof why->text)
            : loop->variant.nng->open_survey(&bus, &loop->transport, dgraft_why_clear(why), sizeof why->text);
    if (status != DGRAFT_OK) {
        return status;
    }
    return open_udp(&udp, node, &loop->clients, why);
}

static void close_transport(struct dgraft_transport **at)
{
    if (*at != NULL) {
        (*at)->ops->close(*at);
    }
    *at = NULL;
}

void dgraft_node_close_transports(struct node_loop *loop)
{
    close_transport(&loop->transport);
    close_transport(&loop->clients);
}

/* Opens the transports, as soon as a child that this process has just forked no longer has their ports. */
static enum dgraft_status open_free_transports(struct dgraft_node *node, const struct dgraft_node_options *options,
                                               dgraft_node_id id, const char *listen, struct dgraft_why *why)
{
    const struct timespec pause = {.tv_nsec = 2000000};
    enum dgraft_status status = open_transports(node, options, id, listen, why);
    while (status == DGRAFT_STATUS_ADDRESS_IN_USE && dgraft_forks_just_now()) {
        dgraft_node_close_transports(&node->loop);
        (void)nanosleep(&pause, NULL);
        status = open_transports(node, options, id, listen, why);
    }
    return status;
}

/* Logs a warning if a socket's buffer is small, because parts of bursts would be lost. */
static void log_buffers(const struct dgraft_node_options *options, const struct dgraft_transport *udp)
{
    struct dgraft_transport_stats stats;
    char text[200];
    const uint32_t asked = socket_buffer_bytes(options);
    assert(udp != NULL);

    udp->ops->stats(udp, &stats);
    if (options->sink.log != NULL && stats.receive_buffer_bytes != 0 && stats.receive_buffer_bytes < asked) {
        (void)snprintf(text, sizeof text,
                       "the system grants a receive buffer of %u bytes instead of %u: what comes in bursts may be lost "
                       "and has to be sent again; raise net.core.rmem_max",
                       stats.receive_buffer_bytes, asked);
        options->sink.log(options->sink.context, DGRAFT_LOG_INFO, text);
    }
}

/* Logs a warning if the node uses a version of nng that has known bugs. */
static void log_nng_version(const struct dgraft_node_options *options, const struct node_variant *variant)
{
    const char *warning = NULL;
    if (options->carrier != DGRAFT_CARRIER_UDP) {
        warning = variant->nng->warning();
    } else if (variant->carrier != NULL) {
        warning = variant->carrier->warning();
    }

    if (warning != NULL && options->sink.log != NULL) {
        options->sink.log(options->sink.context, DGRAFT_LOG_WARNING, warning);
    }
}

/* Logs where the node listens, if its address in the membership would not be reachable for the others. */
static void log_listen(const struct dgraft_node_options *options, const char *own, const char *listen)
{
    char text[800];
    if (options->sink.log != NULL) {
        (void)snprintf(text, sizeof text,
                       "%s leads to this machine's loopback, where no other machine reaches this node: it listens at "
                       "%s, which is all addresses (%s chooses one)",
                       own, listen, dgraft_words()->listen);
        options->sink.log(options->sink.context, DGRAFT_LOG_WARNING, text);
    }
}

static enum dgraft_status fail_no_address(dgraft_node_id id, const struct dgraft_members *members,
                                          const struct dgraft_storage *storage, struct dgraft_why *why)
{
    const struct dgraft_words *words = dgraft_words();
    struct dgraft_found found;
    dgraft_storage_found(storage, &found);
    if (found.last.index == 0) {
        return dgraft_why_set(
            why, DGRAFT_STATUS_CONFIG,
            "node %u is not a member yet, so the members' list has no address for it: set %s to HOST:PORT", id,
            words->listen);
    }
    if (members->count > 0) {
        return dgraft_why_set(why, DGRAFT_STATUS_CONFIG,
                              "node %u was removed from the cluster, and need not run. To add it again, set %s to "
                              "HOST:PORT, start it, then use %s on a member",
                              id, words->listen, words->add_member);
    }

    return dgraft_why_set(
        why, DGRAFT_STATUS_CONFIG,
        "the members' list of node %u is lost, so its address is not known: set %s to HOST:PORT. The other members "
        "then "
        "send what is missing. If there are no others, keep the directory, and make a new one from a backup or from "
        "what is left: %s",
        id, words->listen, words->rescue);
}

/* Opens the transports at the address in the options, or else at the node's own in the list of members. */
static enum dgraft_status begin_listening(struct dgraft_node *node, const struct dgraft_node_options *options,
                                          const struct dgraft_identity *identity, const struct dgraft_members *members,
                                          const struct dgraft_storage *storage, struct dgraft_why *why)
{
    char standard[sizeof TCP_LISTEN_SCHEME + DGRAFT_LISTEN_BYTES];
    const char *listen = options->listen;
    if (listen == NULL || strcmp(listen, TCP_LISTEN_SCHEME) == 0) {
        char *address = stpcpy(standard, listen != NULL ? TCP_LISTEN_SCHEME : "");
        listen = standard;
        if (dgraft_listen_default(members, identity->node, is_loopback_only(node, options), address)) {
            log_listen(options, dgraft_members_find(members, identity->node)->address, address);
        }
    }
    if (dgraft_after_scheme(listen, TCP_LISTEN_SCHEME)[0] == 0) {
        return fail_no_address(identity->node, members, storage, why);
    }
    if (is_loopback_only(node, options) &&
        dgraft_check_port_without_key(listen, dgraft_why_clear(why), sizeof why->text) != DGRAFT_OK) {
        return DGRAFT_STATUS_NO_KEY;
    }

    return open_free_transports(node, options, identity->node, listen, why);
}

enum dgraft_status dgraft_node_open_transports(struct dgraft_node *node, const struct dgraft_node_options *options,
                                               const struct dgraft_identity *identity,
                                               const struct dgraft_members *members,
                                               const struct dgraft_storage *storage, struct dgraft_why *why)
{
    if (node->loop.variant.has_no_socket) {
        node->loop.no_transport = dgraft_no_transport();
        node->loop.transport = &node->loop.no_transport;
        return DGRAFT_OK;
    }

    const enum dgraft_status status = begin_listening(node, options, identity, members, storage, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    log_buffers(options, node->loop.clients != NULL ? node->loop.clients : node->loop.transport);
    log_nng_version(options, &node->loop.variant);
    node->loop.cluster = identity->cluster;
    node->loop.clients_side = options->forward ? DGRAFT_SIDE_SERVER_AND_CLIENT : DGRAFT_SIDE_SERVER;
    node->loop.takes_calls = options->machine.extension != NULL && options->machine.extension->takes_calls;
    return options->key != NULL ? dgraft_node_seal(node, options->key, options->other_key, why) : DGRAFT_OK;
}
