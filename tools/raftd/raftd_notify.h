/* Tells a service manager, such as systemd, how far raftd is. The protocol is that of sd_notify(3). */
#ifndef RAFTD_NOTIFY_H
#define RAFTD_NOTIFY_H

#include "raftd_log.h"

#include <dgraft/node.h>

/* Sends a state such as "READY=1" to the socket that NOTIFY_SOCKET names, if that is set. A failure is logged.
 * Returns whether it was sent. */
bool raftd_notify(struct raftd_log *log, const char *state);

/* Sends the node's verdict for `systemctl status`, if it has changed. */
void raftd_notify_verdict(struct dgraft_node *node);

#endif
