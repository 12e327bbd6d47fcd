/* raftctl: the command-line tool for nodes of dgraft. This file finds the command; each has a file of its own,
 * command_NAME.c. */
#include "raftctl_hint.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_nearest.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/common/cli/cli_standard.h"
#include "tools/common/cli/cli_value.h"
#include "tools/common/cli/cli_words.h"
#include "tools/raftctl/bench/bench_command.h"
#include "tools/raftctl/common/commands.h"

#include <argp.h>
#include <dgraft/status.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

/* What a command's standard output is for. */
enum output {
    PRINTS,   /* it is all that the command does: it ends as soon as nobody reads */
    RESULTS,  /* the same, but ending at once would leave something incomplete */
    CONFIRMS, /* it confirms something that is done, also if the output is lost */
    PASSES    /* it belongs to another program, which inherits SIGPIPE as raftctl has found it */
};

enum group { KEYS, CALLS, CLUSTER, BACKUPS, FILES, DEVELOPERS, GROUPS };

static const char *const headings[GROUPS] = {
    [KEYS] = "Keys and values of raftd",
    [CALLS] = "Calling a replicated program",
    [CLUSTER] = "Setting up and running a cluster",
    [BACKUPS] = "Snapshots and backups",
    [FILES] = "Examining a node's files",
    [DEVELOPERS] = "For developers",
};

struct command {
    const char *name;
    const char *help; /* NULL: not listed in the help */
    int (*run)(int argc, char **argv);
    const struct argp *argp; /* NULL: no options may come before its name */
    enum output output;
    enum group group;
};

/* In the order of the help. */
static const struct command commands[] = {
    {"put", "store a value under a key", command_put, &command_put_argp, CONFIRMS, KEYS},
    {"get", "print the value of a key", command_get, &command_get_argp, PRINTS, KEYS},
    {"list", "list the keys, or export keys and values", command_list, &command_list_argp, PRINTS, KEYS},
    {"watch", "follow the changes of keys, or a program's events", command_watch, &command_watch_argp, PRINTS, KEYS},
    {"delete", "remove a key", command_delete, &command_delete_argp, CONFIRMS, KEYS},
    {"load", "store files, or import keys and values", command_load, &command_load_argp, CONFIRMS, KEYS},
    {"lock", "run a command on one machine at a time", command_lock, &command_lock_argp, PASSES, KEYS},

    {"submit", "submit a command, and print its result", command_submit, &command_submit_argp, CONFIRMS, CALLS},
    {"query", "send a query, and print the answer", command_query, &command_query_argp, PRINTS, CALLS},

    {"format", "make the directory of a new node", command_format, &command_format_argp, CONFIRMS, CLUSTER},
    {"key", "make the keys of a cluster and of its clients", command_key, &command_key_argp, CONFIRMS, CLUSTER},
    {"status", "show the leader, the members and their health", command_status, &command_status_argp, PRINTS, CLUSTER},
    {"serve", "serve metrics, a health check and a live page over HTTP", command_serve, &command_serve_argp, CONFIRMS,
     CLUSTER},
    {"member", "list, add, promote, demote, move and remove members", command_member, &command_member_argp, CONFIRMS,
     CLUSTER},
    {"transfer", "hand leadership to another node", command_transfer, &command_transfer_argp, CONFIRMS, CLUSTER},
    {"upgrade", "raise the version of the cluster's commands", command_upgrade, &command_upgrade_argp, CONFIRMS,
     CLUSTER},

    {"snapshot", "make nodes write a snapshot and drop the log before it", command_snapshot, &command_snapshot_argp,
     CONFIRMS, BACKUPS},
    {"archive", "follow the log into files that never change, for another site", command_archive, &command_archive_argp,
     CONFIRMS, BACKUPS},
    {"backup", "copy the state of a running cluster to a file", command_backup, &command_backup_argp, CONFIRMS,
     BACKUPS},
    {"restore", "make a new cluster from an archive or a backup, also at an earlier point", command_restore,
     &command_restore_argp, CONFIRMS, BACKUPS},

    {"log", "print, search and follow the entries of a log", command_log, &command_log_argp, PRINTS, FILES},
    {"inspect", "show what a node's files hold, and check them for damage", command_inspect, &command_inspect_argp,
     PRINTS, FILES},
    {"verify", "compare the files of several nodes, or with a backup", command_verify, &command_verify_argp, PRINTS,
     FILES},

    {"replay", "replay a flight record, and report the first difference", command_replay, &command_replay_argp, PRINTS,
     DEVELOPERS},
    {"decode", "print the datagrams of a packet capture", command_decode, &command_decode_argp, PRINTS, DEVELOPERS},
    {"bench", "measure throughput and latency on this machine", command_bench, &command_bench_argp, RESULTS,
     DEVELOPERS},
    {"bench-node", NULL, command_bench_node, NULL, RESULTS, DEVELOPERS},
};

