/* Decides whether the files from which a state was loaded hold every write that their cluster confirmed (restore.h).
 *
 * Only the directory of a cluster's only voter can prove that, because nothing is committed without that node. A backup
 * is meant to be of one moment, and holds every write that was confirmed before it. */
#include <dgraft/restore.h>

#include "file_names.h"
#include "marker_files.h"
#include "only_voter.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TRIES_MAX = 5 }; /* to read the members of a running node, which replaces its snapshot meanwhile */

/* The reasons why writes may be missing. */
struct warnings {
    char text[DGRAFT_WHY_BYTES];
};

__attribute__((format(printf, 2, 3))) static void add_warning(struct warnings *warnings, const char *format, ...)
{
    char warning[DGRAFT_WHY_BYTES];
    const size_t used = strlen(warnings->text);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(warning, sizeof warning, format, arguments);
    va_end(arguments);
    (void)snprintf(warnings->text + used, sizeof warnings->text - used, "%s%.300s", used > 0 ? "; " : "", warning);
}

static void check_log(const struct dgraft_inspect_summary *summary, dgraft_index applied, struct warnings *warnings)
{
    if (applied < summary->last.index) {
        add_warning(warnings, "entries %" PRIu64 " to %" PRIu64 " are missing", applied + 1, summary->last.index);
    }
    if (summary->torn_bytes != 0 && !summary->running) {
        add_warning(
            warnings,
            "its last write is unreadable. If a crash interrupted it, it was never confirmed; if the disk damaged it "
            "later, confirmed writes after entry %" PRIu64 " may be missing",
            applied);
    }
    if (summary->end_lost) {
        add_warning(warnings, "the end of its log is lost: confirmed writes after entry %" PRIu64 " may be missing",
                    applied);
    } else if (summary->recovering) { /* an interrupted copy lacks `state` and the newest segments */
        add_warning(warnings,
                    "its `state` is lost, which says where the log ends: confirmed writes after entry %" PRIu64
                    " may be missing",
                    applied);
    }
}

/* Fills in *now, the directory's present summary. */
static void check_voters(struct dgraft_fs *fs, const char *directory, dgraft_index applied,
                         struct dgraft_inspect_summary *now, struct warnings *warnings)
{
    struct dgraft_members members;
    dgraft_index index;
    struct dgraft_why unread;
    enum dgraft_status status = DGRAFT_STATUS_IO;
    for (int tries = 0; tries < TRIES_MAX && status == DGRAFT_STATUS_IO; tries++) {
        status = dgraft_directory_members(fs, directory, now, &members, &index, &unread);
    }
    if (status != DGRAFT_OK || members.count == 0) {
        add_warning(warnings,
                    "it has no readable list of members: what other nodes confirmed after entry %" PRIu64
                    " may be missing",
                    applied);
        return;
    }
    if (index <= applied && dgraft_votes_alone(now, &members)) {
        return;
    }
    dgraft_index known = now->commit > now->snapshot.index ? now->commit : now->snapshot.index;
    known = known < applied ? known : applied;
    add_warning(
        warnings,
        "node %u is not its cluster's only voter: what the voters confirmed after entry %" PRIu64 " may be missing%s",
        now->identity.node, known, known < applied ? ", and its later entries may never have been confirmed" : "");
}

/* Returns whether a state rests on a snapshot that its node has marked as suspect, and says so. */
static bool is_suspect(struct dgraft_fs *fs, const char *directory, const struct dgraft_inspect_summary *summary,
                       dgraft_index applied, struct dgraft_why *why)
{
    struct suspect_snapshots suspects;
    if (applied < summary->snapshot.index ||
        dgraft_suspects_read(fs, directory, summary->identity.store, &suspects, NULL) != DGRAFT_OK ||
        !dgraft_suspects_have(&suspects, summary->snapshot.index)) {
        return false;
    }
    (void)dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                         "%.160s: node %u had a wrong state, which its snapshot may hold. Use a backup or another "
                         "member's directory; to use this state anyway, delete the file " DGRAFT_SUSPECT_FILE,
                         directory, summary->identity.node);
    return true;
}

