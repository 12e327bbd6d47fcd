/* Parses the command line of `raftctl bench` (bench_arguments.h). */
#include "bench_arguments.h"

#include "bench_command.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/common/cli/cli_value.h"
#include "tools/raftctl/bench/cluster/bench_floor.h"
#include "tools/raftctl/bench/cluster/bench_report.h"
#include "tools/raftctl/bench/replica/bench_replica.h"
#include "wire/posix/time_units.h"

#include <argp.h>
#include <dgraft/replica.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define OUTSTANDING_MAX   16384u
#define COMMAND_BYTES_MAX (1024u * 1024)
#define DATAGRAM_LEAST    512u
#define DATAGRAM_MOST     65000u
#define DATAGRAM_DEFAULT  60000u
#define FAILOVER_ROUNDS   20u
#define BATCH_MOST        4096u
#define ENTRIES_MOST      1000000000u
#define ENTRIES           1000000u
#define ENTRIES_QUICK     100000u
#define DATAGRAM_CARRIED  64000u /* fits into a datagram, even if that is sealed */

#define RATE_MOST    100000u
#define SPREAD_MIXED 50u /* percent, in the default rows with mixed sizes */

enum option_key {
    OPTION_ROUNDS = 'r',
    OPTION_SECONDS = 's',
    OPTION_OUTSTANDING = 'n',
    OPTION_BYTES = 'b',
    OPTION_DATAGRAM = 256,
    OPTION_SPREAD,
    OPTION_DIR,
    OPTION_NO_SYNC,
    OPTION_FLOOR,
    OPTION_FLOOR_ONLY,
    OPTION_CORE,
    OPTION_STORAGE,
    OPTION_CARRIERS,
    OPTION_SUSTAINED,
    OPTION_REPLICA,
    OPTION_LOAD,
    OPTION_FAILOVER,
    OPTION_MINUTES,
    OPTION_STATE,
    OPTION_PLOT,
    OPTION_BATCH,
    OPTION_ENTRIES,
    OPTION_NODES,
    OPTION_RECORD,
    OPTION_SEALED,
    OPTION_SCRUB,
    OPTION_RATE,
    OPTION_DOWN,
    OPTION_JSON,
    OPTION_QUICK
};

