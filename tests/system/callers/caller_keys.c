/* Makes and tries callers' keys.
 *
 *     caller_keys make NAME        writes NAME.cluster and NAME.callers
 *     caller_keys try FILE SERVER  checks that, of the requests that are not calls, the key allows the brief status only */
#include "node/client/kv/kv_frontend.h"
#include "node/protocol/request_kinds.h"
#include "tests/support/harness.h"

#include <dgraft/sealing.h>
#include <string.h>

static void write_key(const char *name, const char *suffix, const struct dgraft_key *key)
{
    char path[200];
    char why[CLIENT_WHY_BYTES];
    (void)snprintf(path, sizeof path, "%s.%s", name, suffix);
    CHECK(dgraft_key_write(path, key, why, sizeof why) == DGRAFT_OK, "%s", why);
}

static void make_keys(const char *name)
{
    struct dgraft_key cluster;
    struct dgraft_key callers;
    CHECK(dgraft_key_draw(&cluster) == DGRAFT_OK, "cannot draw a key");
    dgraft_key_for_callers(&cluster, &callers);
    write_key(name, "cluster", &cluster);
    write_key(name, "callers", &callers);
}

/* Returns false if the request is refused for its key, and true if it is done. */
static bool is_allowed(struct client_engine *client, uint32_t kind, const uint8_t *payload, uint32_t payload_bytes)
{
    struct client_request ask = {.kind = kind, .payload = payload, .payload_bytes = payload_bytes, .server = 0};
    CHECK(dgraft_client_begin(client, &ask), "cannot begin a request");
    while (ask.outcome.state == CLIENT_UNDER_WAY) {
        dgraft_client_turn(client, UINT64_C(100000000));
    }
    const bool is_done = ask.outcome.state == CLIENT_DONE;
    CHECK(is_done || strstr(ask.outcome.why, "a callers' key allows only") != NULL, "kind %#x: %s", kind,
          ask.outcome.why);
    const bool names_monitors = strstr(ask.outcome.why, "use the monitors' key") != NULL;
    CHECK(is_done || names_monitors == (request_traits_of(kind).key == REQUEST_KEY_MONITOR), "kind %#x: %s", kind,
          ask.outcome.why);
    dgraft_client_clear(&ask);
    return is_done;
}

static void try_key(const char *key_file, const char *server)
{
    static const struct request_traits kinds[] = {REQUEST_KINDS(REQUEST_TRAITS, REQUEST_TRAITS)};
    static uint8_t payload[20000];
    struct client_engine *client;
    char why[CLIENT_WHY_BYTES];
    CHECK(dgraft_client_open(server, key_file, UINT64_C(60000000000), &client, why, sizeof why) == DGRAFT_OK, "%s",
          why);
    dgraft_put_u32(payload, DGRAFT_ADMIN_STATUS_BRIEF);
    CHECK(is_allowed(client, DGRAFT_ADMIN_STATUS, payload, sizeof(uint32_t)), "the brief status is refused");
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        const uint32_t kind = kinds[i].kind;
        if ((kind < CALLER_OPEN || kind > CALLER_OPEN_EXTRA) && kind != FEED_EVENTS) {
            CHECK(!is_allowed(client, kind, payload, 0), "kind %#x is allowed", kind);
            CHECK(!is_allowed(client, kind, payload, sizeof payload), "kind %#x is allowed in fragments", kind);
        }
    }
    CHECK(!is_allowed(client, 5000, payload, 0), "a kind of the program's own is allowed");
    dgraft_client_close(client);
}

int main(int count, char **words)
{
    if (count == 3 && strcmp(words[1], "make") == 0) {
        make_keys(words[2]);
        return 0;
    }
    CHECK(count == 4 && strcmp(words[1], "try") == 0, "see caller_keys.c for the arguments");
    try_key(words[2], words[3]);
    return 0;
}
