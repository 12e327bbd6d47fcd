/* Sends datagrams to the service manager (raftd_notify.h). */
#include "raftd_notify.h"

#include <cli_escape.h>
#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

/* `name` is a path, or "@" and the name of an abstract socket. Returns 0, or the number of the error. */
static int send_state(const char *name, const char *state, int flags)
{
    const struct timeval patience = {.tv_sec = 5}; /* the manager's queue may be full, and signals are blocked */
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
    (void)setsockopt(sender, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof(patience));
    const ssize_t sent = sendto(sender, state, strlen(state), MSG_NOSIGNAL | flags, (const struct sockaddr *)&address,
                                (socklen_t)(offsetof(struct sockaddr_un, sun_path) + length));
    const int error = sent < 0 ? errno : 0;
    (void)close(sender);
    return error;
}

bool raftd_notify(struct raftd_log *log, const char *state)
{
    const char *name = getenv("NOTIFY_SOCKET");
    if (name == NULL || name[0] == '\0') {
        return false;
    }
    const int error = send_state(name, state, 0);
    if (error != 0) {
        char text[256];
        (void)snprintf(text, sizeof(text), "cannot send %s to the service manager: %s; check NOTIFY_SOCKET", state,
                       strerror(error));
        raftd_log_line(log, DGRAFT_LOG_WARNING, text);
    }
    return error == 0;
}

void raftd_notify_verdict(struct dgraft_node *node)
{
    static char sent[3 * DGRAFT_WHY_BYTES];
    char state[sizeof sent];
    char why[2 * DGRAFT_WHY_BYTES];
    struct dgraft_driver_status status;
    const char *name = getenv("NOTIFY_SOCKET");
    dgraft_node_status(node, &status);
    if (status.healthy) {
        (void)snprintf(state, sizeof state, "STATUS=node %u is healthy, and node %u leads", status.identity.node,
                       status.core.leader);
    } else {
        (void)snprintf(state, sizeof state, "STATUS=node %u is not healthy: %s", status.identity.node,
                       cli_escape_text(status.unhealthy_why, why, sizeof why));
    }
    if (name != NULL && strcmp(state, sent) != 0 && send_state(name, state, MSG_DONTWAIT) == 0) {
        memcpy(sent, state, sizeof sent);
    }
}
