/* Chooses and loads the snapshot that a stored state begins with: the directory's own, or a backup. */
#include "node/directory/marker_files.h"
#include "node/state/snapshot_loader.h"
#include "stored_archive.h"
#include "stored_parts.h"
#include "wire/advice/words.h"
#include "wire/posix/time_units.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

const char *dgraft_stored_entry_text(dgraft_index index, uint64_t time_ns, char text[ENTRY_TEXT_BYTES])
{
    const time_t seconds = (time_t)(time_ns / NS_PER_S);
    struct tm parts;
    char date[32];
    if (time_ns == 0 || gmtime_r(&seconds, &parts) == NULL || strftime(date, sizeof date, "%FT%T", &parts) == 0) {
        (void)snprintf(text, ENTRY_TEXT_BYTES, "entry %llu", (unsigned long long)index);
    } else {
        (void)snprintf(text, ENTRY_TEXT_BYTES, "entry %llu (%s.%06uZ)", (unsigned long long)index, date,
                       (unsigned)(time_ns % NS_PER_S / 1000));
    }
    return text;
}

void dgraft_stored_close_base(struct stored *stored, struct start_snapshot *base)
{
    if (base->file >= 0) {
        (void)stored->fs->ops->close(stored->fs, base->file);
        base->file = -1;
    }
}

struct open_file {
    struct dgraft_fs *fs;
    int file;
};

static bool read_file(void *context, uint64_t offset, uint8_t *bytes, size_t size)
{
    const struct open_file *open = context;
    return dgraft_snapshot_contents_read(open->fs, open->file, offset, bytes, size);
}

/* Loads a snapshot's sessions and its time, and its state unless `machine` is NULL. */
static enum dgraft_status load_snapshot(struct stored *stored, struct start_snapshot *base,
                                        const struct dgraft_state_machine *machine, struct dgraft_why *why)
{
    struct snapshot_loader loader = {.bytes = NULL};
    enum loader_step step = LOADER_NO_MEMORY;
    struct open_file file = {stored->fs, base->file};
    bool read = base->file >= 0;
    if (read && machine != NULL && !dgraft_machine_loads(machine)) {
        step = LOADER_MACHINE;
    } else if (read && dgraft_loader_begin(&loader, machine, &base->snapshot)) {
        loader.source = (struct loader_source){read_file, &file};
        step = dgraft_loader_take_all(&loader);
    }
    if (read && step == LOADER_DONE) {
        if (machine != NULL) {
            step = dgraft_loader_restore(&loader);
        }
        dgraft_sessions_free(&stored->sessions);
        stored->sessions = loader.state.sessions;
        base->log_time_ns = stored->sessions.log_time_ns;
        for (uint32_t i = 0; i < loader.state.members.count; i++) {
            base->disks[i] = loader.state.members.items[i].store;
        }
        memset(&loader.state.sessions, 0, sizeof loader.state.sessions);
    }
    if (step == LOADER_TOO_OLD) {
        *why = loader.too_old;
    }

    read = read && !loader.unreadable;
    const char *remedy = dgraft_loader_memory_remedy(&loader);
    dgraft_loader_end(&loader);
    if (!read) {
        return dgraft_why_set(why, DGRAFT_STATUS_IO, "%.300s cannot be read any more; if its node runs, try again",
                              base->path);
    }

    switch (step) {
    case LOADER_DONE:
        return DGRAFT_OK;
    case LOADER_REFUSED:
        return dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%.300s: %s", base->path,
                              dgraft_refusal_text(loader.refusal));
    case LOADER_MORE:
    case LOADER_NO_MEMORY:
    case LOADER_MACHINE_MEMORY:
        return dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "there is no memory for %.300s; %s", base->path, remedy);
    case LOADER_NOT_NOW:
        return dgraft_why_set(why, DGRAFT_STATUS_BUSY, "the state machine cannot begin to load %.300s now; try again",
                              base->path);
    case LOADER_TOO_OLD:
        return why->code;
    case LOADER_MACHINE:
        break;
    }

    return dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                          "%.300s holds the state of another program, or of a newer one%s", base->path,
                          dgraft_words()->load_failed);
}

