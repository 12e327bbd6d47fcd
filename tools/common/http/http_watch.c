/* The thread that asks the nodes, and the texts that it publishes for the server's thread (http_watch.h). */
#include "http_watch.h"

#include "http_state.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/metrics/metrics_fetch.h"
#include "tools/common/metrics/metrics_merge.h"
#include "tools/common/metrics/slow.h"
#include "tools/common/status/status_ask.h"
#include "tools/common/status/status_check.h"
#include "tools/common/status/status_verdict.h"
#include "tools/common/status/status_writes.h"
#include "wire/posix/clock.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define COMMIT  "dgraft_commit_index"
#define LATENCY "dgraft_commit_duration_seconds"
#define APPLIED "dgraft_applied_duration_seconds"

#define CONNECTING_NS (30 * NS_PER_S) /* a new client would drop the connection that a slow tunnel is still making */

struct reading {
    json_t *families; /* NULL: there was no such round */
    dgraft_time_ns at_ns;
};

struct http_watch {
    const char *servers;
    const char *key_file;
    dgraft_node_id node;
    dgraft_time_ns timeout_ns;
    pthread_t thread;

    /* Only the thread uses these. */
    struct client_engine *client;
    dgraft_time_ns renewed_at_ns;
    json_t *cluster;                          /* its name; this and `members` are as last reported */
    json_t *members;                          /* as in state.json */
    json_t *families;                         /* the metrics of the last round */
    struct reading readings[SLOW_INTERVAL_S]; /* of the last rounds; the next one replaces the oldest */
    struct slow_figures slow;
    enum status_writes writes;
    dgraft_time_ns writes_seen_ns; /* when that was first seen, */
    uint64_t writes_before_ms;     /* and for how long it had been so */
    struct http_history history;
    struct status_polls polls;
    struct status_judgement judged;
    struct client_request asks[STATUS_ROWS_MAX];

    pthread_mutex_t mutex; /* guards the rest */
    pthread_cond_t changed;
    bool closing;
    bool healthy;
    dgraft_time_ns published_ns; /* 0: not yet */
    char *texts[HTTP_RESOURCES];
};

/* Replaces the client by one that knows only the given servers and the members, and keeps its cluster and its key.
 * Otherwise it would ask former members for ever, and miss a given name that did not exist at first. On failure the old
 * client stays. */
static void renew_client(struct http_watch *watch, char *why, size_t why_bytes)
{
    struct client_engine *client = NULL;
    size_t index;
    const json_t *member;
    if (dgraft_client_open(watch->servers, watch->key_file, watch->timeout_ns, &client, why, why_bytes) != DGRAFT_OK) {
        return;
    }
    if (watch->node == 0) {
        dgraft_client_watch(client, watch->client);
    }

    json_array_foreach(watch->members, index, member)
    {
        const char *address = status_string(member, "address", NULL);
        if (address != NULL && watch->node == 0) {
            (void)dgraft_client_server_add_relayed(client, (uint32_t)status_number(member, "id"), address);
        }
    }

    dgraft_client_close(watch->client);
    watch->client = client;
    watch->renewed_at_ns = dgraft_client_clock();
}

static bool has_same_addresses(const json_t *members, const json_t *others)
{
    size_t index;
    const json_t *member;
    json_array_foreach(members, index, member)
    {
        if (!json_equal(json_object_get(member, "address"),
                        json_object_get(json_array_get(others, index), "address"))) {
            return false;
        }
    }
    return json_array_size(members) == json_array_size(others);
}

static void add_gauge(json_t *families, const char *name, const char *labels, unsigned value, const char *help)
{
    char text[2 * METRICS_LINE_BYTES];
    (void)snprintf(text, sizeof(text), "# HELP %s %s\n# TYPE %s gauge\n%s%s %u\n", name, help, name, name, labels,
                   value);
    (void)metrics_merge_add(families, text, strlen(text));
}

