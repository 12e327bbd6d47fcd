/* Lets a socket at 0.0.0.0 or [::] answer from the address that it was asked at. The kernel would choose the source by the
 * route, and a firewall or NAT at the client admits only answers from where it has sent to.
 *
 * A struct dgraft_address has no room for a second address. So the transport keeps this host's addresses in a table, and
 * the source of a received datagram carries a place in it. Datagrams to peers by their ids are no answers, and leave from
 * the kernel's choice: a peer's own address may be in another network than the one that it sends from. */
#include "udp_parts.h"

#include <errno.h>
#include <string.h>

static bool is_wildcard(int descriptor)
{
    struct sockaddr_in6 six = {0};
    struct sockaddr_in four;
    socklen_t size = sizeof six;
    if (getsockname(descriptor, (struct sockaddr *)&six, &size) != 0) {
        return false;
    }

    memcpy(&four, &six, sizeof four);
    return six.sin6_family == AF_INET ? four.sin_addr.s_addr == htonl(INADDR_ANY)
                                      : IN6_IS_ADDR_UNSPECIFIED(&six.sin6_addr);
}

/* A listening IPv6 socket takes no IPv4, so no address here is a mapped one. */
void dgraft_udp_local_watch(const struct dgraft_udp *udp)
{
    const int on = 1;
    if (!udp->serves || !is_wildcard(udp->descriptor)) {
        return;
    }
    if (udp->family == AF_INET) {
        (void)setsockopt(udp->descriptor, IPPROTO_IP, IP_PKTINFO, &on, sizeof on);
    } else {
        (void)setsockopt(udp->descriptor, IPPROTO_IPV6, IPV6_RECVPKTINFO, &on, sizeof on);
    }
}

/* If the table is full, the oldest address gives way. An answer that still names its place is then lost at worst. */
static uint8_t find_place(struct dgraft_udp_locals *locals, const union dgraft_udp_local *local)
{
    for (unsigned i = 0; i < UDP_LOCALS_MAX && i < locals->added; i++) {
        if (memcmp(&locals->of[i].six, &local->six, sizeof local->six) == 0) {
            return (uint8_t)(i + 1);
        }
    }

    const unsigned place = (unsigned)(locals->added++ % UDP_LOCALS_MAX);
    locals->of[place] = *local;
    return (uint8_t)(place + 1);
}

uint8_t dgraft_udp_local_note(struct dgraft_udp *udp, const struct cmsghdr *item)
{
    union dgraft_udp_local local = {.six = {.ipi6_ifindex = 0}};
    if (item->cmsg_level == IPPROTO_IP && item->cmsg_type == IP_PKTINFO) {
        struct in_pktinfo asked;
        memcpy(&asked, CMSG_DATA(item), sizeof asked);
        local.four.ipi_spec_dst = asked.ipi_spec_dst; /* a unicast address, even if the datagram was a broadcast */
        return find_place(&udp->locals, &local);
    }
    if (item->cmsg_level != IPPROTO_IPV6 || item->cmsg_type != IPV6_PKTINFO) {
        return 0;
    }

    memcpy(&local.six, CMSG_DATA(item), sizeof local.six);
    if (IN6_IS_ADDR_MULTICAST(&local.six.ipi6_addr)) {
        return 0;
    }
    if (!IN6_IS_ADDR_LINKLOCAL(&local.six.ipi6_addr)) {
        local.six.ipi6_ifindex = 0; /* the route back may use another interface */
    }
    return find_place(&udp->locals, &local);
}

size_t dgraft_udp_control_put(uint8_t *at, int level, int type, const void *value, size_t size)
{
    struct cmsghdr header = {.cmsg_level = level, .cmsg_type = type};
    header.cmsg_len = (socklen_t)CMSG_LEN(size);
    memset(at, 0, CMSG_SPACE(size));
    memcpy(at, &header, sizeof header);
    memcpy(at + CMSG_LEN(0), value, size);
    return CMSG_SPACE(size);
}

void dgraft_udp_local_attach(const struct dgraft_udp *udp, uint8_t place, struct dgraft_udp_control *control,
                             struct msghdr *message)
{
    control->source_bytes = 0;
    if (place == 0 || place > UDP_LOCALS_MAX || place > udp->locals.added) {
        return;
    }

    const union dgraft_udp_local *local = &udp->locals.of[place - 1];
    if (udp->family == AF_INET) {
        control->source_bytes =
            dgraft_udp_control_put(control->bytes, IPPROTO_IP, IP_PKTINFO, &local->four, sizeof local->four);
    } else {
        control->source_bytes =
            dgraft_udp_control_put(control->bytes, IPPROTO_IPV6, IPV6_PKTINFO, &local->six, sizeof local->six);
    }
    message->msg_control = control;
    message->msg_controllen = (socklen_t)control->source_bytes;
}

bool dgraft_udp_local_may_be_gone(int error)
{
    return error == EINVAL || error == ENETUNREACH || error == EADDRNOTAVAIL || error == ENODEV;
}
