/* Sends one change, and reports why it was not made (store_change.h). */
#include "store_change.h"

#include "tools/raftctl/common/json_output.h"

#include <stdio.h>
#include <stdlib.h>

static int take_answer(const char *program, const struct client_request *ask)
{
    if (ask->outcome.state != CLIENT_DONE) {
        return client_failed(program, ask);
    }

    switch (dgraft_client_outcome_read(ask->kind, ask->outcome.answer, ask->outcome.answer_bytes)) {
    case KV_CONDITION_HELD:
        return EXIT_SUCCESS;
    case KV_CONDITION_FAILED:
        (void)fprintf(stderr, "%s: condition failed: %s\n", program, dgraft_client_condition_failure(ask->kind));
        return EXIT_CONDITION_FAILED;
    case KV_CONDITION_UNDECIDED:
        break;
    }

    (void)fprintf(stderr, "%s: a server's answer is invalid, and the change may have been made\n", program);
    return EXIT_FAILURE;
}

int store_change(const char *program, const struct client_options *options, const struct kv_request *request,
                 uint64_t *index)
{
    struct client_request ask = {.kind = request->kind, .server = CLIENT_LEADER};
    int exit_code = EXIT_FAILURE;
    if (request->expected_bytes > KV_VALUE_BYTES_MAX - request->value_bytes) {
        (void)fprintf(stderr, "%s: the new and the expected value may have at most %u bytes (1 MiB) together\n",
                      program, KV_VALUE_BYTES_MAX);
        return EXIT_MISUSE;
    }

    uint8_t *payload = dgraft_client_kv_encode(request, &ask.payload_bytes);
    if (payload == NULL) {
        (void)fprintf(stderr, "%s: out of memory\n", program);
        return EXIT_FAILURE;
    }

    struct client_engine *client = client_open(program, options, &exit_code);
    if (client != NULL) {
        ask.payload = payload;
        dgraft_client_call(client, &ask);
        exit_code = take_answer(program, &ask);
        *index = ask.outcome.index;
        dgraft_client_clear(&ask);
        dgraft_client_close(client);
    }

    free(payload);
    return exit_code;
}

void store_change_print_json(const struct kv_request *request, uint64_t index)
{
    json_t *object = json_object();
    (void)output_set_bytes(object, "key", request->key, request->key_bytes);
    if (request->value != NULL) {
        output_set_number(object, "bytes", request->value_bytes);
    }
    output_set_number(object, "index", index);
    output_print(stdout, object, OUTPUT_LINE);
}
