/* raftctl load: stores files or the pairs of an export, or compares them with the stored ones. Several requests are
 * under way at once. */
#include "load_import.h"
#include "load_lanes.h"
#include "load_progress.h"
#include "load_walk.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_number.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/raftctl/common/client_options.h"
#include "tools/raftctl/common/commands.h"
#include "value_file.h"
#include "wire/posix/min_max.h"
#include "wire/posix/plural.h"
#include "wire/posix/time_units.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define TURN_NS     (100 * NS_PER_MS)
#define BURST_NS    (20 * NS_PER_MS) /* with --rate, lost time is made up for only this far */
#define RATE_MAX    1000000u
#define LINES_MAX   100u /* messages about single files */
#define FOUND_BYTES 8u   /* before the value in the answer to GET */

struct arguments {
    struct client_options client;
    bool check;
    bool json;
    uint64_t rate; /* files a second; 0: no limit */
    char **paths;  /* ends with NULL */
};

struct load {
    const char *program;
    bool check;
    struct client_engine *client;
    struct load_walk *walk;
    FILE *import; /* instead of `walk`, with --json */
    struct load_progress progress;
    struct lanes lanes;
    struct lane *ready;   /* prepared, and waiting for room; NULL: none */
    uint64_t interval_ns; /* between files */
    uint64_t next_ns;     /* when the next file may begin */
    bool ended;           /* do not read further files */
    bool stopped;         /* because the cluster does not answer */
    uint64_t skipped;     /* too large for a key or value */
    uint64_t others;      /* links and the like */
    uint64_t failed;
    uint64_t differ;
    uint64_t said; /* number of messages about single files */
};

