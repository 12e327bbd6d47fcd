/* Sets options of sockets, reads their addresses, and replaces the socket if the host has lost its address. */
#include "udp_parts.h"
#include "wire/advice/words.h"
#include "wire/posix/c_locale.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/udp.h>
#include <string.h>
#include <unistd.h>

#define CHECK_ROUNDS 2u
#define MISSES_MAX   2u /* after so many checks a lost address is reported: a name may follow sooner */

/* Linux doubles the requested size to include its own overhead, and reports the doubled value. Half of that can be
 * compared with the request. */
uint32_t dgraft_udp_buffer_ask(int descriptor, int option, int force, uint32_t bytes)
{
    int wish = bytes > INT32_MAX / 2 ? INT32_MAX / 2 : (int)bytes;
    if (setsockopt(descriptor, SOL_SOCKET, force, &wish, sizeof wish) != 0) {
        (void)setsockopt(descriptor, SOL_SOCKET, option, &wish, sizeof wish);
    }
    int granted = 0;
    socklen_t size = sizeof granted;
    if (getsockopt(descriptor, SOL_SOCKET, option, &granted, &size) != 0 || granted < 0) {
        return 0;
    }
    return (uint32_t)granted / 2;
}

/* Datagrams that exceed the path's MTU are sent as IP fragments. For IPv4, path MTU discovery is off, so that routers
 * can fragment, too. For IPv6 only the sender can, so it has to learn the path's MTU. */
void dgraft_udp_cutting_set(struct dgraft_udp *udp, enum dgraft_udp_cutting cutting)
{
    const bool anywhere = cutting == DGRAFT_UDP_CUT_ANYWHERE;
    const int four = anywhere ? IP_PMTUDISC_DONT : IP_PMTUDISC_DO;
    const int six = anywhere ? IPV6_PMTUDISC_WANT : IPV6_PMTUDISC_DO;
    (void)setsockopt(udp->descriptor, IPPROTO_IP, IP_MTU_DISCOVER, &four, sizeof four);
    if (udp->family == AF_INET6) {
        (void)setsockopt(udp->descriptor, IPPROTO_IPV6, IPV6_MTU_DISCOVER, &six, sizeof six);
    }
}

void dgraft_udp_options_set(struct dgraft_udp *udp, uint32_t receive_buffer_bytes, uint32_t send_buffer_bytes)
{
    int on = 1;
    int none = 0;
    int fd = udp->descriptor;

    (void)setsockopt(fd, SOL_SOCKET, SO_RXQ_OVFL, &on, sizeof on);
    (void)setsockopt(fd, IPPROTO_IP, IP_RECVERR, &on, sizeof on);
    if (udp->family == AF_INET6) {
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_RECVERR, &on, sizeof on);
    }

    (void)setsockopt(fd, IPPROTO_UDP, UDP_GRO, &on, sizeof on);
    dgraft_udp_local_watch(udp);

    /* Setting 0 changes nothing, but fails if the option does not exist. */
    udp->segmentation = setsockopt(fd, IPPROTO_UDP, UDP_SEGMENT, &none, sizeof none) == 0;
    udp->segment_bytes_max = UDP_DATAGRAM_BYTES_MAX;
    dgraft_udp_cutting_set(udp, DGRAFT_UDP_CUT_ANYWHERE);
    uint32_t receive = receive_buffer_bytes != 0 ? receive_buffer_bytes : UDP_SOCKET_BUFFER_DEFAULT;
    uint32_t send = send_buffer_bytes != 0 ? send_buffer_bytes : UDP_SOCKET_BUFFER_DEFAULT;
    udp->stats.receive_buffer_bytes = dgraft_udp_buffer_ask(fd, SO_RCVBUF, SO_RCVBUFFORCE, receive);
    udp->stats.send_buffer_bytes = dgraft_udp_buffer_ask(fd, SO_SNDBUF, SO_SNDBUFFORCE, send);
}

/* Returns a new socket at an address; -1: that is impossible, and errno says why. */
static int open_at(const struct sockaddr_in6 *address, socklen_t size)
{
    const int on = 1;
    const int fd = socket(address->sin6_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0 && address->sin6_family == AF_INET6) {
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
    }
    if (fd >= 0 && bind(fd, (const struct sockaddr *)address, size) != 0) {
        const int error = errno;
        close(fd);
        errno = error;
        return -1;
    }
    return fd;
}

bool dgraft_udp_host_has(const struct dgraft_address *address)
{
    struct sockaddr_in6 there = {0};
    memcpy(&there, address->bytes, address->size);
    there.sin6_port = 0; /* the port is at the same place for IPv4 */
    const int fd = open_at(&there, address->size);
    if (fd < 0) {
        return errno != EADDRNOTAVAIL && errno != ENODEV; /* the second: its interface is gone */
    }
    close(fd);
    return true;
}

