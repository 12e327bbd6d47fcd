/* raftctl log: prints, searches and follows the entries of a log. It only reads, and works while the node runs. */
#include "log_archive.h"
#include "storage/archive/archive_files.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_number.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/common/cli/cli_stub.h"
#include "tools/common/cli/cli_value.h"
#include "tools/common/cli/time/cli_when.h"
#include "tools/common/point/point_report.h"
#include "tools/raftctl/common/commands.h"
#include "tools/raftctl/input/input_files.h"

#include <argp.h>
#include <dgraft/history.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum option_key {
    OPTION_JSON = 'j',
    OPTION_FOLLOW = 'f',
    OPTION_LAST = 'n',
    OPTION_FROM = 256,
    OPTION_TO,
    OPTION_INDEX,
    OPTION_SINCE,
    OPTION_UNTIL,
    OPTION_KEY,
    OPTION_PREFIX,
    OPTION_KIND,
    OPTION_TAG,
    OPTION_SESSION,
    OPTION_GREP,
    OPTION_RAW,
    OPTION_STATS,
    OPTION_SECONDS,
    OPTION_DECODER,
    OPTION_DECODER_TIMEOUT
};

struct arguments {
    struct log_options show;
    uint64_t now_ns;
    char *decoder[LOG_DECODER_WORDS_MAX + 1]; /* the first is NULL if there is none */
    uint64_t decoder_timeout_ns;
    char **paths;
    int path_count;
};

static const struct argp_option options[] = {
    {NULL, 0, NULL, 0, "Filters (an entry must match all of them):", 1},
    {"from", OPTION_FROM, "INDEX", 0, "Start at this index", 0},
    {"to", OPTION_TO, "INDEX", 0, "Stop after this index", 0},
    {"index", OPTION_INDEX, "INDEX", 0, "Show the entry at this index", 0},
    {"since", OPTION_SINCE, "TIME", 0, "Start at this time", 0},
    {"until", OPTION_UNTIL, "TIME", 0, "Stop after this time", 0},
    {"key", OPTION_KEY, "KEY", 0, "Show writes to exactly this key", 0},
    {"prefix", OPTION_PREFIX, "TEXT", 0, "Show keys that begin with TEXT; in another program's log, commands that do",
     0},
    {"kind", OPTION_KIND, "KIND,...", 0,
     "Show these kinds: put, delete, command, session, membership, noop. Use put-if and delete-if for writes with a "
     "condition",
     0},
    {"tag", OPTION_TAG, "N", 0, "Show entries with this tag", 0},
    {"session", OPTION_SESSION, "ID", 0, "Show entries of this session", 0},
    {"grep", OPTION_GREP, "TEXT", 0, "Show entries whose line or bytes contain TEXT", 0},
    {NULL, 0, NULL, 0, "Output:", 2},
    {"last", OPTION_LAST, "N", 0, "Print only the last N matches", 0},
    {"json", OPTION_JSON, NULL, 0, "Print one JSON object per line, with the exact bytes", 0},
    {"raw", OPTION_RAW, NULL, 0,
     "Write the value of a PUT, or the bytes of another entry. Exactly one entry must match", 0},
    {"stats", OPTION_STATS, NULL, 0, "Show disk usage by kind, tag and key prefix", 0},
    {"follow", OPTION_FOLLOW, NULL, 0,
     "Print new entries as they are written, and say when they are committed. Add --last, --from or --since to start "
     "earlier",
     0},
    {"seconds", OPTION_SECONDS, "SECONDS", 0, "Stop following after this long, such as 90 or 5m", 0},
    {"decoder", OPTION_DECODER, "COMMAND", 0,
     "Turn commands into text with this program, which runs without a shell. It must answer each line 'INDEX TAG HEX' "
     "with one line",
     0},
    {"decoder-timeout", OPTION_DECODER_TIMEOUT, "SECONDS", 0, "Wait this long for each answer (10)", 0},
    {0},
};

static void misuse(const struct argp_state *state, const char *name, const char *wanted, const char *text)
{
    char escaped[80];
    argp_error(state, "%s wants %s, not '%s'", name, wanted, cli_escape_text(text, escaped, sizeof(escaped)));
}

static uint64_t index_or_misuse(const struct argp_state *state, const char *name, const char *text)
{
    uint64_t value = 0;
    if (!cli_index(text, DGRAFT_RECORD_NUMBER_MAX, &value)) {
        misuse(state, name, "a number from 1 on", text);
    }
    return value;
}

