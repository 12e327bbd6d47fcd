/* Chooses and judges the folders of an archive (stored_archive.h). */
#include "stored_archive.h"

#include "storage/names/file_names.h"
#include "stored_parts.h"
#include "wire/advice/words.h"

#include <dgraft/restore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *point_text(struct dgraft_log_point point, char text[ENTRY_TEXT_BYTES])
{
    return dgraft_stored_entry_text(point.position.index, point.log_time_ns, text);
}

void dgraft_stored_advise_limit(dgraft_index index, struct dgraft_why *why)
{
    if (why != NULL) {
        const size_t used = strlen(why->text);
        (void)snprintf(why->text + used, sizeof why->text - used, "; for that entry, give %s%" PRIu64,
                       dgraft_words()->last_index, index);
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
    if (status != DGRAFT_OK) {
        return status;
    }

    char file[DGRAFT_SNAPSHOT_NAME_BYTES];
    char path[ARCHIVE_PATH_BYTES];
    struct archive_piece piece;
    dgraft_segment_name(ARCHIVE_FIRST_PIECE, file);
    if (dgraft_archive_read_piece(fs, dgraft_archive_path(folder->path, file, path), &piece, NULL) == DGRAFT_OK &&
        piece.sequence == ARCHIVE_FIRST_PIECE) {
        folder->begin = (struct dgraft_log_point){piece.mark.floor, piece.through_ns};
        folder->began_run_ns = piece.run_ns;
        folder->last.log_time_ns = dgraft_max(folder->last.log_time_ns, piece.through_ns);
    }
    if (files->backup.index == 0) {
        return DGRAFT_OK;
    }

    const struct dgraft_snapshot backup = {.position = files->backup, .size = files->backup_bytes};
    dgraft_snapshot_name(files->backup, file);
    folder->first.log_time_ns = dgraft_stored_snapshot_time(fs, dgraft_archive_path(folder->path, file, path), &backup);
    if (folder->last.position.index == files->backup.index) {
        folder->last.log_time_ns = folder->first.log_time_ns;
    }
    return DGRAFT_OK;
}

/* In one log, an entry never has a later time than one after it. */
static bool is_set_back(const struct stored_folder *older, const struct stored_folder *folder)
{
    return older->files.last.sequence != 0 && folder->begin.position.index <= older->last.position.index &&
           folder->begin.log_time_ns > older->last.log_time_ns;
}

/* A folder continues its cluster's latest history, unless it contradicts a folder of that. */
static size_t find_history(const struct stored_folders *folders, size_t place)
{
    size_t history = place;
    for (size_t i = place; i-- > 0;) {
        const struct stored_folder *older = &folders->items[i];
        if (history == place && folders->names[i].fingerprint == folders->names[place].fingerprint) {
            history = older->history;
        }
        if (older->history == history && is_set_back(older, &folders->items[place])) {
            return place;
        }
    }
    return history;
}

enum dgraft_status dgraft_stored_read_folders(struct dgraft_fs *fs, const char *root, struct stored_folders *folders,
                                              struct dgraft_why *why)
{
    struct archive_list list = {.count = 0};
    enum dgraft_status status = dgraft_archive_list(fs, root, &list, why);
    *folders = (struct stored_folders){.items = calloc(list.count + 1, sizeof *folders->items), .names = list.names};
    if (folders->items == NULL) {
        (void)dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "out of memory");
        return DGRAFT_STATUS_NO_MEMORY;
    }

    /* The archiver gives a piece to the older folder first, so in this order that never seems to lag. */
    for (size_t i = list.count; status == DGRAFT_OK && i-- > 0;) {
        status = dgraft_stored_read_folder(fs, root, list.names[i].text, &folders->items[i], why);
    }
    for (; status == DGRAFT_OK && folders->count < list.count; folders->count++) {
        folders->items[folders->count].history = find_history(folders, folders->count);
    }
    return status;
}

void dgraft_stored_free_folders(struct stored_folders *folders)
{
    free(folders->items);
    free(folders->names);
    *folders = (struct stored_folders){.count = 0};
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

static enum dgraft_status refuse_rivals(const char *root, const struct stored_folders *folders, size_t older,
                                        size_t newer, struct dgraft_why *why)
{
    return dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                          "%.100s has two histories that go this far: folder %s of \"%.30s\" ends with entry %" PRIu64
                          ", and the later %s of \"%.30s\" with entry %" PRIu64
                          "; name the folder that you mean, or move the other history's folders away",
                          root, folders->names[older].text, folders->items[older].files.last.identity.cluster_name,
                          folders->items[older].last.position.index, folders->names[newer].text,
                          folders->items[newer].files.last.identity.cluster_name,
                          folders->items[newer].last.position.index);
}

/* Returns the complete folder that goes furthest in the newest history, or `count` if no folder is complete. It need not
 * be the newest folder: two get the same pieces for a while, and two archivers may share a copy. */
static size_t find_furthest(const struct stored_folders *folders)
{
    const struct stored_folder *items = folders->items;
    size_t best = folders->count;
    for (size_t i = folders->count; i-- > 0;) {
        if (archive_folder_is_complete(&items[i].files) &&
            (best == folders->count || (items[i].history == items[best].history &&
                                        items[i].last.position.index > items[best].last.position.index))) {
            best = i;
        }
    }
    return best;
}