static int is_log_file(void *context, const char *name)
{
    (void)context;
    return strcmp(name, DGRAFT_STATE_FILE) == 0 || dgraft_name_resembles_segment(name);
}

/* Returns whether a file is not a backup, but the snapshot of a node, and writes the path of that node's directory. */
static bool is_nodes_snapshot(struct dgraft_fs *fs, const char *path, char directory[PATH_MAX])
{
    if (fs != dgraft_fs_posix() || realpath(path, directory) == NULL) {
        (void)snprintf(directory, PATH_MAX, "%s%s", strchr(path, '/') == NULL ? "./" : "", path);
    }
    char *slash = strrchr(directory, '/');
    if (slash == NULL || !dgraft_name_resembles_snapshot(slash + 1)) {
        return false;
    }
    slash[1] = '\0';
    return fs->ops->list(fs, directory, is_log_file, NULL) > 0;
}

bool dgraft_restore_is_complete(struct dgraft_fs *fs, const char *path, const struct dgraft_inspect_summary *summary,
                                const struct dgraft_position *applied, struct dgraft_why *why)
{
    struct warnings warnings = {.text = ""};
    struct dgraft_inspect_summary now = {.running = false};
    char directory[PATH_MAX];
    if (fs->ops->list(fs, path, is_log_file, NULL) != -ENOTDIR) {
        if (is_suspect(fs, path, summary, applied->index, why)) {
            return false;
        }
        check_log(summary, applied->index, &warnings);
        check_voters(fs, path, applied->index, &now, &warnings);
    } else if (is_nodes_snapshot(fs, path, directory)) {
        if (is_suspect(fs, directory, summary, applied->index, why)) {
            return false;
        }
        check_voters(fs, directory, applied->index, &now, &warnings);
        if (now.last.index > applied->index || now.damages != 0) {
            add_warning(&warnings,
                        "it is only a part of a node's directory: the writes in the log after entry %" PRIu64
                        " are missing",
                        applied->index);
        }
    }
    if (warnings.text[0] != '\0') {
        (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%.160s: %s", path, warnings.text);
    }
    return warnings.text[0] == '\0';
}

bool dgraft_restore_is_complete_to(struct dgraft_fs *fs, const struct dgraft_stored_source *source,
                                   const struct dgraft_stored_state *state, struct dgraft_why *why)
{
    struct warnings warnings = {.text = ""};
    struct dgraft_inspect_summary now;
    if (state->at_limit && is_suspect(fs, source->path, &state->summary, state->applied.index, why)) {
        return false;
    }
    if (state->applied.index > state->summary.last.index && state->applied.index > state->summary.snapshot.index) {
        (void)dgraft_why_set(
            why, DGRAFT_STATUS_DAMAGED,
            "%.160s ends before the backup, and nothing shows that both are of one cluster: use only one of them",
            source->path);
        return false;
    }
    if (state->at_limit && state->committed) {
        return true;
    }
    if (state->at_limit) { /* the end of the log does not matter */
        check_voters(fs, source->path, state->summary.last.index, &now, &warnings);
        if (warnings.text[0] != '\0') {
            (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED,
                                 "%.160s does not know the entries after %" PRIu64
                                 " to be committed: another leader may have replaced them",
                                 source->path, state->summary.commit);
        }
        return warnings.text[0] == '\0';
    }
    const struct dgraft_inspect_summary *summary = &state->summary;
    const bool lacks_log = summary->segments == 0 || state->end.position.index > summary->last.index;
    if (source->last_time_ns > state->log_time_ns && lacks_log) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED,
                             "%.160s has no log after entry %" PRIu64
                             ": the writes between that entry and that time are missing",
                             source->path, state->applied.index);
        return false;
    }
    return dgraft_restore_is_complete(fs, source->path, &state->summary, &state->applied, why);
}
