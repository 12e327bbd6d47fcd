/* raftctl put: stores a value under a key. */
#include "store_change.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/common/kv/kv_command.h"
#include "tools/raftctl/common/client_options.h"
#include "tools/raftctl/common/commands.h"
#include "value_file.h"
#include "wire/posix/plural.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct arguments {
    struct client_options client;
    bool json;
    const char *key;
    const char *value; /* NULL: none was given, so it is read from standard input */
    bool if_absent;
    const char *expected; /* NULL: no such condition */
};

enum { OPTION_IF_ABSENT = 256, OPTION_IF_VALUE };

static const struct argp_option options[] = {
    {"if-absent", OPTION_IF_ABSENT, NULL, 0, "Store only if the key does not exist", 0},
    {"if-value", OPTION_IF_VALUE, "TEXT", 0, "Store only if the key has exactly this value", 0},
    {"json", 'j', NULL, 0, "Print the key, the value's size and the entry's index as JSON", 0},
    {0},
};

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    switch (key) {
    case OPTION_IF_ABSENT:
        arguments->if_absent = true;
        return 0;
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
        if (arguments->key == NULL) {
            arguments->key = argument;
        } else if (arguments->value == NULL) {
            arguments->value = argument;
        } else {
            argp_error(state, "one key and one value at a time: put a value with spaces in quotes");
        }
        return 0;
    case ARGP_KEY_END:
        if (arguments->key == NULL) {
            argp_error(state, "which key?");
        }
        if (arguments->if_absent && arguments->expected != NULL) {
            argp_error(state, "give either --if-absent or --if-value, not both");
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* Copies a value from the command line after the head and the key. */
static enum value_file_result copy_text(const char *key, const char *value, uint8_t **payload, size_t *payload_bytes)
{
    size_t size = strlen(value);
    size_t key_bytes = strlen(key);
    if (size > KV_VALUE_BYTES_MAX) {
        return VALUE_FILE_TOO_LARGE;
    }

    *payload = malloc(8 + key_bytes + size);
    if (*payload == NULL) {
        return VALUE_FILE_ERROR;
    }

    size_t head = dgraft_client_payload_begin(*payload, key, (uint32_t)key_bytes);
    memcpy(*payload + head, value, size);
    *payload_bytes = head + size;
    return VALUE_FILE_OK;
}

/* Makes the request's payload. On failure prints a sentence to stderr, sets the exit code and returns NULL. */
static uint8_t *payload_make(const char *program, const struct arguments *arguments, size_t *bytes, int *exit_code)
{
    const char *value = arguments->value == NULL ? "-" : arguments->value;
    const char *source = value[0] == '@' ? value + 1 : "standard input";
    uint8_t *payload = NULL;
    enum value_file_result result;
    char escaped[256];
    if (value[0] == '@') {
        int descriptor = open(value + 1, O_RDONLY | O_CLOEXEC);
        result = descriptor < 0 ? VALUE_FILE_ERROR : value_file_read(descriptor, arguments->key, 0, &payload, bytes);
        int error = errno;
        if (descriptor >= 0) {
            (void)close(descriptor);
        }
        errno = error;
    } else if (strcmp(value, "-") == 0) {
        result = value_file_read(STDIN_FILENO, arguments->key, 0, &payload, bytes);
    } else {
        source = "the argument";
        result = copy_text(arguments->key, value, &payload, bytes);
    }

    /* A script that forgets the value must not overwrite the old one with its empty standard input. */
    if (result == VALUE_FILE_OK && arguments->value == NULL && *bytes == KV_KEY_HEAD_BYTES + strlen(arguments->key)) {
        (void)fprintf(stderr,
                      "%s: no value: none was given, and standard input has none; to store an empty one, give ''\n",
                      program);
        *exit_code = EXIT_MISUSE;
        free(payload);
        return NULL;
    }
    if (result == VALUE_FILE_TOO_LARGE) {
        (void)fprintf(stderr, "%s: %s is larger than a value may be: at most %u bytes (1 MiB)\n", program,
                      cli_escape_text(source, escaped, sizeof(escaped)), KV_VALUE_BYTES_MAX);
        *exit_code = EXIT_MISUSE;
        return NULL;
    }
    if (result == VALUE_FILE_ERROR) {
        (void)fprintf(stderr, "%s: %s cannot be read: %s\n", program, cli_escape_text(source, escaped, sizeof(escaped)),
                      strerror(errno));
        *exit_code = EXIT_FAILURE;
        return NULL;
    }
    return payload;
}

static const struct argp_child children[] = {{&client_argp, 0, NULL, 0}, {0}};

const struct argp command_put_argp = {options,
                                      parse,
                                      "KEY [VALUE|-|@FILE]",
                                      "Stores a value under a key: VALUE itself, standard input (- or no argument), or "
                                      "a file (@FILE). Give an empty value as ''. Put -- before a value that begins "
                                      "with -. To store a single -, or a value that begins with @, use standard input."
                                      "\v" STORE_CONDITION_HELP "\n\n"
                                      "Examples:\n"
                                      "  raftctl put greeting hello --servers 127.0.0.1:7001\n"
                                      "  # Only if the key does not exist:\n"
                                      "  raftctl put lock mine --if-absent --servers 127.0.0.1:7001",
                                      children,
                                      NULL,
                                      NULL};

int command_put(int argc, char **argv)
{
    struct arguments arguments = {.client = {.timeout_seconds = 10}};
    int exit_code = EXIT_SUCCESS;
    size_t bytes = 0;

    cli_parse(&command_put_argp, argc, argv, &arguments);
    if (!client_key_valid(argv[0], arguments.key)) {
        return EXIT_MISUSE;
    }

    uint8_t *payload = payload_make(argv[0], &arguments, &bytes, &exit_code);
    if (payload == NULL) {
        return exit_code;
    }

    const size_t key_bytes = strlen(arguments.key);
    const struct kv_request request = {.kind = arguments.if_absent          ? KV_PUT_IF_ABSENT
                                               : arguments.expected != NULL ? KV_PUT_IF_VALUE
                                                                            : KV_PUT,
                                       .key = arguments.key,
                                       .key_bytes = key_bytes,
                                       .value = payload + KV_KEY_HEAD_BYTES + key_bytes,
                                       .value_bytes = bytes - KV_KEY_HEAD_BYTES - key_bytes,
                                       .expected = arguments.expected,
                                       .expected_bytes = arguments.expected != NULL ? strlen(arguments.expected) : 0};
    uint64_t index = 0;
    exit_code = store_change(argv[0], &arguments.client, &request, &index);
    if (exit_code == EXIT_SUCCESS && arguments.json) {
        store_change_print_json(&request, index);
    } else if (exit_code == EXIT_SUCCESS) {
        char escaped[256];
        (void)printf("put %s: %zu byte%s, entry %" PRIu64 "\n",
                     cli_escape_text(arguments.key, escaped, sizeof(escaped)), request.value_bytes,
                     plural_s(request.value_bytes), index);
    }

    free(payload);
    return exit_code;
}
