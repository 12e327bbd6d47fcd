/* raftctl delete: removes a key. */
#include "store_change.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/raftctl/common/client_options.h"
#include "tools/raftctl/common/commands.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct arguments {
    struct client_options client;
    bool json;
    const char *key;
    const char *expected; /* NULL: no condition */
};

enum { OPTION_IF_VALUE = 256 };

static const struct argp_option options[] = {
    {"if-value", OPTION_IF_VALUE, "TEXT", 0, "Delete only if the key has exactly this value", 0},
    {"json", 'j', NULL, 0, "Print the key and the entry's index as JSON", 0},
    {0},
};

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    switch (key) {
    case OPTION_IF_VALUE:
        arguments->expected = argument;
        return 0;
    case 'j':
        arguments->json = true;
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &arguments->client;
        return 0;
    case ARGP_KEY_ARG:
        if (arguments->key != NULL) {
            argp_error(state, "one key at a time");
        }
        arguments->key = argument;
        return 0;
    case ARGP_KEY_END:
        if (arguments->key == NULL) {
            argp_error(state, "which key?");
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp_child children[] = {{&client_argp, 0, NULL, 0}, {0}};

const struct argp command_delete_argp = {options,
                                         parse,
                                         "KEY",
                                         "Removes a key and its value. A missing key is not an error."
                                         "\v" STORE_CONDITION_HELP "\n\n"
                                         "Examples:\n"
                                         "  raftctl delete greeting --servers 127.0.0.1:7001",
                                         children,
                                         NULL,
                                         NULL};

int command_delete(int argc, char **argv)
{
    struct arguments arguments = {.client = {.timeout_seconds = 10}};
    uint64_t index = 0;
    char escaped[256];

    cli_parse(&command_delete_argp, argc, argv, &arguments);
    if (!client_key_valid(argv[0], arguments.key)) {
        return EXIT_MISUSE;
    }

    const struct kv_request request = {.kind = arguments.expected != NULL ? KV_DELETE_IF_VALUE : KV_DELETE,
                                       .key = arguments.key,
                                       .key_bytes = strlen(arguments.key),
                                       .expected = arguments.expected,
                                       .expected_bytes = arguments.expected != NULL ? strlen(arguments.expected) : 0};
    const int exit_code = store_change(argv[0], &arguments.client, &request, &index);
    if (exit_code == EXIT_SUCCESS && arguments.json) {
        store_change_print_json(&request, index);
    } else if (exit_code == EXIT_SUCCESS) {
        (void)printf("deleted %s: entry %" PRIu64 "\n", cli_escape_text(arguments.key, escaped, sizeof(escaped)),
                     index);
    }
    return exit_code;
}
