/* Stands in for the system's socket calls (fake_sockets.h). */
#include "fake_sockets.h"

#include <errno.h>
#include <linux/errqueue.h>
#include <sanitizer/asan_interface.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

struct fake_sockets fake_sockets;

/* Returns a descriptor that can be closed, and that is no socket. */
int socket(int domain, int type, int protocol)
{
    (void)domain, (void)type, (void)protocol;
    return eventfd(0, EFD_CLOEXEC);
}

int bind(int fd, const struct sockaddr *addr, socklen_t len)
{
    (void)fd, (void)addr, (void)len;
    return 0;
}

int connect(int fd, const struct sockaddr *addr, socklen_t len)
{
    (void)fd, (void)addr, (void)len;
    return 0;
}

int getsockopt(int fd, int level, int optname, void *optval, socklen_t *optlen)
{
    (void)fd, (void)level, (void)optname;
    *optlen = sizeof fake_sockets.mtu;
    memcpy(optval, &fake_sockets.mtu, *optlen);
    return 0;
}

int sendmmsg(int fd, struct mmsghdr *messages, unsigned vlen, int flags)
{
    (void)fd, (void)flags;
    for (unsigned i = 0; i < vlen; i++) {
        fake_sockets.sent_bytes += messages[i].msg_hdr.msg_iov[0].iov_len;
    }
    return (int)vlen;
}

static size_t fill(struct msghdr *out, const struct fake_message *message, size_t control_bytes)
{
    const size_t size = message->size < out->msg_iov[0].iov_len ? message->size : out->msg_iov[0].iov_len;
    struct cmsghdr *control = out->msg_control;
    memcpy(out->msg_iov[0].iov_base, message->bytes, size);
    memcpy(out->msg_name, &message->address, message->address_bytes);
    out->msg_namelen = message->address_bytes;
    out->msg_flags = message->truncated ? MSG_TRUNC : 0;
    memset(control, 0, CMSG_SPACE(control_bytes));
    control->cmsg_len = CMSG_LEN(control_bytes);
    control->cmsg_level = message->level;
    control->cmsg_type = message->type;
    memcpy(CMSG_DATA(control), &message->value, sizeof message->value);
    out->msg_controllen = message->type != 0 ? CMSG_SPACE(control_bytes) : 0;
    return size;
}

int recvmmsg(int fd, struct mmsghdr *messages, unsigned vlen, int flags, struct timespec *tmo)
{
    unsigned filled = 0;
    (void)flags, (void)tmo;
    errno = fake_sockets.fails ? ECONNREFUSED : EAGAIN;
    while (!fake_sockets.fails && fd == fake_sockets.receiver && filled < vlen && fake_sockets.copies > 0) {
        const struct iovec place = messages[filled].msg_hdr.msg_iov[0]; /* much larger than a datagram */
        ASAN_UNPOISON_MEMORY_REGION(place.iov_base, place.iov_len);
        messages[filled].msg_len = (unsigned)fill(&messages[filled].msg_hdr, &fake_sockets.datagram, sizeof(int));
        ASAN_POISON_MEMORY_REGION((uint8_t *)place.iov_base + messages[filled].msg_len,
                                  place.iov_len - messages[filled].msg_len);
        fake_sockets.copies--;
        filled++;
    }
    fake_sockets.fails = false;
    return filled > 0 ? (int)filled : -1;
}

ssize_t recvmsg(int fd, struct msghdr *message, int flags)
{
    (void)fd, (void)flags;
    if (fake_sockets.reports == 0) {
        errno = EAGAIN;
        return -1;
    }
    fake_sockets.reports--;
    return (ssize_t)fill(message, &fake_sockets.report, sizeof(struct sock_extended_err));
}
