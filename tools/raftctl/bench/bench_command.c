/* raftctl bench: measures how many commands a cluster of three commits, and how fast a log is written, in comparison
 * with the simplest programs that do the same. */
#include "bench_command.h"

#include "bench_arguments.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_standard.h"
#include "tools/raftctl/bench/cluster/bench_cluster.h"
#include "tools/raftctl/bench/cluster/bench_report.h"
#include "tools/raftctl/bench/cluster/bench_sustained.h"
#include "tools/raftctl/bench/replica/bench_replica.h"
#include "tools/raftctl/bench/storage/bench_storage_report.h"
#include "tools/raftctl/bench/transports/bench_transports.h"
#include "wire/posix/min_max.h"
#include "wire/posix/plural.h"

#include <errno.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#define ROWS_MAX   (BENCH_LIST_MAX * BENCH_LIST_MAX)
#define CORE_ROWS  6u /* the second half of them with a flight record */
#define CORE_BYTES 128u
#define CORE_BATCH 64u

static volatile sig_atomic_t stop;

static void on_signal(int number)
{
    (void)number;
    stop = 1;
}

/* Prints a progress line that overwrites the last one, only on a terminal. */
static void progress(uint32_t done, uint32_t all, const char *doing)
{
    if (isatty(STDERR_FILENO) == 1) {
        cli_standard_erase_line();
        (void)fprintf(stderr, "%u of %u: %s", done, all, doing);
        (void)fflush(stderr);
    }
}

static void progress_end(void)
{
    if (isatty(STDERR_FILENO) == 1) {
        cli_standard_erase_line();
    }
}

static bool refused(const char *what, const char *why)
{
    char escaped[2 * DGRAFT_WHY_BYTES];
    progress_end();
    (void)fprintf(stderr, "raftctl bench: %s%s\n", what, cli_escape_text(why, escaped, sizeof escaped));
    return false;
}

/* Measures one point on one side, and tries again if a datagram was lost or the leader changed. */
static bool measure(struct bench_report *report, enum bench_side side, const char *directory,
                    const struct bench_point *point, struct bench_sample *sample)
{
    struct dgraft_why why = {.text = ""};
    for (unsigned tries = 0; tries < BENCH_TRIES_MAX; tries++) {
        switch (bench_cluster_measure(report->settings, side, directory, point, &stop, sample, &why)) {
        case BENCH_DONE:
            return true;
        case BENCH_STOPPED:
            return refused("stopped", "");
        case BENCH_AGAIN:
            break;
        }
        report->retries++;
    }
    return refused("tried several times, and the last time: ", why.text);
}

static bool measure_all(const struct bench_arguments *arguments, struct bench_report *report, struct bench_row *rows,
                        const char *directory)
{
    uint32_t done = 0;
    for (uint32_t round = 0; round < report->rounds; round++) {
        for (uint32_t i = 0; i < report->row_count; i++) {
            struct bench_row *row = &rows[i];
            char doing[96];
            (void)snprintf(doing, sizeof doing, "round %u, %u byte%s, %u outstanding", round + 1, row->point.bytes,
                           plural_s(row->point.bytes), row->point.outstanding);
            progress(done++, report->rounds * report->row_count, doing);
            if (arguments->node && !measure(report, BENCH_NODE, directory, &row->point, &row->node[round])) {
                return false;
            }
            if (arguments->floor && !measure(report, BENCH_FLOOR, directory, &row->point, &row->floor[round])) {
                return false;
            }
            row->rounds = round + 1;
        }
    }

    progress_end();
    return true;
}

static bool show(const struct bench_arguments *arguments, const struct bench_report *report)
{
    if (!arguments->json) {
        bench_report_text(report);
        return true;
    }
    return bench_report_json(report) || refused("out of memory", "");
}

/* Returns the point of a row. Each size has a row for each value of --outstanding. */
static struct bench_point point_of_row(const struct bench_arguments *arguments, uint32_t row)
{
    const uint32_t size = row / arguments->outstanding.count;
    return (struct bench_point){.outstanding = arguments->outstanding.items[row % arguments->outstanding.count],
                                .bytes = arguments->bytes.items[size],
                                .spread_percent = arguments->spreads[size]};
}

static void make_rows(const struct bench_arguments *arguments, struct bench_report *report, struct bench_row *rows)
{
    for (uint32_t i = 0; i < arguments->bytes.count * arguments->outstanding.count; i++) {
        rows[report->row_count++].point = point_of_row(arguments, i);
    }
    report->rows = rows;
}

