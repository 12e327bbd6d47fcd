/* Preloaded into a node, it gives the node's host a fault while the file $FAULTS.NAME exists:
 *
 *   hang   syncs do not return
 *   fail   syncs fail
 *   slow   each read of a file takes half a second
 *   mute   datagrams to the members' ports are lost; clients have higher ones
 *   deaf   so are those from these ports */
#include <arpa/inet.h>
#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define MEMBER_PORT_MAX 9999

static bool has_fault(const char *name)
{
    char path[4096];
    const char *prefix = getenv("FAULTS");
    return prefix != NULL && snprintf(path, sizeof path, "%s.%s", prefix, name) > 0 && access(path, F_OK) == 0;
}

int fdatasync(int fildes)
{
    while (has_fault("hang")) {
        (void)usleep(20000);
    }
    if (has_fault("fail")) {
        errno = EIO;
        return -1;
    }
    return (int)syscall(SYS_fdatasync, fildes);
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
    if (has_fault("slow")) {
        (void)usleep(500000);
    }
    return preadv(fd, &(struct iovec){buf, nbytes}, 1, offset);
}

static bool is_lost(const struct msghdr *message)
{
    struct sockaddr_in to = {.sin_port = UINT16_MAX};
    if (message->msg_namelen >= sizeof to) {
        memcpy(&to, message->msg_name, sizeof to);
    }
    return ntohs(to.sin_port) <= MEMBER_PORT_MAX;
}

int sendmmsg(int fd, struct mmsghdr *vmessages, unsigned vlen, int flags)
{
    if (!has_fault("mute")) {
        return (int)syscall(SYS_sendmmsg, fd, vmessages, vlen, flags);
    }
    return is_lost(&vmessages->msg_hdr) ? 1 : (int)syscall(SYS_sendmmsg, fd, vmessages, 1, flags);
}

int recvmmsg(int fd, struct mmsghdr *vmessages, unsigned vlen, int flags, struct timespec *tmo)
{
    const bool is_deaf = has_fault("deaf");
    const int count = (int)syscall(SYS_recvmmsg, fd, vmessages, is_deaf ? 1 : vlen, flags, tmo);
    if (count == 1 && is_deaf && is_lost(&vmessages->msg_hdr)) {
        errno = EAGAIN;
        return -1;
    }
    return count;
}
