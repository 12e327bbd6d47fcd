/* dgraft-sqlite: parses the command line (sql_program.h). */
#include "sql_program.h"

#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/common/cli/cli_standard.h"
#include "tools/common/cli/cli_value.h"
#include "tools/common/cli/time/cli_when.h"
#include "tools/common/http/http_address.h"

#include <dgraft/status.h>
#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum option_key {
    OPTION_TO = 256,
    OPTION_BACKUP,
    OPTION_LOSS,
    OPTION_SUSPECT,
    OPTION_SKIP,
    OPTION_LOCAL,
    OPTION_LOST,
    OPTION_OWNER,
    OPTION_HTTP,
    OPTION_SETTING
};

static const struct argp_option setting_options[] = {
    {"id", OPTION_SETTING + (int)SQL_SETTING_ID, "N", 0, "This member's number in the list", 0},
    {"members", OPTION_SETTING + (int)SQL_SETTING_MEMBERS, "LIST", 0, "All members, as ID=HOST:PORT,...", 0},
    {"listen", OPTION_SETTING + (int)SQL_SETTING_LISTEN, "ADDRESS", 0,
     "Receive here, instead of at the listed address; udp+tcp:// also accepts clients by TCP", 0},
    {"key", OPTION_SETTING + (int)SQL_SETTING_KEY, "FILE", 0,
     "The members' key, from `raftctl key new`; --members needs it, or DGRAFT_WITHOUT_KEY=1", 0},
    {"leaders", OPTION_SETTING + (int)SQL_SETTING_LEADERS, "LIST", 0, "The members that should lead, the best first",
     0},
    {"keep-log", OPTION_SETTING + (int)SQL_SETTING_KEEP_LOG, "TIME", 0, "Keep the log this long, such as 24h", 0},
    {"wait-ms", OPTION_SETTING + (int)SQL_SETTING_WAIT, "MS", 0, "How long calls wait for a majority (5000)", 0},
    {"election-timeout-ms", OPTION_SETTING + (int)SQL_SETTING_ELECTION_TIMEOUT, "MS", 0,
     "How long members wait for a silent leader (300)", 0},
    {"first-start-ms", OPTION_SETTING + (int)SQL_SETTING_FIRST_START, "MS", 0,
     "How long the first start waits for the others (60000)", 0},
    {"save-after-mib", OPTION_SETTING + (int)SQL_SETTING_SAVE_AFTER, "MIB", 0,
     "Make a snapshot after this much log (64)", 0},
    {"no-early-election", OPTION_SETTING + (int)SQL_SETTING_NO_EARLY_ELECTION, NULL, 0,
     "Ignore reports that the leader's port is closed", 0},
    {0}};

static const struct argp_option source_options[] = {
    {"to", OPTION_TO, "POINT", 0,
     "Go back to the entry with this index, or to this time: " CLI_WHEN_FORMS ". A time without a zone is local", 0},
    {"backup", OPTION_BACKUP, "FILE", 0, "An older backup to begin with, if SOURCE does not reach back far enough", 0},
    {"accept-loss", OPTION_LOSS, NULL, 0, "Use a member's files although other members may have later commits", 0},
    {"accept-suspect", OPTION_SUSPECT, NULL, 0, "Use files although their member had found that its data had diverged",
     0},
    {0}};

static const struct argp_option serve_options[] = {
    {"directory-lost", OPTION_LOST, NULL, 0, "This member's data is lost for good: fetch it from the others", 0},
    {"as-owner", OPTION_OWNER, NULL, 0, "If started by root, run as the user who owns DATABASE", 0},
    {"http", OPTION_HTTP, "[HOST:]PORT", 0,
     "Serve this member's /metrics, /health, /live and a page here, read-only; HOST defaults to 127.0.0.1", 0},
    {0}};

static const struct argp_option restore_options[] = {
    {"skip", OPTION_SKIP, "N", 0, "Leave N log indexes unused, which the old cluster may have given out (1000000000)",
     0},
    {0}};

static const struct argp_option export_options[] = {
    {"local", OPTION_LOCAL, NULL, 0, "Take what this member has, without asking a majority", 0}, {0}};

