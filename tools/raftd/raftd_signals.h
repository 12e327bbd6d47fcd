/* How a running raftd handles signals. Its main thread does nothing else.
 *
 *   SIGHUP            reads the key file again
 *   SIGTERM, SIGINT   hands leadership over and ends; the second one ends at once */
#ifndef RAFTD_SIGNALS_H
#define RAFTD_SIGNALS_H

#include "raftd_log.h"

#include <dgraft/node.h>

struct raftd_life {
    struct dgraft_node *node;
    struct raftd_log *log;
    const char *key_file; /* NULL: datagrams are not sealed */
    uint64_t election_ms;
};

/* Call it before threads are started, which inherit this: only raftd_signals_wait receives these signals. */
void raftd_signals_block(void);

/* Returns when the node should be closed. Tells the service manager that raftd is ready, how the node is, and
 * that it stops. */
void raftd_signals_wait(const struct raftd_life *life);

#endif
