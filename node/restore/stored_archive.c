/* Chooses and judges the folders of an archive (stored_archive.h). */
#include "stored_archive.h"

#include "file_names.h"
#include "stored_parts.h"

#include <remedies.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct choice {
    struct dgraft_fs *fs;
    const struct dgraft_stored_source *source;
    struct archive_list list;
    struct stored_folder chosen; /* its path is empty until there is one */
};

static const char *point_text(struct dgraft_log_point point, char text[ENTRY_TEXT_BYTES])
{
    return dgraft_stored_entry_text(point.position.index, point.log_time_ns, text);
}

void dgraft_stored_advise_limit(dgraft_index index, struct dgraft_why *why)
{
    if (why != NULL) {
        const size_t used = strlen(why->text);
        (void)snprintf(why->text + used, sizeof why->text - used, "; for that entry, give %s%" PRIu64,
                       dgraft_advice(dgraft_words()->last_index, "--to "), index);
    }
}

enum dgraft_status dgraft_stored_read_folder(struct dgraft_fs *fs, const char *root, const char *name,
                                             struct stored_folder *folder, struct dgraft_why *why)
{
    *folder = (struct stored_folder){.path = ""};
    if (name != NULL) {
        (void)dgraft_archive_path(root, name, folder->path);
    } else {
        (void)snprintf(folder->path, sizeof folder->path, "%s", root);
    }

    const struct archive_folder *files = &folder->files;
    const enum dgraft_status status = dgraft_archive_read_folder(fs, folder->path, &folder->files, why);
    folder->first.position = files->backup;
    folder->last = (struct dgraft_log_point){files->last.mark.floor, files->last.log_time_ns};
    if (status != DGRAFT_OK || files->backup.index == 0) {
        return status;
    }

    char file[DGRAFT_SNAPSHOT_NAME_BYTES];
    char path[ARCHIVE_PATH_BYTES];
    const struct dgraft_snapshot backup = {.position = files->backup, .size = files->backup_bytes};
    dgraft_snapshot_name(files->backup, file);
    folder->first.log_time_ns = dgraft_stored_snapshot_time(fs, dgraft_archive_path(folder->path, file, path), &backup);
    if (folder->last.position.index == files->backup.index) {
        folder->last.log_time_ns = folder->first.log_time_ns;
    }
    return DGRAFT_OK;
}

static bool begins_in_time(const struct stored_folder *folder, const struct dgraft_stored_source *source)
{
    return within_limits(source, folder->first.position.index, folder->first.log_time_ns);
}

/* Returns whether the folder shows that no entry after its end is within the limit of time. */
static bool outlasts_time(const struct stored_folder *folder, const struct dgraft_stored_source *source)
{
    return source->last_time_ns != 0 && source->last_time_ns < folder->files.last.through_ns;
}

static bool reaches_limit(const struct stored_folder *folder, const struct dgraft_stored_source *source)
{
    return outlasts_time(folder, source) ||
           (source->last_index != 0 && source->last_index <= folder->last.position.index);
}

static enum dgraft_status refuse_after(const char *path, struct dgraft_log_point last, const char *cause,
                                       struct dgraft_why *why)
{
    char text[ENTRY_TEXT_BYTES];
    (void)dgraft_why_set(why, DGRAFT_STATUS_NOT_FOUND, "%.200s can be restored only up to %s%s", path,
                         point_text(last, text), cause);
    dgraft_stored_advise_limit(last.position.index, why);
    return DGRAFT_STATUS_NOT_FOUND;
}

static enum dgraft_status refuse_before(const char *path, struct dgraft_log_point first, struct dgraft_why *why)
{
    char text[ENTRY_TEXT_BYTES];
    (void)dgraft_why_set(why, DGRAFT_STATUS_NOT_FOUND, "%.200s reaches back only to %s", path, point_text(first, text));
    dgraft_stored_advise_limit(first.position.index, why);
    return DGRAFT_STATUS_NOT_FOUND;
}

static enum dgraft_status refuse_empty(const char *path, struct dgraft_why *why)
{
    return dgraft_why_set(why, DGRAFT_STATUS_NOT_FOUND,
                          "%.200s has no whole backup with the log that leads to it, so nothing can be restored; wait "
                          "for the archiver's backup, or copy the archive again",
                          path);
}

