/* Parses the options of raftd (raftd_arguments.h). */
#include "raftd_arguments.h"
#include "tools/common/cli/cli_config.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/common/cli/cli_value.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SPARES_DEFAULT 4
#define SCRUB_DEFAULT  1024 /* MiB per hour */

/* Size of the log after which a snapshot is made. A start applies that much again within a second or two. */
#define SNAPSHOT_LOG_BYTES (64u * 1024 * 1024)

enum option_key {
    OPTION_LISTEN = 'l',
    OPTION_VERBOSE = 'v',
    OPTION_ELECTION = 256,
    OPTION_HEARTBEAT,
    OPTION_DATAGRAM,
    OPTION_CHECK,
    OPTION_CARRIER,
    OPTION_CLIENTS,
    OPTION_LEASES,
    OPTION_LEADERS,
    OPTION_STALL,
    OPTION_SPARES,
    OPTION_KEEP_LOG,
    OPTION_NO_EARLY_ELECTION,
    OPTION_SNAPSHOT_EVERY,
    OPTION_SNAPSHOT_TAIL,
    OPTION_RECORD,
    OPTION_RECORD_BYTES,
    OPTION_SCRUB,
    OPTION_KEY,
    OPTION_MULTICAST,
    OPTION_STORE,
    OPTION_FEED,
    OPTION_HTTP,
    OPTION_CONFIG,
    OPTION_DIRECTORY,
    OPTION_KEYS
};

/* The input of the parser. */
struct parsing {
    struct raftd_arguments *arguments;
    struct cli_config *config; /* NULL until the file is read */
    bool typed[OPTION_KEYS];   /* which options are on the command line */
};

static const char *const transports[] = {
    [DGRAFT_CARRIER_UDP] = "udp", [DGRAFT_CARRIER_BUS] = "bus", [DGRAFT_CARRIER_SURVEY] = "survey", NULL};

/* The first is for the file only: on the command line it would make the abbreviation --d ambiguous. */
static const struct argp_option options[] = {
    {"directory", OPTION_DIRECTORY, "DIR", 0, NULL, 0},
    {"config", OPTION_CONFIG, "FILE", 0, "Read options from this file; those on the command line win", 0},
    {"listen", OPTION_LISTEN, "HOST:PORT", 0,
     "Listen here instead of at the node's address in the members' list. With udp+tcp:// before it, or alone, also "
     "accept clients by TCP",
     0},
    {"carrier", OPTION_CARRIER, "udp|bus|survey", 0, "Transport between members; the same on every node (udp)", 0},
    {"listen-clients", OPTION_CLIENTS, "HOST:PORT", 0,
     "With --carrier bus or survey: serve clients here, instead of at the node's own HOST:PORT; after udp+tcp://, also "
     "by TCP",
     0},
    {"key", OPTION_KEY, "FILE", 0,
     "Encrypt and authenticate all datagrams with this key, made by `raftctl key new`; the same on every node. It "
     "is required, unless DGRAFT_WITHOUT_KEY is set to loopback or 1",
     0},
    {"http", OPTION_HTTP, "[HOST:]PORT", 0,
     "Serve this node's /metrics, /health, /live and a page here, read-only; HOST defaults to 127.0.0.1 (no HTTP)", 0},
    {"election-timeout", OPTION_ELECTION, "MS", 0,
     "Campaign after one to two times this long without a leader (10ms to 1m; 300ms)", 0},
    {"heartbeat", OPTION_HEARTBEAT, "MS", 0,
     "Time between a leader's heartbeats; an idle one may skip every other (less than half of the election timeout; "
     "default: a sixth of it)",
     0},
    {"no-early-election", OPTION_NO_EARLY_ELECTION, NULL, 0,
     "Ignore reports that the leader's port is closed, as from a firewall that rejects datagrams while it reloads", 0},
    {"leaders", OPTION_LEADERS, "ID,...", 0,
     "Nodes that should lead, the best first. Another leads only until one of these is healthy and has caught up; the "
     "same on every node (any voter)",
     0},
    {"datagram-bytes", OPTION_DATAGRAM, "BYTES", 0,
     "Largest UDP datagram to send (512 to 65000; default: the path MTU to members, 1232 to clients)", 0},
    {"multicast", OPTION_MULTICAST, "GROUP:PORT", 0,
     "With --carrier udp: send entries for several nodes once, to this group; the same on every node (none)", 0},
    {"leases", OPTION_LEASES, "PPM", 0,
     "The leader answers reads without asking the others. Safe only while the clocks of any two nodes differ in speed "
     "by at most PPM millionths (1 to 500000). It takes effect once every voter has it (no leases)",
     0},
    {"write-stall", OPTION_STALL, "MS", 0,
     "If a write takes longer, the node is not healthy, and a leader hands over (10ms to 1d; 10s)", 0},
    {"keep-log", OPTION_KEEP_LOG, "DURATION", 0,
     "Keep the log that snapshots drop for this long, such as 24h, so that `raftctl restore` reaches every moment "
     "since a backup (0 to 3650d; 0)",
     0},
    {"spares", OPTION_SPARES, "N", 0,
     "Segments of 8 MiB to prepare while the node is idle, for bursts of writes; at most a sixteenth of the disk space "
     "(0 to 4096; 4)",
     0},
    {"snapshot-every", OPTION_SNAPSHOT_EVERY, "N", 0,
     "Write all keys to a snapshot after every N entries, and drop the log before it (0 to 1000000000, where 0 waits "
     "for `raftctl snapshot`; default: when the log has grown by both 64 MiB and the size of the last snapshot, or "
     "under heavy load up to four times that size)",
     0},
    {"snapshot-tail", OPTION_SNAPSHOT_TAIL, "N", 0,
     "Entries to keep in the log before a snapshot, for followers that lag; at most a 32nd of the disk space (1 to "
     "1000000000; 1024)",
     0},
    {"check-invariants", OPTION_CHECK, NULL, 0, "Check the protocol's rules after every step (slow)", 0},
    {"scrub", OPTION_SCRUB, "MIB", 0,
     "Read this much stored data per hour, to find damage while other nodes still have the data (0 to 1T; 1G)", 0},
    {"store-mib", OPTION_STORE, "MIB", 0,
     "Refuse `put`, but not `delete`, when keys and values would take more memory than this (0: no limit; default: "
     "three quarters of what --feed-mib leaves of this process's memory limit). They never get more than two fifths of "
     "the volume",
     0},
    {"feed-mib", OPTION_FEED, "MIB", 0,
     "Memory for the newest changes, from which a watch continues without listing again (0 to 64G, where 0 refuses "
     "watches; 16M, or less if memory is short)",
     0},
    {"record", OPTION_RECORD, "FILE", 0, "Keep a flight record here, for `raftctl replay`", 0},
    {"record-mib", OPTION_RECORD_BYTES, "MIB", 0, "Size of the flight record (2M to 64G; 8M)", 0},
    {"verbose", OPTION_VERBOSE, NULL, 0, "Also log debug messages", 0},
    {0},
};

