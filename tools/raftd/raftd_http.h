/* raftd --http: serves the node's own metrics and health, and a page with its view of the cluster. */
#ifndef RAFTD_HTTP_H
#define RAFTD_HTTP_H

#include "raftd_metrics.h"

#include <dgraft/node.h>
#include <http_watch.h>

struct raftd_http {
    const struct raftd_metrics *metrics;
    _Atomic(struct dgraft_node *) node; /* NULL: it is being opened */
    char node_address[DGRAFT_ADDRESS_TEXT_BYTES + 16];
    struct http_watch *watch;
    struct http_server *server;
};

/* Starts the server, and logs the URL. At first only /live succeeds. Returns false, and logs why, on failure. */
bool raftd_http_open(struct raftd_http *http, const struct http_address *address, struct raftd_log *log);

/* Serves the node from now on. Returns false, and logs why, on failure. */
bool raftd_http_attach(struct raftd_http *http, struct dgraft_node *node, const char *key_file, struct raftd_log *log);

/* Stops whatever has been started. Call it before the node is closed. */
void raftd_http_close(struct raftd_http *http);

#endif