static const struct command {
    const char *name;
    int (*run)(const struct sql_arguments *arguments, struct sql_why *why);
    unsigned path_count;
    const char *paths;
    const struct argp_option *options[3];
    const char *summary;
    const char *help;
} commands[] = {
    {"serve",
     sql_program_serve,
     1,
     "DATABASE",
     {setting_options, serve_options},
     "keep a member running while programs come and go",
     "Runs the member of a replicated database until SIGINT or SIGTERM. Programs that open DATABASE are its guests; "
     "one that is the member hands that over. "
     "With --id, --members and --key, it makes a new, empty database. Settings are stored in DATABASE. "
     "It exits with 1 if the member has stopped and a restart helps, as after a failed sync, and with 2 if it needs a "
     "key."},
    {"import",
     sql_program_import,
     2,
     "PLAIN [DATABASE]",
     {setting_options},
     "set up a new cluster's member from a plain database",
     "Makes a member of a new cluster that begins with a plain SQLite database. Without DATABASE, it converts PLAIN in "
     "place, and keeps the original as PLAIN.plain; no program may have it open. Run it for every member, with copies "
     "of the same file."},
    {"export",
     sql_program_export,
     2,
     "SOURCE PLAIN",
     {source_options, export_options},
     "write a member, archive or backup as a plain database",
     "Writes a plain SQLite database. SOURCE is a replicated database, whose member may be running, a folder aside.N "
     "from its directory, a file from `raftctl backup`, or a directory from `raftctl archive`."},
    {"restore",
     sql_program_restore,
     2,
     "SOURCE DATABASE",
     {source_options, restore_options, setting_options},
     "set up a new cluster's member from a backup, archive or member",
     "Makes DATABASE a member of a new cluster that begins with an old one's data. SOURCE is a file from `raftctl "
     "backup`, a directory from `raftctl archive`, a replicated database, or a folder aside.N from its directory. Run "
     "it for every member, with the same files and the same point."},
    {"decode",
     sql_program_decode,
     0,
     NULL,
     {NULL},
     "describe commands for `raftctl log`",
     "Describes the commands in a member's log. They have changed bytes, not SQL.\vExample:\n"
     "  raftctl log app.db.dgraft/raft --decoder 'dgraft-sqlite decode'"}};

#define COMMAND_COUNT (sizeof commands / sizeof *commands)

static const struct command *command;
static struct sql_arguments arguments;
static struct http_address http;

/* Resolves it as SQLite does. The file itself may be missing. */
static void resolve_path(const struct argp_state *state, const char *given, char path[PATH_MAX])
{
    char copy[PATH_MAX];
    char folder[PATH_MAX];
    const char *slash = strrchr(given, '/');
    (void)snprintf(copy, sizeof copy, "%s", given);
    if (strncmp(given, "file:", 5) == 0 || given[0] == '\0') {
        cli_misuse(state, "give the database's path, not a URI, and its settings as options");
    } else if (realpath(given, path) == NULL &&
               (realpath(dirname(copy), folder) == NULL ||
                sql_directory_path(folder, slash != NULL ? slash + 1 : given, path)[0] == '\0')) {
        const int error = errno;
        argp_failure(state, EXIT_FAILURE, error, "%s", cli_escape_text(given, copy, sizeof copy));
    }
}

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    struct dgraft_replica_source *source = &arguments.source;
    struct sql_why why;
    if (key == OPTION_TO) {
        arguments.period_end_ns = cli_value_point(state, value, &source->last_index, &source->last_time_ns);
        if (source->last_time_ns > cli_when_now_ns()) {
            cli_misuse(state, "--to is in the future; a time without a date is today's");
        }
    } else if (key == OPTION_BACKUP) {
        source->backup = value;
    } else if (key == OPTION_LOSS) {
        source->accept_loss = true;
    } else if (key == OPTION_SUSPECT) {
        source->accept_suspect = true;
    } else if (key == OPTION_SKIP) {
        const uint64_t count = cli_value_number(state, "--skip", value, 0, UINT64_C(1000000000000000));
        source->skip = count != 0 ? count : DGRAFT_REPLICA_SKIP_NONE;
    } else if (key == OPTION_LOCAL) {
        arguments.local = true;
    } else if (key == OPTION_LOST) {
        arguments.directory_lost = true;
    } else if (key == OPTION_OWNER) {
        arguments.as_owner = true;
    } else if (key == OPTION_HTTP) {
        http_address_option(value, &http, state);
        arguments.http = &http;
    } else if (key < OPTION_SETTING || key >= OPTION_SETTING + (int)SQL_SETTINGS) {
        return ARGP_ERR_UNKNOWN;
    } else if (!sql_stub_set(&arguments.stub, (unsigned)key - OPTION_SETTING, value != NULL ? value : "1", NULL,
                             &why)) {
        char escaped[2 * sizeof why.text];
        cli_misuse(state, "%s", cli_escape_text(why.text, escaped, sizeof escaped));
    }
    return 0;
}

