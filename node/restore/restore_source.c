/* Decides whether the files from which a state was loaded hold every write that their cluster confirmed (restore.h).
 *
 * Only the directory of a cluster's only voter can prove that, because nothing is committed without that node. A backup
 * is meant to be of one moment, and holds every write that was confirmed before it. An archive counts as a backup of its
 * last moment: loading has refused it if anything before that is missing. */
#include <dgraft/restore.h>

#include "node/directory/marker_files.h"
#include "node/directory/only_voter.h"
#include "storage/archive/archive_files.h"
#include "storage/names/file_names.h"
#include "stored_parts.h"
#include "wire/advice/words.h"
#include "wire/posix/min_max.h"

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

    dgraft_index known = dgraft_max(now->commit, now->snapshot.index);
    known = dgraft_min(known, applied);
    add_warning(
        warnings,
        "node %u is not its cluster's only voter: what the voters confirmed after entry %" PRIu64 " may be missing%s",
        now->identity.node, known, known < applied ? ", and its later entries may never have been confirmed" : "");
}

static int is_log_file(void *context, const char *name)
{
    (void)context;
    return strcmp(name, DGRAFT_STATE_FILE) == 0 || dgraft_name_resembles_segment(name);
}

static bool is_file(struct dgraft_fs *fs, const char *path)
{
    return fs->ops->list(fs, path, is_log_file, NULL) == -ENOTDIR;
}

/* Writes the path of a file's directory, and returns the file's name, which is kept in the same buffer. */
static const char *split_path(struct dgraft_fs *fs, const char *path, char directory[PATH_MAX + 1])
{
    if (fs != dgraft_fs_posix() || realpath(path, directory) == NULL) {
        (void)snprintf(directory, PATH_MAX, "%s%s", strchr(path, '/') == NULL ? "./" : "", path);
    }
    char *name = strrchr(directory, '/') + 1;
    memmove(name + 1, name, strlen(name) + 1);
    name[name == directory + 1 ? 0 : -1] = '\0'; /* the root keeps its slash */
    return name + 1;
}

/* Versions before 0.4.0 mark no header. Their suspect.mark speaks of the files that the node has named, but no longer
 * of aside.last, which they usually saved while the state had diverged. */
bool dgraft_stored_is_suspect(struct dgraft_fs *fs, const char *path, const struct dgraft_inspect_summary *summary,
                              struct dgraft_why *why)
{
    char directory[PATH_MAX + 1];
    struct suspect_snapshots suspects = {0, 0};
    struct dgraft_why unread = {.code = DGRAFT_OK};
    enum dgraft_status status = DGRAFT_OK;
    const char *name = is_file(fs, path) ? split_path(fs, path, directory) : NULL;
    if (summary->snapshot.index != 0 &&
        (name == NULL || dgraft_name_resembles_snapshot(name) || strcmp(name, DGRAFT_ASIDE_FIRST_FILE) == 0 ||
         strcmp(name, DGRAFT_ASIDE_TRUSTED_FILE) == 0)) {
        status = dgraft_suspects_read(fs, name != NULL ? directory : path, summary->identity.store, &suspects, &unread);
    }

    *why = (struct dgraft_why){.code = DGRAFT_OK};
    if (summary->suspect || dgraft_suspects_have(&suspects, summary->snapshot.index) ||
        (name != NULL && strcmp(name, DGRAFT_ASIDE_LAST_FILE) == 0)) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                             "%.160s is suspect: node %u had a diverged state, which %s may hold", path,
                             summary->identity.node, name != NULL ? "this file" : "its snapshot");
    } else if (status != DGRAFT_OK) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED, "%.120s is suspect, and may hold a diverged state: %.200s",
                             path, unread.text);
    }
    return why->code != DGRAFT_OK;
}

static bool refuse_suspect(const struct dgraft_why *cause, struct dgraft_why *why)
{
    (void)dgraft_why_set(why, cause->code, "%s", cause->text);
    dgraft_why_remedy(why, "; ", dgraft_sentence(RESTORE_SUSPECT_TEXT "add %s", dgraft_words()->accept_suspect));
    return false;
}

static bool has_every_write(struct dgraft_fs *fs, const char *path, const struct dgraft_inspect_summary *summary,
                            const struct dgraft_position *applied, struct dgraft_why *why)
{
    struct warnings warnings = {.text = ""};
    struct dgraft_inspect_summary now = {.running = false};
    char directory[PATH_MAX + 1];
    if (summary->term == DGRAFT_ARCHIVE_TERM) {
        return true;
    }

    if (!is_file(fs, path)) {
        check_log(summary, applied->index, &warnings);
        check_voters(fs, path, applied->index, &now, &warnings);
    } else if (dgraft_name_resembles_snapshot(split_path(fs, path, directory)) &&
               fs->ops->list(fs, directory, is_log_file, NULL) > 0 &&
               dgraft_archive_kind(fs, directory) == ARCHIVE_NONE) { /* it is no backup, but a node's snapshot */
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

bool dgraft_restore_is_complete(struct dgraft_fs *fs, const char *path, const struct dgraft_inspect_summary *summary,
                                const struct dgraft_position *applied, struct dgraft_why *why)
{
    struct dgraft_why suspect;
    if (applied->index >= summary->snapshot.index && dgraft_stored_is_suspect(fs, path, summary, &suspect)) {
        return refuse_suspect(&suspect, why);
    }
    return has_every_write(fs, path, summary, applied, why);
}

bool dgraft_restore_is_complete_to(struct dgraft_fs *fs, const struct dgraft_stored_source *source,
                                   const struct dgraft_stored_state *state, struct dgraft_why *why)
{
    struct warnings warnings = {.text = ""};
    struct dgraft_inspect_summary now;
    if (state->suspect.code != DGRAFT_OK && !source->accept_suspect) {
        return refuse_suspect(&state->suspect, why);
    }
    if (state->applied.index > state->summary.last.index && state->applied.index > state->summary.snapshot.index) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED,
                             "%.160s ends before the backup, and nothing shows that both are of one cluster",
                             source->path);
        return false;
    }
    if (state->at_limit && state->committed) {
        return true;
    }
    if (state->summary.term == DGRAFT_ARCHIVE_TERM && source->last_time_ns != 0) {
        char text[ENTRY_TEXT_BYTES];
        (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%.160s ends with %s, and may lack writes before that time",
                             source->path, dgraft_stored_entry_text(state->applied.index, state->log_time_ns, text));
        return false;
    }
    if (state->at_limit) { /* the end of the log does not matter */
        check_voters(fs, source->path, state->summary.last.index, &now, &warnings);
        if (warnings.text[0] != '\0') {
            (void)dgraft_why_set(why, DGRAFT_STATUS_DAMAGED,
                                 "%.160s does not know the entries after %" PRIu64
                                 " to be committed%s: another leader may have replaced them",
                                 source->path, state->summary.commit,
                                 now.running ? " (it may know that in ten seconds)" : "");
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
    return has_every_write(fs, source->path, &state->summary, &state->applied, why);
}