static const char *address_or_misuse(const char *name, const char *text, const struct argp_state *state)
{
    char escaped[80];
    const char *colon = strrchr(text, ':');
    if (colon == NULL || colon == text || colon[1] == '\0') {
        cli_misuse(state, "%s wants HOST:PORT, not '%s'", name, cli_escape_text(text, escaped, sizeof(escaped)));
    }
    char why[200];
    if (dgraft_address_check(text, why, sizeof(why)) != DGRAFT_OK) {
        cli_misuse(state, "%s: %s", name, why);
    }
    return text;
}

static const char *leaders_or_misuse(const char *text, const struct argp_state *state)
{
    struct dgraft_leaders leaders;
    char why[200];
    if (dgraft_leaders_parse(text, &leaders, why, sizeof why) != DGRAFT_OK) {
        cli_misuse(state, "--leaders: %s", why);
    }
    return text;
}

/* Returns nanoseconds. A bare number counts milliseconds. */
static uint64_t duration_or_misuse(const struct argp_state *state, const char *name, const char *text, uint64_t min_ms,
                                   uint64_t max_ms)
{
    return cli_value_amount(state, name, text, CLI_NANOSECONDS_BARE_MILLISECONDS, min_ms * NS_PER_MS,
                            max_ms * NS_PER_MS);
}

/* Reports a conflict, and names the line of the option with this key if its value comes from the file. */
static void refuse_conflict(const struct argp_state *state, int key, const char *text)
{
    const struct parsing *parsing = state->input;
    for (size_t i = 0; parsing->config != NULL && options[i].name != NULL; i++) {
        if (options[i].key == key && parsing->config->lines[i] != 0 && !parsing->typed[key]) {
            cli_misuse_place(parsing->config->path, parsing->config->lines[i]);
        }
    }
    cli_misuse(state, "%s", text);
}

