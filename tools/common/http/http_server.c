/* The HTTP server (http_server.h): a listening socket, a loop around libmicrohttpd, and the routes. */
#include "http_server.h"

#include "http_files.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_value.h"
#include "wire/posix/clock.h"
#include "wire/posix/min_max.h"
#include "wire/transport/without_key.h"

#include <dgraft/metrics.h>
#include <errno.h>
#include <microhttpd.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define CONNECTIONS_MAX 64u
#define LIFETIME_NS     (10 * NS_PER_S)
#define TURN_MS         100
#define REST_PER_WORK   9
#define PLAIN_TEXT      "text/plain; charset=utf-8"

struct connection {
    struct MHD_Connection *handle; /* NULL: the slot is free */
    int socket;
    uint64_t opened_ns;
};

struct http_server {
    struct http_address address;
    struct http_source source;
    bool loopback;
    char url[HTTP_HOST_BYTES + 32];
    struct MHD_Daemon *daemon;
    pthread_t thread;
    atomic_bool closing;
    struct connection connections[CONNECTIONS_MAX];
};

static const struct route {
    const char *path;
    const char *type;
    const unsigned char *file; /* NULL: the source has the resource */
    enum http_resource resource;
} routes[] = {
    {"/", "text/html; charset=utf-8", http_page_html, HTTP_RESOURCES},
    {"/page.css", "text/css; charset=utf-8", http_page_css, HTTP_RESOURCES},
    {"/page.js", "text/javascript; charset=utf-8", http_page_js, HTTP_RESOURCES},
    {"/metrics", DGRAFT_METRICS_CONTENT_TYPE, NULL, HTTP_METRICS},
    {"/health", PLAIN_TEXT, NULL, HTTP_HEALTH},
    {"/live", PLAIN_TEXT, NULL, HTTP_LIVE},
    {"/state.json", "application/json", NULL, HTTP_STATE},
};

static const char *const headers[][2] = {
    {"Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
                                "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"},
    {"X-Content-Type-Options", "nosniff"},
    {"Cache-Control", "no-store"},
    {"Allow", "GET, HEAD"},
    {"Connection", "close"},
};

/* Queues a response. `text` is transferred; if it is NULL, the connection is closed instead. */
static enum MHD_Result respond(struct MHD_Connection *connection, unsigned status, const char *type, char *text)
{
    struct MHD_Response *response =
        text != NULL ? MHD_create_response_from_buffer(strlen(text), text, MHD_RESPMEM_MUST_FREE) : NULL;
    if (response == NULL) {
        free(text);
        return MHD_NO;
    }

    bool complete = MHD_add_response_header(response, "Content-Type", type) == MHD_YES;
    for (size_t i = 0; i < sizeof(headers) / sizeof(headers[0]); i++) {
        complete = complete && MHD_add_response_header(response, headers[i][0], headers[i][1]) == MHD_YES;
    }

    const enum MHD_Result result = complete ? MHD_queue_response(connection, status, response) : MHD_NO;
    MHD_destroy_response(response);
    return result;
}

static enum MHD_Result on_request(void *context, struct MHD_Connection *connection, const char *path,
                                  const char *method, const char *version, const char *body, size_t *body_bytes,
                                  void **request)
{
    const struct http_server *server = context;
    const char *host = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Host");
    (void)version, (void)body, (void)body_bytes, (void)request;

    /* On other addresses the server cannot know its names, by which Prometheus and load balancers ask. */
    if (server->loopback && host != NULL && !http_address_matches(&server->address, host)) {
        return respond(connection, MHD_HTTP_FORBIDDEN, PLAIN_TEXT,
                       strdup("unknown host name: use localhost, a numeric address, or the name given to --http\n"));
    }
    if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0) {
        return respond(connection, MHD_HTTP_METHOD_NOT_ALLOWED, PLAIN_TEXT, strdup("this server is read-only\n"));
    }

    for (const struct route *route = routes; route < routes + sizeof(routes) / sizeof(routes[0]); route++) {
        const bool is_of_page = route->file != NULL || route->resource == HTTP_STATE;
        if (strcmp(path, route->path) != 0 || (is_of_page && server->source.lacks_page)) {
            continue;
        }
        if (route->file != NULL) {
            return respond(connection, MHD_HTTP_OK, route->type, strdup((const char *)route->file));
        }
        const struct http_answer answer = server->source.answer(server->source.context, route->resource);
        return respond(connection, answer.ok ? MHD_HTTP_OK : MHD_HTTP_SERVICE_UNAVAILABLE, route->type, answer.text);
    }

    return respond(connection, MHD_HTTP_NOT_FOUND, PLAIN_TEXT,
                   strdup(server->source.lacks_page ? "not found: try /metrics, /health or /live\n"
                                                    : "not found: try /, /metrics, /health or /live\n"));
}

