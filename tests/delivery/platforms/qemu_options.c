/* Linked with --wrap, it refuses the socket options whose control data qemu-user 7.2 gets wrong:
 *   - It does not swap the bytes for UDP_SEGMENT and UDP_GRO, so a big-endian program splits datagrams wrongly.
 *   - For IP_RECVERR it writes the sender's address outside the buffer of a 32-bit program, which corrupts a thread. */
#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker chooses these names */
int __real_setsockopt(int socket, int level, int name, const void *value, socklen_t size);
int __wrap_setsockopt(int socket, int level, int name, const void *value, socklen_t size);
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

int __wrap_setsockopt(int socket, int level, int name, const void *value, socklen_t size)
{
    if (level == IPPROTO_UDP || (level == IPPROTO_IP && name == IP_RECVERR)) {
        errno = ENOPROTOOPT;
        return -1;
    }
    return __real_setsockopt(socket, level, name, value, size);
}
