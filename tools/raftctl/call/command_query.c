/* raftctl query: asks a program on replica.h a question. */
#include "call_options.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/raftctl/common/commands.h"
#include "tools/raftctl/common/json_output.h"

#include <stdio.h>
#include <stdlib.h>

static const struct argp_child children[] = {{&call_argp, 0, NULL, 0}, {0}};

/* Without a parser, argp passes the input on to the child. */
const struct argp command_query_argp = {
    .args_doc = "[QUERY|-]",
    .doc = "Sends a query to a replicated program: QUERY itself, or standard input (- or no argument). Writes the "
           "answer to standard output. The answer reflects every command that was done before."
           "\vThe members need the callback `query`. A callers' key is enough. If the program has no answer yet, this "
           "waits for one until --timeout is up.\n\n"
           "Exit code: 0 answered, 1 refused, unreachable or no answer yet (see `cause` in --json), 2 misuse, or the "
           "call could not begin.\n\n"
           "Examples:\n"
           "  raftctl query total --program counter --servers 127.0.0.1:7001",
    .children = children};

static int print_json(const char *title, enum dgraft_replica_end end, const struct dgraft_replica_result *result)
{
    json_t *object = json_pack("{s:s}", "outcome", end == DGRAFT_REPLICA_DONE ? "done" : "not_done");
    if (end != DGRAFT_REPLICA_DONE) {
        (void)json_object_set_new(object, "why", json_string(result->why));
        (void)json_object_set_new(object, "cause", json_string(call_cause_name(result)));
    } else if (!output_set_bytes(object, "answer", result->reply != NULL ? result->reply : "", result->reply_size)) {
        (void)fprintf(stderr, "%s: out of memory\n", title);
        json_decref(object);
        return EXIT_FAILURE;
    }
    output_print(stdout, object, OUTPUT_LINE);
    return EXIT_SUCCESS;
}

int command_query(int argc, char **argv)
{
    struct call_options options = {.client = {.timeout_seconds = 10}, .noun = "query"};
    struct dgraft_replica_result result;
    struct call call;
    int exit_code = EXIT_SUCCESS;

    cli_parse(&command_query_argp, argc, argv, &options);
    if (!call_open(argv[0], &options, &call)) {
        return EXIT_MISUSE;
    }

    const enum dgraft_replica_end end = dgraft_caller_query(call.caller, call.bytes, call.size, &result);
    if (options.json) {
        exit_code = print_json(argv[0], end, &result);
    } else {
        call_print_bytes(result.reply, result.reply_size);
    }
    if (end != DGRAFT_REPLICA_DONE) {
        (void)fprintf(stderr, "%s: %s\n", argv[0], result.why); /* the library has escaped it */
        exit_code = EXIT_FAILURE;
    }

    free(result.reply);
    call_close(&call);
    return exit_code;
}