static const struct argp_option options[] = {
    {"check", 'c', NULL, 0, "Store nothing: read every key back and compare it with its file, byte by byte", 0},
    {"json", 'j', NULL, 0,
     "Import the keys and values that `raftctl list --json` wrote to PATH; - is standard input. If a line is invalid, "
     "nothing is stored",
     0},
    {"rate", 'r', "N", 0, "Store at most N files per second, to leave capacity for other clients (default: no limit)",
     0},
    {0},
};

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    switch (key) {
    case 'r':
        if (!cli_number(argument, 1, RATE_MAX, &arguments->rate)) {
            argp_error(state, "--rate takes a number of files from 1 to %u", RATE_MAX);
        }
        return 0;
    case 'c':
        arguments->check = true;
        return 0;
    case 'j':
        arguments->json = true;
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &arguments->client;
        return 0;
    case ARGP_KEY_ARGS:
        arguments->paths = state->argv + state->next;
        return 0;
    case ARGP_KEY_NO_ARGS:
        argp_error(state, arguments->json ? "which files? - is standard input" : "which files or directories?");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* Prints a message about a file on a line of its own, unless there were too many. */
static void say(struct load *load, const char *path, const char *what)
{
    char escaped[1024];
    load->said++;
    if (load->said <= LINES_MAX) {
        load_progress_hide(&load->progress);
        (void)fprintf(stderr, "%s: %s: %s\n", load->program, cli_escape_text(path, escaped, sizeof(escaped)), what);
    }
    if (load->said == LINES_MAX) {
        (void)fprintf(stderr, "%s: what follows of this kind is only counted\n", load->program);
    }
}

static void print_failed(struct load *load, const char *path, const char *what)
{
    load->failed++;
    say(load, path, what);
}

static void print_skipped(struct load *load, const char *path, const char *what)
{
    load->skipped++;
    say(load, path, what);
}

/* Reads a file into a new payload. Returns false after an error message. */
static bool payload_read(struct load *load, const struct load_entry *entry, uint8_t **payload, size_t *bytes)
{
    int descriptor = open(entry->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (descriptor < 0) {
        print_failed(load, entry->path, strerror(errno));
        return false;
    }

    size_t expected = dgraft_min_size(entry->bytes, KV_VALUE_BYTES_MAX);
    enum value_file_result result = value_file_read(descriptor, entry->path, expected, payload, bytes);
    int error = errno;
    (void)close(descriptor);
    if (result == VALUE_FILE_TOO_LARGE) {
        print_skipped(load, entry->path, "skipped: larger than a value may be (1 MiB)");
    } else if (result == VALUE_FILE_ERROR) {
        print_failed(load, entry->path, strerror(error));
    }
    return result == VALUE_FILE_OK;
}

/* Makes the payload of a GET. */
static bool payload_key(struct load *load, const struct load_entry *entry, uint8_t **payload, size_t *bytes)
{
    size_t key_bytes = strlen(entry->path);
    *payload = malloc(8 + key_bytes);
    if (*payload == NULL) {
        print_failed(load, entry->path, strerror(ENOMEM));
        return false;
    }
    *bytes = dgraft_client_payload_begin(*payload, entry->path, (uint32_t)key_bytes);
    return true;
}

/* Prepares the request for a file. Returns false if there is none to make. */
static bool lane_prepare(struct load *load, struct lane *lane, const struct load_entry *entry)
{
    uint8_t *payload = NULL;
    size_t bytes = 0;
    if (strlen(entry->path) > KV_KEY_BYTES_MAX) {
        print_skipped(load, entry->path, "skipped: its path is longer than a key may be (4096 bytes)");
        return false;
    }
    if (entry->bytes > KV_VALUE_BYTES_MAX) {
        print_skipped(load, entry->path, "skipped: larger than a value may be (1 MiB)");
        return false;
    }
    if (load->check ? !payload_key(load, entry, &payload, &bytes) : !payload_read(load, entry, &payload, &bytes)) {
        return false;
    }

    *lane = (struct lane){.payload = payload, .path = strdup(entry->path), .file_bytes = entry->bytes};
    if (lane->path == NULL) {
        print_failed(load, entry->path, strerror(ENOMEM));
        free(payload);
        return false;
    }
    if (!load->check) {
        lane->file_bytes = bytes - 8 - strlen(lane->path); /* its size when it was read */
    }

    lane->ask.payload_bytes = (uint32_t)bytes;
    return true;
}

/* Prepares the request for the next pair of an export. Returns false at the end. */
static bool lane_prepare_pair(struct load *load, struct lane *lane)
{
    struct load_pair pair;
    char *place = NULL;
    if (!load_import_next(load->import, &pair)) {
        if (errno != 0) {
            print_failed(load, "the remaining keys", strerror(errno));
        }
        load->ended = true;
        return false;
    }
    if (asprintf(&place, "%s, line %" PRIu64, pair.path, pair.line) < 0) {
        print_failed(load, "the remaining keys", strerror(ENOMEM));
        free(pair.payload);
        load->ended = true;
        return false;
    }

    const uint32_t key_end = 8 + dgraft_get_u32(pair.payload);
    *lane = (struct lane){.ask.payload_bytes = load->check ? key_end : pair.payload_bytes,
                          .payload = pair.payload,
                          .path = place,
                          .file_bytes = pair.payload_bytes - key_end};
    return true;
}

/* Compares a stored value with the lane's file or pair. Returns as value_file_compare. */
static int64_t find_difference(const struct load *load, const struct lane *lane, const uint8_t *value, size_t bytes)
{
    if (load->import != NULL) {
        const uint8_t *own = lane->payload + lane->ask.payload_bytes;
        size_t same = 0;
        while (same < bytes && same < lane->file_bytes && own[same] == value[same]) {
            same++;
        }
        return same == bytes && same == lane->file_bytes ? -1 : (int64_t)same;
    }

    const int descriptor = open(lane->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (descriptor < 0) {
        return -2;
    }

    const int64_t offset = value_file_compare(descriptor, value, bytes);
    const int error = errno;
    (void)close(descriptor);
    errno = error;
    return offset;
}

/* Compares the answer to a GET with the file. Returns true if they are equal. */
static bool compare(struct load *load, struct lane *lane)
{
    const struct client_request *ask = &lane->ask;
    char text[128];
    if (ask->outcome.answer_bytes < FOUND_BYTES || ask->outcome.answer[0] > 1) {
        print_failed(load, lane->path, "a server's answer makes no sense: is it of another version?");
        return false;
    }
    if (ask->outcome.answer[0] == 0) {
        load->differ++;
        say(load, lane->path, "is not stored");
        return false;
    }

    const int64_t offset =
        find_difference(load, lane, ask->outcome.answer + FOUND_BYTES, ask->outcome.answer_bytes - FOUND_BYTES);
    if (offset == -2) {
        print_failed(load, lane->path, strerror(errno));
    } else if (offset != -1) {
        load->differ++;
        (void)snprintf(text, sizeof(text), "differs from byte %" PRId64 " on: %" PRIu64 " byte%s here, %zu stored",
                       offset, lane->file_bytes, plural_s(lane->file_bytes), ask->outcome.answer_bytes - FOUND_BYTES);
        say(load, lane->path, text);
    }
    return offset == -1;
}

/* Handles the end of a request. */
static void lane_end(struct load *load, struct lane *lane)
{
    char escaped[2 * CLIENT_WHY_BYTES];
    if (lane->ask.outcome.state != CLIENT_DONE) {
        bool known = load->stopped && dgraft_client_timed_out(&lane->ask); /* the whole sentence was printed before */
        (void)cli_escape_text(lane->ask.outcome.why, escaped, sizeof(escaped));
        print_failed(load, lane->path,
                     !known                                       ? escaped
                     : lane->ask.outcome.state == CLIENT_NOT_DONE ? "not done"
                                                                  : "not known to be done");
        /* If no server answers, or there is no leader, the other files would fail in the same way, after as long a
         * wait. */
        load->stopped =
            load->stopped || lane->ask.outcome.state != CLIENT_NOT_DONE || dgraft_client_timed_out(&lane->ask);
        load->ended = load->ended || load->stopped;
    } else if (!load->check || compare(load, lane)) {
        load->progress.files++;
        load->progress.bytes += lane->file_bytes;
    }
    load_lane_free(lane);
}

/* Prepares the request for the next file, and skips entries that are not files. Returns false at the end. */
static bool lane_prepare_next(struct load *load, struct lane *lane)
{
    while (!load->ended) {
        struct load_entry entry = load_walk_next(load->walk);
        switch (entry.kind) {
        case LOAD_WALK_FILE:
            if (lane_prepare(load, lane, &entry)) {
                return true;
            }
            break;
        case LOAD_WALK_OTHER:
            load->others++;
            break;
        case LOAD_WALK_ERROR:
            print_failed(load, entry.path, strerror(entry.error));
            break;
        case LOAD_WALK_END:
            if (entry.error != 0) {
                print_failed(load, "the remaining files", strerror(entry.error));
            }
            load->ended = true;
            break;
        }
    }
    return false;
}

/* Prepares the next request. Returns NULL at the end, or if it is too early. */
static struct lane *lane_next(struct load *load)
{
    const uint64_t now_ns = dgraft_client_clock();
    if (load->ended || now_ns < load->next_ns) {
        return NULL;
    }

    struct lane *lane = malloc(sizeof *lane);
    if (lane == NULL) {
        print_failed(load, "the remaining files", strerror(ENOMEM));
        load->ended = true;
        return NULL;
    }
    if (!(load->import != NULL ? lane_prepare_pair(load, lane) : lane_prepare_next(load, lane))) {
        free(lane);
        return NULL;
    }

    lane->ask.kind = load->check ? KV_GET : KV_PUT;
    load->next_ns = (now_ns - load->next_ns > BURST_NS ? now_ns - BURST_NS : load->next_ns) + load->interval_ns;
    return lane;
}

/* Begins requests in order, for as long as they have room. */
static void begin_requests(struct load *load)
{
    if (load->stopped) {
        load_lane_free(load->ready);
        load->ready = NULL;
        return;
    }

    while (load->ready != NULL || (load->ready = lane_next(load)) != NULL) {
        if (!load_lanes_begin(&load->lanes, load->client, load->ready)) {
            return;
        }
        load->ready = NULL;
    }
}

static void run(struct load *load)
{
    load_lanes_init(&load->lanes);
    for (begin_requests(load); load->lanes.count > 0 || !load->ended; begin_requests(load)) {
        if (load->lanes.count == 0) {
            (void)nanosleep(&(struct timespec){.tv_nsec = BURST_NS / 2}, NULL);
        }
        dgraft_client_turn(load->client, TURN_NS);
        for (struct lane *lane; (lane = load_lanes_take_ended(&load->lanes)) != NULL;) {
            lane_end(load, lane);
        }
        load_progress_draw(&load->progress, dgraft_client_clock());
    }
    load_progress_hide(&load->progress);
}

/* Prints the final line. Returns the exit code. */
static int conclude(const struct load *load)
{
    char bytes[32];
    char rate[32];
    double seconds = (double)(dgraft_client_clock() - load->progress.begun_ns) / 1e9;
    bool whole = load->skipped == 0 && load->failed == 0 && load->differ == 0;

    load_progress_bytes((double)load->progress.bytes, bytes, sizeof(bytes));
    load_progress_bytes(seconds > 0 ? (double)load->progress.bytes / seconds : 0, rate, sizeof(rate));
    (void)printf("%s %" PRIu64 " %s, %s in %.1f s (%s/s)", load->check ? "compared, and found the same:" : "loaded",
                 load->progress.files, load->progress.unit, bytes, seconds, rate);
    if (load->differ > 0) {
        (void)printf(", %" PRIu64 " differ", load->differ);
    }
    if (load->skipped > 0) {
        (void)printf(", %" PRIu64 " skipped as too large", load->skipped);
    }
    if (load->failed > 0) {
        (void)printf(", %" PRIu64 " failed%s", load->failed, load->stopped ? ": stopped there" : "");
    }
    if (load->others > 0) {
        (void)printf(", %" PRIu64 " left out that are no files (links and the like)", load->others);
    }

    (void)printf("\n");
    return whole ? EXIT_SUCCESS : EXIT_FAILURE;
}

static const struct argp_child children[] = {{&client_argp, 0, NULL, 0}, {0}};

const struct argp command_load_argp = {options,
                                       parse,
                                       "PATH...",
                                       "Stores each file under its path, exactly as you give the path. Directories are "
                                       "read recursively. Files that are too large are reported and skipped."
                                       "\vExamples:\n"
                                       "  export DGRAFT_SERVERS=127.0.0.1:7001\n"
                                       "  mkdir -p notes && echo hello >notes/first.txt\n"
                                       "  raftctl load notes\n"
                                       "  raftctl load --check notes\n"
                                       "  # Copy keys; give `load` the --servers of another cluster:\n"
                                       "  raftctl list --json notes/ | raftctl load --json -",
                                       children,
                                       NULL,
                                       NULL};

int command_load(int argc, char **argv)
{
    struct arguments arguments = {.client = {.timeout_seconds = 10}};
    struct load load = {.program = argv[0]};
    int exit_code = EXIT_SUCCESS;

    cli_parse(&command_load_argp, argc, argv, &arguments);
    load.check = arguments.check;
    load.interval_ns = arguments.rate != 0 ? NS_PER_S / arguments.rate : 0;
    load.progress.bar = isatty(STDERR_FILENO) == 1;
    load.progress.unit = arguments.json ? "keys" : "files";
    if (load.progress.bar && !arguments.json) {
        load_walk_count(arguments.paths, &load.progress.files_total, &load.progress.bytes_total);
    }

    load.client = client_open(argv[0], &arguments.client, &exit_code);
    if (load.client == NULL) {
        return exit_code;
    }

    dgraft_client_widen(load.client); /* it has one put for a key at most, and stops when one is in doubt */
    if (arguments.json) {
        load.import = load_import_open(argv[0], arguments.paths, &load.progress);
    } else if ((load.walk = load_walk_open(arguments.paths)) == NULL) {
        (void)fprintf(stderr, "%s: the paths cannot be walked: %s\n", argv[0], strerror(errno));
    }
    if (load.walk == NULL && load.import == NULL) {
        dgraft_client_close(load.client);
        return EXIT_FAILURE;
    }

    load.progress.begun_ns = dgraft_client_clock();
    run(&load);
    if (arguments.json) {
        (void)fclose(load.import);
    } else {
        load_walk_close(load.walk);
    }

    dgraft_client_close(load.client);
    return conclude(&load);
}
