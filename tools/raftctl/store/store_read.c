/* Makes the requests of `get` and `list`, and explains their failures (store_read.h). */
#include "store_read.h"

#include "client_options.h"

#include <cli_escape.h>
#include <stdio.h>
#include <stdlib.h>

struct kv_ask store_read_request(uint32_t kind, enum read_scope scope, uint8_t *payload, size_t payload_bytes)
{
    struct kv_ask ask = {
        .kind = kind, .payload = payload, .payload_bytes = (uint32_t)payload_bytes, .server = KV_LEADER};
    if (scope == READ_LOCAL) {
        dgraft_put_u32(payload + 4, KV_READ_LOCAL);
        ask.server = 0;
    }
    return ask;
}

int store_read_failed(const char *program, enum read_scope scope, const struct kv_ask *ask)
{
    char escaped[2 * KV_WHY_BYTES];
    const bool is_unknown = ask->fate == KV_REFUSED && !dgraft_client_ask_timed_out(ask) && ask->index == 0;
    if (!is_unknown || (scope == READ_CLUSTER && ask->kind == KV_GET)) {
        return client_failed(program, ask);
    }
    (void)fprintf(stderr, "%s: the server cannot %s, because it is an older raftd or another program. It says: %s\n",
                  program, scope == READ_LOCAL ? "read with --local" : "list keys",
                  cli_escape_text(ask->why, escaped, sizeof(escaped)));
    return EXIT_FAILURE;
}