static error_t parse_filter(int key, char *argument, const struct argp_state *state)
{
    static const char *const kinds[] = {"put",  "delete", "command",   "session", "membership",
                                        "noop", "put-if", "delete-if", NULL};
    struct arguments *arguments = state->input;
    struct log_filter *filter = &arguments->show.filter;

    arguments->show.only_new &= key != OPTION_FROM && key != OPTION_INDEX && key != OPTION_SINCE;
    switch (key) {
    case OPTION_FROM:
        filter->from = index_or_misuse(state, "--from", argument);
        return 0;
    case OPTION_TO:
        filter->to = index_or_misuse(state, "--to", argument);
        return 0;
    case OPTION_INDEX:
        filter->from = filter->to = index_or_misuse(state, "--index", argument);
        return 0;
    case OPTION_SINCE:
        filter->since_ns = cli_value_time(state, "--since", argument, arguments->now_ns).first_ns;
        return 0;
    case OPTION_UNTIL:
        filter->until_ns = cli_value_time(state, "--until", argument, arguments->now_ns).last_ns;
        return 0;
    case OPTION_KEY:
        filter->key = argument;
        filter->key_bytes = strlen(argument);
        return 0;
    case OPTION_PREFIX:
        filter->prefix = argument;
        filter->prefix_bytes = strlen(argument);
        return 0;
    case OPTION_KIND:
        for (char *rest = argument; rest != NULL;) {
            filter->kinds |= log_kinds_parse(kinds[cli_value_choice(state, "--kind", strsep(&rest, ","), kinds)]);
        }
        return 0;
    case OPTION_TAG:
        filter->has_tag = true;
        filter->tag = (uint16_t)cli_value_number(state, "--tag", argument, 0, UINT16_MAX);
        return 0;
    case OPTION_SESSION:
        filter->session = index_or_misuse(state, "--session", argument);
        return 0;
    case OPTION_GREP:
        filter->text = argument;
        filter->text_bytes = strlen(argument);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static void choose_mode(struct log_options *show, enum log_mode mode, const struct argp_state *state)
{
    if (show->mode != LOG_MODE_ENTRIES && show->mode != mode) {
        argp_error(state, "--raw, --stats and --follow exclude each other");
    }
    show->mode = mode;
}

/* Checks the options after all of them were parsed. */
static void check(const struct arguments *arguments, const struct argp_state *state)
{
    const struct log_options *show = &arguments->show;
    struct stat file;
    char replica[PATH_MAX];
    if (arguments->path_count == 0) {
        argp_error(state, "which directory or file?");
    } else if (show->mode == LOG_MODE_FOLLOW && (arguments->path_count != 1 || strcmp(arguments->paths[0], "-") == 0 ||
                                                 (stat(arguments->paths[0], &file) == 0 && !S_ISDIR(file.st_mode) &&
                                                  !cli_stub_find_replica(arguments->paths[0], replica)))) {
        argp_error(state, "--follow wants one directory");
    }
    if (show->mode != LOG_MODE_FOLLOW && show->duration_ns != 0) {
        argp_error(state, "--seconds says for how long to --follow");
    }
    if (show->mode == LOG_MODE_RAW && (show->json || arguments->path_count != 1)) {
        argp_error(state, "--raw wants one path, and no --json");
    }
    if (arguments->decoder[0] != NULL && (show->mode == LOG_MODE_RAW || show->mode == LOG_MODE_STATS)) {
        argp_error(state, "--raw and --stats use no --decoder");
    }
    if (show->filter.from > show->filter.to) {
        argp_error(state, "--from must not be greater than --to");
    }
    if (show->filter.since_ns > show->filter.until_ns) {
        argp_error(state, "--since must not be later than --until; a time without a date is today's");
    }
}

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    switch (key) {
    case OPTION_JSON:
        arguments->show.json = true;
        return 0;
    case OPTION_LAST:
        arguments->show.last = (size_t)cli_value_number(state, "--last", argument, 1, 10000000);
        arguments->show.only_new = false;
        return 0;
    case OPTION_RAW:
        choose_mode(&arguments->show, LOG_MODE_RAW, state);
        return 0;
    case OPTION_STATS:
        choose_mode(&arguments->show, LOG_MODE_STATS, state);
        return 0;
    case OPTION_FOLLOW:
        choose_mode(&arguments->show, LOG_MODE_FOLLOW, state);
        return 0;
    case OPTION_SECONDS:
        arguments->show.duration_ns =
            cli_value_amount(state, "--seconds", argument, CLI_NANOSECONDS_BARE_SECONDS, NS_PER_MS, CLI_YEAR_NS);
        return 0;
    case OPTION_DECODER:
        if (!log_decoder_split(argument, arguments->decoder)) {
            argp_error(state, "--decoder wants a program and at most 63 arguments, with all quotes closed");
        }
        return 0;
    case OPTION_DECODER_TIMEOUT:
        arguments->decoder_timeout_ns = cli_value_amount(state, "--decoder-timeout", argument,
                                                         CLI_NANOSECONDS_BARE_SECONDS, NS_PER_MS, 14 * NS_PER_DAY);
        return 0;
    case ARGP_KEY_ARGS:
        arguments->paths = state->argv + state->next;
        arguments->path_count = state->argc - state->next;
        return 0;
    case ARGP_KEY_END:
        check(arguments, state);
        return 0;
    default:
        return parse_filter(key, argument, state);
    }
}

/* Shows a directory with its kept segments, except those that the user cannot mean. */
static bool show_history(const struct log_options *show, const char *path)
{
    const enum archive_kind kind = dgraft_archive_kind(input_fs(), path);
    if (kind == ARCHIVE_ROOT || (kind == ARCHIVE_FOLDER && show->last != 0 && show->mode != LOG_MODE_FOLLOW)) {
        return log_show_archive(show, input_fs(), path);
    }

    struct dgraft_history_view view;
    const bool follows_end = show->mode == LOG_MODE_FOLLOW && (show->only_new || show->last != 0);
    const struct dgraft_inspect_visitor nothing = {.trust_batches = true};
    struct dgraft_inspect_summary now;
    const bool has_end = follows_end && dgraft_inspect(input_fs(), path, &nothing, &now, NULL) == DGRAFT_OK;
    struct dgraft_fs *fs = dgraft_history_fs(&view, input_fs(), has_end ? now.last.index + 1 : show->filter.from);
    if (show->filter.since_ns != 0 || show->filter.until_ns != UINT64_MAX) {
        point_warn_ahead(fs, path);
    }

    struct log_options viewed = *show;
    viewed.below = input_fs(); /* only now does that know the files of an archive */
    return log_show(&viewed, fs, path);
}

/* Shows a directory or file, or all that an archive holds. */
static bool show_path(struct log_options show, const char *path)
{
    struct input input;
    if (show.mode == LOG_MODE_RAW) {
        const char *one = input_open_one("raftctl log", path);
        return one != NULL && show_history(&show, one);
    }
    if (!input_open_or_report("raftctl log", path, &input)) {
        return false;
    }

    bool good = true;
    show.with_path = show.with_path || input.count > 1;
    for (unsigned i = 0; i < input.count; i++) {
        good = show_history(&show, input.paths[i]) && good;
    }
    return good;
}

const struct argp command_log_argp = {
    options,
    parse,
    "PATH...",
    "Prints the entries in a node's directory, an archive or a segment, one per line: index, time, term, kind, "
    "session, status and content. It changes nothing, and the node may be running."
    "\vOnly entries with the status 'ok' are known to have taken effect. A write is 'failed' if its condition did not "
    "hold, and 'unknown' if these files do not show whether it held.\n\n"
    "TIME is a time such as " CLI_WHEN_FORMS ". It is local unless it names a zone; the output is in UTC. " INPUT_HELP
    "\n\n"
    "Exit code: 0 the log was read, even if nothing matched; 1 it is damaged or has a gap, or --raw or the decoder "
    "failed; 2 misuse.\n\n"
    "Examples:\n"
    "  raftctl log n1 --since 5min --kind put,delete\n"
    "  raftctl log n1 --key config/port --last 3\n"
    "  raftctl log n1 --prefix users/ --json\n"
    "  raftctl log n1 --stats",
    NULL,
    NULL,
    NULL};

int command_log(int argc, char **argv)
{
    struct arguments arguments = {.show = {.stream = stdout, .messages = stderr, .only_new = true},
                                  .now_ns = cli_when_now_ns(),
                                  .decoder_timeout_ns = 10000000000};
    struct log_options *show = &arguments.show;
    struct log_decoder decoder = {.process = 0};
    bool good = true;

    show->filter = LOG_FILTER_ALL;
    cli_parse(&command_log_argp, argc, argv, &arguments);
    if (show->mode == LOG_MODE_RAW && isatty(STDOUT_FILENO) == 1) {
        (void)fputs("raftctl log: --raw does not write to a terminal; redirect it to a file or a pipe\n", stderr);
        return 2;
    }

    show->terminal = !show->json && isatty(STDOUT_FILENO) == 1;
    show->with_path = arguments.path_count > 1;
    if (arguments.decoder[0] != NULL) {
        if (!log_decoder_start(&decoder, arguments.decoder, arguments.decoder_timeout_ns)) {
            return EXIT_FAILURE;
        }
        show->decoder = &decoder;
    }

    for (int i = 0; i < arguments.path_count; i++) {
        good = show_path(*show, arguments.paths[i]) && good;
        input_close();
    }

    (void)fflush(stdout);
    return log_decoder_stop(&decoder) && good ? EXIT_SUCCESS : EXIT_FAILURE;
}
