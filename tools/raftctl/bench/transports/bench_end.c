/* One end of a measured connection, over a transport or over plain UDP (bench_end.h). */
#include "bench_end.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#define WAIT_MS         100
#define BATCH           32u
#define DATAGRAM_MAX    65000u
#define ACK_EXTRA_BYTES 8u /* an acknowledgement may be larger than the message */
#define SOCKET_BUFFER   (4 * 1024 * 1024)

static void transport_send(struct bench_end *end, size_t bytes)
{
    static const enum dgraft_send_class classes[] = {0, DGRAFT_SEND_QUESTION, DGRAFT_SEND_ANSWER};
    const struct iovec piece = {end->memory, bytes};
    const struct dgraft_outgoing outgoing = {.to = dgraft_node_set_of(3 - end->setup.self),
                                             .class_ = classes[end->setup.self],
                                             .token = end->token,
                                             .pieces = &piece,
                                             .piece_count = 1,
                                             .life = DGRAFT_PIECES_UNTIL_FLUSH};
    (void)end->transport->ops->send(end->transport, &outgoing);
}

static void transport_flush(struct bench_end *end)
{
    end->transport->ops->flush(end->transport);
}

static unsigned transport_receive(struct bench_end *end)
{
    struct dgraft_datagram batch[BATCH];
    struct dgraft_transport *transport = end->transport;
    if (!end->more) { /* as in a node's loop: waits only after everything was received */
        struct pollfd ready = {.fd = transport->ops->descriptor(transport), .events = POLLIN};
        (void)poll(&ready, 1, WAIT_MS);
    }

    const size_t count = transport->ops->receive(transport, batch, BATCH);
    end->more = count == BATCH;
    for (size_t i = 0; i < count; i++) {
        end->token = batch[i].token;
        if (transport->ops->peer_heard != NULL) {
            transport->ops->peer_heard(transport, 3 - end->setup.self, &batch[i].source);
        }
        dgraft_buffer_release(batch[i].buffer);
    }
    return (unsigned)count;
}

static enum dgraft_status transport_open(struct bench_end *end, struct dgraft_why *why)
{
    static const struct dgraft_key key = {.kind = DGRAFT_KEY_CLUSTER, .bytes = "for nobody's secrets"};
    const struct bench_end_setup *setup = &end->setup;
    const char *listen = setup->addresses[setup->self - 1];
    const struct dgraft_udp_options udp = {.listen = listen, .datagram_bytes_max = DATAGRAM_MAX};
    const struct dgraft_bus_options bus = {.listen = listen, .self = setup->self};
    const struct dgraft_seal_options seal = {.side = DGRAFT_SIDE_PEER, .key = &key, .cluster = 1};
    enum dgraft_status status = DGRAFT_STATUS_CONFIG;

    switch (setup->kind) {
    case BENCH_TRANSPORT_UDP:
        status = dgraft_udp_open(&udp, &end->transport, why->text, sizeof why->text);
        break;
    case BENCH_TRANSPORT_BUS:
        status = dgraft_bus_open(&bus, &end->transport, why->text, sizeof why->text);
        break;
    case BENCH_TRANSPORT_SURVEY:
        status = dgraft_survey_open(&bus, &end->transport, why->text, sizeof why->text);
        break;
    case BENCH_TRANSPORT_COUNT:
        break;
    }

    if (status == DGRAFT_OK && setup->layer == BENCH_SEALED) {
        status = dgraft_sealed_open(end->transport, &seal, &end->transport);
    }

    return status != DGRAFT_OK
               ? status
               : end->transport->ops->peer_add(end->transport, 3 - setup->self, setup->addresses[2 - setup->self]);
}

static void udp_send(struct bench_end *end, size_t bytes)
{
    (void)send(end->file, end->memory, bytes, 0);
}

static void no_flush(struct bench_end *end)
{
    (void)end;
}

static unsigned udp_receive(struct bench_end *end)
{
    return recv(end->file, end->memory, end->setup.bytes, 0) >= 0 ? 1 : 0;
}

static bool udp_address(const char *text, struct sockaddr_in *out)
{
    char host[32];
    const char *colon = strchr(text, ':');
    (void)snprintf(host, sizeof host, "%.*s", (int)(colon - text), text);
    *out = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons((uint16_t)strtoul(colon + 1, NULL, 10))};
    return inet_pton(AF_INET, host, &out->sin_addr) == 1;
}

bool bench_end_open_udp(struct bench_end *end, struct dgraft_why *why)
{
    static const struct bench_end_ops ops = {udp_send, no_flush, udp_receive};
    const struct timeval wait = {.tv_usec = WAIT_MS * 1000};
    const int buffer = SOCKET_BUFFER;
    struct sockaddr_in here;
    struct sockaddr_in there;

    end->ops = &ops;
    end->file = socket(AF_INET, SOCK_DGRAM, 0);
    (void)setsockopt(end->file, SOL_SOCKET, SO_RCVBUF, &buffer, sizeof buffer);
    (void)setsockopt(end->file, SOL_SOCKET, SO_SNDBUF, &buffer, sizeof buffer);
    (void)setsockopt(end->file, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof wait);
    if (!udp_address(end->setup.addresses[end->setup.self - 1], &here) ||
        !udp_address(end->setup.addresses[2 - end->setup.self], &there) ||
        bind(end->file, (const struct sockaddr *)(const void *)&here, sizeof here) != 0 ||
        connect(end->file, (const struct sockaddr *)(const void *)&there, sizeof there) != 0) {
        (void)snprintf(why->text, sizeof why->text, "no bare socket at %s", end->setup.addresses[end->setup.self - 1]);
        return false;
    }
    return true;
}

bool bench_end_open(const struct bench_end_setup *setup, struct bench_end *end, struct dgraft_why *why)
{
    static const struct bench_end_ops ops = {transport_send, transport_flush, transport_receive};
    *end = (struct bench_end){.ops = &ops, .setup = *setup, .memory = calloc(1, setup->bytes + ACK_EXTRA_BYTES)};
    if (end->memory == NULL) {
        (void)snprintf(why->text, sizeof why->text, "out of memory");
        return false;
    }
    if (setup->layer == BENCH_BARE) {
        return setup->kind == BENCH_TRANSPORT_UDP ? bench_end_open_udp(end, why) : bench_end_open_nng(end, why);
    }

    const enum dgraft_status status = transport_open(end, why);
    if (status != DGRAFT_OK && why->text[0] == 0) {
        (void)snprintf(why->text, sizeof why->text, "%s", dgraft_status_text(status));
    }
    return status == DGRAFT_OK;
}