/* Frees a slot. libmicrohttpd sees the end of the stream, and closes the socket. */
static void disconnect(struct connection *slot)
{
    if (slot->handle != NULL) {
        (void)shutdown(slot->socket, SHUT_RDWR);
    }
    *slot = (struct connection){.handle = NULL};
}

static void on_connection(void *context, struct MHD_Connection *handle, void **data,
                          enum MHD_ConnectionNotificationCode event)
{
    struct http_server *server = context;
    struct connection *slot = *data;
    if (event == MHD_CONNECTION_NOTIFY_CLOSED) {
        if (slot != NULL && slot->handle == handle) {
            *slot = (struct connection){.handle = NULL};
        }
        return;
    }

    slot = &server->connections[0];
    for (unsigned i = 1; i < CONNECTIONS_MAX; i++) { /* a free slot counts as the oldest */
        if (server->connections[i].opened_ns < slot->opened_ns) {
            slot = &server->connections[i];
        }
    }

    disconnect(slot);
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(handle, MHD_CONNECTION_INFO_CONNECTION_FD);
    *slot = (struct connection){
        .handle = handle, .socket = info != NULL ? info->connect_fd : -1, .opened_ns = clock_now_ns(CLOCK_MONOTONIC)};
    *data = slot;
}

/* libmicrohttpd's own timeout starts again with every byte, so a client could keep its connection for ever. */
static void *run_server(void *context)
{
    struct http_server *server = context;
    while (!atomic_load(&server->closing)) {
        const uint64_t begun_ns = clock_now_ns(CLOCK_THREAD_CPUTIME_ID);
        (void)MHD_run_wait(server->daemon, TURN_MS);
        const uint64_t now_ns = clock_now_ns(CLOCK_MONOTONIC);
        for (unsigned i = 0; i < CONNECTIONS_MAX; i++) {
            if (now_ns - server->connections[i].opened_ns > LIFETIME_NS) {
                disconnect(&server->connections[i]);
            }
        }
        const uint64_t rest_ns = (clock_now_ns(CLOCK_THREAD_CPUTIME_ID) - begun_ns) * REST_PER_WORK;
        const struct timespec rest = timespec_of_ns(dgraft_min(rest_ns, NS_PER_S));
        (void)nanosleep(&rest, NULL);
    }
    return NULL;
}