/* Makes a directory for the measurement. Returns false if that fails, or if --no-sync would have no effect there. */
static bool make_directory(const struct bench_arguments *arguments, char directory[BENCH_PATH_MAX - 32], bool *memory)
{
    char why[2 * BENCH_PATH_MAX];
    struct statfs about;
    int written = snprintf(directory, BENCH_PATH_MAX - 32, "%s/dgraft-bench-XXXXXX", arguments->directory);
    if (written < 0 || (size_t)written >= BENCH_PATH_MAX - 32) {
        return refused("--dir is too long", "");
    }
    if (statfs(arguments->directory, &about) != 0 || mkdtemp(directory) == NULL) {
        (void)snprintf(why, sizeof why, "%.400s: %s", arguments->directory, strerror(errno));
        return refused("no directory can be made in ", why);
    }

    *memory = (uint32_t)about.f_type == TMPFS_MAGIC || (uint32_t)about.f_type == RAMFS_MAGIC;
    if (arguments->no_sync && !*memory) {
        (void)rmdir(directory);
        return refused("--no-sync wants a directory on a memory file system, as " BENCH_MEMORY_BASE ", not ",
                       arguments->directory);
    }
    return true;
}

static bool bench_nodes(const struct bench_arguments *arguments, struct bench_report *report)
{
    char directory[BENCH_PATH_MAX - 32];
    char escaped[2 * BENCH_PATH_MAX];
    bool memory = false;
    if (!make_directory(arguments, directory, &memory)) {
        return false;
    }

    struct bench_row *rows = calloc(ROWS_MAX, sizeof *rows);
    bool done = rows != NULL || refused("out of memory", "");
    if (done) {
        report->durable = !memory;
        report->directory = cli_escape_text(arguments->directory, escaped, sizeof escaped);
        make_rows(arguments, report, rows);
        done = measure_all(arguments, report, rows, directory) && show(arguments, report);
    }

    bench_directory_remove(directory);
    free(rows);
    return done;
}

static bool bench_sustained(const struct bench_arguments *arguments, const struct bench_settings *settings)
{
    char directory[BENCH_PATH_MAX - 32];
    bool memory = false;
    struct dgraft_why why = {.text = ""};
    if (!make_directory(arguments, directory, &memory)) {
        return false;
    }

    struct bench_sustained sustained = {.settings = *settings,
                                        .rounds = (uint32_t)arguments->rounds,
                                        .print = !arguments->json,
                                        .directory = directory,
                                        .rows = calloc(ROWS_MAX, sizeof *sustained.rows)};
    sustained.settings.sustained = true;
    sustained.settings.state_mib = (uint32_t)arguments->state_mib;
    sustained.settings.warm_ns = NS_PER_S / 10;
    for (uint32_t i = 0; sustained.rows != NULL && i < arguments->bytes.count * arguments->outstanding.count; i++) {
        sustained.rows[sustained.row_count++].point = point_of_row(arguments, i);
    }

    bool done = (sustained.rows != NULL || refused("out of memory", "")) &&
                (bench_sustained_measure(&sustained, &stop, &why) || refused("", why.text));
    bench_directory_remove(directory);
    if (done && arguments->json) {
        done = bench_sustained_json(&sustained) || refused("out of memory", "");
    } else if (done) {
        bench_sustained_text(&sustained);
    }
    if (done && arguments->plot != NULL) {
        done = bench_sustained_plot(&sustained, arguments->plot, &why) || refused("", why.text);
    }

    bench_sustained_free(&sustained);
    return done;
}

static bool bench_replicas(const struct bench_arguments *arguments, const struct bench_settings *settings)
{
    static struct bench_replica bench;
    char directory[BENCH_PATH_MAX - 32];
    bool memory = false;
    struct dgraft_why why = {.text = ""};
    if (!make_directory(arguments, directory, &memory)) {
        return false;
    }

    bench = (struct bench_replica){.settings = *settings,
                                   .point = point_of_row(arguments, 0),
                                   .rounds = (uint32_t)arguments->rounds,
                                   .only = arguments->load,
                                   .failover = arguments->failover,
                                   .durable = !memory,
                                   .directory = directory,
                                   .stop = &stop};
    bench.settings.sustained = true;

    bench.settings.warm_ns = dgraft_min(bench.settings.measure_ns, NS_PER_S) / 2 * 3;
    const bool done = bench.failover ? bench_failover_measure(&bench, &why) : bench_replica_measure(&bench, &why);
    bench_directory_remove(directory);
    if (!done) {
        return stop != 0 ? refused("stopped", "") : refused("tried several times, and the last time: ", why.text);
    }
    if (!arguments->json) {
        bench_replica_text(&bench);
        return true;
    }
    return bench_replica_json(&bench) || refused("out of memory", "");
}