static const struct argp_option options[] = {
    {"rounds", OPTION_ROUNDS, "R", 0,
     "Measure each point R times and show medians (1 to 99; 5). With --sustained: divide the time into R rounds (9)",
     0},
    {"seconds", OPTION_SECONDS, "SECONDS", 0, "Length of one measurement (100ms to 1d; 2s)", 0},
    {"outstanding", OPTION_OUTSTANDING, "LIST", 0, "Commands in flight at once (1,16,64,256,1024)", 0},
    {"bytes", OPTION_BYTES, "LIST", 0,
     "Sizes of a command in bytes (128,1k,4k; without --spread also 128,1k with a spread of 50. "
     "With --sustained or --storage: 128,1k)",
     0},
    {"spread", OPTION_SPREAD, "PERCENT", 0,
     "Vary each size evenly by up to this much in both directions (0 to 99; 0). The largest command may have 1M. "
     "Not with --core, --storage or --failover",
     0},
    {"nodes", OPTION_NODES, "N", 0, "Nodes in the cluster (3 to 7; 3)", 0},
    {"datagram-bytes", OPTION_DATAGRAM, "BYTES", 0, "Largest datagram to send (512 to 65000; 60000)", 0},
    {"dir", OPTION_DIR, "DIR", 0, "Directory for the files (the current one; /dev/shm with --no-sync)", 0},
    {"no-sync", OPTION_NO_SYNC, NULL, 0, "Use a memory file system, where a sync costs nothing", 0},
    {"floor", OPTION_FLOOR, NULL, 0,
     "Alternate with the floor, the simplest program that does the same work, and show the ratio", 0},
    {"floor-only", OPTION_FLOOR_ONLY, NULL, 0, "Measure only the floor", 0},
    {"replica", OPTION_REPLICA, NULL, 0,
     "Measure replica.h and node.h alternately, both with snapshots (256 outstanding, 128 bytes)", 0},
    {"load", OPTION_LOAD, "NAME", 0, "With --replica: measure only this load: " BENCH_LOAD_NAMES, 0},
    {"failover", OPTION_FAILOVER, NULL, 0,
     "Measure how long a caller of replica.h waits after the leader is killed or falls silent (20 rounds)", 0},
    {"core", OPTION_CORE, NULL, 0, "Measure three cores in one thread instead: no files, no sockets", 0},
    {"storage", OPTION_STORAGE, NULL, 0,
     "Measure the log alone instead: how fast one thread appends to it, and how fast it opens", 0},
    {"carriers", OPTION_CARRIERS, NULL, 0,
     "Measure messages between two processes instead, over each transport and over plain sockets", 0},
    {"sustained", OPTION_SUSTAINED, NULL, 0,
     "Measure for a minute or longer, with snapshots, and print every second; alternates with the floor", 0},
    {"minutes", OPTION_MINUTES, "MINUTES", 0, "With --sustained: length of the run (1s to 1d; 1m)", 0},
    {"state-mib", OPTION_STATE, "MIB", 0, "With --sustained: size of a snapshot (0 to 1T; 0)", 0},
    {"plot", OPTION_PLOT, "FILE", 0, "With --sustained: plot each second in an SVG file", 0},
    {"batch", OPTION_BATCH, "LIST", 0, "With --storage: how many commands to write and sync at once (1,16,256)", 0},
    {"entries", OPTION_ENTRIES, "N", 0, "With --storage: entries in the logs to open (1000000; 0: open none)", 0},
    {"rate", OPTION_RATE, "N", 0, "With --replica: commands a second of the load steady (1 to 100000; 1000)", 0},
    {"down", OPTION_DOWN, NULL, 0, "With --replica: one follower is down", 0},
    {"record", OPTION_RECORD, NULL, 0, "Nodes, or cores, also write flight records", 0},
    {"sealed", OPTION_SEALED, NULL, 0, "Nodes have a key and encrypt their datagrams", 0},
    {"scrub", OPTION_SCRUB, NULL, 0, "Nodes search for damage in the background, as raftd does", 0},
    {"json", OPTION_JSON, NULL, 0, "Print JSON", 0},
    {"quick", OPTION_QUICK, NULL, 0, "Measure fewer points, in one short round", 0},
    {0},
};

static void list_or_misuse(const char *name, char *text, enum cli_unit unit, uint32_t most, struct bench_list *list,
                           const struct argp_state *state)
{
    char *rest = NULL;
    list->count = 0;
    for (char *part = strtok_r(text, ",", &rest); part != NULL; part = strtok_r(NULL, ",", &rest)) {
        if (list->count == BENCH_LIST_MAX) {
            argp_error(state, "%s wants at most %u numbers", name, BENCH_LIST_MAX);
        }
        list->items[list->count++] = (uint32_t)cli_value_amount(state, name, part, unit, 1, most);
    }
    if (list->count == 0) {
        argp_error(state, "%s wants at least one number", name);
    }
}

static int load_or_misuse(const char *text, const struct argp_state *state)
{
    const char *names[BENCH_LOADS + 1] = {NULL};
    for (int i = 0; i < BENCH_LOADS; i++) {
        names[i] = bench_loads[i].name;
    }
    return (int)cli_value_choice(state, "--load", text, names);
}

static const char *plot_or_misuse(const char *path, const struct argp_state *state)
{
    if (strcmp(path, "-") == 0) {
        argp_error(state, "--plot wants the name of a file: the figures go to standard output");
    }
    return path;
}

