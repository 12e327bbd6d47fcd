/* raftctl verify: compares the directories of a cluster's nodes. It only reads, and works while the nodes run. */
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_parse.h"
#include "tools/raftctl/common/archive_folders.h"
#include "tools/raftctl/common/commands.h"
#include "tools/raftctl/common/finding_report.h"
#include "tools/raftctl/input/input_files.h"
#include "verify_view.h"

#include <argp.h>
#include <stdlib.h>
#include <string.h>

enum option_key { OPTION_JSON = 'j', OPTION_QUIET = 'q' };

/* With a short --keep, another folder may expire during the next try. */
#define TRIES_MAX 20u

struct arguments {
    struct verify_options view;
    bool json;
    char **paths; /* the arguments that are not options */
    int path_count;
    const char *found[VERIFY_DIRECTORIES_MAX]; /* what they hold: a tar file may have several directories */
    unsigned found_count;
    char folders[VERIFY_DIRECTORIES_MAX][ARCHIVE_PATH_BYTES]; /* for those that are folders of an archive */
    struct dgraft_why lost_ends[VERIFY_DIRECTORIES_MAX];
};

static const struct argp_option options[] = {
    {"json", OPTION_JSON, NULL, 0, "Print one JSON object per line", 0},
    {"quiet", OPTION_QUIET, NULL, 0, "Print only the verdict", 0},
    {0},
};

/* This and the next two return false after an error message. */
static bool add_path(const char *program, struct arguments *arguments, const char *path)
{
    if (arguments->found_count == VERIFY_DIRECTORIES_MAX) {
        (void)fprintf(stderr, "%s: at most %d directories; of a larger archive, name some folders\n", program,
                      VERIFY_DIRECTORIES_MAX);
        return false;
    }
    arguments->found[arguments->found_count++] = path;
    return true;
}

/* Each folder may be sound although the archive's end is missing, so this asks what a restore would. */
static void check_end(struct arguments *arguments, const char *root)
{
    char chosen[ARCHIVE_PATH_BYTES];
    struct dgraft_why why;
    if (dgraft_stored_choose_folder(input_fs(), &(struct dgraft_stored_source){.path = root}, chosen, &why) ==
        DGRAFT_STATUS_NOT_FOUND) {
        arguments->lost_ends[arguments->found_count - 1] = why;
    }
}

/* Adds the folders with a backup, of the archive's newest history. */
static bool add_archive(const char *program, struct arguments *arguments, const char *root)
{
    struct stored_folders folders;
    struct dgraft_why why = {.text = "the archive has no folder with a backup"};
    const unsigned before = arguments->found_count;
    const bool is_read = archive_folders_read(input_fs(), root, &folders, &why) == DGRAFT_OK;
    bool fits = true;
    for (size_t i = 0; is_read && fits && i < folders.count; i++) {
        if (folders.items[i].files.has_snapshot_file &&
            folders.items[i].history == folders.items[folders.count - 1].history) {
            char *path = arguments->folders[arguments->found_count % VERIFY_DIRECTORIES_MAX];
            fits = add_path(program, arguments, memcpy(path, folders.items[i].path, ARCHIVE_PATH_BYTES));
        }
    }
    if (is_read && folders.count > 0 && folders.items[0].history != folders.items[folders.count - 1].history) {
        (void)fprintf(stderr, "%s: leaves out the archive's earlier histories; `raftctl inspect` checks those\n",
                      program);
    }
    dgraft_stored_free_folders(&folders);

    char escaped[2 * DGRAFT_WHY_BYTES];
    if (fits && arguments->found_count == before) {
        (void)fprintf(stderr, "%s: %s\n", program, cli_escape_text(why.text, escaped, sizeof escaped));
    } else if (fits) {
        check_end(arguments, root);
    }
    return fits && arguments->found_count > before;
}

