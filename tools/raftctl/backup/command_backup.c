/* raftctl backup: copies the state of a running cluster at one moment to a file.
 *
 * The file is that of a snapshot, which the leader makes for it. A read through the leader comes first: it proves that
 * this server leads, and that it has applied every write confirmed before.
 *
 * Each backup is written to a temporary file of its own, which takes FILE's name when it is whole. So several backups to
 * one FILE do not disturb each other, and the one that succeeds last stays. */
#include "client_options.h"
#include "commands.h"
#include "member_view.h"

#include <cli_escape.h>
#include <cli_file.h>
#include <dgraft/record.h>
#include <dgraft/stored_state.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <kv.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { TRIES_MAX = 10 }; /* for a leader that changes, or makes newer snapshots while one is copied */

struct arguments {
    struct client_options client;
    const char *file;
};

struct backup {
    const char *program;
    struct kv_client *client;
    int leader;            /* its index in the client's list of servers */
    char target[PATH_MAX]; /* FILE, or the file that it links to */
    int file;
    dgraft_index index;
    uint64_t size;
};

static error_t parse(int key, char *argument, struct argp_state *state)
{
    struct arguments *arguments = state->input;
    switch (key) {
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &arguments->client;
        return 0;
    case ARGP_KEY_ARG:
        if (arguments->file != NULL) {
            argp_error(state, "one file, not %s as well", argument);
        }
        if (strcmp(argument, "-") == 0) {
            argp_error(state, "a backup is checked before it replaces a file, so it cannot go to standard output");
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

static bool complain(const struct backup *backup, const char *what, const char *path)
{
    char escaped[512];
    (void)fprintf(stderr, "%s: cannot %s %s: %s\n", backup->program, what,
                  cli_escape_text(path, escaped, sizeof escaped), strerror(errno));
    return false;
}

/* Makes the leader take a snapshot of everything it has applied, unless it has one. Returns false after an error
 * message. */
static bool ask_snapshot(const struct backup *backup, const struct member_view *view)
{
    uint8_t payload[KV_SNAPSHOT_BYTES];
    struct kv_ask ask = {
        .kind = KV_SNAPSHOT, .payload = payload, .payload_bytes = sizeof payload, .server = backup->leader};
    dgraft_put_u64(payload, strtoull(view->store, NULL, 16));
    dgraft_put_u64(payload + 8, view->applied);
    kv_client_call(backup->client, &ask);
    kv_ask_clear(&ask);
    if (ask.fate != KV_DONE) {
        (void)client_failed(backup->program, &ask);
    }
    return ask.fate == KV_DONE;
}

/* Finds the leader with a read that it answers, and gets its status. *again: the status is not of the process that
 * answered the read, so what it has applied may be less. */
static bool look_for_leader(struct backup *backup, struct member_view *view, bool *again)
{
    const dgraft_time_ns begun_ns = kv_clock();
    uint8_t payload[16];
    struct kv_ask read = {.kind = KV_GET,
                          .payload = payload,
                          .payload_bytes = (uint32_t)kv_payload_begin(payload, "x", 1),
                          .server = KV_LEADER};
    kv_client_call(backup->client, &read);
    backup->leader = (int)read.sent_to;
    kv_ask_clear(&read);
    if (read.fate != KV_DONE) {
        (void)client_failed(backup->program, &read);
        return false;
    }
    if (!member_view_ask(backup->client, backup->leader, view)) {
        (void)fprintf(stderr, "%s: the leader does not answer any more: try again\n", backup->program);
        return false;
    }
    *again = (read.node != 0 && view->node != read.node) || view->runs_ms < (kv_clock() - begun_ns) / 1000000;
    return true;
}

static bool find_leader(struct backup *backup, struct member_view *view)
{
    bool again = true;
    for (int tries = 0; again && tries < TRIES_MAX; tries++) {
        if (!look_for_leader(backup, view, &again)) {
            return false;
        }
    }
    if (again) {
        (void)fprintf(stderr, "%s: the leader changes or restarts again and again: see `raftctl status`\n",
                      backup->program);
    }
    return !again;
}

/* Requests the snapshot's bytes from an offset on. Returns false after an error message. */
static bool ask_part(const struct backup *backup, uint64_t offset, struct kv_ask *ask)
{
    uint8_t payload[8];
    *ask = (struct kv_ask){
        .kind = KV_BACKUP, .payload = payload, .payload_bytes = sizeof payload, .server = backup->leader};
    dgraft_put_u64(payload, offset);
    kv_client_call(backup->client, ask);
    if (ask->fate == KV_DONE && ask->answer_bytes >= KV_BACKUP_HEAD_BYTES) {
        return true;
    }
    if (ask->fate == KV_REFUSED && !kv_ask_timed_out(ask)) { /* older servers refuse unknown requests */
        char escaped[2 * KV_WHY_BYTES];
        (void)fprintf(stderr, "%s: the leader gives no backup; is raftd there as new as this command? It says: %s\n",
                      backup->program, cli_escape_text(ask->why, escaped, sizeof escaped));
    } else {
        (void)client_failed(backup->program, ask);
    }
    kv_ask_clear(ask);
    return false;
}

/* Gets the leader's newest snapshot, and how many it has failed to make. */
static bool look(struct backup *backup, uint64_t *failed)
{
    struct kv_ask ask = {.kind = KV_STATUS, .server = backup->leader};
    kv_client_call(backup->client, &ask);
    json_t *root = ask.fate == KV_DONE ? json_loadb((const char *)ask.answer, ask.answer_bytes, 0, NULL) : NULL;
    const json_t *snapshots = json_object_get(root, "snapshots");
    backup->index = (dgraft_index)json_integer_value(json_object_get(snapshots, "index"));
    *failed = (uint64_t)json_integer_value(json_object_get(snapshots, "failed"));
    json_decref(root);
    if (ask.fate != KV_DONE) {
        (void)client_failed(backup->program, &ask);
    }
    kv_ask_clear(&ask);
    return ask.fate == KV_DONE;
}

/* Waits until there is a snapshot of everything that the leader had applied. That takes as long as writing it to the
 * disk, and longer if an older one was already being made, so the request is repeated each second. */
static bool await_snapshot(struct backup *backup, const struct member_view *view)
{
    const struct timespec pause = {.tv_nsec = 50000000};
    uint64_t failed_before = 0;
    uint64_t failed = 0;
    if (!look(backup, &failed_before)) {
        return false;
    }
    for (unsigned polls = 0; backup->index < view->applied; polls++) {
        if ((polls % 20 == 0 && !ask_snapshot(backup, view)) || !look(backup, &failed)) {
            return false;
        }
        if (failed > failed_before) {
            (void)fprintf(stderr, "%s: the leader cannot write a snapshot: see what it logs, and its disk\n",
                          backup->program);
            return false;
        }
        (void)nanosleep(&pause, NULL);
    }
    return true;
}

/* Copies the snapshot. *again: a newer one has replaced it. */
static bool copy(struct backup *backup, bool *again)
{
    size_t got = KV_BACKUP_BYTES_MAX;
    *again = false;
    for (backup->size = 0; got == KV_BACKUP_BYTES_MAX && !*again;) {
        struct kv_ask ask;
        if (!ask_part(backup, backup->size, &ask)) {
            return false;
        }
        *again = dgraft_get_u64(ask.answer) != backup->index;
        backup->index = dgraft_get_u64(ask.answer);
        got = ask.answer_bytes - KV_BACKUP_HEAD_BYTES;
        const ssize_t wrote = pwrite(backup->file, ask.answer + KV_BACKUP_HEAD_BYTES, got, (off_t)backup->size);
        kv_ask_clear(&ask);
        if (wrote < 0 || (size_t)wrote != got) {
            errno = wrote < 0 ? errno : ENOSPC;
            return complain(backup, "write", cli_part_name());
        }
        backup->size += got;
    }
    return *again || (ftruncate(backup->file, (off_t)backup->size) == 0 && fsync(backup->file) == 0) ||
           complain(backup, "write", cli_part_name());
}

/* Reads the file back as a restore would. */
static bool check(const struct backup *backup, struct kv_stats *stats)
{
    struct kv *kv = kv_new();
    struct dgraft_inspect_summary summary = {.commit = 0};
    struct dgraft_position applied = {0, 0};
    struct dgraft_why why = {.text = "out of memory"};
    bool good = false;
    if (kv != NULL) {
        const struct dgraft_state_machine machine = kv_machine(kv);
        good = dgraft_stored_state_load(dgraft_fs_posix(), cli_part_name(), &machine, &summary, &applied, &why) ==
                   DGRAFT_OK &&
               applied.index == backup->index;
        kv_stats(kv, stats);
    }
    if (!good) {
        char escaped[2 * DGRAFT_WHY_BYTES];
        (void)fprintf(stderr, "%s: what arrived cannot be read back: %s\n", backup->program,
                      cli_escape_text(why.text, escaped, sizeof escaped));
    }
    kv_free(kv);
    return good;
}

/* Returns whether the path is, or would be, a file of a node's directory. Any other file there may be a backup. */
static bool is_nodes_file(const char *path)
{
    static const char *const names[] = {"state", "lock",    "log-",         "spare",      "snapshot",
                                        "moved", "partial", "program.mark", "origin.mark"};
    const char *slash = strrchr(path, '/');
    const int parent = slash != NULL ? (int)(slash - path) + 1 : 0;
    char state[PATH_MAX];
    char magic[4] = "";
    bool named = false;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        named = named || strncmp(path + parent, names[i], strlen(names[i])) == 0;
    }
    if (!named || snprintf(state, sizeof state, "%.*sstate", parent, path) >= (int)sizeof state) {
        return false;
    }
    const int file = open(state, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    const bool found = file >= 0 && pread(file, magic, sizeof magic, 0) == (ssize_t)sizeof magic &&
                       memcmp(magic, "dgst", sizeof magic) == 0;
    if (file >= 0) {
        (void)close(file);
    }
    return found;
}

/* Finds out which file to replace. Returns false after an error message. */
static bool find_target(struct backup *backup, const char *file)
{
    struct stat found;
    char escaped[512];
    if (realpath(file, backup->target) == NULL) {
        (void)snprintf(backup->target, sizeof backup->target, "%s", file);
    }
    if (is_nodes_file(backup->target)) {
        (void)fprintf(stderr, "%s: %s is for a node's own file; give the name of a file outside of its directory\n",
                      backup->program, cli_escape_text(file, escaped, sizeof escaped));
        return false;
    }
    if (lstat(file, &found) != 0) {
        return errno == ENOENT || complain(backup, "make", file);
    }
    if (stat(file, &found) != 0 || !S_ISREG(found.st_mode)) {
        (void)fprintf(stderr, "%s: cannot replace %s, which is not a regular file; give the name of a new file\n",
                      backup->program, cli_escape_text(file, escaped, sizeof escaped));
        return false;
    }
    return realpath(file, backup->target) != NULL || complain(backup, "replace", file);
}

static bool make(struct backup *backup, struct kv_stats *stats)
{
    struct member_view view;
    bool again = true;
    if (!find_leader(backup, &view) || !await_snapshot(backup, &view)) {
        return false;
    }
    for (int tries = 0; again && tries < TRIES_MAX; tries++) {
        if (!copy(backup, &again)) {
            return false;
        }
    }
    if (again) {
        (void)fprintf(stderr,
                      "%s: newer snapshots replace the one that is copied: try again when fewer writes arrive\n",
                      backup->program);
        return false;
    }
    if (!check(backup, stats)) {
        return false;
    }
    if (!cli_part_match(backup->file, backup->target)) {
        char escaped[512];
        (void)fprintf(stderr, "%s: note: only you can read %s now, because its group cannot be kept: %s\n",
                      backup->program, cli_escape_text(backup->target, escaped, sizeof escaped), strerror(errno));
    }
    return cli_part_keep(backup->target) || complain(backup, "make", backup->target);
}

int command_backup(int argc, char **argv)
{
    static const struct argp_child children[] = {{&client_argp, 0, NULL, 0}, {0}};
    static const struct argp argp = {
        NULL,
        parse,
        "FILE",
        "Copies all keys and values of a running cluster, as they are at one moment, to FILE, and reads it back. An "
        "older "
        "FILE is replaced when the new one is whole."
        "\vEvery write that was confirmed before the command began is in it. `raftctl format --from FILE` makes a new "
        "cluster of it, and `raftctl list --files FILE` shows the keys.",
        children,
        NULL,
        NULL};
    struct arguments arguments = {.client = {.timeout_seconds = 10}};
    struct kv_stats stats = {.keys = 0};
    int exit_code = EXIT_FAILURE;
    (void)argp_parse(&argp, argc, argv, 0, NULL, &arguments);
    static struct backup backup;
    backup.program = argv[0];
    if (!find_target(&backup, arguments.file)) {
        return EXIT_FAILURE;
    }
    backup.client = client_open(argv[0], &arguments.client, &exit_code);
    if (backup.client == NULL) {
        return exit_code;
    }
    exit_code = EXIT_FAILURE;
    backup.file = cli_part_open(backup.target);
    if (backup.file >= 0) {
        if (make(&backup, &stats)) {
            char escaped[512];
            (void)printf("%s: %" PRIu64 " keys, as of entry %" PRIu64 ", %" PRIu64 " bytes\n",
                         cli_escape_text(arguments.file, escaped, sizeof escaped), stats.keys, backup.index,
                         backup.size);
            exit_code = EXIT_SUCCESS;
        } else {
            cli_part_drop();
        }
        (void)close(backup.file);
    } else {
        (void)complain(&backup, "make a file beside", backup.target);
    }
    kv_client_close(backup.client);
    return exit_code;
}
