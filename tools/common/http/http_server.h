/* A read-only HTTP server with one thread. It serves the page's files itself, and asks its owner for the rest.
 *
 * It keeps at most 64 connections, each for one request and at most 10 seconds. A new connection replaces the oldest,
 * so slow clients cannot lock out a health check. The thread uses at most a tenth of a processor. */
#ifndef HTTP_SERVER_H
#define HTTP_SERVER_H

#include "http_address.h"

#include <stddef.h>

struct http_server; /* opaque */

enum http_resource { HTTP_METRICS, HTTP_HEALTH, HTTP_STATE, HTTP_LIVE, HTTP_RESOURCES };

struct http_answer {
    char *text; /* from malloc, transferred; NULL: out of memory */
    bool ok;    /* status 200; otherwise 503 */
};

struct http_source {
    void *context;
    struct http_answer (*answer)(void *context, enum http_resource resource); /* called on the server's thread */
    bool lacks_page;                                                          /* it has no HTTP_STATE */
};

/* Listens and starts the thread. A process without a key stays on loopback (without_key.h). Returns NULL on failure,
 * with the program's exit code, and a sentence in `why`. */
struct http_server *http_server_open(const struct http_address *address, bool has_key, struct http_source source,
                                     int *exit_code, char *why, size_t why_bytes);

/* Returns "http://HOST:PORT/", valid until the server is closed. */
const char *http_server_url(const struct http_server *server);

/* Closes all connections and joins the thread. NULL is ignored. */
void http_server_close(struct http_server *server);

#endif
