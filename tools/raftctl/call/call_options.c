/* The options and the input of `submit` and `query` (call_options.h). */
#include "call_options.h"

#include "tools/common/cli/cli_escape.h"
#include "tools/raftctl/store/value_file.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

_Static_assert(KV_VALUE_BYTES_MAX == DGRAFT_CALLER_BYTES_MAX, "commands are read as values are");

static const struct argp_option call_option_list[] = {
    {"program", 'p', "NAME", 0, "Call only members whose option `program` has this name", 0},
    {"json", 'j', NULL, 0, "Print the outcome as JSON", 0},
    {0},
};

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct call_options *call = state->input;
    switch (key) {
    case 'p':
        if (argument[0] == '\0') { /* a script's mistake must not switch the check off */
            argp_error(state, "--program is empty: give a name, or leave the option out");
        }
        call->program = argument;
        return 0;
    case 'j':
        call->json = true;
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &call->client;
        return 0;
    case ARGP_KEY_ARG:
        if (call->text != NULL) {
            argp_error(state, "one %s at a time: put one with spaces in quotes", call->noun);
        }
        call->text = argument;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp_child children[] = {{&client_argp, 0, NULL, 0}, {0}};

const struct argp call_argp = {.options = call_option_list, .parser = parse, .children = children};

static bool read_input(const char *title, const struct call_options *options, struct call *call)
{
    if (options->text != NULL && strcmp(options->text, "-") != 0) {
        call->bytes = options->text;
        call->size = strlen(options->text);
        return true;
    }

    size_t size = 0;
    const enum value_file_result result = value_file_read(STDIN_FILENO, "", 0, &call->buffer, &size);
    if (result == VALUE_FILE_TOO_LARGE) {
        (void)fprintf(stderr, "%s: standard input is larger than a %s may be: at most %u bytes (1 MiB)\n", title,
                      options->noun, DGRAFT_CALLER_BYTES_MAX);
        return false;
    }
    if (result == VALUE_FILE_ERROR) {
        (void)fprintf(stderr, "%s: standard input cannot be read: %s\n", title, strerror(errno));
        return false;
    }

    call->bytes = call->buffer + KV_KEY_HEAD_BYTES;
    call->size = size - KV_KEY_HEAD_BYTES;
    if (call->size == 0 && options->text == NULL) {
        (void)fprintf(stderr, "%s: no %s: none was given, and standard input has none; to send an empty one, give ''\n",
                      title, options->noun);
        return false;
    }
    return true;
}

bool call_open(const char *title, const struct call_options *options, struct call *call)
{
    const struct dgraft_caller_options wanted = {.servers = options->client.servers,
                                                 .key_file = options->client.key_file,
                                                 .program = options->program,
                                                 .timeout_ms = client_timeout_ms(&options->client)};
    char why[DGRAFT_REPLICA_WHY_BYTES];

    *call = (struct call){.caller = NULL};
    if (read_input(title, options, call)) {
        call->caller = dgraft_caller_open(&wanted, why, sizeof why);
        if (call->caller != NULL) {
            return true;
        }
        (void)fprintf(stderr, "%s: %s\n", title, why); /* the library has escaped it */
    }

    free(call->buffer);
    return false;
}

void call_close(struct call *call)
{
    dgraft_caller_close(call->caller);
    free(call->buffer);
}

const char *call_cause_name(const struct dgraft_replica_result *result)
{
    switch ((enum dgraft_caller_cause)result->cause) {
    case DGRAFT_CALLER_REFUSED:
        return "refused";
    case DGRAFT_CALLER_UNAVAILABLE:
        return "unavailable";
    case DGRAFT_CALLER_NOT_YET:
        return "not_yet";
    case DGRAFT_CALLER_GAP: /* only of a FOLLOW */
    case DGRAFT_CALLER_OTHER:
        break;
    }
    return "other";
}

void call_print_bytes(const void *bytes, size_t size)
{
    static char text[4 * DGRAFT_CALLER_BYTES_MAX + 8];
    if (size == 0) {
        return;
    }
    if (isatty(STDOUT_FILENO) != 1) {
        (void)fwrite(bytes, 1, size, stdout);
        return;
    }
    const size_t shown = dgraft_min_size(size, DGRAFT_CALLER_BYTES_MAX);
    (void)fwrite(text, 1, cli_escape_lines(bytes, shown, text), stdout);
}