/* Chooses the folder that goes furthest. Two folders get the same pieces for a while, so in a copy the older one may. */
static enum dgraft_status choose_end(struct choice *choice, struct dgraft_why *why)
{
    const char *root = choice->source->path;
    const uint64_t fingerprint = choice->list.names[choice->list.count - 1].fingerprint;
    dgraft_index known = 0; /* the newest entry that the files have, or show to exist */
    bool lacks_end = false;

    for (size_t i = choice->list.count; i-- > 0;) {
        const struct archive_name *name = &choice->list.names[i];
        struct stored_folder folder;
        const enum dgraft_status status = dgraft_stored_read_folder(choice->fs, root, name->text, &folder, why);
        if (status != DGRAFT_OK) {
            return status;
        }

        const bool has_choice = choice->chosen.path[0] != '\0';
        const bool goes_further = archive_folder_is_complete(&folder.files) &&
                                  folder.last.position.index > choice->chosen.last.position.index;
        if (has_choice && (!goes_further || name->fingerprint != name[1].fingerprint)) {
            break;
        }

        known = dgraft_max(known, dgraft_max(name->begin, folder.files.backup.index));
        known = dgraft_max(known, folder.last.position.index);
        lacks_end = lacks_end || archive_folder_has_hole(&folder.files) || name->fingerprint != fingerprint;
        if (goes_further) {
            choice->chosen = folder;
        }
    }

    if (choice->chosen.path[0] == '\0') {
        return refuse_empty(root, why);
    }
    if (lacks_end || choice->chosen.last.position.index < known) {
        return refuse_after(root, choice->chosen.last, ", because a piece or a backup after it is missing or damaged",
                            why);
    }
    return DGRAFT_OK;
}

static enum dgraft_status refuse_gap(const char *root, struct dgraft_log_point before, struct dgraft_log_point after,
                                     struct dgraft_why *why)
{
    char texts[2][ENTRY_TEXT_BYTES];
    (void)dgraft_why_set(why, DGRAFT_STATUS_NOT_FOUND, "%.200s has a gap at that point: it goes on with %s, after %s",
                         root, point_text(after, texts[1]), point_text(before, texts[0]));
    dgraft_stored_advise_limit(before.position.index, why);
    return DGRAFT_STATUS_NOT_FOUND;
}

static enum dgraft_status choose_point(struct choice *choice, struct dgraft_why *why)
{
    const struct dgraft_stored_source *source = choice->source;
    struct dgraft_log_point before = {{0, 0}, 0}; /* the nearest points that can be restored */
    struct dgraft_log_point after = {{0, 0}, 0};
    const struct archive_name *chosen = NULL;

    for (size_t i = choice->list.count; i-- > 0;) {
        const struct archive_name *name = &choice->list.names[i];
        struct stored_folder folder;
        if (chosen != NULL && name->fingerprint == chosen->fingerprint) {
            continue;
        }
        const enum dgraft_status status = dgraft_stored_read_folder(choice->fs, source->path, name->text, &folder, why);
        if (status != DGRAFT_OK) {
            return status;
        }

        if (!archive_folder_is_complete(&folder.files)) {
            continue;
        }
        if (!begins_in_time(&folder, source)) {
            after = folder.first;
        } else if (!reaches_limit(&folder, source)) {
            before = folder.last.position.index > before.position.index ? folder.last : before;
        } else if (chosen == NULL) {
            chosen = name;
            choice->chosen = folder;
        } else {
            return dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                                  "two clusters in %.200s have that point; name the folder of the one that you mean: "
                                  "%s or %s",
                                  source->path, name->text, chosen->text);
        }
    }

    if (chosen != NULL) {
        return DGRAFT_OK;
    }
    if (after.position.index == 0) {
        return choose_end(choice, why);
    }
    return before.position.index == 0 ? refuse_before(source->path, after, why)
                                      : refuse_gap(source->path, before, after, why);
}

