/* raftctl backup: copies the state of a running cluster at one moment to a file.
 *
 * Each backup is written to a temporary file of its own, which takes FILE's name when it is whole. So several backups to
 * one FILE do not disturb each other, and the one that reaches furthest stays. A backup for standard output
 * waits in such a file, too: a copy may have to begin again at another server, and only a checked one is passed on. */
#include "backup_fetch.h"
#include "node/state/backup_target.h"
#include "storage/names/file_names.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_file.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/common/cli/cli_stub.h"
#include "tools/raftctl/common/client_options.h"
#include "tools/raftctl/common/commands.h"
#include "tools/raftctl/common/json_output.h"
#include "wire/posix/draft_file.h"
#include "wire/posix/plural.h"

#include <dgraft/sealing.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct arguments {
    struct client_options client;
    bool json;
    const char *file;
    bool streams; /* to standard output */
    bool force;
};

enum { OPTION_FORCE = 256 };
enum { EXIT_UNCONFIRMED = 3 };

static const struct argp_option options[] = {
    {"force", OPTION_FORCE, NULL, 0,
     "Accept a state that has diverged, and mark FILE as suspect. Exit with 0 also if no majority has confirmed the "
     "backup",
     0},
    {"json", 'j', NULL, 0, "Print the summary as JSON", 0},
    {0},
};

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    switch (key) {
    case OPTION_FORCE:
        arguments->force = true;
        return 0;
    case 'j':
        arguments->json = true;
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &arguments->client;
        return 0;
    case ARGP_KEY_ARG:
        if (arguments->file != NULL) {
            argp_error(state, "one file, not %s as well", argument);
        }
        if (argument[0] == '\0') {
            argp_error(state, "the file's name is empty: name a file, or give - for standard output");
        } else if (cli_stub_is_at(argument)) {
            argp_error(state, "that is the stub file of a database: give it to --servers, and name another file");
        }
        arguments->streams = strcmp(argument, "-") == 0;
        if (arguments->streams && isatty(STDOUT_FILENO) == 1) {
            argp_error(state, "standard output is a terminal: redirect it, or name a file");
        }
        arguments->file = argument;
        return 0;
    case ARGP_KEY_NO_ARGS:
        argp_error(state, "to which file?");
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const char *temporary_directory(void)
{
    const char *directory = getenv("TMPDIR");
    return directory != NULL && directory[0] != '\0' ? directory : "/tmp";
}

/* Returns what a regular file is if no backup may replace it; otherwise NULL. */
static const char *irreplaceable_kind(const char *path)
{
    static const char database_magic[] = "SQLite format 3";
    char magic[sizeof database_magic] = "";
    char why[DGRAFT_WHY_BYTES];
    struct dgraft_key keys[2];
    FILE *file = fopen(path, "rbe");
    if (file != NULL) {
        (void)!fread(magic, sizeof magic, 1, file);
        (void)fclose(file);
    }

    const enum dgraft_status status = dgraft_keys_read(path, &keys[0], &keys[1], why, sizeof why);
    const bool is_key = status == DGRAFT_OK || status == DGRAFT_STATUS_CONFIG; /* which others can read */
    explicit_bzero(keys, sizeof keys);
    return is_key ? "a key file" : memcmp(magic, database_magic, sizeof magic) == 0 ? "an SQLite database" : NULL;
}

/* Finds out which file to replace. Returns false after an error message. */
static bool find_target(struct backup *backup, const char *file)
{
    struct stat found;
    char escaped[512];
    if (realpath(file, backup->target) == NULL) {
        (void)snprintf(backup->target, sizeof backup->target, "%s", file);
    }
    if (dgraft_path_is_reserved(backup->target)) {
        (void)fprintf(stderr, "%s: %s is for a node's own file; give the name of a file outside of its directory\n",
                      backup->program, cli_escape_text(file, escaped, sizeof escaped));
        return false;
    }
    if (lstat(file, &found) != 0) {
        return errno == ENOENT || backup_file_error(backup, "make", file);
    }
    if (stat(file, &found) != 0 || !S_ISREG(found.st_mode)) {
        (void)fprintf(stderr,
                      "%s: cannot replace %s, which is not a regular file; give the name of a new file, or - for "
                      "standard output\n",
                      backup->program, cli_escape_text(file, escaped, sizeof escaped));
        return false;
    }

    const char *kind = irreplaceable_kind(file);
    if (kind != NULL) {
        (void)fprintf(stderr, "%s: cannot replace %s, which is %s; give the name of a new file\n", backup->program,
                      cli_escape_text(file, escaped, sizeof escaped), kind);
        return false;
    }
    return realpath(file, backup->target) != NULL || backup_file_error(backup, "replace", file);
}

static bool print_refusal(const struct backup *backup, const struct dgraft_why *why)
{
    char escaped[2 * DGRAFT_WHY_BYTES];
    (void)fprintf(stderr, "%s: ", backup->program);
    if (backup->last_copy_of != 0) {
        (void)fprintf(stderr, "only node %" PRIu64 ", whose files are lost, can make a backup; ", backup->last_copy_of);
    }
    (void)fprintf(stderr, "%s\n", cli_escape_text(why->text, escaped, sizeof escaped));
    return false;
}

static bool is_confirmed(const struct backup *backup)
{
    return backup->last_copy_of == 0 && !backup->is_in_doubt;
}

static void print_json(FILE *stream, const struct backup *backup, const char *file)
{
    const struct backup_contents *contents = &backup->contents;
    json_t *object = json_object();
    (void)output_set_bytes(object, "file", (const uint8_t *)file, strlen(file));
    json_object_set_new(object, "cluster_id", output_id(contents->cluster));
    output_set_number(object, "index", contents->index);
    output_set_number(object, "bytes", contents->file_bytes);
    json_object_set_new(object, "keys", contents->has_keys ? output_number(contents->keys) : json_null());
    json_object_set_new(object, "confirmed", json_boolean(is_confirmed(backup)));
    json_object_set_new(object, "wrong_state", json_boolean(backup->diverged_node != 0));
    output_print(stream, object, OUTPUT_LINE);
}

static void print_text(FILE *stream, const struct backup *backup, const char *file)
{
    const struct backup_contents *contents = &backup->contents;
    char escaped[512];
    (void)fprintf(stream,
                  "%s: ", strcmp(file, "-") == 0 ? "standard output" : cli_escape_text(file, escaped, sizeof escaped));
    if (contents->has_keys) {
        (void)fprintf(stream, "%" PRIu64 " key%s, ", contents->keys, plural_s(contents->keys));
    }
    (void)fprintf(stream, "as of entry %" PRIu64 ", %" PRIu64 " byte%s\n", contents->index, contents->file_bytes,
                  plural_s(contents->file_bytes));
}

static void report(const struct backup *backup, const struct arguments *arguments)
{
    const struct backup_contents *contents = &backup->contents;
    (arguments->json ? print_json : print_text)(arguments->streams ? stderr : stdout, backup, arguments->file);
    if (backup->diverged_node != 0) {
        (void)fprintf(stderr, "%s: warning: this is the state of node %" PRIu64 ", which has diverged\n",
                      backup->program, backup->diverged_node);
    } else if (backup->is_in_doubt) {
        (void)fprintf(stderr,
                      "%s: warning: the members' states differ, and no majority is known to have this one: see "
                      "`raftctl status`, and make another backup when that is settled\n",
                      backup->program);
    }
    if (backup->last_copy_of == 0) {
        return;
    }

    (void)fprintf(stderr,
                  "%s: warning: no leader could confirm this backup. It is from the memory of node %" PRIu64
                  ", whose files are lost, and lacks any write that the cluster confirmed after entry %" PRIu64 ". ",
                  backup->program, backup->last_copy_of, contents->index);
    if (backup->newest_known > contents->index) {
        (void)fprintf(stderr, "Entries up to %" PRIu64 " are known to be committed. ", backup->newest_known);
    }
    (void)fputs("Keep the other members' directories, which may have more. If they return, make another backup\n",
                stderr);
}

static bool stream_backup(struct backup *backup)
{
    if (!backup_fetch(backup)) {
        return false;
    }
    cli_part_drop(); /* the reader may take long, and this process may be killed meanwhile */
    return cli_file_print(backup->file) || backup_file_error(backup, "write", "standard output");
}

static bool store_backup(struct backup *backup)
{
    struct backup_target older;
    struct dgraft_why why;
    if (!dgraft_backup_target_open(&older, dgraft_fs_posix(), backup->target, &why)) {
        return print_refusal(backup, &why);
    }
    if (!backup_fetch(backup)) {
        return false;
    }

    if (backup->is_in_doubt && older.before != 0 && !backup->force) {
        (void)dgraft_why_set(
            &why, DGRAFT_STATUS_DAMAGED,
            "%.300s is kept, because the members' states differ, and no majority is known to have this "
            "one: see `raftctl status`, or name a new file",
            backup->target);
        return print_refusal(backup, &why);
    }

    const enum backup_fate fate = dgraft_backup_target_judge(&older, backup->contents.index, &why);
    if (fate == BACKUP_IS_REFUSED) {
        return print_refusal(backup, &why);
    }
    if (fate == BACKUP_IS_OVERTAKEN) {
        cli_part_drop();
        return true;
    }
    if (!cli_part_match(backup->file, backup->target)) {
        char escaped[512];
        (void)fprintf(stderr, "%s: note: only you can read %s now, because its group cannot be kept: %s\n",
                      backup->program, cli_escape_text(backup->target, escaped, sizeof escaped), strerror(errno));
    }

    const enum draft_end end = dgraft_draft_publish(backup->file, cli_part_name(), backup->target);
    return end == DRAFT_PUBLISHED ||
           backup_file_error(backup, end == DRAFT_NOT_DURABLE ? "sync the directory after replacing" : "make",
                             backup->target);
}

static const struct argp_child children[] = {{&client_argp, 0, NULL, 0}, {0}};

const struct argp command_backup_argp = {
    options,
    parse,
    "FILE",
    "Copies a consistent state of a running cluster to FILE, and checks the copy. An existing FILE is replaced only "
    "when the new one is complete, and reaches at least as far."
    "\vThe backup holds every write that was confirmed before the command began. If a server fails, stalls or has a "
    "diverged state, another one is asked. --timeout limits the time without progress, not the whole copy. As a last "
    "resort the backup is made from the memory of a node whose files are lost.\n"
    "Exit code: 0 done, 1 failed, 2 wrong use, 3 FILE is written, but may lack confirmed writes or hold a disputed "
    "state.\n"
    "If FILE is -, the backup is first checked in $TMPDIR, which needs space for it. It then goes to standard output, "
    "and the summary to standard error. Nothing then protects an older file, and a pipe may hide the exit code.\n"
    "`raftctl restore` makes a new cluster from a backup, and `raftctl list --files FILE` shows raftd's keys in it.\n\n"
    "Examples:\n"
    "  raftctl backup demo.backup --timeout 2m --servers 127.0.0.1:7001\n"
    "  raftctl backup - --servers 127.0.0.1:7001 | gzip >demo.backup.gz",
    children,
    NULL,
    NULL};

int command_backup(int argc, char **argv)
{
    struct arguments arguments = {.client = {.timeout_seconds = 10}};
    int exit_code = EXIT_FAILURE;
    cli_parse(&command_backup_argp, argc, argv, &arguments);
    static struct backup backup;
    backup.program = argv[0];
    backup.force = arguments.force;
    backup.shows_progress = true;
    backup.bytes_max = UINT64_MAX;
    backup.timeout_ns = (dgraft_time_ns)(arguments.client.timeout_seconds * 1e9);
    if (arguments.streams) {
        (void)snprintf(backup.target, sizeof backup.target, "%s/raftctl-backup", temporary_directory());
    } else if (!find_target(&backup, arguments.file)) {
        return EXIT_FAILURE;
    }

    backup.client = client_open(argv[0], &arguments.client, &exit_code);
    if (backup.client == NULL) {
        return exit_code;
    }

    exit_code = EXIT_FAILURE;
    backup.file = cli_part_open(backup.target);
    if (backup.file >= 0) {
        backup.path = cli_part_name();
        if (arguments.streams ? stream_backup(&backup) : store_backup(&backup)) {
            report(&backup, &arguments);
            exit_code = is_confirmed(&backup) || arguments.force ? EXIT_SUCCESS : EXIT_UNCONFIRMED;
        } else {
            cli_part_drop();
        }
        (void)close(backup.file);
    } else if (arguments.streams) {
        (void)backup_file_error(&backup, "make a file in TMPDIR, which is", temporary_directory());
    } else {
        (void)backup_file_error(&backup, "make a file beside", backup.target);
    }

    dgraft_client_close(backup.client);
    return exit_code;
}
