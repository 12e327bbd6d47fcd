/* raftctl key: makes key files, and shows which keys they contain. */
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_standard.h"
#include "tools/common/cli/cli_subcommand.h"
#include "tools/common/cli/cli_value.h"
#include "tools/raftctl/common/client_options.h"
#include "tools/raftctl/common/commands.h"

#include <dgraft/sealing.h>
#include <stdlib.h>
#include <string.h>

struct arguments {
    const char *words[3];
    unsigned count;
};

/* `derive` copies a key from which it cannot derive this kind. */
static const struct derivation {
    const char *verb;
    enum dgraft_key_kind kind;
    void (*derive)(const struct dgraft_key *key, struct dgraft_key *out);
} derivations[] = {{"client", DGRAFT_KEY_CLIENTS, dgraft_key_for_clients},
                   {"monitor", DGRAFT_KEY_MONITORS, dgraft_key_for_monitors},
                   {"callers", DGRAFT_KEY_CALLERS, dgraft_key_for_callers}};

/* Returns NULL if the verb derives no key. */
static const struct derivation *find_derivation(const char *verb)
{
    for (size_t i = 0; i < sizeof derivations / sizeof derivations[0]; i++) {
        if (strcmp(verb, derivations[i].verb) == 0) {
            return &derivations[i];
        }
    }
    return NULL;
}

