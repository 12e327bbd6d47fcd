/* Makes the requests of `get` and `list`, and explains their failures (store_read.h). */
#include "store_read.h"

#include "client_options.h"

#include <cli_escape.h>
#include <stdio.h>
#include <stdlib.h>

struct client_request store_read_request(uint32_t kind, enum read_scope scope, uint8_t *payload, size_t payload_bytes)
{
    struct client_request ask = {
        .kind = kind, .payload = payload, .payload_bytes = (uint32_t)payload_bytes, .server = CLIENT_LEADER};
    if (scope == READ_LOCAL) {
        dgraft_put_u32(payload + 4, KV_READ_LOCAL);
        ask.server = 0;
    }
    return ask;
}

int store_read_failed(const char *program, enum read_scope scope, const struct client_request *ask)
{
    char escaped[2 * CLIENT_WHY_BYTES];
    const bool is_unknown =
        ask->outcome.state == CLIENT_NOT_DONE && !dgraft_client_timed_out(ask) && ask->outcome.index == 0;
    if (!is_unknown || (scope == READ_CLUSTER && ask->kind == KV_GET)) {
        return client_failed(program, ask);
    }
    (void)fprintf(stderr, "%s: the server cannot %s, because it is an older raftd or another program. It says: %s\n",
                  program, scope == READ_LOCAL ? "read with --local" : "list keys",
                  cli_escape_text(ask->outcome.why, escaped, sizeof(escaped)));
    return EXIT_FAILURE;
}
