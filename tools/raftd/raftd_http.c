/* /health and /metrics come straight from the node. The page needs the judgement of `raftctl status`, so for it the
 * process asks its own node as a client does. */
#include "raftd_http.h"

#include <cli_escape.h>
#include <dgraft/metrics.h>
#include <stdlib.h>
#include <string.h>

static struct http_answer answer_health(struct dgraft_node *node)
{
    struct dgraft_driver_status status;
    char why[4 * DGRAFT_WHY_BYTES];
    char *text = NULL;
    dgraft_node_status(node, &status);
    const int size =
        status.healthy ? asprintf(&text, "healthy\n")
                       : asprintf(&text, "not healthy: %s\n", cli_escape_text(status.unhealthy_why, why, sizeof(why)));
    return (struct http_answer){.text = size >= 0 ? text : NULL, .ok = status.healthy};
}

static struct http_answer answer_metrics(struct dgraft_node *node)
{
    char *text = malloc(DGRAFT_METRICS_BYTES_MAX);
    const bool ok =
        text != NULL && dgraft_node_metrics(node, text, DGRAFT_METRICS_BYTES_MAX) < DGRAFT_METRICS_BYTES_MAX;
    return (struct http_answer){.text = text, .ok = ok};
}

static struct http_answer answer(void *context, enum http_resource resource)
{
    const struct raftd_http *http = context;
    return resource == HTTP_HEALTH    ? answer_health(http->node)
           : resource == HTTP_METRICS ? answer_metrics(http->node)
                                      : http_watch_answer(http->watch, resource);
}

/* Writes the address at which this process reaches its node: loopback, if the node listens on all addresses. */
static void find_node(struct raftd_http *http)
{
    char bound[DGRAFT_ADDRESS_TEXT_BYTES];
    dgraft_node_address(http->node, bound, sizeof(bound));
    const char *loopback = strncmp(bound, "0.0.0.0:", 8) == 0 ? "127.0.0.1"
                           : strncmp(bound, "[::]:", 5) == 0  ? "[::1]"
                                                              : "";
    (void)snprintf(http->node_address, sizeof(http->node_address), "%s%s", loopback,
                   loopback[0] != '\0' ? strrchr(bound, ':') : bound);
}

bool raftd_http_open(struct raftd_http *http, const struct http_address *address, const char *key_file,
                     struct raftd_log *log)
{
    char line[2 * DGRAFT_WHY_BYTES] = "cannot start the HTTP server: out of memory or threads";
    find_node(http);
    http->watch = http_watch_open(http->node_address, key_file, 1, NULL, log->node);
    if (http->watch != NULL) {
        http->server = http_server_open(address, (struct http_source){http, answer}, line, sizeof(line));
    }
    if (http->server != NULL) {
        (void)snprintf(line, sizeof(line), "serves HTTP on %s", http_server_url(http->server));
    }
    raftd_log_line(log, http->server != NULL ? DGRAFT_LOG_INFO : DGRAFT_LOG_ERROR, line);
    return http->server != NULL;
}

void raftd_http_close(struct raftd_http *http)
{
    http_server_close(http->server);
    http_watch_close(http->watch);
}
