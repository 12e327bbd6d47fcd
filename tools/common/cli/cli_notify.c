#include "cli_notify.h"

#include <errno.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

int cli_notify(const char *name, const char *state, int flags)
{
    const struct timeval max_wait = {.tv_sec = 5}; /* the manager's queue may be full, and signals are blocked */
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const size_t length = strlen(name);
    if (name[0] != '/' && name[0] != '@') {
        return EAFNOSUPPORT;
    }
    if (length > sizeof(address.sun_path)) {
        return ENAMETOOLONG;
    }

    for (size_t i = name[0] == '@' ? 1 : 0; i < length; i++) {
        address.sun_path[i] = name[i];
    }

    const int sender = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (sender < 0) {
        return errno;
    }

    (void)setsockopt(sender, SOL_SOCKET, SO_SNDTIMEO, &max_wait, sizeof(max_wait));
    const ssize_t sent = sendto(sender, state, strlen(state), MSG_NOSIGNAL | flags, (const struct sockaddr *)&address,
                                (socklen_t)(offsetof(struct sockaddr_un, sun_path) + length));
    const int error = sent < 0 ? errno : 0;
    (void)close(sender);
    return error;
}