/* Until a member has answered, the servers' addresses stand for the cluster's name. JSON escapes a printable text as
 * Prometheus does. */
static void add_cluster_name(const struct http_watch *watch, json_t *families)
{
    char text[METRICS_LINE_BYTES / 4];
    char labels[METRICS_LINE_BYTES];
    const char *known = json_string_value(watch->cluster);
    json_t *name = json_string(cli_escape_text(known != NULL ? known : watch->servers, text, sizeof(text)));
    char *quoted = json_dumps(name, JSON_ENCODE_ANY);
    (void)snprintf(labels, sizeof(labels), "{cluster=%s}", quoted != NULL ? quoted : "\"?\"");
    add_gauge(families, "dgraft_cluster_info", labels, 1, "Always 1. The label names the cluster that is watched.");
    free(quoted);
    json_decref(name);
}

/* Adds the metrics that only an observer can know. */
static void add_own_metrics(const struct http_watch *watch, json_t *families)
{
    char labels[64];
    size_t index;
    const json_t *member;

    add_gauge(families, "dgraft_cluster_healthy", "", watch->judged.healthy,
              "1 if raftctl status finds the cluster healthy.");
    add_gauge(families, "dgraft_cluster_reachable", "", watch->judged.best != NULL,
              "1 if any server of the cluster answers.");
    add_gauge(families, "dgraft_cluster_writes_stopped", "", watch->writes == STATUS_WRITES_STOPPED,
              "1 if the cluster has no leader, or its leader commits nothing.");
    add_cluster_name(watch, families);
    json_array_foreach(watch->members, index, member)
    {
        (void)snprintf(labels, sizeof(labels), "{node=\"%" PRIu64 "\"}", status_number(member, "id"));
        add_gauge(families, "dgraft_up", labels, !status_flag(member, "down"),
                  "1 if the member answers raftctl serve.");
    }
}

/* Returns a node's commit index, from its metrics if it has any: its status may be older by a timeout. */
static uint64_t commit_of(const struct status_row *row, const json_t *families)
{
    char series[64];
    (void)snprintf(series, sizeof(series), COMMIT "{node=\"%" PRIu64 "\"}", row->node);
    const json_t *samples = json_object_get(json_object_get(families, COMMIT), "samples");
    const char *value = status_string(samples, series, NULL);
    return value != NULL ? strtoull(value, NULL, 10) : row->commit;
}

static void measure_slowness(struct http_watch *watch, const struct status_view *view, struct reading newest)
{
    struct reading *oldest = &watch->readings[watch->history.count % SLOW_INTERVAL_S];
    slow_figures_take(oldest->families, newest.families, (double)(newest.at_ns - oldest->at_ns) / 1e9, view,
                      watch->judged.best, &watch->slow);
    json_decref(oldest->families);
    *oldest = (struct reading){json_incref(newest.families), newest.at_ns};
}

/* Fetches the metrics, and adds a point to the history. */
static void measure(struct http_watch *watch, const struct status_view *view)
{
    const struct status_row *best = watch->judged.best;
    struct http_point point = {.at_ns = dgraft_client_clock(), .healthy = watch->judged.healthy};
    json_t *families = json_object();

    add_own_metrics(watch, families);
    if (best != NULL) {
        metrics_fetch(watch->client, view, best, watch->asks, families);
        point.commit = commit_of(best, families);
    }

    point.p50_s = metrics_merge_quantile(watch->families, families, LATENCY, 0.5);
    point.p99_s = metrics_merge_quantile(watch->families, families, LATENCY, 0.99);
    point.applied_s = metrics_merge_quantile(watch->families, families, APPLIED, 0.5);
    measure_slowness(watch, view, (struct reading){families, point.at_ns});
    http_history_add(&watch->history, point);
    json_decref(watch->families);
    watch->families = families;
}