static error_t parse(int key, char *argument, struct argp_state *state)
{
    static const char *const verbs[] = {"new", "client", "monitor", "callers", "show", NULL};
    struct arguments *arguments = state->input;
    switch (key) {
    case ARGP_KEY_ARG:
        if (arguments->count == 3) {
            argp_error(state, "more arguments than `key new FILE` or `key client CLUSTERKEY FILE` have");
        }
        arguments->words[arguments->count] =
            arguments->count == 0 ? verbs[cli_value_choice(state, "the command", argument, verbs)] : argument;
        arguments->count++;
        return 0;
    case ARGP_KEY_END:
        if (!(arguments->count == 2 && strcmp(arguments->words[0], "new") == 0) &&
            !(arguments->count == 2 && strcmp(arguments->words[0], "show") == 0) &&
            !(arguments->count == 3 && find_derivation(arguments->words[0]) != NULL)) {
            argp_error(state, "it is `key new FILE`, `key client CLUSTERKEY FILE`, `key monitor KEY FILE`, "
                              "`key callers KEY FILE` or `key show FILE`");
        }
        if (strcmp(arguments->words[0], "show") != 0 && strcmp(arguments->words[arguments->count - 1], "-") == 0) {
            argp_error(state, "a key is written only to a new file that nobody else can read: give its name");
        }
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const char *name_of_kind(enum dgraft_key_kind kind)
{
    switch (kind) {
    case DGRAFT_KEY_CLUSTER:
        return "cluster's key";
    case DGRAFT_KEY_CLIENTS:
        return "clients' key";
    case DGRAFT_KEY_MONITORS:
        return "monitors' key";
    case DGRAFT_KEY_CALLERS:
        break;
    }
    return "callers' key";
}

/* Makes a random key, or derives one from the key in a file. */
static enum dgraft_status key_make(const struct arguments *arguments, struct dgraft_key *key, char *why,
                                   size_t why_bytes)
{
    const struct derivation *derivation = find_derivation(arguments->words[0]);
    if (derivation == NULL) {
        (void)snprintf(why, why_bytes, "the system gives no random numbers");
        return dgraft_key_draw(key);
    }

    enum dgraft_status status = dgraft_key_read(arguments->words[1], key, why, why_bytes);
    if (status != DGRAFT_OK) {
        return status;
    }

    derivation->derive(key, key);
    if (key->kind != derivation->kind) {
        (void)snprintf(why, why_bytes, "the %s cannot be derived from a %s; name the cluster's key",
                       name_of_kind(derivation->kind), name_of_kind(key->kind));
        return DGRAFT_STATUS_CONFIG;
    }
    return DGRAFT_OK;
}

/* Prints the names of the keys in a file, which also appear in the status of servers. */
static enum dgraft_status keys_show(const char *file, char *why, size_t why_bytes)
{
    struct dgraft_key keys[2];
    const enum dgraft_status status = dgraft_keys_read(file, &keys[0], &keys[1], why, why_bytes);
    for (unsigned i = 0; i < 2 && status == DGRAFT_OK && keys[i].kind != 0; i++) {
        (void)printf("%08x %s\n", dgraft_key_name(&keys[i]), name_of_kind(keys[i].kind));
    }
    explicit_bzero(keys, sizeof(keys));
    return status;
}

static const struct cli_subcommand subcommands[] = {
    {"new", "FILE", "",
     "Writes a random key for a cluster to FILE. Give every node a copy, and never use one key for two clusters."
     "\vFILE must not exist yet. Only you can read it.\n\n"
     "Examples:\n"
     "  raftctl key new demo.key"},
    {"client", "CLUSTERKEY FILE", "",
     "Derives the clients' key from the cluster's key, and writes it to FILE. With it a client can make requests, but "
     "cannot pose as a node or read the traffic between nodes."
     "\vFILE must not exist yet. Only you can read it.\n\n"
     "Examples:\n"
     "  raftctl key client demo.key demo-client.key"},
    {"monitor", "KEY FILE", "",
     "Derives the monitors' key from the cluster's or the clients' key, and writes it to FILE. It allows only status "
     "and metrics."
     "\vFILE must not exist yet. Only you can read it.\n\n"
     "Examples:\n"
     "  raftctl key monitor demo.key demo-monitor.key"},
    {"callers", "KEY FILE", "",
     "Derives the callers' key from the cluster's or the clients' key, and writes it to FILE. It allows only the "
     "commands and queries that a replicated program takes from callers."
     "\vFILE must not exist yet. Only you can read it.\n\n"
     "Examples:\n"
     "  raftctl key callers demo.key demo-callers.key"},
    {"show", "FILE", "",
     "Prints the number and the kind of each key in FILE."
     "\v`raftctl status --json` shows the same numbers in `keys`. A number does not reveal its key.\n\n"
     "Examples:\n"
     "  raftctl key show demo.key"},
    {0},
};

const struct argp command_key_argp = {NULL,
                                      parse,
                                      "new FILE\nclient CLUSTERKEY FILE\nmonitor KEY FILE\ncallers KEY FILE\nshow FILE",
                                      "Makes and identifies the keys that encrypt and authenticate datagrams."
                                      "\v  new        make the key of a cluster\n"
                                      "  client     derive the key for its clients\n"
                                      "  monitor    derive a key that allows only status and metrics\n"
                                      "  callers    derive a key that allows only `submit` and `query`\n"
                                      "  show       identify the keys in a file\n\n"
                                      "`raftctl key COMMAND --help` describes one command.\n\n"
                                      "Examples:\n"
                                      "  raftctl key new cluster.key\n"
                                      "  raftctl key client cluster.key client.key\n"
                                      "  raftctl key show client.key",
                                      NULL,
                                      NULL,
                                      NULL};

int command_key(int argc, char **argv)
{
    struct arguments arguments = {.count = 0};
    struct dgraft_key key;
    char why[CLIENT_WHY_BYTES] = "";
    char escaped[2 * CLIENT_WHY_BYTES];
    char quoted[CLI_QUOTE_BYTES];

    cli_subcommand_parse(&command_key_argp, subcommands, argc, argv, &arguments);
    const char *file = arguments.words[arguments.count - 1];
    const bool shows = strcmp(arguments.words[0], "show") == 0;
    enum dgraft_status status =
        shows ? keys_show(file, why, sizeof(why)) : key_make(&arguments, &key, why, sizeof(why));
    if (status == DGRAFT_OK && !shows) {
        status = dgraft_key_write(file, &key, why, sizeof(why));
    }

    explicit_bzero(&key, sizeof(key));
    if (status != DGRAFT_OK) {
        (void)fprintf(stderr, "%s: %s\n", argv[0], cli_escape_text(why, escaped, sizeof(escaped)));
        return EXIT_FAILURE;
    }
    if (shows) {
        return cli_standard_written() ? EXIT_SUCCESS : EXIT_FAILURE;
    }

    (void)cli_escape_text(file, escaped, sizeof(escaped));
    (void)cli_quote_path(file, quoted, sizeof quoted);
    if (arguments.count == 2) {
        (void)printf("%s: a new cluster's key; copy it to every node over a secure channel, and start each with "
                     "it (`raftd DIR --key %s`, the --key of `dgraft-sqlite`, or `key_file` in replica.h)\n",
                     escaped, quoted);
    } else if (strcmp(arguments.words[0], "monitor") == 0) {
        (void)printf("%s: the key of monitors; it allows only status and metrics: `raftctl status --key %s`\n", escaped,
                     quoted);
    } else if (strcmp(arguments.words[0], "callers") == 0) {
        (void)printf(
            "%s: the key of callers; it allows only commands, queries and events: `raftctl submit --key %s`, or "
            "`key_file` in caller.h\n",
            escaped, quoted);
    } else {
        (void)printf("%s: the key of clients; they ask with `raftctl COMMAND --key %s`\n", escaped, quoted);
    }
    return EXIT_SUCCESS;
}
