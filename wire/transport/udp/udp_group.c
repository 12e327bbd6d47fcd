/* Sends datagrams for several peers only once, to a multicast group that the peers have joined.
 *
 * Whether a peer receives the group's datagrams depends on switches and their settings, which may change. So the probes
 * of udp_path.c test it, and a peer that did not answer the last one is sent datagrams directly. Small datagrams,
 * including heartbeats and votes, are always sent directly. If the group fails, entries are delayed for a moment, but
 * no leader is deposed. */
#include "udp_parts.h"
#include "wire/posix/c_locale.h"

#include <errno.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/udp.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

/* Frames without entries are smaller than this, even if they are sealed. All frames with entries take the same path, so
 * that few overtake others. */
#define GROUP_BYTES_MIN 200u

/* Returns the index of the interface with this address; 0, which means the system's choice, if there is none. */
static unsigned interface_of(const struct sockaddr_in6 *local)
{
    const bool four = local->sin6_family == AF_INET;
    struct sockaddr_in wanted;
    struct ifaddrs *list = NULL;
    unsigned number = 0;

    memcpy(&wanted, local, sizeof wanted);

    /* The loopback interface has all of 127.0.0.0/8, but lists only 127.0.0.1. */
    if (four && ntohl(wanted.sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET) {
        wanted.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    }
    if (getifaddrs(&list) != 0) {
        return 0;
    }

    for (const struct ifaddrs *item = list; item != NULL && number == 0; item = item->ifa_next) {
        struct sockaddr_in6 has = {0};
        struct sockaddr_in has_four;
        if (item->ifa_addr == NULL || item->ifa_addr->sa_family != local->sin6_family) {
            continue;
        }
        memcpy(&has, item->ifa_addr, four ? sizeof has_four : sizeof has);
        memcpy(&has_four, &has, sizeof has_four);
        if (four ? has_four.sin_addr.s_addr == wanted.sin_addr.s_addr
                 : memcmp(&has.sin6_addr, &local->sin6_addr, sizeof has.sin6_addr) == 0) {
            number = if_nametoindex(item->ifa_name);
        }
    }

    freeifaddrs(list);
    return number;
}

/* Joins the group at the interface, and sends datagrams to the group from there: for one hop only, which is the
 * default. A membership that exists already is kept. */
static bool join(struct dgraft_udp *udp, struct sockaddr_in6 *group, unsigned interface)
{
    const int hears = udp->group.descriptor;
    if (udp->family == AF_INET) {
        struct sockaddr_in four;
        memcpy(&four, group, sizeof four);
        const struct ip_mreqn at = {.imr_multiaddr = four.sin_addr, .imr_ifindex = (int)interface};
        return (setsockopt(hears, IPPROTO_IP, IP_ADD_MEMBERSHIP, &at, sizeof at) == 0 || errno == EADDRINUSE) &&
               setsockopt(udp->descriptor, IPPROTO_IP, IP_MULTICAST_IF, &at, sizeof at) == 0;
    }

    const struct ipv6_mreq at = {.ipv6mr_multiaddr = group->sin6_addr, .ipv6mr_interface = interface};
    const int number = (int)interface;
    group->sin6_scope_id = interface;
    return (setsockopt(hears, IPPROTO_IPV6, IPV6_JOIN_GROUP, &at, sizeof at) == 0 || errno == EADDRINUSE) &&
           setsockopt(udp->descriptor, IPPROTO_IPV6, IPV6_MULTICAST_IF, &number, sizeof number) == 0;
}

static bool is_group(const struct sockaddr_in6 *address)
{
    struct sockaddr_in four;
    memcpy(&four, address, sizeof four);
    return address->sin6_family == AF_INET ? IN_MULTICAST(ntohl(four.sin_addr.s_addr))
                                           : IN6_IS_ADDR_MULTICAST(&address->sin6_addr);
}

static enum dgraft_status listen_failed(const char *text, char *why, size_t why_bytes)
{
    switch (errno) {
    case EADDRINUSE:
        snprintf(why, why_bytes, "the port of the group %.80s is in use here: take another one, on all nodes", text);
        return DGRAFT_STATUS_ADDRESS_IN_USE;
    case ENODEV:
        snprintf(why, why_bytes, "no network leads to the group %.80s: listen on an address of the one that does",
                 text);
        return DGRAFT_STATUS_NETWORK;
    default:
        snprintf(why, why_bytes, "cannot listen to the group %.80s: %s", text, dgraft_errno_text(errno));
        return DGRAFT_STATUS_NETWORK;
    }
}

enum dgraft_status dgraft_udp_group_open(struct dgraft_udp *udp, const char *text, uint32_t receive_buffer_bytes,
                                         char *why, size_t why_bytes)
{
    struct dgraft_udp_group *group = &udp->group;
    struct sockaddr_in6 address = {0};
    struct sockaddr_in6 local = {0};
    socklen_t size = sizeof local;
    struct epoll_event event = {.events = EPOLLIN};
    const int on = 1;
    enum dgraft_status status =
        dgraft_udp_lookup(text, udp->family, DGRAFT_UDP_PORT_GIVEN, &group->address, why, why_bytes);
    if (status != DGRAFT_OK) {
        return status;
    }

    memcpy(&address, group->address.bytes, group->address.size);
    if (!is_group(&address)) {
        snprintf(why, why_bytes, "%.80s is no multicast group: take one of 239.0.0.0/8 or ff05::/16", text);
        return DGRAFT_STATUS_ADDRESS;
    }

    group->descriptor = socket(udp->family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    group->either = epoll_create1(EPOLL_CLOEXEC);

    /* Several nodes on one machine may join it. */
    if (group->descriptor < 0 || group->either < 0 ||
        setsockopt(group->descriptor, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
        getsockname(udp->descriptor, (struct sockaddr *)&local, &size) != 0 ||
        !join(udp, &address, interface_of(&local)) ||
        bind(group->descriptor, (struct sockaddr *)&address, group->address.size) != 0 ||
        epoll_ctl(group->either, EPOLL_CTL_ADD, udp->descriptor, &event) != 0 ||
        epoll_ctl(group->either, EPOLL_CTL_ADD, group->descriptor, &event) != 0) {
        return listen_failed(text, why, why_bytes);
    }

    memcpy(group->address.bytes, &address, group->address.size);
    (void)dgraft_udp_source(&local, size, &group->self);
    (void)setsockopt(group->descriptor, IPPROTO_UDP, UDP_GRO, &on, sizeof on);
    (void)dgraft_udp_buffer_ask(group->descriptor, SO_RCVBUF, SO_RCVBUFFORCE, receive_buffer_bytes);
    udp->transport.overhears = true;
    return DGRAFT_OK;
}

void dgraft_udp_group_move(struct dgraft_udp *udp)
{
    struct dgraft_udp_group *group = &udp->group;
    struct sockaddr_in6 address = {0};
    struct sockaddr_in6 local = {0};
    socklen_t size = sizeof local;
    struct epoll_event event = {.events = EPOLLIN};
    if (group->descriptor >= 0 && getsockname(udp->descriptor, (struct sockaddr *)&local, &size) == 0) {
        memcpy(&address, group->address.bytes, group->address.size);
        (void)join(udp, &address, interface_of(&local));
        (void)epoll_ctl(group->either, EPOLL_CTL_ADD, udp->descriptor, &event);
        memcpy(group->address.bytes, &address, group->address.size);
        (void)dgraft_udp_source(&local, size, &group->self);
    }
}

void dgraft_udp_group_close(struct dgraft_udp_group *group)
{
    if (group->descriptor >= 0) {
        close(group->descriptor);
        group->descriptor = -1;
    }
    if (group->either >= 0) {
        close(group->either);
        group->either = -1;
    }
}

dgraft_node_set dgraft_udp_group_reaches(const struct dgraft_udp *udp, dgraft_node_set to, size_t datagram_bytes)
{
    const dgraft_node_set hears = to & udp->group.hears;
    const bool several = (hears & (hears - 1)) != 0;
    return several && datagram_bytes >= GROUP_BYTES_MIN && datagram_bytes <= udp->group.bytes ? hears : 0;
}