#define COMMAND_COUNT (sizeof(commands) / sizeof(commands[0]))

static void print_help(FILE *stream)
{
    (void)fputs("Usage: raftctl [OPTION...] COMMAND [ARGUMENT...]\n"
                "Sets up, operates and examines dgraft clusters.\n",
                stream);
    for (size_t i = 0; i < COMMAND_COUNT; i++) {
        if (i == 0 || commands[i].group != commands[i - 1].group) {
            (void)fprintf(stream, "\n%s:\n", headings[commands[i].group]);
        }
        if (commands[i].help != NULL) {
            (void)fprintf(stream, "  %-10s %s\n", commands[i].name, commands[i].help);
        }
    }

    (void)fputs("\n`raftctl help COMMAND` describes a command; --version prints the version.\n"
                "Exit code: 0 done and healthy, 1 refused, damaged or unreachable, 2 misuse.\n\n"
                "Examples:\n"
                "    # Three nodes on this machine, for the commands' examples:\n"
                "    raftctl key new three.key && export DGRAFT_KEY=three.key\n"
                "    for n in 1 2 3; do\n"
                "      raftctl format n$n --cluster demo --node $n \\\n"
                "        --members 1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003\n"
                "      raftd n$n --key three.key --record n$n.flight &\n"
                "    done\n"
                "    raftctl --servers 127.0.0.1:7001 status --wait"
                "\n",
                stream);
}

/* Returns whether standard output is a pipe that nobody reads any more. */
static bool reader_has_ended(void)
{
    struct pollfd output = {.fd = STDOUT_FILENO, .events = POLLOUT};
    return poll(&output, 1, 0) == 1 && (output.revents & POLLERR) != 0;
}

/* Returns the exit code: an error if the output could not be written completely, unless it only confirms what is done.
 * If its reader has ended, as `head` does, ends the process as that ends any other command: by SIGPIPE, without a
 * message. */
static int finish(int code, enum output output)
{
    const bool done = output == CONFIRMS && code == EXIT_SUCCESS;
    if (cli_standard_written()) {
        return code;
    }
    if (reader_has_ended()) {
        if (done) {
            return code;
        }
        (void)signal(SIGPIPE, SIG_DFL);
        (void)raise(SIGPIPE);
    }

    (void)fprintf(stderr, "raftctl: %snot all output was written: is the disk full?\n", done ? "done, but " : "");
    return code == EXIT_SUCCESS && !done ? EXIT_FAILURE : code;
}

static void version(FILE *stream, struct argp_state *state)
{
    (void)state;
    (void)fprintf(stream, "raftctl %s\n", dgraft_version());
}

/* Returns the command that the words ask for, and sets *at to the index of its name; or returns NULL, and sets *at to the
 * first word that no command understands. Options may come first, and only a command's own options tell whether the word
 * after one is its value: `--key status get KEY`, but `--json status`. */
static const struct command *find_command(int argc, char **argv, int *at)
{
    const struct command *found = NULL;
    int understood = 1;
    for (size_t i = 0; i < COMMAND_COUNT; i++) {
        const int end = commands[i].argp != NULL ? cli_options_end(commands[i].argp, argc, argv) : 1;
        if (end < argc && strcasecmp(argv[end], commands[i].name) == 0 && (found == NULL || end < *at)) {
            found = &commands[i];
            *at = end;
        }
        understood = end > understood ? end : understood;
    }

    if (found == NULL) {
        *at = understood;
    }
    return found;
}