/* Fills in the defaults of --replica and --failover. Ends the process if the options do not fit together. */
static void complete_replica(struct bench_arguments *arguments, const struct argp_state *state)
{
    if (arguments->load >= 0 && !arguments->replica) {
        argp_error(state, "--load needs --replica");
    }
    if (arguments->down && !arguments->replica) {
        argp_error(state, "--down needs --replica");
    }
    if (!arguments->replica && !arguments->failover) {
        return;
    }
    if (arguments->replica && arguments->failover) {
        argp_error(state, "--replica and --failover are separate measurements: leave out one of them");
    }
    if (arguments->core || arguments->storage || arguments->transports || arguments->sustained || arguments->floor ||
        arguments->record || arguments->scrub || arguments->datagram_bytes != 0) {
        argp_error(state, "--replica and --failover use the defaults of replica.h: leave out --core, --storage, "
                          "--carriers, --sustained, --floor, --record, --scrub and --datagram-bytes");
    }
    if (arguments->outstanding.count > 1 || arguments->bytes.count > 1) {
        argp_error(state, "--replica and --failover want one number for --outstanding, and one for --bytes");
    }

    const uint32_t calls = arguments->outstanding.count == 1 ? arguments->outstanding.items[0] : 256;
    const uint32_t bytes = arguments->bytes.count == 1 ? arguments->bytes.items[0] : 128;
    const uint64_t largest = bench_sizes_most(bytes, arguments->spreads[0]);
    if (calls > DGRAFT_REPLICA_CALLS_MAX || calls * largest > DGRAFT_REPLICA_CALL_BYTES_MAX) {
        argp_error(state,
                   "replica.h takes up to %u calls at once, with %u bytes together at their largest: "
                   "lower --outstanding, --bytes or --spread",
                   DGRAFT_REPLICA_CALLS_MAX, DGRAFT_REPLICA_CALL_BYTES_MAX);
    }

    arguments->outstanding = (struct bench_list){.items = {calls}, .count = 1};
    arguments->bytes = (struct bench_list){.items = {bytes}, .count = 1};
    arguments->datagram_bytes = DATAGRAM_MOST;
    if (arguments->failover && arguments->rounds == 0 && !arguments->quick) {
        arguments->rounds = FAILOVER_ROUNDS;
    }
}

/* Adds a default size, unless the floor is measured and its datagrams are too small for that size. */
static void add_size(struct bench_arguments *arguments, uint32_t bytes, uint32_t spread_percent)
{
    const uint64_t needed = FLOOR_HEAD_BYTES + dgraft_record_bytes(bench_sizes_most(bytes, spread_percent));
    if (arguments->floor && needed > arguments->datagram_bytes) {
        return;
    }

    arguments->spreads[arguments->bytes.count] = spread_percent;
    arguments->bytes.items[arguments->bytes.count++] = bytes;
}

/* Fills in the default of --bytes. */
static void choose_sizes(struct bench_arguments *arguments)
{
    if (arguments->quick) {
        arguments->bytes = (struct bench_list){.items = {128}, .count = 1};
        return;
    }
    if (arguments->transports) {
        arguments->bytes = (struct bench_list){.items = {64, 1024, 8192, DATAGRAM_CARRIED}, .count = 4};
        if (arguments->spreads[0] != 0) {
            arguments->bytes.count--; /* the last size has no room to vary */
        }
        return;
    }

    arguments->bytes = (struct bench_list){.items = {128, 1024}, .count = 2};
    if (arguments->sustained || arguments->storage) {
        return;
    }

    add_size(arguments, 4096, arguments->spreads[0]);
    if (!arguments->has_spread) {
        add_size(arguments, 128, SPREAD_MIXED);
        add_size(arguments, 1024, SPREAD_MIXED);
    }
}

