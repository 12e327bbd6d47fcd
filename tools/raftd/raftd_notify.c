/* Sends datagrams to the service manager (raftd_notify.h). */
#include "raftd_notify.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_notify.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

bool raftd_notify(struct raftd_log *log, const char *state)
{
    const char *name = getenv("NOTIFY_SOCKET");
    if (name == NULL || name[0] == '\0') {
        return false;
    }

    const int error = cli_notify(name, state, 0);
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
    if (name != NULL && strcmp(state, sent) != 0 && cli_notify(name, state, MSG_DONTWAIT) == 0) {
        memcpy(sent, state, sizeof sent);
    }
}