uint64_t dgraft_stored_snapshot_time(struct dgraft_fs *fs, const char *path, const struct dgraft_snapshot *snapshot)
{
    struct stored stored = {.fs = fs};
    struct start_snapshot base = {.snapshot = *snapshot, .file = fs->ops->open(fs, path, DGRAFT_FS_READ)};
    struct dgraft_why unread;
    (void)load_snapshot(&stored, &base, NULL, &unread);
    dgraft_sessions_free(&stored.sessions);
    dgraft_stored_close_base(&stored, &base);
    return base.log_time_ns;
}

/* Returns false if the log contradicts the backup. Clusters that one script has set up have the same number, but their
 * entries have different times. Only a log that has the backup's last entry is known to lead to it: a shorter one may be
 * that of a deposed leader. */
static bool match_backup(struct stored *stored, struct dgraft_walk *walk)
{
    const struct dgraft_position last = stored->backup.snapshot.position;
    const uint64_t time_ns = stored->backup.log_time_ns;
    struct dgraft_walk_step step;
    if (read_entry(walk, last.index, &step)) {
        stored->proven = last.index;
        return step.record.entry.term == last.term && step.record.log_time_ns == time_ns;
    }
    return !read_entry(walk, last.index + 1, &step) ||
           (step.record.entry.term >= last.term && step.record.log_time_ns >= time_ns);
}

/* Opens the backup, and checks that it belongs to the history of the log. */
static enum dgraft_status open_backup(struct stored *stored, struct dgraft_walk *walk, struct dgraft_why *why)
{
    const struct dgraft_stored_source *source = stored->source;
    struct start_snapshot *backup = &stored->backup;
    struct dgraft_inspect_summary summary;
    enum dgraft_status status =
        dgraft_inspect(stored->fs, source->backup, &(struct dgraft_inspect_visitor){.context = NULL}, &summary, why);
    if (status != DGRAFT_OK) {
        return status;
    }
    if (summary.segments != 0) {
        return dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                              "%.300s is a log, not a backup, and two logs cannot be joined; use it by itself, or give "
                              "a file from `raftctl backup` in its place",
                              source->backup);
    }
    if (summary.snapshot.index == 0) {
        return dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                              "%.300s is not an intact backup file; `raftctl inspect` says what it is", source->backup);
    }

    dgraft_stored_close_base(stored, backup);
    *backup = (struct start_snapshot){.snapshot = {.position = summary.snapshot, .size = summary.snapshot_bytes},
                                      .file = stored->fs->ops->open(stored->fs, source->backup, DGRAFT_FS_READ)};
    (void)snprintf(backup->path, sizeof backup->path, "%s", source->backup);
    (void)dgraft_stored_is_suspect(stored->fs, source->backup, &summary, &backup->suspect);
    status = load_snapshot(stored, backup, NULL, why);
    if (status != DGRAFT_OK) {
        return status;
    }
    if (summary.identity.cluster != stored->state->summary.identity.cluster) {
        return dgraft_stored_refuse_cluster(stored, summary.identity.cluster, why);
    }
    return match_backup(stored, walk) ? DGRAFT_OK : dgraft_stored_refuse_history(stored, why);
}

/* Compares the state that was just loaded with its saved digest. */
static enum dgraft_status check_digest(struct stored *stored, const struct start_snapshot *base, struct dgraft_why *why)
{
    const struct dgraft_state_machine *machine = stored->machine;
    struct dgraft_stored_state *state = stored->state;
    struct saved_digest saved = stored->sessions.saved;
    struct snapshot_extras extras;
    if (saved.index == 0 && base == &stored->own &&
        dgraft_extras_read(stored->fs, stored->source->path, state->summary.identity.store, &extras, NULL) ==
            DGRAFT_OK) {
        saved = extras.saved;
    }