enum dgraft_status dgraft_stored_choose_folder(struct dgraft_fs *fs, struct dgraft_stored_source *source,
                                               char path[ARCHIVE_PATH_BYTES], struct dgraft_why *why)
{
    if (dgraft_archive_kind(fs, source->path) != ARCHIVE_ROOT) {
        return DGRAFT_OK;
    }

    struct choice choice = {.fs = fs, .source = source};
    enum dgraft_status status = dgraft_archive_list(fs, source->path, &choice.list, why);
    if (status == DGRAFT_OK && choice.list.count == 0) {
        status = refuse_empty(source->path, why);
    } else if (status == DGRAFT_OK) {
        status = has_limit(source) ? choose_point(&choice, why) : choose_end(&choice, why);
    }
    free(choice.list.names);

    if (status == DGRAFT_OK) {
        memcpy(path, choice.chosen.path, ARCHIVE_PATH_BYTES);
        source->path = path;
    }
    return status;
}

enum dgraft_status dgraft_stored_admit_folder(const struct stored_folder *folder,
                                              const struct dgraft_stored_source *source, struct dgraft_why *why)
{
    if (source->backup != NULL) {
        return DGRAFT_OK; /* it may stand in for the folder's own */
    }
    if (!archive_folder_is_complete(&folder->files)) {
        return refuse_empty(folder->path, why);
    }
    return begins_in_time(folder, source) ? DGRAFT_OK : refuse_before(folder->path, folder->first, why);
}

/* The refusals are not DAMAGED, after which the tools would offer to pass over the damage. */
enum dgraft_status dgraft_stored_judge_folder(const struct stored_folder *folder,
                                              const struct dgraft_stored_source *source, enum dgraft_status status,
                                              struct dgraft_stored_state *state, struct dgraft_why *why)
{
    const bool was_read = status == DGRAFT_OK || status == DGRAFT_STATUS_DAMAGED || status == DGRAFT_STATUS_NOT_FOUND;
    if (was_read && state->base == 0 && source->backup == NULL) {
        return dgraft_why_set(why, DGRAFT_STATUS_NOT_FOUND,
                              "the backup in %.200s is damaged; use another copy of the archive, or the folder before "
                              "this one",
                              folder->path);
    }
    if (status != DGRAFT_OK) {
        return status == DGRAFT_STATUS_DAMAGED ? DGRAFT_STATUS_NOT_FOUND : status;
    }
    if (state->at_limit) {
        return DGRAFT_OK;
    }

    const struct dgraft_log_point last = {state->applied, state->log_time_ns};
    const bool is_at_end = state->applied.index >= folder->last.position.index;
    if (is_at_end && outlasts_time(folder, source)) {
        state->at_limit = true;
        return DGRAFT_OK;
    }
    if (!is_at_end || archive_folder_has_hole(&folder->files)) {
        return refuse_after(folder->path, last, ", because the next piece is missing or damaged", why);
    }
    return source->last_index != 0 ? refuse_after(folder->path, last, ", where it ends", why) : DGRAFT_OK;
}

static bool is_locked(struct dgraft_fs *fs, const char *root)
{
    char path[ARCHIVE_PATH_BYTES];
    const int file = fs->ops->open(fs, dgraft_archive_path(root, ARCHIVE_LOCK_FILE, path), DGRAFT_FS_READ);
    if (file < 0) {
        return false;
    }

    const bool is_held = fs->ops->locked != NULL && fs->ops->locked(fs, file) > 0;
    (void)fs->ops->close(fs, file);
    return is_held;
}

enum dgraft_status dgraft_stored_see_archive(struct dgraft_fs *fs, const char *folder,
                                             struct dgraft_stored_state *state, struct dgraft_why *why)
{
    char root[ARCHIVE_PATH_BYTES];
    struct archive_list list;
    state->summary.running = is_locked(fs, dgraft_archive_parent(folder, root));
    if (dgraft_archive_list(fs, root, &list, NULL) != DGRAFT_OK) {
        return DGRAFT_OK; /* the folder was taken out of its archive */
    }

    /* A cluster goes furthest in its last folder that has a piece. */
    enum dgraft_status status = DGRAFT_OK;
    uint64_t seen = 0;
    for (size_t i = list.count; i-- > 0 && status == DGRAFT_OK;) {
        const struct archive_name *name = &list.names[i];
        struct stored_folder other;
        if (name->fingerprint != seen) {
            status = dgraft_stored_read_folder(fs, root, name->text, &other, why);
            dgraft_log_point_raise(&state->end, (struct dgraft_position){name->begin, 0}, 0);
            dgraft_log_point_raise(&state->end, other.last.position, other.last.log_time_ns);
            seen = other.files.last.sequence != 0 ? name->fingerprint : 0;
        }
    }

    free(list.names);
    return status;
}
