/* Decides whether a path needs unpacking, and finds dgraft's files in what was unpacked (input_files.h). */
#include "input_files.h"

#include "input_store.h"
#include "input_unpack.h"
#include "storage/archive/archive_files.h"
#include "storage/inspection/rebuilt_headers.h"
#include "storage/names/file_names.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/cli/cli_number.h"
#include "tools/common/cli/cli_stub.h"

#include <dgraft/program.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* A path that input_open has listed. */
struct listed {
    struct listed *next;
    char path[];
};

static struct listed *all_listed;
static struct rebuilt_headers rebuilt;   /* all zero: not in use */
static struct archive_view archive_view; /* the same; it is needed once a path is an archive, or a folder of one */

const char *input_name(const char *path)
{
    return strcmp(path, "-") == 0 ? "standard input" : path;
}

struct dgraft_fs *input_fs(void)
{
    if (rebuilt.below != NULL) {
        return &rebuilt.fs;
    }
    return archive_view.below != NULL ? &archive_view.fs : input_store_fs();
}

bool input_has_rebuilt_header(void)
{
    return rebuilt.has_rebuilt;
}

void input_rebuild_headers(const char *directory)
{
    char path[PATH_MAX];
    struct dgraft_inspect_summary summary;
    (void)snprintf(path, sizeof path, "%s/" DGRAFT_STATE_FILE, directory);
    if (dgraft_inspect(input_fs(), path, &(struct dgraft_inspect_visitor){.context = NULL}, &summary, NULL) ==
            DGRAFT_OK &&
        summary.has_identity) {
        (void)dgraft_rebuilt_headers_fs(&rebuilt, input_store_fs(), &summary.identity);
    }
}

void input_close(void)
{
    rebuilt = (struct rebuilt_headers){.below = NULL};
    archive_view.below = NULL;
    input_store_keep(0);
    while (all_listed != NULL) {
        struct listed *next = all_listed->next;
        free(all_listed);
        all_listed = next;
    }
}

/* Lists the first `length` bytes of a path, once. */
static bool list_path(struct input *input, const char *path, size_t length)
{
    for (unsigned i = 0; i < input->count; i++) {
        if (strlen(input->paths[i]) == length && memcmp(input->paths[i], path, length) == 0) {
            return true;
        }
    }

    if (input->count == INPUT_PATHS_MAX) {
        (void)dgraft_why_set(&input->why, DGRAFT_STATUS_CONFIG,
                             "it holds more than %u directories and backups; name one, as in %.300s", INPUT_PATHS_MAX,
                             input->paths[0]);
        return false;
    }

    struct listed *listed = calloc(1, sizeof *listed + length + 1);
    if (listed == NULL) {
        (void)dgraft_why_set(&input->why, DGRAFT_STATUS_NO_MEMORY, "out of memory");
        return false;
    }

    memcpy(listed->path, path, length);
    listed->next = all_listed;
    all_listed = listed;
    input->paths[input->count++] = listed->path;
    return true;
}

static bool begins_with(const char *path, const char magic[4])
{
    struct dgraft_fs *fs = input_fs();
    char head[4] = {0};
    const int file = fs->ops->open(fs, path, DGRAFT_FS_READ);
    if (file < 0) {
        return false;
    }
    const bool equal = fs->ops->pread(fs, file, head, sizeof head, 0) > 0 && memcmp(head, magic, sizeof head) == 0;
    (void)fs->ops->close(fs, file);
    return equal;
}

static bool is_node_file(const char *name)
{
    return strcmp(name, DGRAFT_STATE_FILE) == 0 || dgraft_name_is_segment(name);
}

/* Returns whether a file is in the folder of dropped segments of a node's directory, and `root` includes that directory. */
static bool is_kept_by_node(const char *path, const char *root)
{
    static const char folder[] = "/kept/";
    size_t count;
    const struct input_file *files = input_store_files(&count);
    const size_t name_at = (size_t)(strrchr(path, '/') + 1 - path);
    if (name_at < strlen(root) + strlen(folder) ||
        strncmp(path + name_at - strlen(folder), folder, strlen(folder)) != 0) {
        return false;
    }

    const size_t length = name_at - strlen(folder) + 1;
    for (size_t i = 0; i < count; i++) {
        if (strncmp(files[i].path, path, length) == 0 && is_node_file(files[i].path + length)) {
            return true;
        }
    }
    return false;
}

/* Returns the length of the path of the archive in whose folder a file is; 0 if it is in none, or that is not below
 * `root`. */
static size_t find_archive(const char *path, const char *root)
{
    char folder[ARCHIVE_PATH_BYTES];
    struct archive_name name;
    const char *slash = strrchr(dgraft_archive_parent(path, folder), '/');
    const bool is_found = slash != NULL && strlen(folder) > strlen(root) && dgraft_archive_name_parse(slash + 1, &name);
    return is_found ? (size_t)(slash - folder) : 0;
}

