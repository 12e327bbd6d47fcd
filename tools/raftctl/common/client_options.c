/* The options of all commands that ask servers (client_options.h). */
#include "client_options.h"

#include "local_instance.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_stub.h"
#include "tools/common/cli/cli_value.h"
#include "wire/transport/tcp/tcp_address.h"

#include <dgraft/sealing.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static const struct argp_option options[] = {
    {"servers", 's', "HOST:PORT,...", 0,
     "Servers to ask; after tcp://, ask by TCP. `snapshot` acts only on these, and other commands find the remaining "
     "members through any that answers. Or the stub file of a replicated SQLite database, which also has the key "
     "(default: "
     "$DGRAFT_SERVERS; if that is not set, the only raftd@NAME of this machine, with its key)",
     1},
    {"key", 'k', "FILE", 0,
     "The clients' or the cluster's key. A server beyond loopback needs it, unless DGRAFT_WITHOUT_KEY=1 is set "
     "(default: $DGRAFT_KEY)",
     1},
    {"timeout", 't', "SECONDS", 0,
     "Give up after this long, such as 5, 300ms or 2h (default: 10s; 1s for `status` and `serve`; never for `lock`)",
     1},
    {0},
};

const char *client_key_file(const char *given)
{
    const char *file = given != NULL ? given : getenv("DGRAFT_KEY");
    return file != NULL && file[0] != '\0' ? file : NULL;
}

const char *client_raftd_key(const char *key_file, char *text, size_t text_bytes)
{
    struct dgraft_key keys[2] = {{.kind = 0}};
    char why[CLIENT_WHY_BYTES];
    char quoted[CLI_QUOTE_BYTES];

    text[0] = '\0';
    if (key_file == NULL) {
        return text;
    }

    const bool own = dgraft_keys_read(key_file, &keys[0], &keys[1], why, sizeof(why)) == DGRAFT_OK &&
                     keys[0].kind == DGRAFT_KEY_CLUSTER;
    explicit_bzero(keys, sizeof(keys));
    (void)snprintf(text, text_bytes, " --key %s", own ? cli_quote_path(key_file, quoted, sizeof quoted) : "CLUSTERKEY");
    return text;
}

/* The key in the environment may be another cluster's, so the stub file's comes first. */
const char *client_servers(const char *given, const char **key_file)
{
    static struct cli_stub stub;
    static char servers[sizeof TCP_SERVERS_SCHEME + sizeof stub.members];
    const char *path = dgraft_after_scheme(given, TCP_SERVERS_SCHEME);
    if (!cli_stub_read(path, &stub)) {
        *key_file = client_key_file(*key_file);
        return given;
    }

    cli_stub_use_words();
    if (*key_file == NULL && stub.key_file[0] != '\0') {
        *key_file = stub.key_file;
    }

    for (char *suffix; (suffix = strstr(stub.members, "/learner")) != NULL;) {
        memmove(suffix, suffix + strlen("/learner"), strlen(suffix) - strlen("/learner") + 1);
    }

    (void)snprintf(servers, sizeof servers, "%s%s", path != given ? TCP_SERVERS_SCHEME : "", stub.members);
    return stub.members[0] != '\0' ? servers : NULL;
}

