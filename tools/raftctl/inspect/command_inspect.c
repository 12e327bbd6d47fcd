/* raftctl inspect: shows the contents of a node's files. It only reads, and works while the node runs. */
#include "inspect_archive.h"
#include "inspect_follow.h"
#include "storage/archive/archive_files.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_number.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/common/cli/cli_value.h"
#include "tools/raftctl/common/commands.h"
#include "tools/raftctl/common/finding_report.h"
#include "tools/raftctl/input/input_files.h"

#include <argp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum option_key {
    OPTION_JSON = 'j',
    OPTION_QUIET = 'q',
    OPTION_RECORDS = 256,
    OPTION_NO_RECORDS,
    OPTION_FROM,
    OPTION_TO,
    OPTION_PAYLOAD,
    OPTION_FOLLOW,
    OPTION_SECONDS,
    OPTION_MAX_AGE
};

struct arguments {
    struct inspect_options view;
    bool json;
    bool rows_chosen;
    bool follow;
    uint64_t duration_ns; /* 0: no limit */
    char **paths;         /* the arguments that are not options */
    int path_count;
};

static const struct argp_option options[] = {
    {"json", OPTION_JSON, NULL, 0, "Print one JSON object per line", 0},
    {"records", OPTION_RECORDS, NULL, 0, "Show every batch and record, however many there are", 0},
    {"no-records", OPTION_NO_RECORDS, NULL, 0, "Show neither batches nor records", 0},
    {"from", OPTION_FROM, "I", 0, "Show only records from index I on", 0},
    {"to", OPTION_TO, "I", 0, "Show only records up to index I", 0},
    {"payload", OPTION_PAYLOAD, "FORM", 0, "Show whole payloads: hex, text, or json (decodes raftd's commands)", 0},
    {"follow", OPTION_FOLLOW, NULL, 0, "Show batches as they are written, until interrupted", 0},
    {"seconds", OPTION_SECONDS, "SECONDS", 0, "With --follow: stop after this long, such as 90 or 5m", 0},
    {"max-age", OPTION_MAX_AGE, "DURATION", 0,
     "Fail if an archive is older, such as 10m. Reads only its newest backup and files, and prints only the verdict",
     0},
    {"quiet", OPTION_QUIET, NULL, 0, "Print only the verdict", 0},
    {0},
};

static uint64_t index_or_misuse(const char *name, const char *text, const struct argp_state *state)
{
    char escaped[80];
    uint64_t value = 0;
    if (!cli_index(text, UINT64_MAX - 1, &value)) {
        argp_error(state, "%s wants an index: a number from 1 on, not '%s'", name,
                   cli_escape_text(text, escaped, sizeof(escaped)));
    }
    return value;
}

static void choose_rows(struct arguments *arguments, enum inspect_rows rows, const struct argp_state *state)
{
    if (arguments->rows_chosen && arguments->view.rows != rows) {
        argp_error(state, "--records and --no-records exclude each other");
    }
    arguments->rows_chosen = true;
    arguments->view.rows = rows;
}

static void check_follow(const struct arguments *arguments, const struct argp_state *state)
{
    if (!arguments->follow && arguments->duration_ns != 0) {
        argp_error(state, "--seconds says for how long to --follow");
    }
    if (arguments->follow && arguments->path_count != 1) {
        argp_error(state, "--follow wants one directory");
    }
    if (arguments->follow && dgraft_archive_kind(dgraft_fs_posix(), arguments->paths[0]) == ARCHIVE_ROOT) {
        argp_error(state, "--follow wants one folder of an archive; `raftctl log --follow` follows all of it");
    }
    if (arguments->follow && (arguments->view.quiet || arguments->view.rows == INSPECT_ROWS_NONE)) {
        argp_error(state, "--follow shows batches, which --quiet, --max-age and --no-records leave out");
    }
}

/* Checks the options after all of them were parsed. */
static void check(struct arguments *arguments, const struct argp_state *state)
{
    bool part = arguments->view.from > 1 || arguments->view.to != UINT64_MAX;
    if (arguments->path_count == 0) {
        argp_error(state, "which directory or file?");
    }

    check_follow(arguments, state);
    if (arguments->view.from > arguments->view.to) {
        argp_error(state, "--from must not be greater than --to");
    }
    if (arguments->view.payload != INSPECT_PAYLOAD_HINT && arguments->view.rows == INSPECT_ROWS_NONE) {
        argp_error(state, "--payload shows what is in records, which --no-records leaves out");
    }

    part = part || arguments->view.payload != INSPECT_PAYLOAD_HINT;
    if (part && arguments->view.rows == INSPECT_ROWS_NONE) {
        argp_error(state, "--from and --to choose records, which --no-records leaves out");
    }
    if (part && !arguments->rows_chosen) {
        arguments->view.rows = INSPECT_ROWS_ALL;
    }
}

