/* raftctl serve: watches a cluster, and serves its metrics, its health and a page over HTTP. */
#include "tools/common/cli/cli_parse.h"
#include "tools/common/http/http_watch.h"
#include "tools/raftctl/common/client_options.h"
#include "tools/raftctl/common/commands.h"

#include <signal.h>
#include <stdlib.h>

#define OPTION_HTTP 256

struct arguments {
    struct client_options client;
    struct http_address http;
};

static const struct argp_option options[] = {
    {"http", OPTION_HTTP, "[HOST:]PORT", 0,
     "Listen at this address. HOST defaults to 127.0.0.1; 0.0.0.0 or [::] means all addresses", 0},
    {0},
};

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    switch (key) {
    case OPTION_HTTP:
        http_address_option(argument, &arguments->http, state);
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &arguments->client;
        return 0;
    case ARGP_KEY_ARG:
        argp_error(state, "serve takes only options; give the address with --http");
        return 0;
    case ARGP_KEY_END:
        if (arguments->http.host[0] == '\0') {
            argp_error(state, "which port? give --http PORT or --http HOST:PORT");
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* Serves until SIGTERM or SIGINT, which all threads block. Returns the exit code. */
static int serve(const char *program, const struct arguments *arguments, struct http_watch *watch,
                 const sigset_t *signals)
{
    char why[2 * CLIENT_WHY_BYTES];
    int number = 0;
    int exit_code = EXIT_FAILURE;
    struct http_server *server = http_server_open(&arguments->http, arguments->client.key_file != NULL,
                                                  (struct http_source){.context = watch, .answer = http_watch_answer},
                                                  &exit_code, why, sizeof(why));
    if (server == NULL) {
        (void)fprintf(stderr, "%s: %s\n", program, why);
        return exit_code;
    }

    http_watch_await(watch);
    (void)printf("%s: ready on %s\n", program, http_server_url(server));
    (void)fflush(stdout);
    (void)sigwait(signals, &number);
    http_server_close(server);
    return EXIT_SUCCESS;
}

static const struct argp_child children[] = {{&client_argp, 0, NULL, 0}, {0}};

const struct argp command_serve_argp = {
    .options = options,
    .parser = parse,
    .doc = "Watches a cluster, and serves a live page at / and the metrics of all nodes at /metrics. /health answers "
           "200 if `raftctl status` would succeed, and 503 otherwise. /live always answers 200. No request can change "
           "the cluster."
           "\vA monitor's key is enough. A server that does not answer within a second counts as unreachable; "
           "--timeout changes that. SIGTERM or SIGINT ends the command with exit code 0.\n\n"
           "Examples:\n"
           "  raftctl serve --http 127.0.0.1:8080 --servers 127.0.0.1:7001",
    .children = children};

int command_serve(int argc, char **argv)
{
    struct arguments arguments = {.client = {.timeout_seconds = 1}};
    int exit_code = EXIT_FAILURE;
    sigset_t signals;

    cli_parse(&command_serve_argp, argc, argv, &arguments);
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGTERM);
    (void)sigaddset(&signals, SIGINT);
    (void)pthread_sigmask(SIG_BLOCK, &signals, NULL);
    struct client_engine *client = client_open(argv[0], &arguments.client, &exit_code);
    if (client == NULL) {
        return exit_code;
    }

    struct http_watch *watch = http_watch_open(arguments.client.servers, arguments.client.key_file,
                                               arguments.client.timeout_seconds, client, 0);
    if (watch == NULL) {
        (void)fprintf(stderr, "%s: out of memory or threads\n", argv[0]);
        return EXIT_FAILURE;
    }

    exit_code = serve(argv[0], &arguments, watch, &signals);
    http_watch_close(watch);
    return exit_code;
}