/* Lists the directories in an archive that have a segment, and either `state` or another segment. The folders of
 * one of dgraft's archives are listed as one. */
static bool list_nodes(struct input *input, const char *root)
{
    size_t count;
    const struct input_file *files = input_store_files(&count);
    for (size_t i = 0; i < count; i++) {
        const char *path = files[i].path;
        if (input_store_below(path, root) == NULL || !dgraft_name_is_segment(strrchr(path, '/') + 1) ||
            is_kept_by_node(path, root)) {
            continue;
        }
        const size_t archive_length = find_archive(path, root);
        const size_t length = archive_length != 0 ? archive_length : (size_t)(strrchr(path, '/') - path);
        bool node = archive_length != 0;
        for (size_t k = 0; k < count && !node; k++) {
            const char *other = files[k].path;
            node =
                strncmp(other, path, length + 1) == 0 && strcmp(other, path) != 0 && is_node_file(other + length + 1);
        }
        if (node && !list_path(input, path, length)) {
            return false;
        }
    }
    return true;
}

/* Lists backups, segments and state files that are not part of a listed directory. */
static bool list_single_files(struct input *input, const char *root)
{
    size_t count;
    const struct input_file *files = input_store_files(&count);
    const unsigned nodes = input->count;
    const char *only = NULL;
    size_t members = 0;

    for (size_t i = 0; i < count; i++) {
        const char *path = files[i].path;
        bool wanted = input_store_below(path, root) != NULL;
        if (wanted) {
            members++;
            only = path;
        }
        for (unsigned k = 0; k < nodes && wanted; k++) {
            const char *name = input_store_below(path, input->paths[k]);
            wanted = name == NULL || strchr(name, '/') != NULL;
        }
        wanted = wanted && !is_kept_by_node(path, root) && find_archive(path, root) == 0 &&
                 (dgraft_name_is_segment(strrchr(path, '/') + 1) || begins_with(path, "dgsn") ||
                  begins_with(path, "dglg") || begins_with(path, "dgst"));
        if (wanted && !list_path(input, path, strlen(path))) {
            return false;
        }
    }
    return members != 1 || list_path(input, only, strlen(only)); /* a flight record, for example */
}

static int compare_paths(const void *a, const void *b)
{
    return strverscmp(*(const char *const *)a, *(const char *const *)b);
}

/* Lists what an unpacked path holds. */
static bool list_content(struct input *input, const char *root)
{
    size_t count;
    const struct input_file *files = input_store_files(&count);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(files[i].path, root) == 0) {
            return list_path(input, root, strlen(root));
        }
    }

    if (!list_nodes(input, root) || !list_single_files(input, root)) {
        return false;
    }
    if (input->count == 0) {
        (void)dgraft_why_set(&input->why, DGRAFT_STATUS_NOT_FOUND,
                             "the archive has no node's directory, segment or backup there; `tar -tf` lists its files");
    }
    qsort((void *)input->paths, input->count, sizeof input->paths[0], compare_paths);
    return input->count > 0;
}

/* Opens the file or pipe that a path names or leads into, and shortens the path to that. Returns -1 if there is
 * nothing to unpack. */
static int open_packed(char *path)
{
    struct stat facts;
    uint8_t head[INPUT_HEAD_BYTES];
    while (stat(path, &facts) != 0) {
        char *slash = strrchr(path, '/');
        if (errno != ENOTDIR || slash == NULL) {
            return -1;
        }
        *slash = '\0';
    }

    /* O_NONBLOCK: do not wait for a writer that may never open the pipe. */
    const int file =
        S_ISREG(facts.st_mode) || S_ISFIFO(facts.st_mode) ? open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;
    if (file < 0) {
        return -1;
    }

    const ssize_t got = pread(file, head, sizeof head, 0);
    if (S_ISFIFO(facts.st_mode) ? fcntl(file, F_SETFL, 0) == 0 : got > 0 && input_is_packed(head, (size_t)got)) {
        return file;
    }

    (void)close(file);
    return -1;
}

/* Unpacks a source, unless an earlier path has led into it. */
static bool unpack_once(struct input *input, int source, const char *name)
{
    const char *limit = getenv(INPUT_MIB_NAME);
    uint64_t mib = INPUT_MIB_DEFAULT;
    size_t count;
    const struct input_file *files = input_store_files(&count);

    for (size_t i = 0; i < count; i++) {
        if (strcmp(files[i].path, name) == 0 || input_store_below(files[i].path, name) != NULL) {
            return true;
        }
    }

    if (limit != NULL && limit[0] != '\0' && !cli_number(limit, 1, UINT32_MAX, &mib)) {
        (void)dgraft_why_set(&input->why, DGRAFT_STATUS_CONFIG,
                             INPUT_MIB_NAME " must be a number of MiB from 1 on, not '%.40s'", limit);
        return false;
    }
    if (isatty(source) == 1) {
        (void)dgraft_why_set(&input->why, DGRAFT_STATUS_CONFIG, "it is a terminal; redirect it from a file or a pipe");
        return false;
    }

    const enum input_unpacked result = input_unpack(source, name, mib << 20, &input->why);
    input->incomplete = result == INPUT_INCOMPLETE;
    return result == INPUT_UNPACKED;
}