    stored->changed = false;
    if (!dgraft_saved_digest_covers(&saved, base->snapshot.position.index)) {
        return DGRAFT_OK;
    }

    state->saved_digest = saved.value;
    state->saved_version = dgraft_sessions_version(&stored->sessions);
    if (machine == NULL || machine->digest == NULL ||
        !dgraft_saved_digest_differs(&saved, machine->digest(machine->context, state->saved_version))) {
        return DGRAFT_OK;
    }

    const bool is_accepted = stored->source->accept_suspect;
    (void)dgraft_why_set(
        is_accepted ? &state->suspect : why, DGRAFT_STATUS_UNSUPPORTED,
        "the state that was loaded from %.200s differs from the one that was saved. Possible causes "
        "are faulty memory on the member that saved it, a bug in saving or loading, or a changed `digest`: see "
        "\"When members differ\" in docs/divergence.md",
        base->path);
    return is_accepted ? DGRAFT_OK : DGRAFT_STATUS_UNSUPPORTED;
}

enum dgraft_status dgraft_stored_check_own(struct stored *stored, struct dgraft_why *why)
{
    struct start_snapshot *own = &stored->own;
    own->file = stored->fs->ops->open(stored->fs, own->path, DGRAFT_FS_READ);

    enum dgraft_status status = load_snapshot(stored, own, stored->machine, why);
    if (status == DGRAFT_OK) {
        status = check_digest(stored, own, why);
    }

    dgraft_sessions_free(&stored->sessions);
    dgraft_stored_close_base(stored, own);
    return status;
}

/* Returns whether the backup names disks, and the directory's snapshot none of them. */
static bool has_other_disks(const struct stored *stored)
{
    bool named = false;
    bool shared = false;
    for (const uint64_t *disk = stored->backup.disks; disk < stored->backup.disks + DGRAFT_MEMBERS_MAX; disk++) {
        named = named || *disk != 0;
        for (uint32_t i = 0; i < DGRAFT_MEMBERS_MAX; i++) {
            shared = shared || (*disk != 0 && *disk == stored->own.disks[i]);
        }
    }
    return named && !shared;
}

static bool is_usable(const struct stored *stored, const struct start_snapshot *base)
{
    const dgraft_index index = base->snapshot.position.index;
    return index != 0 && within_limits(stored->source, index, base->log_time_ns);
}

/* Returns the entry from which kept segments would lead to the limit; 0: they are not needed, or do not help. */
static dgraft_index find_needed(const struct stored *stored, struct dgraft_walk *walk)
{
    const dgraft_index before = is_usable(stored, &stored->backup) ? stored->backup.snapshot.position.index : 0;
    const dgraft_index needed = before != 0 ? before : 1;
    struct dgraft_walk_step step;
    if (is_usable(stored, &stored->own) || read_entry(walk, needed, &step)) {
        return 0;
    }
    const struct dgraft_history history = dgraft_history_of(stored->fs, stored->source->path, &stored->state->summary);
    return history.kept_segments != 0 && history.first <= before + 1 ? needed : 0;
}

/* Checks that the log was applied to an empty state. */
static enum dgraft_status check_empty_initial_state(const struct stored *stored, struct dgraft_why *why)
{
    const char *path = stored->source->path;
    struct loss_markers markers;
    const enum dgraft_status status =
        dgraft_loss_read(stored->fs, path, stored->state->summary.identity.store, &markers, why);
    if (status != DGRAFT_OK || markers.initial_state != INITIAL_STATE_UNSAVED) {
        return status;
    }

    (void)dgraft_why_set(
        why, DGRAFT_STATUS_NOT_FOUND,
        "%.200s has no saved state to begin with, and its log may lack data from before the first start", path);
    dgraft_why_remedy(
        why, "; ", "if that member's state began empty, rename " DGRAFT_UNSAVED_FILE " to " DGRAFT_EMPTY_FILE " there");
    return DGRAFT_STATUS_NOT_FOUND;
}

