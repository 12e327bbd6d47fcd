/* Linked with --wrap, it refuses UDP_SEGMENT and UDP_GRO, as an old kernel does. qemu-user passes their control data on
 * without swapping its bytes, so a big-endian program would split datagrams at the wrong places. */
#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>

int __real_setsockopt(int socket, int level, int name, const void *value, socklen_t size);
int __wrap_setsockopt(int socket, int level, int name, const void *value, socklen_t size);

int __wrap_setsockopt(int socket, int level, int name, const void *value, socklen_t size)
{
    if (level == IPPROTO_UDP) {
        errno = ENOPROTOOPT;
        return -1;
    }
    return __real_setsockopt(socket, level, name, value, size);
}