/* The same for a command whose name follows an option that is not its own, such as -h or a typing error. The command then
 * prints its help or reports the option, and does nothing else. Leaves *at alone if it returns NULL. */
static const struct command *find_after_other_option(int argc, char **argv, int *at)
{
    for (int word = 2; word < argc; word++) {
        for (size_t i = 0; i < COMMAND_COUNT; i++) {
            if (commands[i].argp == NULL || strcasecmp(argv[word], commands[i].name) != 0) {
                continue;
            }
            const int end = cli_options_end(commands[i].argp, argc, argv);
            if (end < word && argv[end][0] == '-' && strcmp(argv[end], "-") != 0 && strcmp(argv[end], "--") != 0) {
                *at = word;
                return &commands[i];
            }
        }
    }
    return NULL;
}

/* Runs a command with all words but its name, which is argv[at]. */
static int run(const struct command *command, int argc, char **argv, int at)
{
    static char title[32];
    (void)snprintf(title, sizeof(title), "raftctl %s", command->name);
    memmove(argv + 2, argv + 1, (size_t)(at - 1) * sizeof(*argv));
    argv[1] = title;
    if (command->output != PASSES) {
        (void)signal(SIGPIPE, command->output == PRINTS ? SIG_DFL : SIG_IGN);
    }
    return finish(command->run(argc - 1, argv + 1), command->output);
}

static bool is_help_option(const char *word)
{
    return strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0 || strcmp(word, "-?") == 0;
}

/* Handles the word that stands where a command's name should; NULL: there is no such word. */
static int run_without_command(const char *word)
{
    const char *names[COMMAND_COUNT];
    char escaped[64];
    char nearest[CLI_NEAREST_BYTES];
    if (word == NULL) {
        (void)fputs("raftctl: which command? `raftctl --help` lists them\n", stderr);
        return CLI_EXIT_MISUSE;
    }
    if (is_help_option(word)) {
        print_help(stdout);
        return finish(EXIT_SUCCESS, PRINTS);
    }
    if (strcmp(word, "--version") == 0 || strcmp(word, "-V") == 0) {
        version(stdout, NULL);
        return finish(EXIT_SUCCESS, PRINTS);
    }

    for (size_t i = 0; i < COMMAND_COUNT; i++) {
        names[i] = commands[i].help != NULL ? commands[i].name : NULL;
    }

    const char *meant = raftctl_hint(word);
    if (meant != NULL) {
        (void)snprintf(nearest, sizeof(nearest), "; did you mean %s?", meant);
    } else {
        (void)cli_nearest(word, names, COMMAND_COUNT, "", nearest);
    }

    (void)fprintf(stderr, "raftctl: there is no command '%s'%s `raftctl --help` lists all\n",
                  cli_escape_text(word, escaped, sizeof(escaped)), nearest[0] != '\0' ? nearest : ";");
    return CLI_EXIT_MISUSE;
}

int main(int argc, char **argv)
{
    static char help[] = "--help";
    int at = 0;
    cli_standard_files();
    cli_standard_signals();
    cli_standard_escape();
    dgraft_use_words(&cli_raftd_words);
    argp_program_version_hook = version;
    if (argc > 1 && strcasecmp(argv[1], "help") == 0) {
        argv[1] = help;
    }

    const struct command *command = find_command(argc, argv, &at);
    if (command == NULL && (at >= argc || raftctl_hint(argv[at]) == NULL)) {
        command = find_after_other_option(argc, argv, &at);
    }
    if (command != NULL) {
        return run(command, argc, argv, at);
    }

    if (argc > 2 && is_help_option(argv[1]) && argv[2][0] != '-' && strcasecmp(argv[2], "help") != 0) {
        at = 2; /* the help is wanted for a command that does not exist */
    }
    return run_without_command(at < argc ? argv[at] : NULL);
}
