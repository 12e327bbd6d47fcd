/* --http of raftd and `dgraft-sqlite serve`: serves the metrics and health of this process's node, and a page with its
 * view of the cluster. */
#ifndef HTTP_NODE_H
#define HTTP_NODE_H

#include "http_watch.h"

#include <dgraft/node.h>

/* The owner sets the first fields, and leaves the others zero. */
struct http_node {
    struct dgraft_log_sink sink;
    /* Optional: returns a sentence if the process hangs, so that /live fails, and otherwise NULL. It gets the sink's
     * context, on the server's thread, once the node is attached. */
    const char *(*find_hang)(void *context);
    const char *starting; /* why the member is not healthy before it is attached; NULL: it loads its data */

    uint64_t started_s;                 /* since 1970 */
    _Atomic(struct dgraft_node *) node; /* NULL: it is being opened */
    char node_address[DGRAFT_ADDRESS_TEXT_BYTES + 16];
    struct http_watch *watch;
    struct http_server *server;
};

/* Starts the server, and logs the URL. At first only /live succeeds. On failure it logs why, sets the
 * program's exit code, and returns false. */
bool http_node_open(struct http_node *http, const struct http_address *address, bool has_key, int *exit_code);

/* Serves the node from now on. `key_file` is retained until the close. Returns false, and logs why, on failure. */
bool http_node_attach(struct http_node *http, struct dgraft_node *node, const char *key_file);

/* Stops whatever has been started. Call it before the node is closed. */
void http_node_close(struct http_node *http);

#endif
