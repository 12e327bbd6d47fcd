/* Watches a cluster or one node: a thread asks for status and metrics once a second, and keeps the results as texts.
 * HTTP requests only copy these texts, so their number makes no difference to the nodes. */
#ifndef HTTP_WATCH_H
#define HTTP_WATCH_H

#include "http_server.h"
#include "tools/common/status/status_round.h"

struct http_watch; /* opaque */

/* Starts the thread. The strings are retained until the watch is closed. `client` is transferred; NULL:
 * the thread opens one. `node` is the only node to ask and judge; 0: all. Returns NULL without memory or a thread. */
struct http_watch *http_watch_open(const char *servers, const char *key_file, double timeout_seconds,
                                   struct client_engine *client, dgraft_node_id node);

/* Waits for the results of the first round. */
void http_watch_await(struct http_watch *watch);

/* For struct http_source; `context` is the watch. */
struct http_answer http_watch_answer(void *context, enum http_resource resource);

/* Waits for the current round to end, and frees the watch. NULL is ignored. */
void http_watch_close(struct http_watch *watch);

#endif
