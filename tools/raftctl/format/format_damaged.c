/* Loads what can still be read of damaged files (format_damaged.h). */
#include "format_damaged.h"

#include "format_sessions.h"
#include "format_snapshot.h"
#include "node/state/machine_stream.h"
#include "storage/names/file_names.h"
#include "tools/common/cli/cli_escape.h"
#include "tools/common/kv/kv_snapshot.h"
#include "tools/raftctl/input/input_files.h"
#include "wire/posix/plural.h"

#include <dgraft/stored_state.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct saving {
    struct kv *kv;
    struct format_snapshot snapshot;
};

/* The newest snapshot of a directory by its name. */
struct newest {
    struct dgraft_position position;
    char name[64];
};

static int on_name(void *context, const char *name)
{
    struct newest *newest = context;
    const struct dgraft_position position = dgraft_snapshot_named_loosely(name);
    if (position.index > newest->position.index) {
        newest->position = position;
        (void)snprintf(newest->name, sizeof newest->name, "%s", name);
    }
    return 0;
}

/* Returns the position of a directory's newest snapshot, damaged or not, and its path. */
static struct dgraft_position find_newest(const char *directory, char *path, size_t path_bytes)
{
    struct dgraft_fs *fs = input_fs();
    struct newest newest = {.name = ""};
    (void)fs->ops->list(fs, directory, on_name, &newest);
    (void)snprintf(path, path_bytes, "%s/%s", directory, newest.name);
    return newest.position;
}

static bool is_file(const char *path)
{
    struct dgraft_fs *fs = input_fs();
    struct newest newest = {.name = ""};
    return fs->ops->list(fs, path, on_name, &newest) == -ENOTDIR;
}

/* Reads a damaged snapshot, unless it is of another cluster. Returns false if there is no memory. */
static bool read_snapshot(const char *path, uint64_t cluster, struct format_snapshot *snapshot,
                          struct format_damaged *out)
{
    (void)snprintf(out->snapshot, sizeof out->snapshot, "%s", path);
    const bool good = format_snapshot_read(input_fs(), path, snapshot);
    if (cluster != 0 && snapshot->cluster != 0 && snapshot->cluster != cluster) {
        format_snapshot_free(snapshot);
    }
    out->intact = snapshot->intact;
    out->keys = snapshot->keys;
    out->mark = snapshot->mark;
    out->position = snapshot->position;
    out->suspect = snapshot->suspect;
    return good;
}

static bool add_snapshot(void *context)
{
    struct saving *saving = context;
    return format_snapshot_add(&saving->snapshot, &saving->kv->items);
}

static enum dgraft_status no_memory(struct format_damaged *out)
{
    return dgraft_why_set(&out->why, DGRAFT_STATUS_NO_MEMORY, "out of memory");
}

static enum dgraft_status load_file(const char *path, struct saving *saving, struct dgraft_position *applied,
                                    struct format_damaged *out)
{
    if (!read_snapshot(path, 0, &saving->snapshot, out) || (out->intact > 0 && !add_snapshot(saving))) {
        return no_memory(out);
    }

    const struct format_snapshot *snapshot = &saving->snapshot;
    const struct dgraft_state_machine machine = kv_machine(saving->kv);
    struct format_sessions sessions = {.count = 0};
    if (snapshot->sessions != NULL &&
        format_sessions_load(&sessions, snapshot->sessions, snapshot->sessions_bytes, 0)) {
        out->missing.version = sessions.upgraded_to;
        format_sessions_free(&sessions);
    }
    if (!dgraft_machine_understands(&machine, out->missing.version, &out->why)) {
        return out->why.code;
    }

    *applied = snapshot->position;
    return out->intact > 0 ? DGRAFT_OK
                           : dgraft_why_set(&out->why, DGRAFT_STATUS_DAMAGED,
                                            "%.300s is damaged, and no intact checksum covers any of its keys", path);
}

