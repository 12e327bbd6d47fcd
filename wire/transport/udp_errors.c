/* Handles ICMP errors about datagrams that were sent: no process listens there, or there is no route. They do not make
 * a send fail. The peer is marked as unreachable until it is heard again, as information for people. Nothing else
 * depends on it, because anybody can forge such a message. */
#include "udp_parts.h"

#include <errno.h>
#include <linux/errqueue.h>
#include <string.h>

#define ERRORS_AT_ONCE      256u
#define ERROR_CONTROL_BYTES 256u /* the error, its sender, and the control data that any message may have */

/* Returns whether a router or this system reports that a datagram was too large for the path. */
static bool was_too_large(struct msghdr *message)
{
    for (struct cmsghdr *item = CMSG_FIRSTHDR(message); item != NULL; item = CMSG_NXTHDR(message, item)) {
        if ((item->cmsg_level == IPPROTO_IP && item->cmsg_type == IP_RECVERR) ||
            (item->cmsg_level == IPPROTO_IPV6 && item->cmsg_type == IPV6_RECVERR)) {
            struct sock_extended_err error;
            memcpy(&error, CMSG_DATA(item), sizeof error);
            return error.ee_errno == EMSGSIZE;
        }
    }
    return false;
}

void dgraft_udp_errors_take(struct dgraft_udp *udp)
{
    udp->errors_wait = false;
    for (unsigned i = 0; i < ERRORS_AT_ONCE; i++) {
        struct sockaddr_in6 to = {0};
        struct dgraft_address address;
        _Alignas(struct cmsghdr) uint8_t control[ERROR_CONTROL_BYTES];
        struct msghdr message = {.msg_name = &to, /* the destination of the datagram */
                                 .msg_namelen = sizeof to,
                                 .msg_control = control,
                                 .msg_controllen = sizeof control};
        udp->stats.system_calls++;
        if (recvmsg(udp->descriptor, &message, MSG_ERRQUEUE | MSG_DONTWAIT) < 0) {
            return;
        }
        if (was_too_large(&message)) {
            continue; /* the kernel remembers the size, and udp_path.c asks for it */
        }
        if (!dgraft_udp_source(&to, message.msg_namelen, &address)) {
            continue;
        }
        for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
            if (dgraft_address_equal(&udp->peers[id - 1], &address)) {
                udp->stats.unreachable |= dgraft_node_set_of(id);
            }
        }
    }
    udp->errors_wait = true; /* read the others later */
}

void dgraft_udp_heard(struct dgraft_udp *udp, const struct dgraft_address *source)
{
    for (dgraft_node_set left = udp->stats.unreachable; left != 0; left &= left - 1) {
        const dgraft_node_id id = dgraft_node_set_first(left);
        if (dgraft_address_equal(&udp->peers[id - 1], source)) {
            udp->stats.unreachable &= ~dgraft_node_set_of(id);
        }
    }
}
