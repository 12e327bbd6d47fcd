#include "sql_aside.h"

#include "file_names.h"
#include "sql_directory.h"

#include <dgraft/fs.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define DRAFT_NAME  SQL_ASIDE_NAME ".new"
#define MARK_SUFFIX ".mark"

/* The node goes on writing to its last segment, which is the one before the last if the next is prepared. */
#define OPEN_SEGMENTS 2u

struct folders {
    const char *from;
    const char *to;
    uint64_t last_segment;
};

/* A file that may still change is copied, and so is one that cannot be linked. A missing one is left out. */
static int keep_file(const struct folders *folders, const char *name, bool may_change)
{
    char from[PATH_MAX];
    char to[PATH_MAX];
    (void)sql_directory_path(folders->from, name, from);
    (void)sql_directory_path(folders->to, name, to);
    if (access(from, F_OK) != 0 && errno == ENOENT) {
        return 0;
    }
    return !may_change && linkat(AT_FDCWD, from, AT_FDCWD, to, AT_SYMLINK_FOLLOW) == 0 ? 0 : sql_copy_file(from, to);
}

static int note_segment(void *context, const char *name)
{
    struct folders *folders = context;
    const uint64_t sequence = dgraft_segment_sequence(name);
    folders->last_segment = sequence > folders->last_segment ? sequence : folders->last_segment;
    return 0;
}

static bool is_mark(const char *name)
{
    const char *suffix = strrchr(name, '.');
    return suffix != NULL && strcmp(suffix, MARK_SUFFIX) == 0;
}

/* Returns 0 or a negative errno, as `list` does. */
static int keep_node_file(void *context, const char *name)
{
    const struct folders *folders = context;
    const uint64_t sequence = dgraft_segment_sequence(name);
    if (sequence != 0 || dgraft_snapshot_named(name).index != 0) {
        return -keep_file(folders, name, sequence != 0 && sequence + OPEN_SEGMENTS > folders->last_segment);
    }
    return is_mark(name) ? -keep_file(folders, name, true) : 0;
}

/* `state` comes last, because a batch of the log may name the newest save of it. */
static int keep_node(const char *directory, const char *draft)
{
    char from[PATH_MAX];
    char to[PATH_MAX];
    struct dgraft_fs *fs = dgraft_fs_posix();
    struct folders folders = {.from = sql_directory_path(directory, SQL_REPLICA_NAME, from),
                              .to = sql_directory_path(draft, SQL_REPLICA_NAME, to)};
    int error = mkdir(to, 0700) == 0 ? -fs->ops->list(fs, from, note_segment, &folders) : errno;
    error = error != 0 ? error : -fs->ops->list(fs, from, keep_node_file, &folders);
    error = error != 0 ? error : keep_file(&folders, DGRAFT_STATE_FILE, true);
    return error != 0 ? error : sql_directory_sync(to);
}

static int fill_draft(const char *directory, const char *draft)
{
    static const char *const names[] = {SQL_DATA_NAME, SQL_OLD_DATA_NAME, SQL_CHECKPOINT_NAME};
    const struct folders folders = {.from = directory, .to = draft};
    int error = mkdir(draft, 0700) == 0 ? keep_node(directory, draft) : errno;
    for (size_t i = 0; error == 0 && i < sizeof names / sizeof *names; i++) {
        error = keep_file(&folders, names[i], false);
    }
    return error != 0 ? error : sql_directory_sync(draft);
}

static int remove_file(const char *path, const struct stat *facts, int kind, struct FTW *place)
{
    (void)facts, (void)kind, (void)place;
    return remove(path);
}

static void remove_draft(const char *draft)
{
    (void)nftw(draft, remove_file, 4, FTW_DEPTH | FTW_PHYS);
}

int sql_aside_keep(const char *directory, char kept[PATH_MAX])
{
    char draft[PATH_MAX];
    (void)sql_directory_numbered_path(directory, SQL_ASIDE_NAME, kept);
    remove_draft(sql_directory_path(directory, DRAFT_NAME, draft));
    int error = fill_draft(directory, draft);
    if (error == 0) {
        error = rename(draft, kept) == 0 ? sql_directory_sync(directory) : errno;
    }
    remove_draft(draft);
    return error;
}
