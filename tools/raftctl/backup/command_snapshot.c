/* raftctl snapshot: makes nodes save their state, so that the log before it can be deleted. */
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/common/status/member_view.h"
#include "tools/raftctl/common/client_options.h"
#include "tools/raftctl/common/commands.h"
#include "tools/raftctl/common/json_output.h"

#include <dgraft/record.h>
#include <stdio.h>
#include <stdlib.h>

struct arguments {
    struct client_options client;
    bool json;
};

static const struct argp_option options[] = {
    {"json", 'j', NULL, 0, "Print each server's answer as JSON", 0},
    {0},
};

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    (void)argument;
    if (key == 'j') {
        arguments->json = true;
        return 0;
    }
    if (key != ARGP_KEY_INIT) {
        return ARGP_ERR_UNKNOWN;
    }
    state->child_inputs[0] = &arguments->client;
    return 0;
}

/* What is asked of one server: first its status, then a snapshot of everything that it has applied. */
struct part {
    uint8_t payload[DGRAFT_ADMIN_SNAPSHOT_BYTES];
    const char *needless; /* why there is nothing to write; NULL: there is */
};

/* Requests the snapshot if the server's status has arrived, and says that there is something to write. */
static void request_snapshot(struct status_round *round, const struct client_request *ask, struct part *part)
{
    struct member_view view;
    if (ask->kind != DGRAFT_ADMIN_STATUS || !member_view_read(ask, &view)) {
        return;
    }
    if (view.applied <= view.snapshot) {
        part->needless = view.applied == 0 ? "there is nothing to write yet" : "its newest snapshot has everything";
        return;
    }

    const uint32_t size = dgraft_snapshot_payload_encode(strtoull(view.store, NULL, 16), view.applied, part->payload);
    status_round_send(round, (struct client_request){.kind = DGRAFT_ADMIN_SNAPSHOT,
                                                     .payload = part->payload,
                                                     .payload_bytes = size,
                                                     .server = ask->server,
                                                     .until_ns = ask->deadline_ns});
}

static bool has_begun(const struct client_request *ask)
{
    return ask->kind == DGRAFT_ADMIN_SNAPSHOT && ask->outcome.state == CLIENT_DONE;
}

static json_t *answer_json(const char *server, const struct client_request *ask, const struct part *part)
{
    const char *failure = ask->outcome.state == CLIENT_NOT_DONE ? "refused" : "no_answer";
    const char *result = part->needless != NULL ? "not_needed" : has_begun(ask) ? "begun" : failure;
    const char *why = part->needless != NULL ? part->needless : ask->outcome.why;
    return json_pack("{so ss so}", "server", output_text(server), "result", result, "why",
                     has_begun(ask) ? json_null() : output_text(why));
}

/* Prints why a server makes no snapshot. Returns the exit code. A server whose name does not exist does not count: the
 * host may be gone, together with its name. */
static int report_failure(const char *program, const struct client_engine *client, const struct client_request *ask)
{
    const unsigned index = (unsigned)ask->server;
    if (ask->outcome.state == CLIENT_NOT_DONE) {
        char escaped[4 * sizeof ask->outcome.why];
        (void)fprintf(stderr, "%s: not done at %s: %s\n", program, dgraft_client_server(client, index),
                      cli_escape_text(ask->outcome.why, escaped, sizeof escaped));
        return EXIT_FAILURE;
    }
    const int exit_code = client_failed(program, ask);
    return dgraft_client_server_found(client, index) ? exit_code : EXIT_SUCCESS;
}

static const struct argp_child children[] = {{&client_argp, 0, NULL, 0}, {0}};

const struct argp command_snapshot_argp = {
    options,
    parse,
    "",
    "Makes each server in --servers write a snapshot of its state, and drop the log before it."
    "\vMembers that are not listed write none. The command does not wait for the snapshots; `raftctl status` shows the "
    "result. A leader first completes a "
    "snapshot that it is sending, for up to ten minutes. Exit code: 0 begun or not needed, 1 a server did not answer "
    "or refused, 2 misuse.\n\n"
    "Examples:\n"
    "  raftctl snapshot --servers 127.0.0.1:7001,127.0.0.1:7002",
    children,
    NULL,
    NULL};

int command_snapshot(int argc, char **argv)
{
    static struct client_request asks[CLIENT_SERVERS_MAX];
    struct part parts[CLIENT_SERVERS_MAX] = {{.needless = NULL}};
    struct arguments arguments = {.client = {.timeout_seconds = 10}};
    int exit_code = EXIT_SUCCESS;

    cli_parse(&command_snapshot_argp, argc, argv, &arguments);
    struct client_engine *client = client_open(argv[0], &arguments.client, &exit_code);
    if (client == NULL) {
        return exit_code;
    }

    const unsigned count = dgraft_client_server_count(client);
    struct status_round round = {.client = client, .asks = asks};

    /* The status comes first, because a request names the server's disk id and applied index. */
    status_round_ask(&round, count, 0);
    while (round.waiting != 0) {
        dgraft_client_turn(client, UINT64_MAX);
        for (const struct client_request *ask; (ask = status_round_take(&round)) != NULL;) {
            request_snapshot(&round, ask, &parts[ask->server]);
        }
    }

    json_t *answers = json_array();
    for (unsigned i = 0; i < count; i++) {
        const char *server = dgraft_client_server(client, i);
        const char *success = has_begun(&asks[i]) ? "a snapshot is begun" : parts[i].needless;
        json_array_append_new(answers, answer_json(server, &asks[i], &parts[i]));
        if (success != NULL && !arguments.json) {
            (void)printf("%s: %s\n", server, success);
        } else if (success == NULL && report_failure(argv[0], client, &asks[i]) != EXIT_SUCCESS) {
            exit_code = EXIT_FAILURE;
        }
    }

    if (arguments.json) {
        output_print(stdout, json_pack("{sO}", "servers", answers), OUTPUT_LINE);
    }

    json_decref(answers);
    status_round_end(&round);
    dgraft_client_close(client);
    return exit_code;
}