/* Returns a listening socket, or -1 with errno. "[::]" includes IPv4. */
static int listen_at(const struct addrinfo *address)
{
    const int on = 1;
    const int off = 0;
    const int listener = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (listener < 0) {
        return -1;
    }

    (void)setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    (void)setsockopt(listener, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
    if (bind(listener, address->ai_addr, address->ai_addrlen) != 0 || listen(listener, SOMAXCONN) != 0) {
        const int error = errno;
        (void)close(listener);
        errno = error;
        return -1;
    }
    return listener;
}

/* Notes the address that the socket is bound to. */
static void note_address(struct http_server *server, int listener)
{
    struct sockaddr_storage bound = {.ss_family = AF_UNSPEC};
    socklen_t size = sizeof(bound);
    char host[HTTP_HOST_BYTES] = "";
    char port[8] = "";
    (void)getsockname(listener, (struct sockaddr *)&bound, &size);
    (void)getnameinfo((struct sockaddr *)&bound, size, host, sizeof(host), port, sizeof(port),
                      NI_NUMERICHOST | NI_NUMERICSERV);
    server->loopback =
        strncmp(host, "127.", 4) == 0 || strcmp(host, "::1") == 0 || strncmp(host, "::ffff:127.", 11) == 0;
    (void)snprintf(server->url, sizeof(server->url), bound.ss_family == AF_INET6 ? "http://[%s]:%s/" : "http://%s:%s/",
                   host, port);
}

static bool is_loopback(const struct addrinfo *found)
{
    struct dgraft_address address = {.size = (uint8_t)dgraft_min(found->ai_addrlen, sizeof address.bytes)};
    memcpy(address.bytes, found->ai_addr, address.size);
    return dgraft_address_is_loopback(&address);
}

/* Listens at the host's first IPv4 address, or else its first one. Returns the socket, or -1 and the cause, which is
 * NULL if the address needs a key. */
static int open_listener(const struct http_address *address, bool has_key, const char **cause)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    struct addrinfo *found = NULL;
    char port[8];

    (void)snprintf(port, sizeof(port), "%u", address->port);
    const int error = getaddrinfo(address->host, port, &hints, &found);
    if (error != 0) {
        *cause = gai_strerror(error);
        return -1;
    }

    const struct addrinfo *ipv4 = found;
    while (ipv4 != NULL && ipv4->ai_family != AF_INET) {
        ipv4 = ipv4->ai_next;
    }

    const struct addrinfo *chosen = ipv4 != NULL ? ipv4 : found;
    const bool is_allowed = chosen != NULL && (has_key || is_loopback(chosen) || dgraft_key_is_waived());
    const int listener = is_allowed ? listen_at(chosen) : -1;
    *cause = is_allowed ? strerror(errno) : NULL;
    freeaddrinfo(found);
    return listener;
}

struct http_server *http_server_open(const struct http_address *address, bool has_key, struct http_source source,
                                     int *exit_code, char *why, size_t why_bytes)
{
    char host[HTTP_HOST_BYTES];
    const char *cause = NULL;
    const int listener = open_listener(address, has_key, &cause);
    *exit_code = listener < 0 && cause == NULL ? CLI_EXIT_MISUSE : EXIT_FAILURE;
    if (*exit_code == CLI_EXIT_MISUSE) {
        (void)snprintf(why, why_bytes,
                       "there is no key, so HTTP is not served beyond loopback, at %s: " WITHOUT_KEY_REMEDY,
                       cli_escape_text(address->host, host, sizeof(host)));
        return NULL;
    }
    if (listener < 0) {
        (void)snprintf(why, why_bytes, "cannot listen for HTTP on port %u of %s: %s; give --http another address",
                       address->port, cli_escape_text(address->host, host, sizeof(host)), cause);
        return NULL;
    }

    (void)snprintf(why, why_bytes, "cannot start the HTTP server: out of memory, threads or file descriptors");
    struct http_server *server = calloc(1, sizeof(*server));
    if (server == NULL) {
        (void)close(listener);
        return NULL;
    }

    server->address = *address;
    server->source = source;
    note_address(server, listener);

    /* The limit leaves room for connections that were shut down, and are closed in the next turn. */
    server->daemon = MHD_start_daemon(MHD_USE_EPOLL, 0, NULL, NULL, on_request, server, MHD_OPTION_LISTEN_SOCKET,
                                      listener, MHD_OPTION_CONNECTION_LIMIT, 2 * CONNECTIONS_MAX,
                                      MHD_OPTION_NOTIFY_CONNECTION, on_connection, server, MHD_OPTION_END);
    if (server->daemon != NULL && pthread_create(&server->thread, NULL, run_server, server) == 0) {
        return server;
    }
    if (server->daemon != NULL) {
        MHD_stop_daemon(server->daemon);
    }

    free(server);
    return NULL;
}

const char *http_server_url(const struct http_server *server)
{
    return server->url;
}

void http_server_close(struct http_server *server)
{
    if (server == NULL) {
        return;
    }
    atomic_store(&server->closing, true);
    (void)pthread_join(server->thread, NULL);
    MHD_stop_daemon(server->daemon);
    free(server);
}