/* Measures both sides of every point in each round, in changing order. */
static bool measure_appends(const struct bench_arguments *arguments, struct bench_append_row *rows, uint32_t count,
                            const char *directory)
{
    const uint64_t measure_ns = (uint64_t)(arguments->seconds * 1e9);
    struct dgraft_why why = {.text = ""};
    for (uint32_t i = 0; i < arguments->rounds * count; i++) {
        struct bench_append_row *row = &rows[i % count];
        const uint32_t round = i / count;
        progress(i, (uint32_t)arguments->rounds * count, "appending");
        for (uint32_t nth = 0; nth < 2; nth++) {
            const bool store = (nth + round) % 2 == 0;
            if (stop != 0) {
                return refused("stopped", "");
            }
            if (!bench_append_measure(store ? BENCH_APPEND_STORAGE : BENCH_APPEND_RAW, directory, &row->point,
                                      measure_ns, store ? &row->store[round] : &row->raw[round], &why)) {
                return refused("", why.text);
            }
        }
    }
    return true;
}

static bool measure_opens(const struct bench_arguments *arguments, struct bench_open_row *rows, uint32_t count,
                          const char *directory)
{
    char path[BENCH_PATH_MAX];
    struct dgraft_why why = {.text = ""};
    for (uint32_t i = 0; i < count; i++) {
        progress(i, count, "opening");
        (void)snprintf(path, sizeof path, "%.480s/log-of-%u", directory, i);
        bool done = bench_open_prepare(path, &rows[i].point, &why);
        for (uint32_t round = 0; done && stop == 0 && round < arguments->rounds; round++) {
            done = bench_open_measure(path, &rows[i].point, &rows[i].samples[round], &why);
        }
        bench_directory_remove(path);
        if (!done || stop != 0) {
            return refused(done ? "stopped" : "", why.text);
        }
    }

    progress_end();
    return true;
}

static bool bench_storages(const struct bench_arguments *arguments)
{
    char directory[BENCH_PATH_MAX - 32];
    char escaped[2 * BENCH_PATH_MAX];
    bool memory = false;
    uint32_t count = 0;
    if (!make_directory(arguments, directory, &memory)) {
        return false;
    }

    struct bench_append_row *appends = calloc(ROWS_MAX, sizeof *appends);
    struct bench_open_row *opens = calloc(BENCH_LIST_MAX, sizeof *opens);
    bool done = (appends != NULL && opens != NULL) || refused("out of memory", "");
    for (uint32_t i = 0; done && i < arguments->bytes.count * arguments->batches.count; i++) {
        const uint32_t bytes = arguments->bytes.items[i / arguments->batches.count];
        const uint32_t batch = arguments->batches.items[i % arguments->batches.count];
        appends[count++].point = (struct bench_append_point){.bytes = bytes, .batch = batch};
        if (i < arguments->batches.count) { /* only for the first size of commands, because they are large */
            opens[i].point = (struct bench_open_point){bytes, batch, arguments->entries};
        }
    }

    const struct bench_storage_report report = {.directory =
                                                    cli_escape_text(arguments->directory, escaped, sizeof escaped),
                                                .durable = !memory,
                                                .seconds = arguments->seconds,
                                                .rounds = (uint32_t)arguments->rounds,
                                                .appends = appends,
                                                .append_count = count,
                                                .opens = opens,
                                                .open_count = arguments->entries > 0 ? arguments->batches.count : 0};
    done = done && measure_appends(arguments, appends, count, directory) &&
           measure_opens(arguments, opens, report.open_count, directory);
    bench_directory_remove(directory);
    if (done && !arguments->json) {
        bench_storage_report_text(&report);
    } else if (done) {
        done = bench_storage_report_json(&report) || refused("out of memory", "");
    }

    free(appends);
    free(opens);
    return done;
}

/* Measures all sides of every row in each round, in changing order. */
static bool measure_transports(const struct bench_arguments *arguments, struct bench_transport_row *rows,
                               uint32_t count)
{
    struct dgraft_why why = {.text = ""};
    for (uint32_t i = 0; i < arguments->rounds * count; i++) {
        struct bench_transport_row *row = &rows[i % count];
        const uint32_t round = i / count;
        progress(i, (uint32_t)arguments->rounds * count, "messages");
        for (uint32_t nth = 0; nth < BENCH_LAYER_COUNT; nth++) {
            const enum bench_layer layer = (enum bench_layer)((nth + round) % BENCH_LAYER_COUNT);
            if (stop != 0) {
                return refused("stopped", "");
            }
            if (!bench_transport_measure(row, layer, (uint64_t)(arguments->seconds * 1e9), &row->per_s[layer][round],
                                         &why)) {
                return refused("", why.text);
            }
        }
    }

    progress_end();
    return true;
}