static error_t parse(int key, char *argument, struct argp_state *state)
{
    static const char *const forms[] = {"hex", "text", "json", NULL};
    struct arguments *arguments = state->input;
    switch (key) {
    case OPTION_JSON:
        arguments->json = true;
        return 0;
    case OPTION_QUIET:
        arguments->view.quiet = true;
        return 0;
    case OPTION_FOLLOW:
        arguments->follow = true;
        return 0;
    case OPTION_SECONDS:
        arguments->duration_ns =
            cli_value_amount(state, "--seconds", argument, CLI_NANOSECONDS_BARE_SECONDS, NS_PER_MS, CLI_YEAR_NS);
        return 0;
    case OPTION_MAX_AGE:
        arguments->view.age_max_ns =
            cli_value_amount(state, "--max-age", argument, CLI_NANOSECONDS_BARE_SECONDS, NS_PER_MS, 100 * CLI_YEAR_NS);
        arguments->view.quiet = true;
        return 0;
    case OPTION_RECORDS:
        choose_rows(arguments, INSPECT_ROWS_ALL, state);
        return 0;
    case OPTION_NO_RECORDS:
        choose_rows(arguments, INSPECT_ROWS_NONE, state);
        return 0;
    case OPTION_FROM:
        arguments->view.from = index_or_misuse("--from", argument, state);
        return 0;
    case OPTION_TO:
        arguments->view.to = index_or_misuse("--to", argument, state);
        return 0;
    case OPTION_PAYLOAD:
        arguments->view.payload =
            (enum inspect_payload)(INSPECT_PAYLOAD_HEX + cli_value_choice(state, "--payload", argument, forms));
        return 0;
    case ARGP_KEY_ARGS:
        arguments->paths = state->argv + state->next;
        arguments->path_count = state->argc - state->next;
        return 0;
    case ARGP_KEY_END:
        check(arguments, state);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

/* Prints the verdict on a path that cannot be unpacked. */
static void print_unopened(const struct arguments *arguments, const char *name, const struct input *input)
{
    const struct inspect_result result = {
        .status = input->why.code, .verdict.summary.incomplete = input->incomplete, .why = input->why};
    char escaped[1024];
    char line[2048];
    if (arguments->json) {
        inspect_json_summary(stdout, name, &result);
    } else {
        (void)printf("%s: ", cli_escape_text(name, escaped, sizeof(escaped)));
        cli_escape_print(stdout, inspect_verdict(&result, line, sizeof(line)));
    }
}

static bool show_one(const struct arguments *arguments, const char *path)
{
    if (dgraft_archive_kind(input_fs(), path) != ARCHIVE_NONE) {
        return inspect_show_archive(stdout, input_fs(), path, &arguments->view,
                                    arguments->json ? INSPECT_AS_JSON : INSPECT_AS_TEXT);
    }
    if (arguments->view.age_max_ns != 0) {
        struct input refused = {.incomplete = false};
        (void)dgraft_why_set(&refused.why, DGRAFT_STATUS_NOT_FOUND,
                             "there is no archive, which --max-age needs; check the path, and the job that copies it");
        print_unopened(arguments, path, &refused);
        return false;
    }
    return (arguments->json ? inspect_show_json : inspect_show_text)(stdout, input_fs(), path, &arguments->view);
}

/* Shows all that a path holds. Returns whether all of it is healthy. */
static bool inspect_path(struct arguments *arguments, const char *path)
{
    struct input input;
    dgraft_use_words(&cli_raftd_words); /* the last path may have been another program's */
    const bool opened = input_open(path, &input);
    bool healthy = opened;
    if (!opened) {
        print_unopened(arguments, input_name(path), &input);
    }

    for (unsigned i = 0; opened && i < input.count; i++) {
        if (i > 0 && !arguments->json && !arguments->view.quiet) {
            (void)putchar('\n');
        }
        healthy = show_one(arguments, input.paths[i]) && healthy;
    }

    input_close();
    return healthy;
}

const struct argp command_inspect_argp = {
    options,
    parse,
    "PATH...",
    "Shows what a node's directory, or one of its files, holds: state slots, segments, batches and records. Then "
    "reports any damage, and ends with a verdict and a remedy. It changes nothing, and the node may be running. Of an "
    "archive, it checks all files, and shows the periods that can be restored, and the gaps between them."
    "\v" INPUT_HELP " For a large log, only the first and last batches and records are shown. Exit code: 0 all are "
    "healthy, 1 one has a finding, is incomplete or cannot be read, 2 misuse.\n\n"
    "Examples:\n"
    "  raftctl inspect n1\n"
    "  raftctl inspect n1 --from 2 --payload json",
    NULL,
    NULL,
    NULL};

int command_inspect(int argc, char **argv)
{
    struct arguments arguments = {
        .view = {.rows = INSPECT_ROWS_SOME, .from = 1, .to = UINT64_MAX, .finds_owner = true}};
    bool healthy = true;
    cli_parse(&command_inspect_argp, argc, argv, &arguments);
    arguments.view.shorten = arguments.view.rows == INSPECT_ROWS_SOME && isatty(STDOUT_FILENO) == 1;
    if (arguments.follow) {
        arguments.view.foreign = finding_note_owner(arguments.paths[0]);
        struct archive_view view;
        struct dgraft_fs *fs = dgraft_fs_posix();
        const bool is_folder = dgraft_archive_kind(fs, arguments.paths[0]) == ARCHIVE_FOLDER;
        struct inspect_follow follow = {.stream = stdout,
                                        .fs = is_folder ? dgraft_archive_view(&view, fs, UINT64_MAX) : fs,
                                        .path = arguments.paths[0],
                                        .options = &arguments.view,
                                        .json = arguments.json};
        return inspect_follow_run(&follow, arguments.duration_ns) ? EXIT_SUCCESS : EXIT_FAILURE;
    }

    for (int i = 0; i < arguments.path_count; i++) {
        healthy = inspect_path(&arguments, arguments.paths[i]) && healthy;
        if (!arguments.json && !arguments.view.quiet && i + 1 < arguments.path_count) {
            (void)putchar('\n');
        }
    }
    return healthy ? EXIT_SUCCESS : EXIT_FAILURE;
}
