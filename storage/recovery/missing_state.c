/* Explains why a directory has no `state` file, from the names of the files in it (missing_state.h). */
#include "missing_state.h"

#include "storage/log/disk_format.h"
#include "storage/log/segment_pool.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

enum { SHOWN_BYTES = 61 };

struct names_seen {
    bool foreign;            /* there is a name that dgraft never uses */
    char shown[SHOWN_BYTES]; /* that name, in printable characters */
    bool ours;               /* there is a name that formatting uses */
    bool grown;              /* there is a segment, or a prepared one, that formatting does not make */
};

/* Copies a name for a message. It may contain any byte except '/', so bytes that could control a terminal are
 * replaced. */
static void show(const char *name, char shown[SHOWN_BYTES])
{
    size_t i = 0;
    for (; i < SHOWN_BYTES - 1u && name[i] != '\0'; i++) {
        const bool printable = name[i] >= ' ' && name[i] <= '~';
        shown[i] = (char)(printable ? name[i] : '?');
    }
    shown[i] = '\0';
}

static int see_name(void *context, const char *name)
{
    struct names_seen *seen = context;
    const uint64_t sequence = dgraft_segment_sequence(name);
    if (sequence > 1 || dgraft_spare_number(name) != 0 || dgraft_snapshot_named(name).index != 0) {
        seen->grown = true;
    } else if (sequence == 1 || strcmp(name, DGRAFT_LOCK_FILE) == 0 || strcmp(name, DGRAFT_STATE_DRAFT) == 0) {
        seen->ours = true;
    } else if (!seen->foreign) {
        seen->foreign = true;
        show(name, seen->shown);
    }
    return 0;
}

/* Initial members that are formatted again can form an empty cluster. */
#define INITIAL_MEMBERS_ONCE "but never format a member that has run before as an initial member again"

enum dgraft_status dgraft_why_missing_state(struct dgraft_why *why, struct dgraft_disk *disk)
{
    struct names_seen seen = {0};
    const int error = disk->fs->ops->list(disk->fs, disk->place, see_name, &seen);
    if (error < 0) {
        const enum dgraft_status status = dgraft_why_errno(why, disk, "open", "", error);
        if (error == -ENOENT) {
            dgraft_why_remedy(why, "; ",
                              "check the path; `raftctl format` makes a new directory, " INITIAL_MEMBERS_ONCE);
        }
        return status;
    }

    /* This case comes first: a node that has run may have voted, so its owner must not be advised to format again. */
    if (seen.grown) {
        (void)dgraft_why_set(
            why, DGRAFT_STATUS_DAMAGED,
            "%.200s has a node's log or snapshot, but its `state` is not there: term and vote are lost",
            disk->directory);
        dgraft_why_remedy(why, DGRAFT_WHY_UNCHANGED, dgraft_remedy_for_damage());
        dgraft_why_place(why, disk->directory, 0, 0);
        return DGRAFT_STATUS_DAMAGED;
    }
    if (seen.foreign) {
        return dgraft_why_set(
            why, DGRAFT_STATUS_NOT_FOUND,
            "%.200s is not a node's directory: it has no `state`, but other files (%s); check the path",
            disk->directory, seen.shown);
    }
    if (!seen.ours) {
        return dgraft_why_set(
            why, DGRAFT_STATUS_NOT_FOUND,
            "%.200s is empty: check the path, or prepare it for a node with `raftctl format`, " INITIAL_MEMBERS_ONCE,
            disk->directory);
    }

    return dgraft_why_set(why, DGRAFT_STATUS_NOT_FOUND,
                          "%.200s has only what a format leaves that never finished (no `state`); if no node has ever "
                          "run on it, prepare it again with `raftctl format`",
                          disk->directory);
}