static bool open_paths(const char *program, struct arguments *arguments)
{
    for (int i = 0; i < arguments->path_count; i++) {
        struct input input;
        if (!input_open_or_report(program, arguments->paths[i], &input)) {
            return false;
        }
        for (unsigned k = 0; k < input.count; k++) {
            const bool is_archive = dgraft_archive_kind(input_fs(), input.paths[k]) == ARCHIVE_ROOT;
            if (!(is_archive ? add_archive : add_path)(program, arguments, input.paths[k])) {
                return false;
            }
        }
    }

    if (arguments->found_count == 0) {
        (void)fprintf(stderr, "%s: which directories? Those of different nodes of one cluster, and any backups\n",
                      program);
    }
    return arguments->found_count > 0;
}

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    (void)argument;
    switch (key) {
    case OPTION_JSON:
        arguments->json = true;
        return 0;
    case OPTION_QUIET:
        arguments->view.quiet = true;
        return 0;
    case ARGP_KEY_ARGS:
        arguments->paths = state->argv + state->next;
        arguments->path_count = state->argc - state->next;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

const struct argp command_verify_argp = {
    options,
    parse,
    "DIRECTORY...",
    "Compares the directories of a cluster's nodes. Checks that entries with the same index and term are identical, "
    "and that a majority has every committed entry. Reports where logs diverge, and which node can supply entries that "
    "another has lost. Given too few for a majority, it names the one to restore if the others are lost for good. It "
    "changes nothing, and the nodes may be running. A backup among the arguments is compared with "
    "the state that each directory had at the backup's entry. An archive is compared like a backup, and also entry by "
    "entry."
    "\v" INPUT_HELP " Exit code: 0 no findings, 1 findings, 2 misuse, an unreadable directory, directories of "
    "different clusters, or two directories of one node.\n\n"
    "Examples:\n"
    "  raftctl verify n1 n2 n3",
    NULL,
    NULL,
    NULL};

/* Returns whether a folder of an archive has lost its backup, which is how the archiver begins to delete it. */
static bool has_expired_folder(const struct arguments *arguments)
{
    struct archive_folder folder;
    for (unsigned i = 0; i < arguments->found_count; i++) {
        if (arguments->found[i] == arguments->folders[i] &&
            dgraft_archive_read_folder(input_fs(), arguments->found[i], &folder, NULL) == DGRAFT_OK &&
            !folder.has_snapshot_file) {
            return true;
        }
    }
    return false;
}

static int verify_paths(FILE *stream, const char *program, struct arguments *arguments)
{
    arguments->found_count = 0;
    memset(arguments->lost_ends, 0, sizeof arguments->lost_ends);
    if (!open_paths(program, arguments)) {
        return argp_err_exit_status;
    }
    for (unsigned i = 0; i < arguments->found_count && !finding_note_owner(arguments->found[i]); i++) {
    }
    return (int)(arguments->json ? verify_show_json : verify_show_text)(stream, input_fs(), arguments->found,
                                                                        arguments->found_count, &arguments->view);
}

int command_verify(int argc, char **argv)
{
    struct arguments arguments = {.json = false};
    arguments.view.lost_ends = arguments.lost_ends;
    cli_parse(&command_verify_argp, argc, argv, &arguments);

    /* The report is held back, because a folder that expires meanwhile looks damaged. */
    for (unsigned tries = 1;; tries++) {
        char *text = NULL;
        size_t size = 0;
        FILE *stream = open_memstream(&text, &size);
        const int exit_code = verify_paths(stream != NULL ? stream : stdout, argv[0], &arguments);
        if (stream == NULL || fclose(stream) != 0) {
            return stream == NULL ? exit_code : argp_err_exit_status;
        }

        const bool is_final = exit_code == EXIT_SUCCESS || tries == TRIES_MAX || !has_expired_folder(&arguments);
        (void)fwrite(text, 1, is_final ? size : 0, stdout);
        free(text);
        if (is_final) {
            return exit_code;
        }
    }
}
