/* Reads the members from a stopped node's directory, and determines whether it belongs to a cluster's only voter
 * (only_voter.h). */
#include "only_voter.h"

#include "moved_members.h"
#include "wire/posix/c_locale.h"

#include "node/state/snapshot_state.h"
#include "storage/names/file_names.h"
#include <dgraft/stored_state.h>

#include <dgraft/log_walk.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

/* Reads the newest membership in the log, if it is newer than *index and intact. */
static enum dgraft_status read_log_members(struct dgraft_walk *walk, struct dgraft_members *members,
                                           dgraft_index *index, struct dgraft_why *why)
{
    struct dgraft_walk_step step;
    struct dgraft_members newer;
    const dgraft_index newest = dgraft_walk_membership(walk, UINT64_MAX);
    if (newest <= *index) {
        return DGRAFT_OK;
    }

    dgraft_walk_seek(walk, newest);
    const enum dgraft_status status = dgraft_walk_next(walk, &step, why);
    if (status == DGRAFT_OK && step.what == DGRAFT_WALKED_ENTRY && step.first == newest &&
        dgraft_membership_decode(step.record.payload, step.record.entry.payload_bytes, &newer) == DGRAFT_ACCEPT) {
        *members = newer;
        *index = newest;
    }
    return status;
}

/* Reads the membership in the snapshot, whose bytes were found intact. */
static enum dgraft_status read_snapshot_members(struct dgraft_fs *fs, const char *directory,
                                                struct dgraft_position position, struct dgraft_members *members,
                                                dgraft_index *index, struct dgraft_why *why)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/" DGRAFT_SNAPSHOT_FORMAT, directory, position.index, position.term);
    const int found = position.index == 0 ? 0 : dgraft_snapshot_members_find(fs, path, position.index, members, index);
    if (found <= 0) {
        *members = (struct dgraft_members){.count = 0};
        *index = 0;
    }
    return found >= 0 ? DGRAFT_OK
                      : dgraft_why_set(why, found == -ENOMEM ? DGRAFT_STATUS_NO_MEMORY : DGRAFT_STATUS_IO,
                                       "cannot read %.250s: %s", path, dgraft_errno_text(-found));
}

enum dgraft_status dgraft_directory_members(struct dgraft_fs *fs, const char *directory,
                                            struct dgraft_inspect_summary *summary, struct dgraft_members *members,
                                            dgraft_index *index, struct dgraft_why *why)
{
    const struct dgraft_inspect_visitor silent = {.context = NULL};
    return dgraft_directory_visit_members(fs, directory, &silent, summary, members, index, why);
}

/* NOLINTNEXTLINE(readability-function-size): those of dgraft_inspect, and two results */
enum dgraft_status dgraft_directory_visit_members(struct dgraft_fs *fs, const char *directory,
                                                  const struct dgraft_inspect_visitor *visitor,
                                                  struct dgraft_inspect_summary *summary,
                                                  struct dgraft_members *members, dgraft_index *index,
                                                  struct dgraft_why *why)
{
    struct dgraft_walk *walk;
    *members = (struct dgraft_members){.count = 0};
    *index = 0;
    enum dgraft_status status = dgraft_walk_open(fs, directory, visitor, summary, &walk, why);
    if (status != DGRAFT_OK) {
        return status;
    }

    status = read_snapshot_members(fs, directory, summary->snapshot, members, index, why);
    if (status == DGRAFT_OK) {
        status = read_log_members(walk, members, index, why);
    }

    dgraft_walk_close(walk);
    return status;
}

bool dgraft_votes_alone(const struct dgraft_inspect_summary *summary, const struct dgraft_members *members)
{
    unsigned others = 0;
    for (uint32_t i = 0; i < members->count; i++) {
        const bool votes = (members->items[i].roles & (DGRAFT_MEMBER_VOTER | DGRAFT_MEMBER_OUTGOING)) != 0;
        const bool self = members->items[i].id == summary->identity.node;
        const uint64_t disk_id = members->items[i].store;
        others += votes && !self ? 1 : 0;
        /* A log that is still being filled names the disk before this one. */
        others +=
            self && summary->joined && disk_id != summary->identity.store && disk_id != summary->successor ? 1 : 0;
    }
    return members->count > 0 && others == 0;
}

enum start_repair dgraft_start_may_repair(const struct dgraft_inspect_summary *summary,
                                          const struct dgraft_members *members)
{
    if (!dgraft_votes_alone(summary, members)) {
        return START_REPAIRS_ALL;
    }
    return members->count > 1 ? START_REPAIRS_ENTRIES : START_REPAIRS_NOTHING;
}

enum dgraft_status dgraft_directory_may_repair(struct dgraft_fs *fs, const char *directory, enum start_repair *repair,
                                               struct dgraft_why *why)
{
    struct dgraft_inspect_summary summary;
    struct dgraft_members members;
    dgraft_index index;
    const enum dgraft_status status = dgraft_directory_members(fs, directory, &summary, &members, &index, why);
    *repair = status == DGRAFT_OK ? dgraft_start_may_repair(&summary, &members) : START_REPAIRS_ALL;
    return status == DGRAFT_STATUS_DAMAGED ? DGRAFT_OK : status; /* DAMAGED: it has no node's files */
}

enum dgraft_status dgraft_stored_members(struct dgraft_fs *fs, const char *directory, struct dgraft_members *members,
                                         struct dgraft_why *why)
{
    struct dgraft_inspect_summary summary;
    dgraft_index index = 0;
    bool moved;
    const enum dgraft_status status = dgraft_directory_members(fs, directory, &summary, members, &index, why);
    return members->count > 0 ? dgraft_moved_members(fs, directory, index, members, &moved, why) : status;
}