/* Fills in the defaults. Ends the process if the options do not fit together. */
static void complete(struct bench_arguments *arguments, const struct argp_state *state)
{
    static const struct bench_list all = {.items = {1, 16, 64, 256, 1024}, .count = 5};
    static const struct bench_list few = {.items = {1, 256}, .count = 2};
    static const struct bench_list many = {.items = {256}, .count = 1};
    static const struct bench_list batches = {.items = {1, 16, 256}, .count = 3};
    bool quick = arguments->quick;

    complete_replica(arguments, state);
    if (arguments->datagram_bytes == 0) {
        arguments->datagram_bytes = DATAGRAM_DEFAULT;
    }
    if (arguments->rounds == 0) {
        arguments->rounds = quick ? 1 : arguments->sustained ? 9 : 5;
    }
    if (arguments->seconds <= 0.0) {
        arguments->seconds = arguments->sustained ? (quick ? 3.0 : 60.0) : quick ? 0.5 : 2.0;
    }
    if (arguments->outstanding.count == 0) {
        arguments->outstanding = arguments->sustained ? many : quick ? few : all;
    }
    if (arguments->bytes.count == 0) {
        choose_sizes(arguments);
    }
    if (!arguments->storage && (arguments->batches.count != 0 || arguments->entries != UINT64_MAX)) {
        (void)fputs("raftctl bench: note: --batch and --entries mean nothing without --storage\n", stderr);
    }
    if (arguments->batches.count == 0) {
        arguments->batches = batches;
    }
    if (arguments->entries == UINT64_MAX) {
        arguments->entries = quick ? ENTRIES_QUICK : ENTRIES;
    }
    if (arguments->directory == NULL) {
        arguments->directory = arguments->no_sync ? BENCH_MEMORY_BASE : ".";
    }
    if (arguments->core && (arguments->floor || arguments->no_sync)) {
        argp_error(state, "--core needs neither files nor a floor: leave out --floor and --no-sync");
    }
    if (arguments->sustained && (arguments->core || arguments->storage || arguments->transports || arguments->record ||
                                 arguments->sealed || arguments->scrub)) {
        argp_error(state, "--sustained is for plain nodes: leave out --core, --storage, --carriers, --record, --sealed "
                          "and --scrub");
    }
    if (!arguments->sustained && (arguments->state_mib != 0 || arguments->plot != NULL)) {
        argp_error(state, "--state-mib and --plot need --sustained");
    }
    if (arguments->storage && (arguments->core || arguments->floor || arguments->record)) {
        argp_error(state, "--storage measures the log alone: leave out --core, --floor and --record");
    }
    if (arguments->transports && (arguments->core || arguments->floor || arguments->record || arguments->storage)) {
        argp_error(state, "--carriers measures messages alone: leave out --core, --floor, --record and --storage");
    }

    for (uint32_t i = 0; arguments->transports && i < arguments->bytes.count; i++) {
        if (arguments->bytes.items[i] > DATAGRAM_CARRIED) {
            argp_error(state, "--carriers sends messages of up to %u bytes", DATAGRAM_CARRIED);
        }
    }

    if (arguments->sealed && (arguments->core || arguments->storage || arguments->record)) {
        argp_error(state, "--sealed is for nodes that keep no record: leave out --core, --storage and --record");
    }
    if (arguments->scrub && (arguments->core || arguments->storage || arguments->record || arguments->sealed)) {
        argp_error(state, "--scrub is for plain nodes: leave out --core, --storage, --record and --sealed");
    }
}

/* Ends the process if the measurement cannot vary its sizes, or if they would become too large. */
static void check_spread(const struct bench_arguments *arguments, const struct argp_state *state)
{
    if (arguments->spreads[0] != 0 && (arguments->core || arguments->storage || arguments->failover)) {
        argp_error(state, "--core, --storage and --failover use commands of one size: leave out --spread");
    }

    const uint32_t limit = arguments->transports ? DATAGRAM_CARRIED : COMMAND_BYTES_MAX;
    for (uint32_t i = 0; i < arguments->bytes.count; i++) {
        const uint32_t largest = bench_sizes_most(arguments->bytes.items[i], arguments->spreads[i]);
        if (largest > limit) {
            argp_error(state, "--spread %u varies %u bytes up to %u, but the limit is %u: lower --bytes or --spread",
                       arguments->spreads[i], arguments->bytes.items[i], largest, limit);
        }
    }
}

static void set_spread(struct bench_arguments *arguments, uint32_t percent)
{
    arguments->has_spread = true;
    for (uint32_t i = 0; i < BENCH_LIST_MAX; i++) {
        arguments->spreads[i] = percent;
    }
}

