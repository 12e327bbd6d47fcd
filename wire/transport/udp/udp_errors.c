/* Handles ICMP errors about datagrams that were sent: no process listens there, or there is no route. They do not make
 * a send fail. The peer is marked as unreachable until it is heard again, as information for people. Anybody
 * can forge such a message, so a port counts as closed only if the message quotes the random token of its probe,
 * or of another datagram (udp_watch.c). */
#include "udp_parts.h"

#include <errno.h>
#include <string.h>
#include <time.h>

/* It needs time.h, and does not include it. */
#include <linux/errqueue.h>

#define ERRORS_AT_ONCE      256u
#define ERROR_CONTROL_BYTES 256u /* the error, its sender, and the control data that any message may have */

/* Returns the errno that a router, a host or this system reports about a datagram; 0: none. */
static uint32_t error_of(struct msghdr *message)
{
    for (struct cmsghdr *item = CMSG_FIRSTHDR(message); item != NULL; item = CMSG_NXTHDR(message, item)) {
        if ((item->cmsg_level == IPPROTO_IP && item->cmsg_type == IP_RECVERR) ||
            (item->cmsg_level == IPPROTO_IPV6 && item->cmsg_type == IPV6_RECVERR)) {
            struct sock_extended_err error;
            memcpy(&error, CMSG_DATA(item), sizeof error);
            return error.ee_errno;
        }
    }
    return 0;
}

/* Notes that nobody listens at a peer's port. An answer to the probe outweighs that. */
static void note_refusal(struct dgraft_udp *udp, dgraft_node_id id, const uint8_t *quoted, size_t size)
{
    struct dgraft_udp_port_probe *port = &udp->port_probe;
    port->refused |= dgraft_node_set_of(id);
    dgraft_udp_watch_refused(udp, id, quoted, size);
    dgraft_udp_pause_begin(udp, id, quoted, size);
    if (port->report != DGRAFT_PORT_OPEN && dgraft_udp_port_probe_quoted(udp, id, quoted, size)) {
        port->report = DGRAFT_PORT_CLOSED;
    }
}

enum dgraft_port_report dgraft_udp_port_report(struct dgraft_transport *transport, dgraft_node_id id)
{
    struct dgraft_udp_port_probe *port = &dgraft_udp_of(transport)->port_probe;
    enum dgraft_port_report report = id == port->id ? port->report : DGRAFT_PORT_NO_NEWS;
    if (report == DGRAFT_PORT_NO_NEWS && dgraft_node_id_valid(id) && dgraft_node_set_has(port->refused, id)) {
        report = DGRAFT_PORT_SUSPECT;
    }
    port->report = DGRAFT_PORT_NO_NEWS;
    port->refused = 0;
    return report;
}

void dgraft_udp_errors_take(struct dgraft_udp *udp)
{
    udp->errors_wait = false;
    for (unsigned i = 0; i < ERRORS_AT_ONCE; i++) {
        struct sockaddr_in6 to = {0};
        struct dgraft_address address;
        _Alignas(struct cmsghdr) uint8_t control[ERROR_CONTROL_BYTES];
        uint8_t quoted[UDP_QUOTED_BYTES];
        struct iovec piece = {.iov_base = quoted, .iov_len = sizeof quoted};
        struct msghdr message = {.msg_name = &to, /* the destination of the datagram */
                                 .msg_namelen = sizeof to,
                                 .msg_iov = &piece,
                                 .msg_iovlen = 1,
                                 .msg_control = control,
                                 .msg_controllen = sizeof control};
        udp->stats.system_calls++;
        const ssize_t size = recvmsg(udp->descriptor, &message, MSG_ERRQUEUE | MSG_DONTWAIT);
        if (size < 0) {
            return;
        }
        const uint32_t error = error_of(&message);
        if (error == EMSGSIZE) {
            continue; /* the kernel remembers the size, and udp_path.c asks for it */
        }
        if (!dgraft_udp_source(&to, message.msg_namelen, &address)) {
            continue;
        }
        for (dgraft_node_id id = 1; id <= DGRAFT_NODE_ID_MAX; id++) {
            if (!dgraft_address_equal(&udp->peers[id - 1], &address)) {
                continue;
            }
            udp->stats.unreachable |= dgraft_node_set_of(id);
            if (error == ECONNREFUSED) {
                note_refusal(udp, id, quoted, (size_t)size);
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
            dgraft_udp_pause_end(udp, id);
        }
    }
}