static void check_together(const struct parsing *parsing, const struct argp_state *state)
{
    const struct raftd_arguments *arguments = parsing->arguments;
    if (arguments->directory == NULL && parsing->config != NULL) {
        cli_misuse_place(parsing->config->path, 0);
        cli_misuse(state, "which directory? Add a line `directory = DIR`, or give DIR on the command line");
    }
    if (arguments->directory == NULL) {
        cli_misuse(state, "which directory? Make one with `raftctl format DIR ...`");
    }
    if (arguments->listen_clients != NULL && arguments->carrier == DGRAFT_CARRIER_UDP) {
        refuse_conflict(
            state, OPTION_CLIENTS,
            "--listen-clients is for --carrier bus and survey: over udp clients come to the peers' address");
    }
    if (arguments->multicast != NULL && arguments->carrier != DGRAFT_CARRIER_UDP) {
        refuse_conflict(state, OPTION_MULTICAST,
                        "--multicast is for --carrier udp: the others send to all at once anyway");
    }
    if (arguments->record_mib != 0 && arguments->record == NULL) {
        refuse_conflict(state, OPTION_RECORD_BYTES, "--record-mib is the size of the file that --record names");
    }
    if (arguments->heartbeat_ns * 2 >= (arguments->election_ns == 0 ? 300 * NS_PER_MS : arguments->election_ns) &&
        arguments->heartbeat_ns != 0) {
        refuse_conflict(state, parsing->typed[OPTION_HEARTBEAT] ? OPTION_ELECTION : OPTION_HEARTBEAT,
                        "--heartbeat must be less than half of --election-timeout");
    }
}

