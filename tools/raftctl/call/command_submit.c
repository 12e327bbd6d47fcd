/* raftctl submit: submits a command to a program on replica.h, or retries one whose outcome is unknown.
 *
 * A script may submit a command again after exit code 1, so only the library's NOT_DONE leads to that code. */
#include "call_options.h"
#include "tools/common/cli/cli_number.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/common/cli/cli_standard.h"
#include "tools/raftctl/common/commands.h"
#include "tools/raftctl/common/json_output.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { EXIT_UNKNOWN = 4, EXIT_GIVEN_UP = 5, EXIT_RESULT_LOST = 6 };
enum { OPTION_RETRY = 256, TICKET_BYTES = 64 };

struct arguments {
    struct call_options call;
    struct dgraft_replica_result earlier; /* its session is 0 without --retry */
};

static const struct argp_option options[] = {
    {"retry", OPTION_RETRY, "TICKET", 0, "Continue a command that ended with exit code 4; give the same COMMAND", 0},
    {0},
};

/* A ticket is SESSION-SEQUENCE-TOKEN. */
static bool parse_ticket(const char *text, struct dgraft_replica_result *result)
{
    char numbers[3][21];
    int length = 0;
    return sscanf(text, "%20[0-9]-%20[0-9]-%20[0-9]%n", numbers[0], numbers[1], numbers[2], &length) == 3 &&
           text[length] == '\0' && cli_number(numbers[0], 1, UINT64_MAX, &result->session) &&
           cli_number(numbers[1], 1, UINT64_MAX, &result->sequence) &&
           cli_number(numbers[2], 1, UINT64_MAX, &result->token);
}

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    switch (key) {
    case OPTION_RETRY:
        if (!parse_ticket(argument, &arguments->earlier)) {
            argp_error(state, "--retry needs the ticket that `raftctl submit` printed when it ended with exit code 4");
        }
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &arguments->call;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp_child children[] = {{&call_argp, 0, NULL, 0}, {0}};

const struct argp command_submit_argp = {
    .options = options,
    .parser = parse,
    .args_doc = "[COMMAND|-]",
    .doc = "Submits a command to a replicated program: COMMAND itself, or standard input (- or no argument). Writes "
           "its result and then its reply to standard output."
           "\vThe members need the callback `accept`. A callers' key is enough. If the outcome is unknown, the output "
           "is a ticket instead. Do not submit the command again: pass the ticket to --retry within five minutes, and "
           "the command is applied once in all.\n\n"
           "Exit code: 0 done, 1 not done, 2 misuse, or the call could not begin, 4 unknown, 5 a retry cannot find "
           "out, 6 done, but the result or reply is lost.\n\n"
           "Examples:\n"
           "  raftctl submit 'add 5' --program counter --servers 127.0.0.1:7001",
    .children = children};

/* An `apply` in Python gives a long result as its reply, and returns that reply's hash. Only the reply is shown. */
static void drop_hash_of_reply(struct dgraft_replica_result *result)
{
    uint8_t hash[DGRAFT_REPLICA_RESULT_BYTES_MAX];
    if (result->size == sizeof hash && result->reply != NULL &&
        crypto_generichash_blake2b(hash, sizeof hash, result->reply, result->reply_size, NULL, 0) == 0 &&
        memcmp(hash, result->bytes, sizeof hash) == 0) {
        result->size = 0;
    }
}

static int report_done(const char *title, const struct call_options *call, struct dgraft_replica_result *result)
{
    bool is_whole = !result->result_lost && !result->reply_lost;
    drop_hash_of_reply(result);
    if (call->json) {
        json_t *object = json_pack("{s:s, s:b, s:b}", "outcome", "done", "result_lost", result->result_lost,
                                   "reply_lost", result->reply_lost);
        is_whole &= output_set_bytes(object, "result", result->bytes, result->size);
        is_whole &= output_set_bytes(object, "reply", result->reply != NULL ? result->reply : "", result->reply_size);
        output_print(stdout, object, OUTPUT_LINE);
    } else if (is_whole || result->size < sizeof result->bytes) { /* a full result may be the hash of the lost reply */
        call_print_bytes(result->bytes, result->size);
        call_print_bytes(result->reply, result->reply_size);
    }
    if (!is_whole) {
        (void)fprintf(stderr,
                      "%s: done, but the %s is lost: it is larger than 1 MiB, or the leader no longer has it; ask for "
                      "what you need with `raftctl query`\n",
                      title, result->result_lost ? "result" : "reply");
    }
    return is_whole && cli_standard_written() ? EXIT_SUCCESS : EXIT_RESULT_LOST;
}

/* The library has escaped `why`. `ticket` is NULL unless a retry can help, and `cause` unless the call is NOT_DONE. */
static void report_failure(const char *title, const struct call_options *call, const char *outcome, const char *why,
                           const char *ticket, const char *cause)
{
    if (call->json) {
        output_print(
            stdout,
            json_pack("{s:s, s:s, s:s*, s:s*}", "outcome", outcome, "why", why, "ticket", ticket, "cause", cause),
            OUTPUT_LINE);
    } else if (ticket != NULL) {
        (void)puts(ticket);
    }
    if (ticket != NULL) {
        (void)fprintf(stderr, "%s: %s: add --retry %s\n", title, why, ticket);
    } else {
        (void)fprintf(stderr, "%s: %s\n", title, why);
    }
}

/* Returns the exit code. */
static int report(const char *title, const struct call_options *call, enum dgraft_replica_end end,
                  struct dgraft_replica_result *result)
{
    char ticket[TICKET_BYTES];
    switch (end) {
    case DGRAFT_REPLICA_DONE:
        return report_done(title, call, result);
    case DGRAFT_REPLICA_NOT_DONE:
        report_failure(title, call, "not_done", result->why, NULL, call_cause_name(result));
        return EXIT_FAILURE;
    case DGRAFT_REPLICA_UNKNOWN:
        (void)snprintf(ticket, sizeof ticket, "%" PRIu64 "-%" PRIu64 "-%" PRIu64, result->session, result->sequence,
                       result->token);
        report_failure(title, call, "unknown", result->why, ticket, NULL);
        return EXIT_UNKNOWN;
    case DGRAFT_REPLICA_GIVEN_UP:
        break;
    }

    report_failure(title, call, "given_up", result->why, NULL, NULL);
    return EXIT_GIVEN_UP;
}

int command_submit(int argc, char **argv)
{
    struct arguments arguments = {.call = {.client = {.timeout_seconds = 10}, .noun = "command"}};
    struct call call;
    cli_parse(&command_submit_argp, argc, argv, &arguments);
    if (!call_open(argv[0], &arguments.call, &call)) {
        return EXIT_MISUSE;
    }

    struct dgraft_replica_result result = arguments.earlier;
    const enum dgraft_replica_end end = result.session != 0
                                            ? dgraft_caller_retry(call.caller, call.bytes, call.size, &result)
                                            : dgraft_caller_submit(call.caller, call.bytes, call.size, &result);
    const int exit_code = report(argv[0], &arguments.call, end, &result);
    free(result.reply);
    call_close(&call);
    return exit_code;
}