static bool open_path(const char *path, struct input *input)
{
    char packed[PATH_MAX];
    char root[PATH_MAX];
    *input = (struct input){.count = 0};
    if (strcmp(path, "-") == 0) {
        return unpack_once(input, STDIN_FILENO, input_name(path)) && list_content(input, input_name(path));
    }

    size_t length = (size_t)snprintf(packed, sizeof packed, "%s", path);
    const int source = length < sizeof packed ? open_packed(packed) : -1;
    if (source < 0) {
        input->paths[input->count++] = path;
        return true;
    }

    while (path[length - 1] == '/') {
        length--;
    }

    (void)snprintf(root, sizeof root, "%.*s", (int)length, path);
    const bool unpacked = unpack_once(input, source, packed);
    (void)close(source);
    return unpacked && list_content(input, root);
}

/* The newest folder speaks for an archive. */
static void note_program(const char *path)
{
    struct archive_list list;
    char folder[ARCHIVE_PATH_BYTES];
    if (dgraft_archive_list(input_fs(), path, &list, NULL) == DGRAFT_OK && list.count > 0) {
        path = dgraft_archive_path(path, list.names[list.count - 1].text, folder);
    }
    free(list.names);

    struct dgraft_program program;
    struct dgraft_why unread;
    if (dgraft_program_read(input_fs(), path, &program, &unread) == DGRAFT_OK) {
        cli_stub_note_program(program.name);
    }
}

bool input_open(const char *path, struct input *input)
{
    char replica[PATH_MAX];
    if (cli_stub_find_replica(path, replica)) {
        cli_stub_use_words();
        *input = (struct input){.count = 0};
        return list_path(input, replica, strlen(replica));
    }

    const bool had_archive = archive_view.below != NULL;
    archive_view.below = NULL; /* unpacking may replace the file system below it */
    const bool opened = open_path(path, input);
    for (unsigned i = 0; opened && i < input->count; i++) {
        if (had_archive || dgraft_archive_kind(input_store_fs(), input->paths[i]) != ARCHIVE_NONE) {
            (void)dgraft_archive_view(&archive_view, input_store_fs(), UINT64_MAX);
        }
        note_program(input->paths[i]);
    }
    return opened;
}

static bool report(const char *program, const char *path, const struct input *input)
{
    char name[1024];
    char reason[2 * DGRAFT_WHY_BYTES];
    (void)fprintf(stderr, "%s: %s: %s%s\n", program, cli_escape_text(input_name(path), name, sizeof name),
                  input->incomplete ? "incomplete: " : "", cli_escape_text(input->why.text, reason, sizeof reason));
    return false;
}

bool input_open_or_report(const char *program, const char *path, struct input *input)
{
    return input_open(path, input) || report(program, path, input);
}

const char *input_open_one(const char *program, const char *path)
{
    struct input input;
    char name[1024];
    if (!input_open_or_report(program, path, &input)) {
        return NULL;
    }
    if (input.count == 1) {
        return input.paths[0];
    }

    (void)fprintf(stderr, "%s: %s holds %u directories or files, but this command reads one; %s:\n", program,
                  cli_escape_text(input_name(path), name, sizeof name), input.count,
                  strcmp(path, "-") == 0 ? "save it as a file, and name one of these in it" : "name one of these");
    for (unsigned i = 0; i < input.count; i++) {
        (void)fprintf(stderr, "  %s\n", cli_escape_text(input.paths[i], name, sizeof name));
    }
    return NULL;
}

/* Returns whether a file or pipe needs unpacking, without consuming its bytes. */
static bool peek_is_packed(int source)
{
    uint8_t head[INPUT_HEAD_BYTES];
    int copy[2];
    ssize_t got = pread(source, head, sizeof head, 0);
    if (got < 0 && errno == ESPIPE && pipe2(copy, O_CLOEXEC) == 0) {
        got = tee(source, copy[1], sizeof head, 0) > 0 ? read(copy[0], head, sizeof head) : 0;
        (void)close(copy[0]);
        (void)close(copy[1]);
    }
    return got > 0 && input_is_packed(head, (size_t)got);
}

FILE *input_open_stream(const char *program, const char *path)
{
    struct input input = {.count = 0};
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "rbe");
    if (file != NULL && !peek_is_packed(fileno(file))) {
        return file;
    }
    if (file != NULL || errno == ENOTDIR) {
        const char *inner = input_open_one(program, path);
        if (file != NULL) {
            (void)fclose(file);
        }
        if (inner == NULL) {
            return NULL;
        }
        file = input_store_stream(inner);
    }
    if (file == NULL) {
        (void)dgraft_why_set(&input.why, DGRAFT_STATUS_IO, "%s", strerror(errno));
        (void)report(program, path, &input);
    }
    return file;
}