/* Looks before the gaps for the entries after the backup, or from entry 1 on, if the log does not have them. */
static enum dgraft_status open_span(struct stored *stored, struct dgraft_walk *walk, struct dgraft_why *why)
{
    const struct dgraft_inspect_summary *summary = &stored->state->summary;
    const dgraft_index before = is_usable(stored, &stored->backup) ? stored->backup.snapshot.position.index : 0;
    struct dgraft_walk_step step;
    const bool may_precede_log = before < summary->snapshot.index ||
                                 (has_limit(stored->source) && summary->damages > 0 && before < summary->last.index);
    if (is_usable(stored, &stored->own) || !may_precede_log ||
        (summary->segments == 0 && dgraft_history_of(stored->fs, stored->source->path, summary).kept_segments == 0) ||
        (before != 0 && before == stored->source->last_index) || read_entry(walk, before + 1, &step)) {
        return DGRAFT_OK;
    }

    (void)dgraft_history_fs(&stored->view, stored->fs, stored->needed);
    const enum dgraft_status status =
        dgraft_history_walk_open(&stored->view, stored->source->path, &summary->identity, before, &stored->span, why);
    if (status != DGRAFT_OK) {
        return status;
    }
    if (!read_entry(stored->span, before + 1, &step)) {
        return dgraft_stored_refuse_point(stored, why);
    }
    return before == 0 || match_backup(stored, stored->span) ? DGRAFT_OK : dgraft_stored_refuse_history(stored, why);
}

enum dgraft_status dgraft_stored_load_base(struct stored *stored, struct dgraft_walk *walk, struct dgraft_why *why)
{
    const struct dgraft_stored_source *source = stored->source;
    struct start_snapshot *own = &stored->own;
    struct start_snapshot *backup = &stored->backup;
    const dgraft_index own_index = own->snapshot.position.index;
    enum dgraft_status status = source->backup != NULL ? open_backup(stored, walk, why) : DGRAFT_OK;
    if (status == DGRAFT_OK && own_index != 0 && has_limit(source)) {
        status = load_snapshot(stored, own, NULL, why); /* for its time */
    }

    dgraft_sessions_free(&stored->sessions);
    if (status != DGRAFT_OK) {
        return status;
    }

    (void)dgraft_stored_is_suspect(stored->fs, source->path, &stored->state->summary, &own->suspect);
    if (stored->needed == 0 && (stored->needed = find_needed(stored, walk)) != 0) {
        return dgraft_why_set(why, DGRAFT_STATUS_IO, "%.300s has changed while it was read; try again", source->path);
    }
    if ((status = open_span(stored, walk, why)) != DGRAFT_OK) {
        return status;
    }

    const dgraft_index backup_index = backup->snapshot.position.index;
    struct start_snapshot *base = is_usable(stored, own) ? own : NULL;
    const bool has_log = stored->state->summary.segments != 0 || stored->span != NULL;
    const bool is_continued = has_log || backup_index == source->last_index;
    if (is_usable(stored, backup) && (backup_index > own_index || (base == NULL && is_continued))) {
        base = backup;
    }
    if (base == backup && stored->proven == 0 && backup_index < own_index && has_other_disks(stored)) {
        return dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                              "%.160s may be a backup of another cluster than %.160s: they have no entry and no member "
                              "in common; use a later backup, or this one by itself",
                              source->backup, source->path);
    }
    if (base != NULL) {
        if (base == backup) {
            stored->proven = backup_index;
        }
        stored->state->applied = base->snapshot.position;
        stored->state->base = base->snapshot.position.index;
        stored->state->suspect = base->suspect;
        status = load_snapshot(stored, base, stored->machine, why);
        return status == DGRAFT_OK ? check_digest(stored, base, why) : status;
    }
    if (own_index == 0 || (stored->gone == 0 && has_log)) {
        return check_empty_initial_state(stored, why);
    }
    return dgraft_stored_refuse_early(stored, why);
}