static bool bench_transports(const struct bench_arguments *arguments)
{
    struct bench_transport_row *rows = calloc(BENCH_TRANSPORT_ROWS, sizeof *rows);
    if (rows == NULL) {
        return refused("out of memory", "");
    }

    const uint32_t count =
        bench_transport_rows(arguments->bytes.items, arguments->bytes.count, arguments->spreads[0], rows);
    bool done = measure_transports(arguments, rows, count);
    if (done && !arguments->json) {
        bench_transport_report_text(rows, count, (uint32_t)arguments->rounds);
    } else if (done) {
        done = bench_transport_report_json(rows, count, (uint32_t)arguments->rounds) || refused("out of memory", "");
    }

    free(rows);
    return done;
}

static bool measure_cores(struct bench_report *report, const char *flights, struct bench_core_row rows[CORE_ROWS])
{
    uint64_t measure_ns = report->settings->measure_ns;
    uint32_t count = flights != NULL ? CORE_ROWS : CORE_ROWS / 2;
    for (uint32_t i = 0; i < count; i++) {
        static const struct bench_core_setup setups[CORE_ROWS / 2] = {
            {.mode = BENCH_CORE_PLAIN, .batch = 1, .bytes = CORE_BYTES},
            {.mode = BENCH_CORE_PLAIN, .batch = CORE_BATCH, .bytes = CORE_BYTES},
            {.mode = BENCH_CORE_FRAMED, .batch = CORE_BATCH, .bytes = CORE_BYTES}};
        rows[i] = (struct bench_core_row){.setup = setups[i % (CORE_ROWS / 2)], .rounds = report->rounds};
        rows[i].setup.measure_ns = measure_ns;
        rows[i].setup.flights = i < CORE_ROWS / 2 ? NULL : flights;
    }

    for (uint32_t round = 0; round < report->rounds && stop == 0; round++) {
        for (uint32_t i = 0; i < count; i++) {
            const char *why = NULL;
            progress(round * count + i, report->rounds * count, "cores");
            if (!bench_core_measure(&rows[i].setup, &rows[i].results[round], &why)) {
                return refused("", why);
            }
        }
    }

    progress_end();
    report->core_rows = rows;
    report->core_row_count = count;
    return stop == 0 || refused("stopped", "");
}

static bool bench_cores(const struct bench_arguments *arguments, struct bench_report *report)
{
    struct bench_core_row rows[CORE_ROWS];
    char directory[BENCH_PATH_MAX - 32];
    int written = snprintf(directory, sizeof directory, "%s/dgraft-bench-XXXXXX", arguments->directory);
    if (arguments->record && (written < 0 || (size_t)written >= sizeof directory || mkdtemp(directory) == NULL)) {
        return refused("no directory can be made in ", arguments->directory);
    }

    bool done = measure_cores(report, arguments->record ? directory : NULL, rows) && show(arguments, report);
    if (arguments->record) {
        bench_directory_remove(directory);
    }

    report->core_rows = NULL; /* they are valid only until here */
    report->core_row_count = 0;
    return done;
}

int command_bench(int argc, char **argv)
{
    struct bench_arguments arguments;
    bench_arguments_parse(argc, argv, &arguments);
    uint64_t measure_ns = (uint64_t)(arguments.seconds * 1e9);
    struct bench_settings settings = {.nodes = (uint32_t)arguments.nodes,
                                      .steady_per_s = (uint32_t)arguments.rate,
                                      .datagram_bytes = (uint32_t)arguments.datagram_bytes,
                                      .measure_ns = measure_ns,
                                      .warm_ns = measure_ns / 4 + NS_PER_S / 10,
                                      .record = arguments.record,
                                      .down = arguments.down,
                                      .sealed = arguments.sealed,
                                      .scrub = arguments.scrub};
    struct bench_report report = {
        .settings = &settings, .node = arguments.node, .floor = arguments.floor, .rounds = (uint32_t)arguments.rounds};
    struct sigaction action = {.sa_handler = on_signal};
    (void)setenv("DGRAFT_WITHOUT_KEY", "loopback",
                 0); /* its members hold no data, and only --sealed gives them a key */
    (void)sigaction(SIGINT, &action, NULL);
    (void)sigaction(SIGTERM, &action, NULL);
    bool done = arguments.transports                      ? bench_transports(&arguments)
                : arguments.replica || arguments.failover ? bench_replicas(&arguments, &settings)
                : arguments.storage                       ? bench_storages(&arguments)
                : arguments.sustained                     ? bench_sustained(&arguments, &settings)
                : arguments.core                          ? bench_cores(&arguments, &report)
                                                          : bench_nodes(&arguments, &report);
    return done ? EXIT_SUCCESS : EXIT_FAILURE;
}