/* Returns whether a folder has an entry after the chosen one's end, or shows that there is one. */
static bool shows_more(const struct stored_folders *folders, size_t place, size_t chosen)
{
    const struct stored_folder *folder = &folders->items[place];
    if (folder->history != folders->items[chosen].history) {
        return place > chosen;
    }

    const dgraft_index known = dgraft_max(folders->names[place].begin, folder->files.backup.index);
    return dgraft_max(known, folder->last.position.index) > folders->items[chosen].last.position.index ||
           (place >= chosen && archive_folder_has_hole(&folder->files));
}

/* Returns whether an older history was given up on purpose. A newer one that is shorter may instead be an old copy. If
 * 0.10.0 has followed it, and neither has skipped indexes as a restore does, it may be empty by mistake. */
static bool was_given_up(const struct stored_folders *folders, size_t older, size_t chosen)
{
    const struct archive_name *names = folders->names;
    return names[older].fingerprint != names[chosen].fingerprint &&
           (!archive_name_needs_no_proof(&names[chosen]) ||
            folders->items[older].last.position.index >= DGRAFT_RESTORE_SKIP_DEFAULT);
}

static enum dgraft_status choose_end(const char *root, const struct stored_folders *folders, size_t *chosen,
                                     struct dgraft_why *why)
{
    if ((*chosen = find_furthest(folders)) == folders->count) {
        return refuse_empty(root, why);
    }

    const struct stored_folder *end = &folders->items[*chosen];
    for (size_t i = folders->count; i-- > 0;) {
        const struct stored_folder *other = &folders->items[i];
        if (shows_more(folders, i, *chosen)) {
            return refuse_after(root, end->last, ", because a piece or a backup after it is missing or damaged", why);
        }
        if (other->history != end->history && archive_folder_is_complete(&other->files) &&
            other->last.position.index >= end->last.position.index && !was_given_up(folders, i, *chosen)) {
            return refuse_rivals(root, folders, i, *chosen, why);
        }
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

static enum dgraft_status choose_point(const struct dgraft_stored_source *source, const struct stored_folders *folders,
                                       size_t *chosen, struct dgraft_why *why)
{
    struct dgraft_log_point before = {{0, 0}, 0}; /* the nearest points that can be restored */
    struct dgraft_log_point after = {{0, 0}, 0};
    *chosen = folders->count;

    for (size_t i = folders->count; i-- > 0;) {
        const struct stored_folder *folder = &folders->items[i];
        if (!archive_folder_is_complete(&folder->files)) {
            continue;
        }
        if (!begins_in_time(folder, source)) {
            after = folder->first;
        } else if (!reaches_limit(folder, source)) {
            before = folder->last.position.index > before.position.index ? folder->last : before;
        } else if (*chosen == folders->count) {
            *chosen = i;
        } else if (folder->history != folders->items[*chosen].history) {
            return refuse_rivals(source->path, folders, i, *chosen, why);
        }
    }

    if (*chosen != folders->count) {
        return DGRAFT_OK;
    }
    if (after.position.index == 0) {
        return choose_end(source->path, folders, chosen, why);
    }
    return before.position.index == 0 ? refuse_before(source->path, after, why)
                                      : refuse_gap(source->path, before, after, why);
}

enum dgraft_status dgraft_stored_choose_among(const struct stored_folders *folders,
                                              const struct dgraft_stored_source *source, size_t *chosen,
                                              struct dgraft_why *why)
{
    const enum dgraft_status status = dgraft_stored_check_succession(source->path, folders, why);
    if (status != DGRAFT_OK) {
        return status;
    }
    return has_limit(source) ? choose_point(source, folders, chosen, why)
                             : choose_end(source->path, folders, chosen, why);
}

enum dgraft_status dgraft_stored_choose_folder(struct dgraft_fs *fs, struct dgraft_stored_source *source,
                                               char path[ARCHIVE_PATH_BYTES], struct dgraft_why *why)
{
    if (dgraft_archive_kind(fs, source->path) != ARCHIVE_ROOT) {
        return DGRAFT_OK;
    }

    struct stored_folders folders;
    size_t chosen = 0;
    enum dgraft_status status = dgraft_stored_read_folders(fs, source->path, &folders, why);
    if (status == DGRAFT_OK) {
        status = dgraft_stored_choose_among(&folders, source, &chosen, why);
    }
    if (status == DGRAFT_OK) {
        source->path = memcpy(path, folders.items[chosen].path, ARCHIVE_PATH_BYTES);
    }

    dgraft_stored_free_folders(&folders);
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
        return dgraft_why_set(
            why, DGRAFT_STATUS_NOT_FOUND,
            "the backup in %.200s is damaged, or has just expired; use another copy of the archive. "
            "An older folder gives only an earlier state; `raftctl inspect` shows how far each reaches",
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

    enum dgraft_status status = DGRAFT_OK;
    for (size_t i = 0; i < list.count && status == DGRAFT_OK; i++) {
        struct stored_folder other;
        status = dgraft_stored_read_folder(fs, root, list.names[i].text, &other, why);
        dgraft_log_point_raise(&state->end, (struct dgraft_position){list.names[i].begin, 0}, 0);
        dgraft_log_point_raise(&state->end, other.last.position, other.last.log_time_ns);
    }

    free(list.names);
    return status;
}