/* Parses the options that set an amount. */
static error_t parse_amount(int key, const char *argument, const struct argp_state *state)
{
    struct raftd_arguments *arguments = ((struct parsing *)state->input)->arguments;
    switch (key) {
    case OPTION_KEEP_LOG:
        if (argument[strspn(argument, "0123456789.")] == '\0' && strcmp(argument, "0") != 0) {
            cli_misuse(state, "--keep-log wants a unit, as in 24h or 7d");
        }
        arguments->keep_log_ns = duration_or_misuse(state, "--keep-log", argument, 0, 3650 * UINT64_C(86400000));
        return 0;
    case OPTION_SPARES:
        arguments->spares = (uint32_t)cli_value_number(state, "--spares", argument, 0, DGRAFT_SPARES_MAX);
        return 0;
    case OPTION_SNAPSHOT_EVERY:
        arguments->snapshot_every = cli_value_number(state, "--snapshot-every", argument, 0, 1000000000);
        arguments->snapshot_log_bytes = 0;
        return 0;
    case OPTION_SNAPSHOT_TAIL:
        arguments->snapshot_tail = cli_value_number(state, "--snapshot-tail", argument, 1, 1000000000);
        return 0;
    case OPTION_RECORD_BYTES:
        arguments->record_mib = cli_value_amount(state, "--record-mib", argument, CLI_MIB, 2, 65536);
        return 0;
    case OPTION_SCRUB:
        arguments->scrub_mib = cli_value_amount(state, "--scrub", argument, CLI_MIB, 0, 1048576);
        return 0;
    case OPTION_FEED:
        arguments->feed_mib = cli_value_amount(state, "--feed-mib", argument, CLI_MIB, 0, 65536);
        return 0;
    case OPTION_STORE:
        arguments->store_mib = cli_value_amount(state, "--store-mib", argument, CLI_MIB, 0, UINT32_MAX);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* Parses an option of the command line or of the file. */
static error_t parse_option(int key, char *argument, struct argp_state *state)
{
    struct raftd_arguments *arguments = ((struct parsing *)state->input)->arguments;
    switch (key) {
    case OPTION_LISTEN:
        arguments->listen = address_or_misuse("--listen", argument, state);
        return 0;
    case OPTION_CARRIER:
        arguments->carrier = (enum dgraft_carrier)cli_value_choice(state, "--carrier", argument, transports);
        return 0;
    case OPTION_CLIENTS:
        arguments->listen_clients = address_or_misuse("--listen-clients", argument, state);
        return 0;
    case OPTION_KEY:
        arguments->key_file = argument;
        return 0;
    case OPTION_HTTP:
        http_address_option(argument, &arguments->http, state);
        return 0;
    case OPTION_ELECTION:
        arguments->election_ns = duration_or_misuse(state, "--election-timeout", argument, 10, 60000);
        return 0;
    case OPTION_HEARTBEAT:
        arguments->heartbeat_ns = duration_or_misuse(state, "--heartbeat", argument, 1, 30000);
        return 0;
    case OPTION_DATAGRAM:
        arguments->datagram_bytes = cli_value_amount(state, "--datagram-bytes", argument, CLI_BYTES, 512, 65000);
        return 0;
    case OPTION_MULTICAST:
        arguments->multicast = address_or_misuse("--multicast", argument, state);
        return 0;
    case OPTION_LEADERS:
        arguments->leaders = leaders_or_misuse(argument, state);
        return 0;
    case OPTION_LEASES:
        arguments->lease_drift_ppm = cli_value_number(state, "--leases", argument, 1, 500000);
        return 0;
    case OPTION_STALL:
        arguments->write_stall_ns = duration_or_misuse(state, "--write-stall", argument, 10, 86400000);
        return 0;
    case OPTION_NO_EARLY_ELECTION:
        arguments->no_early_election = true;
        return 0;
    case OPTION_CHECK:
        arguments->check_invariants = true;
        return 0;
    case OPTION_RECORD:
        if (strcmp(argument, "-") == 0) {
            cli_misuse(state, "--record wants the name of a file, whose beginning is overwritten when it is full");
        }
        arguments->record = argument;
        return 0;
    case OPTION_VERBOSE:
        arguments->verbose = true;
        return 0;
    case OPTION_DIRECTORY:
        arguments->directory = argument;
        return 0;
    case OPTION_CONFIG:
        cli_misuse(state, "one configuration file at a time");
        return 0;
    default:
        return parse_amount(key, argument, state);
    }
}

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct parsing *parsing = state->input;
    if (key == ARGP_KEY_ARG) {
        key = OPTION_DIRECTORY;
        if (parsing->typed[key]) {
            cli_misuse(state, "one directory at a time: start one raftd for each node");
        }
    }
    if (key == ARGP_KEY_INIT && parsing->config != NULL) {
        cli_config_apply(parsing->config, options, parse_option, state);
    } else if (key == ARGP_KEY_END && (!parsing->typed[OPTION_CONFIG] || parsing->config != NULL)) {
        check_together(parsing, state);
    } else if (key == OPTION_CONFIG && !parsing->typed[key]) {
        parsing->typed[key] = true;
        parsing->arguments->config_path = argument;
    } else if (key > 0 && key < OPTION_KEYS) {
        parsing->typed[key] = true;
        return parse_option(key, argument, state);
    } else {
        return ARGP_ERR_UNKNOWN;
    }
    return 0;
}

static void version(FILE *stream, struct argp_state *state)
{
    (void)state;
    (void)fprintf(stream, "raftd %s\n", dgraft_version());
}

void raftd_arguments_parse_with(struct cli_config *config, int argc, char **argv, struct raftd_arguments *out)
{
    static const struct argp argp = {
        .options = options + 1,
        .parser = parse,
        .args_doc = "DIR\n--config FILE [DIR]",
        .doc =
            "A replicated key-value server: one node of a cluster, with its data in DIR (made by `raftctl format`)."
            "\vThe parentheses after an option give its limits and its default. " CLI_DURATION_HELP " " CLI_SIZE_HELP
            " A bare number is in the unit that the option shows (MS, MIB, BYTES).\n\n"
            "A configuration file has one long option per line, such as `election-timeout = 1s` or `verbose`, and may "
            "name DIR as `directory = DIR`. # begins a comment; quotes keep it in a value. A relative path begins at "
            "the file's folder. The file is UTF-8 or UTF-16, with at most 64 KiB and 1000 characters a line.\n\n"
            "raftd prints one line when it is ready. SIGTERM or SIGINT ends it cleanly, after it has handed leadership "
            "over; a second one ends it at once. SIGHUP makes it read its key file again. Exit code: 0 ended by a "
            "signal, 1 the node cannot run, 2 misuse, such as a missing key.\n\n"
            "Examples:\n"
            "  raftctl format n1 --cluster demo --node 1 --members 1=127.0.0.1:7001\n"
            "  raftctl key new n1.key\n"
            "  raftd n1 --key n1.key --election-timeout 1s --store-mib 512M\n"
            "  # The same with a configuration file:\n"
            "  printf 'directory = n1\\nkey = n1.key\\n' >n1.conf\n"
            "  printf 'election-timeout = 1s\\nstore-mib = 512M\\n' >>n1.conf\n"
            "  raftd --config n1.conf"};
    struct parsing parsing = {.arguments = out, .config = config};
    *out = (struct raftd_arguments){.spares = SPARES_DEFAULT,
                                    .scrub_mib = SCRUB_DEFAULT,
                                    .snapshot_log_bytes = SNAPSHOT_LOG_BYTES,
                                    .feed_mib = RAFTD_UNSET,
                                    .store_mib = RAFTD_UNSET};
    argp_program_version_hook = version;
    cli_parse(&argp, argc, argv, &parsing);
    for (size_t i = 0; config != NULL && options[i].name != NULL; i++) {
        if (config->lines[i] != 0 && parsing.typed[options[i].key]) {
            out->ignored[out->ignored_count++] = (struct raftd_ignored){config->lines[i], options[i].name};
        }
    }
}

void raftd_arguments_parse(int argc, char **argv, struct raftd_arguments *out)
{
    static struct cli_config config;
    char escaped[1024];
    raftd_arguments_parse_with(NULL, argc, argv, out);
    if (out->config_path == NULL) {
        return;
    }
    if (!cli_config_read(&config, out->config_path)) {
        const char *reason = strerror(errno);
        (void)fprintf(stderr, "raftd: cannot read the configuration file %s: %s\n",
                      cli_escape_text(out->config_path, escaped, sizeof escaped), reason);
        exit(EXIT_FAILURE);
    }
    raftd_arguments_parse_with(&config, argc, argv, out);
}