static char *state_text(const struct http_watch *watch, const char *verdict)
{
    const struct status_judgement *judged = &watch->judged;
    const struct status_row *best = judged->best;
    const uint64_t leader = best != NULL && (judged->led || watch->node != 0) ? best->leader : 0;
    const uint64_t writes_ms = watch->writes_before_ms + (dgraft_client_clock() - watch->writes_seen_ns) / NS_PER_MS;
    json_t *state = json_pack(
        "{sO? si sb sI sI sb sO so so ss sI so}", "cluster", watch->cluster, "node", (int)watch->node, "healthy",
        judged->healthy, "leader", (json_int_t)leader, "term", (json_int_t)(best != NULL ? best->term : 0), "measured",
        json_object_get(watch->families, LATENCY) != NULL, "members", watch->members, "causes",
        http_causes_json(judged, verdict), "history", http_history_json(&watch->history, dgraft_client_clock()),
        "writes", status_writes_name(watch->writes), "writes_ms", (json_int_t)writes_ms, "slow",
        slow_json(&watch->slow));
    char *text = json_dumps(state, JSON_COMPACT | JSON_ENSURE_ASCII | JSON_REAL_PRECISION(5));

    json_decref(state);
    return text;
}

static void publish(struct http_watch *watch, const char *verdict)
{
    char *texts[HTTP_RESOURCES] = {
        [HTTP_METRICS] = metrics_merge_text(watch->families), [HTTP_STATE] = state_text(watch, verdict)};
    if (asprintf(&texts[HTTP_HEALTH], "%s\n", verdict) < 0) {
        texts[HTTP_HEALTH] = NULL;
    }

    (void)pthread_mutex_lock(&watch->mutex);
    for (unsigned i = 0; i < HTTP_RESOURCES; i++) {
        free(watch->texts[i]);
        watch->texts[i] = texts[i];
    }

    watch->healthy = watch->judged.healthy;
    watch->published_ns = dgraft_client_clock();
    (void)pthread_cond_broadcast(&watch->changed);
    (void)pthread_mutex_unlock(&watch->mutex);
}

/* Updates the members and the cluster's name. Returns whether the client should be renewed. */
static bool note_members(struct http_watch *watch, const struct status_view *view)
{
    if (watch->judged.best == NULL) {
        http_members_mark_down(watch->members);
        const bool by_tcp = watch->client != NULL && dgraft_client_scheme(watch->client)[0] != '\0';
        return !by_tcp || dgraft_client_clock() > watch->renewed_at_ns + CONNECTING_NS;
    }

    json_t *members = http_members_json(view, &watch->judged, watch->node);
    const bool changed = json_array_size(watch->members) > 0 && !has_same_addresses(members, watch->members);
    json_decref(watch->members);
    json_decref(watch->cluster);
    watch->members = members;
    watch->cluster = json_string(watch->judged.best->cluster);
    return changed && watch->node == 0; /* the watch of one node does not ask the members */
}

/* Notes whether writes work. An outage keeps its beginning when its cause changes. */
static void note_writes(struct http_watch *watch)
{
    uint64_t since_ms;
    const enum status_writes writes = status_writes_of(&watch->judged, &since_ms);
    if (writes != watch->writes || watch->writes_seen_ns == 0) {
        watch->writes = writes;
        watch->writes_seen_ns = dgraft_client_clock();
        watch->writes_before_ms = since_ms;
    }
}

static void run_round(struct http_watch *watch)
{
    char verdict[HTTP_VERDICT_BYTES];
    char why[CLIENT_WHY_BYTES] = "";
    const struct status_view *view = &watch->polls.first; /* empty */
    if (watch->client == NULL) {
        renew_client(watch, why, sizeof(why));
    }
    if (watch->client != NULL) {
        view = status_ask(watch->client, watch->node, &watch->polls, &watch->judged);
        status_verdict(&watch->judged, dgraft_client_silence(watch->client), verdict, sizeof(verdict));
    } else {
        (void)cli_escape_text(why, verdict, sizeof(verdict));
    }

    const bool outdated = note_members(watch, view);
    note_writes(watch);
    measure(watch, view);
    publish(watch, verdict);
    status_polls_clear(&watch->polls);
    if (outdated) {
        renew_client(watch, why, sizeof(why));
    }
}

