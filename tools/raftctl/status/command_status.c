/* raftctl status: asks every server for its status, and reports whether the cluster, or one node, is healthy. */
#include "tools/common/cli/cli_parse.h"
#include "tools/common/cli/cli_value.h"
#include "tools/common/metrics/metrics_fetch.h"
#include "tools/common/metrics/slow.h"
#include "tools/common/status/member_view.h"
#include "tools/common/status/status_ask.h"
#include "tools/common/status/status_verdict.h"
#include "tools/common/status/status_writes.h"
#include "tools/raftctl/common/client_options.h"
#include "tools/raftctl/common/commands.h"
#include "tools/raftctl/common/json_output.h"
#include "wire/posix/time_units.h"

#include <stdlib.h>
#include <unistd.h>

#define VERDICT_BYTES 8192u
#define WAIT_SECONDS  60

enum { OPTION_SLOW = 0x200, OPTION_VOTERS };

struct arguments {
    struct client_options client;
    bool json;
    bool waits;
    bool ignores_learners;
    bool measures;       /* --slow */
    dgraft_node_id node; /* 0: judge the cluster */
};

static const struct argp_option options[] = {
    {"json", 'j', NULL, 0, "Print the verdict and each server's full status as JSON", 0},
    {"node", 'n', "N", 0, "Check only this node: it must have caught up, and be in contact with a leader", 0},
    {"slow", OPTION_SLOW, NULL, 0, "Measure for five seconds, and name the member and the stage that take the time", 0},
    {"voters", OPTION_VOTERS, NULL, 0, "Ignore learners, also those that are to become voters", 0},
    {"wait", 'w', NULL, 0,
     "Wait until the node is healthy, or the cluster is and its new voters vote, at most for --timeout (default: 60s)",
     0},
    {0},
};

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    switch (key) {
    case 'j':
        arguments->json = true;
        return 0;
    case 'n':
        arguments->node = (dgraft_node_id)cli_value_number(state, "--node", argument, 1, DGRAFT_NODE_ID_MAX);
        return 0;
    case 'w':
        arguments->waits = true;
        return 0;
    case OPTION_SLOW:
        arguments->measures = true;
        return 0;
    case OPTION_VOTERS:
        arguments->ignores_learners = true;
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &arguments->client;
        return 0;
    case ARGP_KEY_END:
        if (arguments->measures && arguments->node != 0) {
            argp_error(state, "--slow compares all members, so it does not go with --node");
        }
        if (arguments->ignores_learners && (arguments->measures || arguments->node != 0)) {
            argp_error(state, "--voters judges the cluster by its voters, so it does not go with --node or --slow");
        }
        return 0;
    case ARGP_KEY_ARG:
        argp_error(state, "status takes no arguments but options");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static json_t *causes_json(const struct status_judgement *judged, const char *verdict)
{
    static const char *const severities[] = {"", "fault", "passing", "note", "fault"};
    char text[VERDICT_BYTES];
    json_t *causes = json_array();

    for (unsigned i = 0; i < judged->count; i++) {
        const struct status_cause *cause = &judged->causes[i];
        json_t *object = json_object();
        status_cause_text(judged, cause, text, sizeof(text));
        json_object_set_new(object, "cause", json_string(status_cause_name(cause->kind)));
        json_object_set_new(object, "severity", json_string(severities[status_cause_severity(cause->kind)]));
        json_object_set_new(object, "member", cause->node != 0 ? json_integer((json_int_t)cause->node) : json_null());
        json_object_set_new(object, "since_ms",
                            cause->since_ms != STATUS_UNKNOWN_MS ? json_integer((json_int_t)cause->since_ms)
                                                                 : json_null());
        json_object_set_new(object, "text", output_text(text[0] != '\0' ? text : verdict));
        json_array_append_new(causes, object);
    }
    return causes;
}

/* `slow` is NULL without --slow. */
static void print_json(const struct status_view *view, const char *verdict, const struct status_judgement *judged,
                       const struct slow_figures *slow)
{
    json_t *servers = json_array();
    json_t *root = json_object();
    for (unsigned i = 0; i < view->count; i++) {
        const struct status_row *row = &view->rows[i];
        json_t *server = json_object();
        json_object_set_new(server, "server", output_text(row->server));
        json_object_set_new(server, "status", row->json != NULL ? json_incref(row->json) : json_null());
        json_array_append_new(servers, server);
    }

    json_object_set_new(root, "healthy", json_boolean(judged->healthy));
    json_object_set_new(root, "verdict", output_text(verdict));
    json_object_set_new(root, "servers", servers);
    json_object_set_new(root, "causes", causes_json(judged, verdict));
    uint64_t since_ms;
    json_object_set_new(root, "writes", json_string(status_writes_name(status_writes_of(judged, &since_ms))));
    if (slow != NULL) {
        json_object_set_new(root, "slow", slow_json(slow));
    }
    output_print(stdout, root, JSON_INDENT(2) | JSON_ENSURE_ASCII | JSON_REAL_PRECISION(5));
}

static const struct argp_child children[] = {{&client_argp, 0, NULL, 0}, {0}};

const struct argp command_status_argp = {
    options,
    parse,
    "",
    "Shows which node leads, which are reachable, how far each has caught up, and why datagrams were dropped. The exit "
    "code is 0 if the cluster is healthy."
    "\vA server that does not answer within a second counts as unreachable; without --wait, --timeout changes that.\n\n"
    "Examples:\n"
    "  raftctl status --wait --timeout 2m --servers 127.0.0.1:7001\n"
    "  raftctl status --slow --servers 127.0.0.1:7001\n"
    "  raftctl status --wait --json --node 2 --servers 127.0.0.1:7001",
    children,
    NULL,
    NULL};

/* The default timeout is meant for an answer, and is too short for some connections. */
static void await_connection(struct client_engine *client)
{
    const dgraft_time_ns end_ns = dgraft_client_clock() + CONNECT_NS;
    struct member_view view;
    while (dgraft_client_is_connecting(client) && dgraft_client_clock() < end_ns) {
        (void)member_view_of_any(client, &view);
    }
}

/* Fetches the metrics before and after the interval. The status is asked for again between the two, so that it is as new
 * as the figures. Returns that status. */
static const struct status_view *measure(struct client_engine *client, dgraft_node_id node,
                                         const struct status_view *view, struct status_polls *polls,
                                         struct status_judgement *judged, struct slow_figures *slow)
{
    static struct client_request asks[STATUS_ROWS_MAX];
    json_t *before = json_object();
    json_t *now = json_object();
    const dgraft_time_ns began_ns = dgraft_client_clock();
    const dgraft_time_ns end_ns = began_ns + SLOW_INTERVAL_S * NS_PER_S;
    if (judged->best != NULL) {
        metrics_fetch(client, view, judged->best, asks, before);
        for (dgraft_time_ns now_ns; (now_ns = dgraft_client_clock()) < end_ns;) {
            dgraft_client_turn(client, end_ns - now_ns);
        }
        status_polls_clear(polls);
        view = status_ask(client, node, polls, judged);
    }

    const double seconds = (double)(dgraft_client_clock() - began_ns) / 1e9;
    if (judged->best != NULL) {
        metrics_fetch(client, view, judged->best, asks, now);
    }
    slow_figures_take(before, now, seconds, view, judged->best, slow);
    json_decref(before);
    json_decref(now);
    return view;
}

int command_status(int argc, char **argv)
{
    struct arguments arguments = {.json = false};
    static struct status_polls polls;
    static struct status_judgement judged;
    char verdict[VERDICT_BYTES];
    int exit_code = EXIT_SUCCESS;
    cli_parse(&command_status_argp, argc, argv, &arguments);
    polls.ignores_learners = arguments.ignores_learners;
    const bool has_timeout = arguments.client.timeout_seconds > 0;
    if (!has_timeout) {
        arguments.client.timeout_seconds = arguments.waits ? WAIT_SECONDS : 1;
    }
    const dgraft_time_ns end_ns = dgraft_client_clock() + (dgraft_time_ns)(arguments.client.timeout_seconds * 1e9);
    struct client_engine *client = client_open(argv[0], &arguments.client, &exit_code);
    if (client == NULL) {
        return exit_code;
    }
    if (!has_timeout && !arguments.waits && arguments.node == 0) {
        await_connection(client);
    }

    const struct status_view *view = arguments.waits ? status_await(client, arguments.node, end_ns, &polls, &judged)
                                                     : status_ask(client, arguments.node, &polls, &judged);
    static struct slow_figures slow;
    if (arguments.measures) {
        view = measure(client, arguments.node, view, &polls, &judged, &slow);
    }

    judged.is_for_json = arguments.json;
    status_verdict(&judged, dgraft_client_silence(client), verdict, sizeof(verdict));

    /* Members that were not asked look down, and the advice for those would be wrong. */
    const char *withholding = judged.healthy ? NULL : dgraft_client_withholding(client);
    if (withholding != NULL) {
        (void)snprintf(verdict, sizeof verdict, "not healthy: %s", withholding);
    }

    if (arguments.json) {
        print_json(view, verdict, &judged, arguments.measures ? &slow : NULL);
    } else {
        status_view_print(view, stdout);
        if (slow.count > 0) {
            slow_print(&slow, stdout);
        }
        if (isatty(STDOUT_FILENO) && withholding == NULL) {
            status_verdict_print(&judged, dgraft_client_silence(client), stdout);
        } else { /* scripts read the last line */
            (void)printf("%s\n", verdict);
        }
    }

    const bool is_unfinished = arguments.waits && judged.healthy && status_members_are_changing(&judged);
    if (is_unfinished) {
        (void)fflush(stdout);
        (void)fprintf(stderr, "%s: the members are still changing after %g s: stop no voter yet, and wait again\n",
                      argv[0], arguments.client.timeout_seconds);
    }

    status_polls_clear(&polls);
    dgraft_client_close(client);
    return judged.healthy && !is_unfinished ? EXIT_SUCCESS : EXIT_FAILURE;
}