static enum dgraft_status load_directory(const char *directory, const char *intact, uint64_t cluster,
                                         struct saving *saving, struct dgraft_position *applied,
                                         struct format_damaged *out)
{
    struct dgraft_fs *fs = input_fs();
    const struct dgraft_state_machine machine = kv_machine(saving->kv);
    struct format_snapshot *snapshot = &saving->snapshot;
    struct dgraft_stored_state state;
    char path[sizeof out->snapshot];
    struct dgraft_position newest = find_newest(directory, path, sizeof path);
    if (intact != NULL) {
        const struct dgraft_stored_source source = {.path = intact, .accept_suspect = true}; /* the caller decides */
        const enum dgraft_status status = dgraft_stored_state_load_to(fs, &source, &machine, &state, &out->why);
        if (status != DGRAFT_OK) {
            return status;
        }
        *applied = state.applied;
        out->distrust = state.suspect;
    }
    if (newest.index <= applied->index) {
        newest = *applied;
        if (intact != NULL) {
            format_snapshot_read_sessions(fs, intact, snapshot);
        }
    } else if (!read_snapshot(path, cluster, snapshot, out)) {
        return no_memory(out);
    }

    const struct format_base base = {.position = newest,
                                     .sessions = snapshot->sessions,
                                     .sessions_bytes = snapshot->sessions_bytes,
                                     .add = snapshot->intact > 0 ? add_snapshot : NULL,
                                     .partial = snapshot->intact < snapshot->keys,
                                     .context = saving};
    const enum dgraft_status status = format_salvage(fs, directory, &machine, &base, applied, &out->missing, &out->why);
    return status != DGRAFT_OK || applied->index != 0
               ? status
               : dgraft_why_set(&out->why, DGRAFT_STATUS_DAMAGED,
                                "%.300s: nothing can be read of its log, nor a snapshot", directory);
}

enum dgraft_status format_damaged_load(const char *source, const char *intact, uint64_t cluster, struct kv *kv,
                                       struct dgraft_position *applied, struct format_damaged *out)
{
    struct saving saving = {.kv = kv};
    *out = (struct format_damaged){.snapshot = ""};
    *applied = (struct dgraft_position){0, 0};
    const enum dgraft_status status = is_file(source) ? load_file(source, &saving, applied, out)
                                                      : load_directory(source, intact, cluster, &saving, applied, out);
    format_snapshot_free(&saving.snapshot);
    return status;
}

bool format_damaged_helps(const char *source)
{
    struct format_snapshot snapshot;
    char path[sizeof((struct format_damaged *)NULL)->snapshot];
    if (is_file(source)) {
        (void)snprintf(path, sizeof path, "%s", source);
    } else {
        (void)find_newest(source, path, sizeof path);
    }
    const bool helps = format_snapshot_read(input_fs(), path, &snapshot) && snapshot.intact > 0;
    format_snapshot_free(&snapshot);
    return helps;
}

static void print_entries(const struct format_range *range, const char *what)
{
    if (range->count > 0) {
        (void)printf("  %" PRIu64 " entr%s %s, from entry %" PRIu64 " to %" PRIu64
                     ": keys that they changed may be missing or have older values, and deleted keys may be back\n",
                     range->count, range->count == 1 ? "y" : "ies", what, range->first, range->last);
    }
}

void format_damaged_print(const struct format_damaged *damaged)
{
    char escaped[2 * sizeof damaged->snapshot];
    const bool one = damaged->missing.doubtful == 1;
    const char *path = cli_escape_text(damaged->snapshot, escaped, sizeof escaped);
    if (damaged->intact > 0) {
        (void)printf("  %s is damaged: %" PRIu64 " of its %" PRIu64 " key%s %s certainly intact, and saved%s\n", path,
                     damaged->intact, damaged->keys, plural_s(damaged->keys), plural(damaged->intact, "is", "are"),
                     damaged->intact < damaged->keys ? "; the others may be missing" : "");
    } else if (damaged->snapshot[0] != '\0') {
        (void)printf("  %s is damaged, and no intact checksum covers any of its keys: they may be missing\n", path);
    }

    print_entries(&damaged->missing.in_snapshot, "of the damaged snapshot cannot be read from the log either");
    print_entries(&damaged->missing.entries, "cannot be read");
    if (damaged->missing.doubtful > 0) {
        (void)printf("  %" PRIu64 " command%s in the log may have been applied before, and %s left out: keys may be "
                     "missing or have older values, and deleted keys may be back\n",
                     damaged->missing.doubtful, one ? "" : "s", one ? "is" : "are");
    }
    if (damaged->missing.undecided > 0) {
        (void)printf("  commands with a condition are left out after the damage, because it is unknown whether the "
                     "condition held: %" PRIu64 " in all; `raftctl log --kind put-if,delete-if` shows them\n",
                     damaged->missing.undecided);
    }
}