bool dgraft_udp_host_moved(const struct dgraft_address *from, const struct dgraft_address *to)
{
    return (dgraft_address_is_loopback(from) || !dgraft_address_is_loopback(to)) && dgraft_udp_host_has(to);
}

static bool local_address(const struct dgraft_udp *udp, struct dgraft_address *out)
{
    struct sockaddr_in6 local = {0};
    socklen_t size = sizeof local;
    return getsockname(udp->descriptor, (struct sockaddr *)&local, &size) == 0 && dgraft_udp_source(&local, size, out);
}

/* The host does not have the address of the socket. */
static void miss_address(struct dgraft_udp *udp)
{
    char text[80];
    if (++udp->listen_misses == MISSES_MAX) {
        udp->transport.ops->local_address(&udp->transport, text, sizeof text);
        if (udp->listen_name != NULL && udp->self != 0) {
            dgraft_udp_report(udp,
                              "this host has lost the address %s, so nobody reaches this node: it waits until %.255s "
                              "leads to an address of this host",
                              text, udp->listen_name);
        } else {
            dgraft_udp_report(udp,
                              "this host has lost the address %s, so nobody reaches this node: give the host that "
                              "address again, or restart this node with another %s",
                              text, dgraft_words()->listen);
        }
    }
    if (udp->listen_name != NULL && udp->self != 0) {
        (void)dgraft_udp_names_add(&udp->names, udp->self, udp->listen_name, udp->family);
    }
}

void dgraft_udp_listen_check(struct dgraft_udp *udp)
{
    struct dgraft_address local;
    if (!udp->serves || ++udp->listen_rounds < CHECK_ROUNDS || !local_address(udp, &local)) {
        return;
    }
    udp->listen_rounds = 0;
    if (dgraft_udp_host_has(&local)) {
        udp->listen_misses = 0;
        dgraft_udp_names_remove(udp->names, udp->self);
    } else {
        miss_address(udp);
    }
}

void dgraft_udp_listen_move(struct dgraft_udp *udp, const struct dgraft_address *address)
{
    struct dgraft_address gone;
    struct sockaddr_in6 local = {0};
    if (!dgraft_udp_may_use(udp, address) || !local_address(udp, &gone) || !dgraft_udp_host_moved(&gone, address)) {
        return;
    }

    memcpy(&local, address->bytes, address->size);
    const int fd = open_at(&local, address->size);
    if (fd < 0) {
        return;
    }

    /* The number of the descriptor stays, because others wait for it. */
    if (dup3(fd, udp->descriptor, O_CLOEXEC) >= 0) {
        dgraft_udp_options_set(udp, udp->stats.receive_buffer_bytes, udp->stats.send_buffer_bytes);
        dgraft_udp_group_move(udp);
        if (udp->tcp != NULL &&
            !dgraft_tcp_server_move(udp->tcp, udp->descriptor, dgraft_udp_sockets_descriptor(udp))) {
            dgraft_udp_report(udp,
                              "cannot listen for TCP at this node's new address: %s. Clients can use only UDP there, "
                              "and the node keeps trying",
                              dgraft_errno_text(errno));
        }
        dgraft_udp_names_remove(udp->names, udp->self);
    }
    close(fd);
}

bool dgraft_udp_source(const struct sockaddr_in6 *source, socklen_t size, struct dgraft_address *out)
{
    struct sockaddr_in four = {.sin_family = AF_INET};
    *out = (struct dgraft_address){0};
    if (source->sin6_family == AF_INET6 && size >= sizeof *source && !IN6_IS_ADDR_V4MAPPED(&source->sin6_addr)) {
        struct sockaddr_in6 six = *source;
        six.sin6_flowinfo = 0; /* the label of a flow is not part of the address */
        out->size = sizeof six;
        memcpy(out->bytes, &six, sizeof six);
        return six.sin6_port != 0;
    }
    if (source->sin6_family == AF_INET6 && size >= sizeof *source) {
        four.sin_port = source->sin6_port;
        memcpy(&four.sin_addr, source->sin6_addr.s6_addr + 12, 4);
    } else if (source->sin6_family == AF_INET && size >= sizeof four) {
        struct sockaddr_in given;
        memcpy(&given, source, sizeof given);
        four.sin_port = given.sin_port;
        four.sin_addr = given.sin_addr;
    } else {
        return false;
    }

    out->size = sizeof four;
    memcpy(out->bytes, &four, sizeof four);
    return four.sin_port != 0;
}
