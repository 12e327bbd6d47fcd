/* /live, /health and /metrics come straight from the node. The page needs the judgement of `raftctl status`, so for it the
 * process asks its own node as a client does. */
#include "http_node.h"

#include "http_process.h"
#include "tools/common/cli/cli_escape.h"

#include <dgraft/metrics.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define PROCESS_METRICS_BYTES 4096u
#define LOADING_TEXT          "this member is loading its data: wait for it, and check its disk if this lasts"

static struct http_answer answer_failure(const char *verdict, const char *cause)
{
    char escaped[4 * DGRAFT_WHY_BYTES];
    char *text = NULL;
    const int size = asprintf(&text, "%s: %s\n", verdict, cli_escape_text(cause, escaped, sizeof(escaped)));
    return (struct http_answer){.text = size >= 0 ? text : NULL};
}

static struct http_answer answer_health(struct dgraft_node *node)
{
    struct dgraft_driver_status status;
    dgraft_node_status(node, &status);
    return status.healthy ? (struct http_answer){.text = strdup("healthy\n"), .ok = true}
                          : answer_failure("not healthy", status.unhealthy_why);
}

static struct http_answer answer_live(const struct http_node *http)
{
    struct dgraft_node *node = http->node;
    struct dgraft_driver_status status = {.restart_helps = false};
    const char *hang = node != NULL && http->find_hang != NULL ? http->find_hang(http->sink.context) : NULL;
    if (hang != NULL) {
        return answer_failure("not live", hang);
    }
    if (node != NULL) {
        dgraft_node_status(node, &status);
    }
    return status.restart_helps ? answer_health(node) : (struct http_answer){.text = strdup("live\n"), .ok = true};
}

static struct http_answer answer_metrics(const struct http_node *http)
{
    char *text = malloc(DGRAFT_METRICS_BYTES_MAX + PROCESS_METRICS_BYTES);
    const size_t length = text != NULL ? dgraft_node_metrics(http->node, text, DGRAFT_METRICS_BYTES_MAX) : SIZE_MAX;
    FILE *rest = length < DGRAFT_METRICS_BYTES_MAX ? fmemopen(text + length, PROCESS_METRICS_BYTES, "w") : NULL;
    if (rest != NULL) {
        http_process_write_metrics(rest, http->started_s);
    }
    return (struct http_answer){.text = text, .ok = rest != NULL && fclose(rest) == 0};
}

static struct http_answer answer(void *context, enum http_resource resource)
{
    const struct http_node *http = context;
    if (resource == HTTP_LIVE) {
        return answer_live(http);
    }
    if (http->node == NULL) {
        return answer_failure("not healthy", http->starting != NULL ? http->starting : LOADING_TEXT);
    }
    return resource == HTTP_HEALTH    ? answer_health(http->node)
           : resource == HTTP_METRICS ? answer_metrics(http)
                                      : http_watch_answer(http->watch, resource);
}

/* Writes the address at which this process reaches its node: loopback, if the node listens on all addresses. */
static void find_node(struct http_node *http, struct dgraft_node *node)
{
    char bound[DGRAFT_ADDRESS_TEXT_BYTES];
    dgraft_node_address(node, bound, sizeof(bound));
    const char *loopback = strncmp(bound, "0.0.0.0:", 8) == 0 ? "127.0.0.1"
                           : strncmp(bound, "[::]:", 5) == 0  ? "[::1]"
                                                              : "";
    (void)snprintf(http->node_address, sizeof(http->node_address), "%s%s", loopback,
                   loopback[0] != '\0' ? strrchr(bound, ':') : bound);
}

bool http_node_open(struct http_node *http, const struct http_address *address, bool has_key, int *exit_code)
{
    char line[2 * DGRAFT_WHY_BYTES];
    http->started_s = (uint64_t)time(NULL);
    http->server = http_server_open(address, has_key, (struct http_source){.context = http, .answer = answer},
                                    exit_code, line, sizeof(line));
    if (http->server != NULL) {
        (void)snprintf(line, sizeof(line), "serves HTTP on %s", http_server_url(http->server));
    }
    http->sink.log(http->sink.context, http->server != NULL ? DGRAFT_LOG_INFO : DGRAFT_LOG_ERROR, line);
    return http->server != NULL;
}

bool http_node_attach(struct http_node *http, struct dgraft_node *node, const char *key_file)
{
    struct dgraft_driver_status status;
    dgraft_node_status(node, &status);
    find_node(http, node);
    http->watch = http_watch_open(http->node_address, key_file, 1, NULL, status.identity.node);
    if (http->watch == NULL) {
        http->sink.log(http->sink.context, DGRAFT_LOG_ERROR, "cannot start the HTTP server: out of memory or threads");
        return false;
    }
    http->node = node;
    return true;
}

void http_node_close(struct http_node *http)
{
    http_server_close(http->server);
    http_watch_close(http->watch);
}