/* An empty list is a script's mistake, and must not lead to whatever cluster is at hand. */
static void take_local_instance(struct client_options *client, const struct argp_state *state)
{
    static struct local_instance instance;
    if (client->servers != NULL || !local_instance_find(INSTANCE_SETTINGS, INSTANCE_DATA, &instance)) {
        argp_error(state, "which servers? %s%sgive --servers HOST:PORT,... or set DGRAFT_SERVERS", instance.why,
                   instance.why[0] != '\0' ? ": " : "");
        return;
    }

    client->servers = instance.servers;
    if (client->key_file == NULL && instance.key_file[0] != '\0') {
        client->key_file = instance.key_file;
    }

    (void)fprintf(stderr, "raftctl: asking the cluster of raftd@%s at %s, with %s\n", instance.name, client->servers,
                  client->key_file != NULL ? client->key_file : "no key");
}

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct client_options *client = state->input;
    switch (key) {
    case 's':
        client->servers = argument;
        return 0;
    case 'k':
        client->key_file = argument;
        return 0;
    case 't':
        client->timeout_seconds = cli_value_seconds(state, "--timeout", argument, 1, CLI_YEAR_NS);
        return 0;
    case ARGP_KEY_END:
        if (client->offline) {
            return 0;
        }
        if (client->servers == NULL) {
            client->servers = getenv("DGRAFT_SERVERS");
        }
        if (client->servers == NULL || client->servers[0] == '\0') {
            client->key_file = client_key_file(client->key_file);
            take_local_instance(client, state);
        } else if ((client->servers = client_servers(client->servers, &client->key_file)) == NULL) {
            argp_error(state, CLIENT_NO_MEMBERS_TEXT);
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

const struct argp client_argp = {options, parse, NULL, NULL, NULL, NULL, NULL};

/* A pipe can be read only once, so it is left to the client. */
static bool has_callers_key(const char *key_file)
{
    struct dgraft_key key;
    struct stat file;
    char why[CLIENT_WHY_BYTES];
    if (key_file == NULL || stat(key_file, &file) != 0 || !S_ISREG(file.st_mode)) {
        return false;
    }
    const bool has = dgraft_key_read(key_file, &key, why, sizeof(why)) == DGRAFT_OK && key.kind == DGRAFT_KEY_CALLERS;
    explicit_bzero(&key, sizeof(key));
    return has;
}

unsigned client_timeout_ms(const struct client_options *client)
{
    const double ms = client->timeout_seconds * 1000 + 0.5;
    if (ms >= UINT_MAX) {
        return UINT_MAX;
    }
    return ms < 1 ? 1 : (unsigned)ms;
}

struct client_engine *client_open(const char *program, const struct client_options *client, int *exit_code)
{
    struct client_engine *opened = NULL;
    char why[CLIENT_WHY_BYTES] = "";
    char escaped[2 * CLIENT_WHY_BYTES];
    if (has_callers_key(client->key_file)) { /* members would refuse the status, as if `admin` were off */
        (void)fprintf(stderr,
                      "%s: %s has a callers' key, which allows only `raftctl submit` and `raftctl query`: give the "
                      "monitors' key for the status, and the clients' key for anything else\n",
                      program, cli_escape_text(client->key_file, escaped, sizeof(escaped)));
        *exit_code = EXIT_MISUSE;
        return NULL;
    }

    const struct client_config config = {.servers = client->servers,
                                         .key_file = client->key_file,
                                         .timeout_ns = (dgraft_time_ns)(client->timeout_seconds * 1e9),
                                         .mode = client->mode,
                                         .host = dgraft_client_system_host(),
                                         .frontend = dgraft_client_kv_frontend()};
    const enum dgraft_status status = dgraft_client_open_with(&config, &opened, why, sizeof(why));
    if (status == DGRAFT_OK) {
        return opened;
    }

    (void)fprintf(stderr, "%s: %s\n", program, cli_escape_text(why, escaped, sizeof(escaped)));
    *exit_code = status == DGRAFT_STATUS_ADDRESS || status == DGRAFT_STATUS_NO_KEY ? EXIT_MISUSE : EXIT_FAILURE;
    return NULL;
}

int client_failed(const char *program, const struct client_request *ask)
{
    char escaped[2 * CLIENT_WHY_BYTES];
    (void)fprintf(stderr, "%s: %s%s\n", program, ask->outcome.state == CLIENT_NOT_DONE ? "not done: " : "",
                  cli_escape_text(ask->outcome.why, escaped, sizeof(escaped)));
    return EXIT_FAILURE;
}

bool client_key_valid(const char *program, const char *key)
{
    size_t size = strlen(key);
    if (size >= 1 && size <= KV_KEY_BYTES_MAX) {
        return true;
    }
    (void)fprintf(stderr, "%s: a key has 1 to %u bytes, and this one has %zu\n", program, KV_KEY_BYTES_MAX, size);
    return false;
}
