/* /live, /health and /metrics come straight from the node. The page needs the judgement of `raftctl status`, so for it the
 * process asks its own node as a client does. */
#include "raftd_http.h"

#include <cli_escape.h>
#include <dgraft/metrics.h>
#include <stdlib.h>
#include <string.h>

#define PROCESS_METRICS_BYTES 4096u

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

static struct http_answer answer_live(struct dgraft_node *node)
{
    struct dgraft_driver_status status = {.restart_helps = false};
    if (node != NULL) {
        dgraft_node_status(node, &status);
    }
    return status.restart_helps ? answer_health(node) : (struct http_answer){.text = strdup("live\n"), .ok = true};
}

static struct http_answer answer_metrics(const struct raftd_http *http)
{
    char *text = malloc(DGRAFT_METRICS_BYTES_MAX + PROCESS_METRICS_BYTES);
    const size_t length = text != NULL ? dgraft_node_metrics(http->node, text, DGRAFT_METRICS_BYTES_MAX) : SIZE_MAX;
    FILE *rest = length < DGRAFT_METRICS_BYTES_MAX ? fmemopen(text + length, PROCESS_METRICS_BYTES, "w") : NULL;
    if (rest != NULL) {
        raftd_metrics_write_process(http->metrics, rest);
    }
    return (struct http_answer){.text = text, .ok = rest != NULL && fclose(rest) == 0};
}

static struct http_answer answer(void *context, enum http_resource resource)
{
    const struct raftd_http *http = context;
    if (resource == HTTP_LIVE) {
        return answer_live(http->node);
    }
    if (http->node == NULL) {
        return (struct http_answer){
            .text = strdup(
                "not healthy: this member is loading its data: wait for it, and check its disk if this lasts\n")};
    }
    return resource == HTTP_HEALTH    ? answer_health(http->node)
           : resource == HTTP_METRICS ? answer_metrics(http)
                                      : http_watch_answer(http->watch, resource);
}

/* Writes the address at which this process reaches its node: loopback, if the node listens on all addresses. */
static void find_node(struct raftd_http *http, struct dgraft_node *node)
{
    char bound[DGRAFT_ADDRESS_TEXT_BYTES];
    dgraft_node_address(node, bound, sizeof(bound));
    const char *loopback = strncmp(bound, "0.0.0.0:", 8) == 0 ? "127.0.0.1"
                           : strncmp(bound, "[::]:", 5) == 0  ? "[::1]"
                                                              : "";
    (void)snprintf(http->node_address, sizeof(http->node_address), "%s%s", loopback,
                   loopback[0] != '\0' ? strrchr(bound, ':') : bound);
}

bool raftd_http_open(struct raftd_http *http, const struct http_address *address, struct raftd_log *log)
{
    char line[2 * DGRAFT_WHY_BYTES];
    http->server = http_server_open(address, (struct http_source){http, answer}, line, sizeof(line));
    if (http->server != NULL) {
        (void)snprintf(line, sizeof(line), "serves HTTP on %s", http_server_url(http->server));
    }
    raftd_log_line(log, http->server != NULL ? DGRAFT_LOG_INFO : DGRAFT_LOG_ERROR, line);
    return http->server != NULL;
}

bool raftd_http_attach(struct raftd_http *http, struct dgraft_node *node, const char *key_file, struct raftd_log *log)
{
    find_node(http, node);
    http->watch = http_watch_open(http->node_address, key_file, 1, NULL, log->node);
    if (http->watch == NULL) {
        raftd_log_line(log, DGRAFT_LOG_ERROR, "cannot start the HTTP server: out of memory or threads");
        return false;
    }
    http->node = node;
    return true;
}

void raftd_http_close(struct raftd_http *http)
{
    http_server_close(http->server);
    http_watch_close(http->watch);
}