static void *run_watch(void *context)
{
    struct http_watch *watch = context;
    for (bool closing = false; !closing;) {
        const struct timespec next = clock_deadline(CLOCK_MONOTONIC, NS_PER_S);
        run_round(watch);
        (void)pthread_mutex_lock(&watch->mutex);
        while (!watch->closing && pthread_cond_clockwait(&watch->changed, &watch->mutex, CLOCK_MONOTONIC, &next) == 0) {
        }
        closing = watch->closing;
        (void)pthread_mutex_unlock(&watch->mutex);
    }
    return NULL;
}

static void free_watch(struct http_watch *watch)
{
    dgraft_client_close(watch->client);
    json_decref(watch->cluster);
    json_decref(watch->members);
    json_decref(watch->families);
    for (unsigned i = 0; i < SLOW_INTERVAL_S; i++) {
        json_decref(watch->readings[i].families);
    }
    for (unsigned i = 0; i < HTTP_RESOURCES; i++) {
        free(watch->texts[i]);
    }
    (void)pthread_cond_destroy(&watch->changed);
    (void)pthread_mutex_destroy(&watch->mutex);
    free(watch);
}

struct http_watch *http_watch_open(const char *servers, const char *key_file, double timeout_seconds,
                                   struct client_engine *client, dgraft_node_id node)
{
    struct http_watch *watch = calloc(1, sizeof(*watch));
    if (watch == NULL) {
        dgraft_client_close(client);
        return NULL;
    }

    watch->servers = servers;
    watch->key_file = key_file;
    watch->node = node;
    watch->timeout_ns = (dgraft_time_ns)(timeout_seconds * 1e9);
    watch->client = client;
    if (client != NULL && node == 0) {
        dgraft_client_watch(client, NULL);
    }

    watch->members = json_array();
    (void)pthread_mutex_init(&watch->mutex, NULL);
    (void)pthread_cond_init(&watch->changed, NULL);
    if (pthread_create(&watch->thread, NULL, run_watch, watch) != 0) {
        free_watch(watch);
        return NULL;
    }
    return watch;
}

void http_watch_await(struct http_watch *watch)
{
    (void)pthread_mutex_lock(&watch->mutex);
    while (watch->published_ns == 0) {
        (void)pthread_cond_wait(&watch->changed, &watch->mutex);
    }
    (void)pthread_mutex_unlock(&watch->mutex);
}

struct http_answer http_watch_answer(void *context, enum http_resource resource)
{
    struct http_watch *watch = context;
    if (resource == HTTP_LIVE) {
        return (struct http_answer){.text = strdup("live\n"), .ok = true};
    }

    (void)pthread_mutex_lock(&watch->mutex);

    /* A round takes a few timeouts at most, unless the thread hangs, for example in reading the key file. */
    const bool fresh = watch->texts[resource] != NULL &&
                       dgraft_client_clock() - watch->published_ns < 10 * (watch->timeout_ns + NS_PER_S);
    const struct http_answer answer = {.text = strdup(fresh ? watch->texts[resource] : "no recent status is known\n"),
                                       .ok = fresh && (resource != HTTP_HEALTH || watch->healthy)};
    (void)pthread_mutex_unlock(&watch->mutex);
    return answer;
}

void http_watch_close(struct http_watch *watch)
{
    if (watch == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&watch->mutex);
    watch->closing = true;
    (void)pthread_cond_broadcast(&watch->changed);
    (void)pthread_mutex_unlock(&watch->mutex);
    (void)pthread_join(watch->thread, NULL);
    free_watch(watch);
}
