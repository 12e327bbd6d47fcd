/* One socket for each node, bound to the address by which the others know it. A datagram that comes to B's socket from
 * where A really is leaves by A's socket to where B really is: B sees A's known address, and its answer comes back the
 * same way. Whoever is no node is a client, and gets a socket of its own for as long as it speaks. */
#include "relay_doors.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define SOCKET_BUFFER_BYTES (16 * 1024 * 1024)
#define TAKEN_AT_ONCE       256

/* Reads "1.2.3.4:5" or "[::1]:5". */
static bool address_read(const char *text, size_t size, struct sockaddr_in6 *out)
{
    char copy[64];
    struct sockaddr_in four = {.sin_family = AF_INET};
    if (size >= sizeof copy) {
        return false;
    }
    memcpy(copy, text, size);
    copy[size] = 0;
    char *colon = strrchr(copy, ':');
    if (colon == NULL) {
        return false;
    }
    const int port = atoi(colon + 1);
    *colon = 0;
    *out = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = htons((uint16_t)port)};
    if (copy[0] == '[' && colon > copy + 1 && colon[-1] == ']') {
        colon[-1] = 0;
        return port > 0 && port < 65536 && inet_pton(AF_INET6, copy + 1, &out->sin6_addr) == 1;
    }
    four.sin_port = htons((uint16_t)port);
    if (port <= 0 || port >= 65536 || inet_pton(AF_INET, copy, &four.sin_addr) != 1) {
        return false;
    }
    *out = (struct sockaddr_in6){0};
    memcpy(out, &four, sizeof four);
    return true;
}

static socklen_t size_of(const struct sockaddr_in6 *address)
{
    return address->sin6_family == AF_INET6 ? sizeof *address : sizeof(struct sockaddr_in);
}

static bool same(const struct sockaddr_in6 *a, const struct sockaddr_in6 *b)
{
    struct sockaddr_in four_a;
    struct sockaddr_in four_b;
    if (a->sin6_family != b->sin6_family || a->sin6_port != b->sin6_port) {
        return false;
    }
    if (a->sin6_family == AF_INET6) {
        return memcmp(&a->sin6_addr, &b->sin6_addr, sizeof a->sin6_addr) == 0;
    }
    memcpy(&four_a, a, sizeof four_a);
    memcpy(&four_b, b, sizeof four_b);
    return four_a.sin_addr.s_addr == four_b.sin_addr.s_addr;
}

static int socket_at(const struct sockaddr_in6 *address)
{
    const int bytes = SOCKET_BUFFER_BYTES;
    const int one = socket(address->sin6_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (one >= 0 && bind(one, (const struct sockaddr *)address, size_of(address)) != 0) {
        const int error = errno;
        close(one);
        errno = error;
        return -1;
    }
    if (one >= 0 && setsockopt(one, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof bytes) != 0) {
        (void)setsockopt(one, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof bytes);
    }
    return one;
}

bool relay_udp_open(struct relay *relay, int node, const char *addresses, char *why, size_t why_bytes)
{
    struct relay_place *place = &relay->places[node];
    struct sockaddr_in6 outside;
    const char *comma = strchr(addresses, ',');
    if (comma == NULL || !address_read(addresses, (size_t)(comma - addresses), &outside) ||
        !address_read(comma + 1, strlen(comma + 1), &place->inside) ||
        outside.sin6_family != place->inside.sin6_family) {
        snprintf(why, why_bytes, "%.100s is not OUTSIDE,INSIDE: two addresses of one family, as 127.0.0.1:7001",
                 addresses);
        return false;
    }
    place->descriptor = socket_at(&outside);
    if (place->descriptor < 0) {
        snprintf(why, why_bytes, "node %d: %.100s: %s", node, addresses, strerror(errno));
    }
    return place->descriptor >= 0;
}

/* Gives a client a place: a free one, or that of whoever was silent longest. Returns 0 when there is no socket. */
static int client_enter(struct relay *relay, const struct sockaddr_in6 *source, int by)
{
    int at = RELAY_NODES_MAX + 1;
    struct sockaddr_in6 any = {0};
    socklen_t size = sizeof any;
    for (int i = at; i < RELAY_PLACES; i++) {
        at = relay->places[i].used_ns < relay->places[at].used_ns ? i : at;
    }
    struct relay_place *place = &relay->places[at];
    if (place->descriptor >= 0) {
        close(place->descriptor);
    }
    (void)getsockname(relay->places[by].descriptor, (struct sockaddr *)&any, &size);
    any.sin6_port = 0;
    place->descriptor = socket_at(&any);
    place->inside = *source;
    return place->descriptor >= 0 ? at : 0;
}

/* Finds who sent what came to the socket of place `by`. */
static int place_of(struct relay *relay, const struct sockaddr_in6 *source, int by)
{
    for (int i = 1; i < RELAY_PLACES; i++) {
        if (relay->places[i].descriptor >= 0 && same(&relay->places[i].inside, source)) {
            return i;
        }
    }
    return by <= RELAY_NODES_MAX ? client_enter(relay, source, by) : 0; /* clients hear nodes only */
}

void relay_udp_take(struct relay *relay, int place, uint64_t now_ns)
{
    static uint8_t bytes[65536];
    for (int i = 0; i < TAKEN_AT_ONCE; i++) {
        struct sockaddr_in6 source = {0};
        socklen_t size = sizeof source;
        const ssize_t got =
            recvfrom(relay->places[place].descriptor, bytes, sizeof bytes, 0, (struct sockaddr *)&source, &size);
        if (got < 0 && errno != EAGAIN) {
            continue; /* an ICMP error of what was sent before */
        }
        const int from = got >= 0 ? place_of(relay, &source, place) : 0;
        if (got < 0) {
            return;
        }
        if (from != 0) {
            relay->places[from].used_ns = now_ns;
            relay_ways_carry(relay->ways, now_ns, from, place, bytes, (size_t)got);
        }
    }
}

void relay_udp_deliver(void *context, int from, int to, const uint8_t *bytes, size_t size)
{
    struct relay *relay = context;
    const struct relay_place *sender = &relay->places[from];
    const struct relay_place *receiver = &relay->places[to];
    if (sender->descriptor >= 0 && receiver->descriptor >= 0) {
        (void)sendto(sender->descriptor, bytes, size, 0, (const struct sockaddr *)&receiver->inside,
                     size_of(&receiver->inside));
    }
}
