#include "bus_rig.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

enum dgraft_status try_open(const char *listen, dgraft_node_id self, struct dgraft_transport **out, char *why,
                            size_t why_bytes)
{
    struct dgraft_bus_options options = {.listen = listen, .self = self};
    return dgraft_bus_open(&options, out, why, why_bytes);
}

struct dgraft_transport *open_at(const char *listen, dgraft_node_id self)
{
    struct dgraft_transport *transport = NULL;
    char why[200] = "";
    cr_assert_eq(try_open(listen, self, &transport, why, sizeof why), DGRAFT_OK, "%s", why);
    return transport;
}

void add_peer(struct dgraft_transport *transport, dgraft_node_id id, const struct dgraft_transport *peer)
{
    char text[80];
    peer->ops->local_address(peer, text, sizeof text);
    cr_assert_eq(transport->ops->peer_add(transport, id, text), DGRAFT_OK, "%s", text);
}

enum dgraft_status send_bytes(struct dgraft_transport *transport, dgraft_node_set to, const void *bytes, size_t size)
{
    struct iovec pieces[2] = {{.iov_base = (void *)(uintptr_t)bytes, .iov_len = size / 3},
                              {.iov_base = (uint8_t *)(uintptr_t)bytes + size / 3, .iov_len = size - size / 3}};
    struct dgraft_outgoing outgoing = {.to = to, .class_ = DGRAFT_SEND_ONE_WAY, .pieces = pieces, .piece_count = 2};
    enum dgraft_status status = transport->ops->send(transport, &outgoing);
    transport->ops->flush(transport);
    return status;
}

bool take_any_within(struct dgraft_transport *transport, int wait_ms, struct dgraft_datagram *out)
{
    struct pollfd ready = {.fd = transport->ops->descriptor(transport), .events = POLLIN};
    while (transport->ops->receive(transport, out, 1) == 0) {
        if (poll(&ready, 1, wait_ms) == 0) {
            return false;
        }
    }
    return true;
}

bool take_within(struct dgraft_transport *transport, int wait_ms, struct dgraft_datagram *out)
{
    while (take_any_within(transport, wait_ms, out)) {
        if (out->size < strlen(GREETING) || memcmp(out->bytes, GREETING, strlen(GREETING)) != 0) {
            return true;
        }
        dgraft_buffer_release(out->buffer);
    }
    return false;
}

bool holds(const struct dgraft_datagram *datagram, const char *text)
{
    return datagram->size == strlen(text) && memcmp(datagram->bytes, text, datagram->size) == 0;
}

void expect_text(struct dgraft_transport *transport, const char *text)
{
    struct dgraft_datagram datagram;
    cr_assert(take_within(transport, HANG_MS, &datagram), "'%s' does not arrive", text);
    cr_assert(holds(&datagram, text), "%.*s instead of %s", (int)datagram.size, (const char *)datagram.bytes, text);
    dgraft_buffer_release(datagram.buffer);
}

void greet(struct dgraft_transport *from, struct dgraft_transport *by, int connections)
{
    static unsigned greetings;
    int heard = 0;
    for (int tries = 0; tries < TRIES && heard < connections; tries++) {
        struct dgraft_datagram datagram;
        char text[24];
        (void)snprintf(text, sizeof text, GREETING "%u", ++greetings);
        cr_assert_eq(send_bytes(from, UINT64_MAX, text, strlen(text)), DGRAFT_OK);
        for (heard = 0; heard < connections && take_any_within(by, TRY_MS + tries, &datagram);) {
            heard += holds(&datagram, text);
            dgraft_buffer_release(datagram.buffer);
        }
    }
    cr_assert_eq(heard, connections, "a greeting is heard %d times, not %d", heard, connections);
}

int non_peer_to(const struct dgraft_transport *transport)
{
    static const uint8_t hello[8] = {0, 'S', 'P', 0, 0, 0x70, 0, 0};
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    char text[80];
    transport->ops->local_address(transport, text, sizeof text);
    cr_assert_eq(strncmp(text, "127.0.0.1:", 10), 0);
    to.sin_port = htons((uint16_t)strtoul(text + 10, NULL, 10));
    int non_peer = socket(AF_INET, SOCK_STREAM, 0);
    cr_assert_eq(connect(non_peer, (struct sockaddr *)&to, sizeof to), 0);
    cr_assert_eq(send(non_peer, hello, sizeof hello, MSG_NOSIGNAL), (ssize_t)sizeof hello);
    return non_peer;
}