static error_t parse_path(int key, char *value, struct argp_state *state)
{
    /* A second path that was merely forgotten must not convert the first. */
    const bool names_member =
        arguments.stub.values[SQL_SETTING_ID] != NULL || arguments.stub.values[SQL_SETTING_MEMBERS] != NULL;
    if (key == ARGP_KEY_ARG && state->arg_num < command->path_count) {
        resolve_path(state, value, arguments.paths[state->arg_num]);
        return 0;
    }
    if (key == ARGP_KEY_END && state->arg_num == 1 && command->run == sql_program_import && names_member) {
        memcpy(arguments.paths[1], arguments.paths[0], PATH_MAX);
    } else if (key == ARGP_KEY_END && state->arg_num < command->path_count) {
        cli_misuse(state, "give %s",
                   command->run == sql_program_import ? "PLAIN and DATABASE, or PLAIN and --id" : command->paths);
    }
    return ARGP_ERR_UNKNOWN;
}

static void print_version(FILE *stream, struct argp_state *state)
{
    (void)state;
    (void)fprintf(stream, SQL_PROGRAM " %s\n", dgraft_version());
}

static int run_without_command(const char *word)
{
    const bool asks = strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0 || strcmp(word, "help") == 0;
    FILE *stream = asks ? stdout : stderr;
    if (strcmp(word, "--version") == 0 || strcmp(word, "-V") == 0) {
        print_version(stdout, NULL);
        return EXIT_SUCCESS;
    }
    if (!asks && word[0] != '\0') {
        char escaped[256];
        (void)fprintf(stream, SQL_PROGRAM ": no command is called `%s`\n",
                      cli_escape_text(word, escaped, sizeof escaped));
    }

    (void)fputs("Usage: " SQL_PROGRAM
                " COMMAND [OPTION...]\nSets up, runs and exports replicated SQLite databases.\n\n",
                stream);
    for (size_t i = 0; i < COMMAND_COUNT; i++) {
        (void)fprintf(stream, "  %-8s %s\n", commands[i].name, commands[i].summary);
    }

    (void)fputs("\nEach command has --help. For status, members and backups, use raftctl.\n"
                "Exit code: 0 done; 1 failed; 2 misuse.\n",
                stream);
    return asks ? EXIT_SUCCESS : CLI_EXIT_MISUSE;
}

static void print_line(int code, const char *line)
{
    (void)fprintf(stderr, SQL_PROGRAM ": %s%s\n", code == SQLITE_WARNING ? "warning: " : "", line);
}

int main(int argc, char **argv)
{
    static char name[32];
    struct sql_why why;
    cli_standard_files();
    cli_standard_signals();
    cli_standard_escape();
    for (size_t i = 0; argc > 1 && i < COMMAND_COUNT; i++) {
        if (strcmp(argv[1], commands[i].name) == 0) {
            command = &commands[i];
        }
    }

    if (command == NULL) {
        return run_without_command(argc > 1 ? argv[1] : "");
    }

    const struct argp groups[] = {{.options = command->options[0], .parser = parse_option},
                                  {.options = command->options[1], .parser = parse_option},
                                  {.options = command->options[2], .parser = parse_option}};
    const struct argp_child children[] = {{.argp = &groups[0]}, {.argp = &groups[1]}, {.argp = &groups[2]}, {0}};
    const struct argp argp = {
        .parser = parse_path, .args_doc = command->paths, .doc = command->help, .children = children};
    (void)snprintf(name, sizeof name, SQL_PROGRAM " %s", command->name);
    argv[1] = name;
    argp_err_exit_status = CLI_EXIT_MISUSE;
    argp_program_version_hook = print_version;
    cli_parse(&argp, argc - 1, argv + 1, NULL);
    sql_log_to(print_line);
    cli_stub_use_options();
    const int code = command->run(&arguments, &why);
    if (code != EXIT_SUCCESS) {
        sql_log(SQLITE_ERROR, command->path_count > 0 ? arguments.paths[0] : command->name, why.text);
    }
    return code;
}