/* Sets an option without a value. Returns false if there is no such option. */
static bool flag_set(struct bench_arguments *arguments, int key)
{
    switch (key) {
    case OPTION_NO_SYNC:
        arguments->no_sync = true;
        return true;
    case OPTION_FLOOR:
        arguments->floor = true;
        return true;
    case OPTION_CORE:
        arguments->core = true;
        return true;
    case OPTION_STORAGE:
        arguments->storage = true;
        return true;
    case OPTION_CARRIERS:
        arguments->transports = true;
        return true;
    case OPTION_SUSTAINED:
        arguments->sustained = true;
        return true;
    case OPTION_REPLICA:
        arguments->replica = true;
        return true;
    case OPTION_FAILOVER:
        arguments->failover = true;
        return true;
    case OPTION_RECORD:
        arguments->record = true;
        return true;
    case OPTION_DOWN:
        arguments->down = true;
        return true;
    case OPTION_SEALED:
        arguments->sealed = true;
        return true;
    case OPTION_SCRUB:
        arguments->scrub = true;
        return true;
    case OPTION_JSON:
        arguments->json = true;
        return true;
    case OPTION_QUICK:
        arguments->quick = true;
        return true;
    default:
        return false;
    }
}

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct bench_arguments *arguments = state->input;
    switch (key) {
    case OPTION_ROUNDS:
        arguments->rounds = cli_value_number(state, "--rounds", argument, 1, BENCH_ROUNDS_MAX);
        return 0;
    case OPTION_SECONDS:
        arguments->seconds = cli_value_seconds(state, "--seconds", argument, NS_PER_S / 10, NS_PER_DAY);
        return 0;
    case OPTION_OUTSTANDING:
        list_or_misuse("--outstanding", argument, CLI_COUNT, OUTSTANDING_MAX, &arguments->outstanding, state);
        return 0;
    case OPTION_BYTES:
        list_or_misuse("--bytes", argument, CLI_BYTES, COMMAND_BYTES_MAX, &arguments->bytes, state);
        return 0;
    case OPTION_SPREAD:
        set_spread(arguments, (uint32_t)cli_value_number(state, "--spread", argument, 0, BENCH_SPREAD_MAX));
        return 0;
    case OPTION_DATAGRAM:
        arguments->datagram_bytes =
            cli_value_amount(state, "--datagram-bytes", argument, CLI_BYTES, DATAGRAM_LEAST, DATAGRAM_MOST);
        return 0;
    case OPTION_RATE:
        arguments->rate = cli_value_number(state, "--rate", argument, 1, RATE_MOST);
        return 0;
    case OPTION_NODES:
        arguments->nodes = cli_value_number(state, "--nodes", argument, BENCH_NODES, BENCH_NODES_MAX);
        return 0;
    case OPTION_LOAD:
        arguments->load = load_or_misuse(argument, state);
        return 0;
    case OPTION_DIR:
        arguments->directory = argument;
        return 0;
    case OPTION_FLOOR_ONLY:
        arguments->floor = true;
        arguments->node = false;
        return 0;
    case OPTION_MINUTES:
        arguments->seconds =
            (double)cli_value_amount(state, "--minutes", argument, CLI_NANOSECONDS_BARE_MINUTES, NS_PER_S, NS_PER_DAY) /
            1e9;
        arguments->sustained = true;
        return 0;
    case OPTION_STATE:
        arguments->state_mib = cli_value_amount(state, "--state-mib", argument, CLI_MIB, 0, BENCH_STATE_MIB_MAX);
        return 0;
    case OPTION_PLOT:
        arguments->plot = plot_or_misuse(argument, state);
        return 0;
    case OPTION_BATCH:
        list_or_misuse("--batch", argument, CLI_COUNT, BATCH_MOST, &arguments->batches, state);
        return 0;
    case OPTION_ENTRIES:
        arguments->entries = cli_value_number(state, "--entries", argument, 0, ENTRIES_MOST);
        return 0;
    case ARGP_KEY_ARG:
        argp_error(state, "it takes no arguments, only options");
        return 0;
    case ARGP_KEY_END:
        complete(arguments, state);
        check_spread(arguments, state);
        return 0;
    default:
        return flag_set(arguments, key) ? 0 : ARGP_ERR_UNKNOWN;
    }
}

const struct argp command_bench_argp = {
    options,
    parse,
    NULL,
    "Measures how fast a cluster on this machine commits commands, with real processes, files and loopback sockets. "
    "The leader's process proposes a new command whenever one is answered."
    "\vdocs/performance.md explains the columns. Compare machines by the ratio to the floor, the simplest program that "
    "does the same. " CLI_DURATION_HELP " " CLI_SIZE_HELP "\n\n"
    "Examples:\n"
    "  raftctl bench --quick --floor\n"
    "  raftctl bench --bytes 128,4k --outstanding 256 --seconds 500ms\n"
    "  raftctl bench --replica --sealed --bytes 1k --spread 50\n"
    "  raftctl bench --sustained --minutes 5m --state-mib 1G",
    NULL,
    NULL,
    NULL};

void bench_arguments_parse(int argc, char **argv, struct bench_arguments *out)
{
    *out = (struct bench_arguments){
        .node = true, .nodes = BENCH_NODES, .rate = BENCH_STEADY_PER_S, .load = -1, .entries = UINT64_MAX};
    cli_parse(&command_bench_argp, argc, argv, out);
}
