/* Rebuilds a state from files: loads the newest snapshot into the state machine, then applies the entries after it,
 * with their sessions, as a node does when it starts. To stop at an earlier entry, it may begin with a backup or with
 * entry 1 instead.
 *
 * A running node removes old snapshots and segments meanwhile. So their files are opened before the state machine is
 * called, and stay open until they have been read. */
#include <dgraft/stored_state.h>

#include "last_load.h"
#include "marker_files.h"
#include "restore_finish.h"
#include "sessions.h"
#include "snapshot_loader.h"

#include <dgraft/log_walk.h>
#include <dgraft/restore.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

enum { TRIES_MAX = 5 }; /* to read the directory of a running node */

enum { ENTRY_TEXT_BYTES = 80 };

static const char outrun_text[] =
    "%.300s: the node removes files faster than they can be read; try again, or stop the node first";

static _Thread_local struct last_load last_load;

/* A snapshot with which the loading may begin. */
struct base {
    struct dgraft_snapshot snapshot; /* index 0: no snapshot */
    char path[1024];
    int file; /* -1: not open */
    uint64_t log_time_ns;
};

struct stored {
    struct dgraft_fs *fs;
    const struct dgraft_stored_source *source;
    const struct dgraft_state_machine *machine;
    struct dgraft_stored_state *state;
    struct sessions sessions;
    struct base own; /* the newest intact snapshot in source->path */
    struct base backup;
    bool newer;
    bool changed;      /* a command was applied after the snapshot */
    dgraft_index gone; /* the node removed this entry before it was read: only a snapshot holds it; 0: none */
};

/* Writes an entry's index and time for a message. Returns text. */
static const char *describe_entry(dgraft_index index, uint64_t time_ns, char text[ENTRY_TEXT_BYTES])
{
    const time_t seconds = (time_t)(time_ns / 1000000000);
    struct tm parts;
    char date[32];
    if (time_ns == 0 || gmtime_r(&seconds, &parts) == NULL || strftime(date, sizeof date, "%FT%T", &parts) == 0) {
        (void)snprintf(text, ENTRY_TEXT_BYTES, "entry %llu", (unsigned long long)index);
    } else {
        (void)snprintf(text, ENTRY_TEXT_BYTES, "entry %llu (%s.%06uZ)", (unsigned long long)index, date,
                       (unsigned)(time_ns % 1000000000 / 1000));
    }
    return text;
}

static bool has_limit(const struct dgraft_stored_source *source)
{
    return source->last_index != 0 || source->last_time_ns != 0;
}

static bool within_limits(const struct dgraft_stored_source *source, dgraft_index index, uint64_t time_ns)
{
    return (source->last_index == 0 || index <= source->last_index) &&
           (source->last_time_ns == 0 || time_ns <= source->last_time_ns);
}

static void on_snapshot(void *context, const char *path, const struct dgraft_snapshot_header *header)
{
    struct stored *stored = context;
    stored->own.snapshot = header->snapshot;
    (void)snprintf(stored->own.path, sizeof stored->own.path, "%s", path);
}

static void on_finding(void *context, const char *path, uint64_t offset, enum dgraft_severity severity,
                       const char *text, const char *remedy)
{
    struct stored *stored = context;
    (void)path;
    (void)offset;
    (void)text;
    (void)remedy;
    stored->newer = stored->newer || severity == DGRAFT_SEVERITY_NEWER;
}

static void close_snapshot(struct stored *stored, struct base *base)
{
    if (base->file >= 0) {
        (void)stored->fs->ops->close(stored->fs, base->file);
        base->file = -1;
    }
}

/* Opens the snapshot that the log continues. Returns false if a running node has replaced it. */
static bool open_snapshot(struct stored *stored, dgraft_index index)
{
    struct base *own = &stored->own;
    close_snapshot(stored, own);
    if (index != 0 && own->snapshot.position.index == index) {
        own->file = stored->fs->ops->open(stored->fs, own->path, DGRAFT_FS_READ);
    }
    own->snapshot.position.index = index;
    return index == 0 || own->file >= 0;
}

/* Loads a snapshot's sessions and its time, and its state unless `machine` is NULL. */
static enum dgraft_status load_snapshot(struct stored *stored, struct base *base,
                                        const struct dgraft_state_machine *machine, struct dgraft_why *why)
{
    struct snapshot_loader loader = {.bytes = NULL};
    enum loader_step step = LOADER_NO_MEMORY;
    bool read = base->file >= 0;
    if (read && machine != NULL && !dgraft_machine_loads(machine)) {
        step = LOADER_MACHINE;
    } else if (read && dgraft_loader_begin(&loader, machine, &base->snapshot)) {
        for (step = LOADER_MORE; read && step == LOADER_MORE;) {
            read = dgraft_snapshot_contents_read(stored->fs, base->file, loader.at, loader.bytes, loader.size);
            step = read ? dgraft_loader_take(&loader) : step;
        }
    }
    if (read && step == LOADER_DONE) {
        step = machine != NULL ? dgraft_loader_hand_over(&loader) : step;
        dgraft_sessions_free(&stored->sessions);
        stored->sessions = loader.state.sessions;
        base->log_time_ns = stored->sessions.log_time_ns;
        memset(&loader.state.sessions, 0, sizeof loader.state.sessions);
    }
    if (step == LOADER_TOO_OLD) {
        *why = loader.too_old;
    }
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
        return dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "there is no memory for %.300s", base->path);
    case LOADER_NOT_NOW:
        return dgraft_why_set(why, DGRAFT_STATUS_BUSY, "the state machine cannot begin to load %.300s now; try again",
                              base->path);
    case LOADER_TOO_OLD:
        return why->code;
    case LOADER_MACHINE:
        break;
    }
    return dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                          "%.300s holds the state of another program, or of a newer one", base->path);
}

/* Applies a command, unless its session has ended or knows that it is done. */
static void apply_command(struct stored *stored, const struct dgraft_record *record)
{
    struct dgraft_remembered remembered = {.size = 0};
    struct dgraft_session_head head = {0, 0};
    struct dgraft_applied applied = {.position = {record->entry.index, record->entry.term},
                                     .tag = record->tag,
                                     .payload = record->payload,
                                     .payload_bytes = record->entry.payload_bytes,
                                     .log_time_ns = record->log_time_ns,
                                     .version = dgraft_sessions_version(&stored->sessions)};
    if ((record->flags & DGRAFT_RECORD_IN_SESSION) != 0) {
        if (dgraft_session_head_decode(record->payload, record->entry.payload_bytes, &head) != DGRAFT_ACCEPT ||
            dgraft_sessions_take(&stored->sessions, &head, applied.position, NULL) != SESSION_FRESH) {
            return;
        }
        applied.payload += DGRAFT_SESSION_BYTES;
        applied.payload_bytes -= DGRAFT_SESSION_BYTES;
        applied.session = head.session;
        applied.sequence = head.sequence;
        applied.remembered = &remembered;
    }
    stored->changed = true;
    if (stored->machine != NULL) {
        stored->machine->apply(stored->machine->context, &applied, 1);
    }
    if (head.session != 0) {
        dgraft_sessions_remember(&stored->sessions, &head, &remembered);
    }
}

/* Returns false if there is no memory. */
static bool apply_entry(struct stored *stored, const struct dgraft_record *record)
{
    dgraft_sessions_advance(&stored->sessions, record->log_time_ns);
    switch (record->entry.kind) {
    case DGRAFT_ENTRY_NOOP:
    case DGRAFT_ENTRY_MEMBERSHIP:
        break;
    case DGRAFT_ENTRY_COMMAND:
        apply_command(stored, record);
        break;
    case DGRAFT_ENTRY_SESSION:
        if (!dgraft_sessions_reserve(&stored->sessions)) {
            return false;
        }
        dgraft_sessions_apply(&stored->sessions, record->entry.index, record->payload, record->entry.payload_bytes);
        break;
    }
    return true;
}

/* Reads one entry. Returns false if the log lacks it, or it cannot be read. */
static bool read_entry(struct dgraft_walk *walk, dgraft_index index, struct dgraft_walk_step *step)
{
    struct dgraft_why unread;
    dgraft_walk_seek(walk, index);
    return dgraft_walk_next(walk, step, &unread) == DGRAFT_OK && step->what == DGRAFT_WALKED_ENTRY &&
           step->first == index;
}

static enum dgraft_status refuse_too_early(const char *path, dgraft_index index, uint64_t time_ns,
                                           struct dgraft_why *why)
{
    char text[ENTRY_TEXT_BYTES];
    return dgraft_why_set(why, DGRAFT_STATUS_NOT_FOUND,
                          "%.200s reaches back only to %s; an earlier state needs an older backup", path,
                          describe_entry(index, time_ns, text));
}

/* Applies the entries after the snapshot, as far as they can be read and are within the limits. *decisive is the newest
 * entry on which the result depends. */
static enum dgraft_status apply_log(struct stored *stored, struct dgraft_walk *walk, dgraft_index *decisive,
                                    struct dgraft_why *why)
{
    const struct dgraft_stored_source *source = stored->source;
    struct dgraft_stored_state *state = stored->state;
    dgraft_walk_seek(walk, state->applied.index + 1);
    for (;;) {
        struct dgraft_walk_step step;
        *decisive = state->applied.index;
        if (source->last_index != 0 && state->applied.index == source->last_index) {
            state->at_limit = true;
            return DGRAFT_OK;
        }
        const enum dgraft_status status = dgraft_walk_next(walk, &step, why);
        if (status == DGRAFT_OK && step.what == DGRAFT_WALKED_GONE) {
            stored->gone = step.first;
            return dgraft_why_set(why, DGRAFT_STATUS_IO, outrun_text, source->path);
        }
        if (status != DGRAFT_OK || step.what != DGRAFT_WALKED_ENTRY || step.first != state->applied.index + 1) {
            return status;
        }
        if (!within_limits(source, step.first, step.record.log_time_ns)) {
            *decisive = step.first; /* an entry that replaces it may have an earlier time */
            state->at_limit = true;
            /* The first entry of a cluster has no time, nor has the state that it was restored with. */
            return stored->sessions.log_time_ns != 0
                       ? DGRAFT_OK
                       : refuse_too_early(source->path, step.first, step.record.log_time_ns, why);
        }
        if (!apply_entry(stored, &step.record)) {
            return dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "there is no memory to apply entry %llu",
                                  (unsigned long long)step.first);
        }
        if (stored->machine != NULL &&
            !dgraft_machine_understands(stored->machine, dgraft_sessions_version(&stored->sessions), why)) {
            return why->code;
        }
        state->applied = (struct dgraft_position){step.record.entry.index, step.record.entry.term};
    }
}

/* Opens the backup, and checks that it belongs to the history of the log. */
static enum dgraft_status open_backup(struct stored *stored, struct dgraft_walk *walk, struct dgraft_why *why)
{
    const struct dgraft_stored_source *source = stored->source;
    struct base *backup = &stored->backup;
    struct dgraft_inspect_summary summary;
    struct dgraft_walk_step step;
    enum dgraft_status status =
        dgraft_inspect(stored->fs, source->backup, &(struct dgraft_inspect_visitor){.context = NULL}, &summary, why);
    if (status != DGRAFT_OK) {
        return status;
    }
    if (summary.snapshot.index == 0 || summary.segments != 0) {
        return dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                              "%.300s is not an intact backup file; `raftctl inspect` says what it is", source->backup);
    }
    close_snapshot(stored, backup);
    *backup = (struct base){.snapshot = {.position = summary.snapshot, .size = summary.snapshot_bytes},
                            .file = stored->fs->ops->open(stored->fs, source->backup, DGRAFT_FS_READ)};
    (void)snprintf(backup->path, sizeof backup->path, "%s", source->backup);
    status = load_snapshot(stored, backup, NULL, why);
    /* Clusters that one script has set up have the same number, but their entries have different times. */
    if (status == DGRAFT_OK &&
        (summary.identity.cluster != stored->state->summary.identity.cluster ||
         (read_entry(walk, summary.snapshot.index, &step) &&
          (step.record.entry.term != summary.snapshot.term || step.record.log_time_ns != backup->log_time_ns)))) {
        return dgraft_why_set(why, DGRAFT_STATUS_FOREIGN,
                              "the log of %.160s does not continue %.160s: it is of another cluster, or a later leader "
                              "replaced its entries; use another member's directory",
                              source->path, source->backup);
    }
    return status;
}

/* Compares the state that was just loaded with its saved digest. */
static enum dgraft_status check_digest(struct stored *stored, const struct base *base, struct dgraft_why *why)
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
    return dgraft_why_set(
        why, DGRAFT_STATUS_UNSUPPORTED,
        "the state that was loaded from %.250s differs from the one that was saved. The program has a "
        "bug in saving or loading, or its `digest` has changed: see \"When members differ\" in "
        "docs/operations.md",
        base->path);
}

static bool is_usable(const struct stored *stored, const struct base *base)
{
    const dgraft_index index = base->snapshot.position.index;
    return index != 0 && within_limits(stored->source, index, base->log_time_ns);
}

/* Loads the newest snapshot within the limits, or nothing if the log can be applied from entry 1. */
static enum dgraft_status load_base(struct stored *stored, struct dgraft_walk *walk, struct dgraft_why *why)
{
    const struct dgraft_stored_source *source = stored->source;
    struct base *own = &stored->own;
    struct base *backup = &stored->backup;
    const dgraft_index own_index = own->snapshot.position.index;
    struct dgraft_walk_step step;
    enum dgraft_status status = source->backup != NULL ? open_backup(stored, walk, why) : DGRAFT_OK;
    if (status == DGRAFT_OK && own_index != 0 && has_limit(source)) {
        status = load_snapshot(stored, own, NULL, why); /* for its time */
    }
    dgraft_sessions_free(&stored->sessions);
    if (status != DGRAFT_OK) {
        return status;
    }
    const dgraft_index backup_index = backup->snapshot.position.index;
    const bool continued =
        backup_index != 0 && (backup_index >= own_index || read_entry(walk, backup_index + 1, &step));
    struct base *base = is_usable(stored, own) ? own : NULL;
    if (is_usable(stored, backup) && (base == NULL || backup_index > own_index) &&
        (continued || backup_index == source->last_index)) {
        base = backup;
    }
    if (base != NULL) {
        stored->state->applied = base->snapshot.position;
        status = load_snapshot(stored, base, stored->machine, why);
        return status == DGRAFT_OK ? check_digest(stored, base, why) : status;
    }
    if (own_index == 0 || (stored->gone == 0 && read_entry(walk, 1, &step))) {
        return DGRAFT_OK;
    }
    if (is_usable(stored, backup)) {
        char texts[2][ENTRY_TEXT_BYTES];
        return dgraft_why_set(why, DGRAFT_STATUS_NOT_FOUND,
                              "%.120s ends at %s, and %.120s reaches back only to %s: its log lacks the entry after "
                              "the backup; use a later backup",
                              source->backup, describe_entry(backup_index, backup->log_time_ns, texts[0]), source->path,
                              describe_entry(own_index, own->log_time_ns, texts[1]));
    }
    base = continued && backup_index < own_index ? backup : own;
    return refuse_too_early(base == own ? source->path : source->backup, base->snapshot.position.index,
                            base->log_time_ns, why);
}

/* Refuses a state that ends before a limit, although there are entries within it. Of a directory that a start would
 * refuse, only committed entries are certain. */
static enum dgraft_status check_end(const struct stored *stored, struct dgraft_why *why)
{
    const struct dgraft_stored_source *source = stored->source;
    const struct dgraft_stored_state *state = stored->state;
    char text[ENTRY_TEXT_BYTES];
    if (!has_limit(source) || (state->at_limit && (state->committed || !state->summary.refused))) {
        return DGRAFT_OK;
    }
    (void)describe_entry(state->applied.index, state->log_time_ns, text);
    if (state->summary.refused) {
        return dgraft_why_set(why, DGRAFT_STATUS_DAMAGED,
                              "%.200s is damaged: it was read up to %s, and is known to be committed up to entry %llu; "
                              "`raftctl inspect` says more",
                              source->path, text, (unsigned long long)state->summary.commit);
    }
    if (state->applied.index < state->summary.last.index) {
        return dgraft_why_set(why, DGRAFT_STATUS_DAMAGED,
                              "%.200s can be read only up to %s; `raftctl inspect` says more", source->path, text);
    }
    return source->last_index == 0
               ? DGRAFT_OK
               : dgraft_why_set(why, DGRAFT_STATUS_NOT_FOUND, "%.200s ends at %s, before entry %llu", source->path,
                                text, (unsigned long long)source->last_index);
}

/* Opens the directory, with the files that will be read. A running node may remove some of them before they are open:
 * then its newer files are opened. */
static enum dgraft_status open_files(struct stored *stored, struct dgraft_inspect_summary *summary,
                                     struct dgraft_walk **walk, struct dgraft_why *why)
{
    const struct dgraft_inspect_visitor visitor = {.context = stored, .snapshot = on_snapshot, .finding = on_finding};
    for (int tries = 1;; tries++) {
        stored->newer = false;
        const enum dgraft_status status =
            dgraft_walk_open(stored->fs, stored->source->path, &visitor, summary, walk, why);
        if (status != DGRAFT_OK) {
            return status;
        }
        const bool held = open_snapshot(stored, summary->snapshot.index) &&
                          dgraft_walk_hold(*walk, summary->snapshot.index + 1) && !summary->refused;
        if (held || stored->newer || !summary->running || (tries == TRIES_MAX && summary->damages > 0)) {
            return DGRAFT_OK;
        }
        dgraft_walk_close(*walk);
        if (tries == TRIES_MAX) {
            return dgraft_why_set(why, DGRAFT_STATUS_IO, outrun_text, stored->source->path);
        }
    }
}

static enum dgraft_status load_state(struct stored *stored, struct dgraft_why *why)
{
    struct dgraft_stored_state *state = stored->state;
    const struct dgraft_inspect_summary *summary = &state->summary;
    struct dgraft_walk *walk;
    dgraft_index decisive = 0;
    *state = (struct dgraft_stored_state){.at_limit = false};
    enum dgraft_status status = open_files(stored, &state->summary, &walk, why);
    if (status != DGRAFT_OK) {
        return status;
    }
    if (stored->newer) {
        status = dgraft_why_set(why, DGRAFT_STATUS_TOO_NEW,
                                "%.300s was written by a newer version of dgraft; use the newer program",
                                stored->source->path);
    } else if (summary->incomplete) {
        status = dgraft_why_set(why, DGRAFT_STATUS_DAMAGED,
                                "%.300s is incomplete: the file is cut short; copy it again", stored->source->path);
    } else if ((summary->refused && !has_limit(stored->source)) ||
               (summary->segments == 0 && summary->snapshot.index == 0)) {
        status = dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%.300s is damaged; `raftctl inspect` says what is wrong",
                                stored->source->path);
    } else if (summary->snapshot.index < stored->gone) {
        status = dgraft_why_set(why, DGRAFT_STATUS_IO, "%.300s lacks entry %llu, which was there before; try again",
                                stored->source->path, (unsigned long long)stored->gone);
    } else {
        status = load_base(stored, walk, why);
    }
    stored->gone = 0;
    if (status == DGRAFT_OK) {
        status = apply_log(stored, walk, &decisive, why);
    }
    state->log_time_ns = stored->sessions.log_time_ns;
    state->version = dgraft_sessions_version(&stored->sessions);
    state->committed = decisive <= summary->commit || decisive <= summary->snapshot.index ||
                       decisive <= stored->backup.snapshot.position.index;
    dgraft_sessions_free(&stored->sessions);
    dgraft_walk_close(walk);
    return status == DGRAFT_OK ? check_end(stored, why) : status;
}

/* The time of an entry is the same on all nodes, and differs in every other cluster. A restored initial member that
 * never ran has no such entry, but a fingerprint of its own. */
uint64_t dgraft_restore_fingerprint(struct dgraft_fs *fs, const char *path, const struct dgraft_stored_state *state)
{
    uint64_t fingerprint = state->log_time_ns;
    struct dgraft_why why;
    return fingerprint != 0 || dgraft_origin_read(fs, path, &fingerprint, &why) == DGRAFT_OK ? fingerprint : 0;
}

struct last_load dgraft_last_load(void)
{
    return last_load;
}

uint64_t dgraft_restore_origin(const struct dgraft_inspect_summary *summary, const struct dgraft_position *applied)
{
    const uint64_t numbers[3] = {summary->identity.cluster, applied->index, applied->term};
    uint8_t bytes[sizeof numbers];
    for (size_t i = 0; i < 3; i++) {
        dgraft_put_u64(bytes + 8 * i, numbers[i]);
    }
    return dgraft_snapshot_digest(bytes, sizeof bytes) | 1;
}

enum dgraft_status dgraft_stored_state_load_to(struct dgraft_fs *fs, const struct dgraft_stored_source *source,
                                               const struct dgraft_state_machine *machine,
                                               struct dgraft_stored_state *state, struct dgraft_why *why)
{
    struct stored stored = {
        .fs = fs, .source = source, .machine = machine, .state = state, .own = {.file = -1}, .backup = {.file = -1}};
    *state = (struct dgraft_stored_state){.at_limit = false};
    if (machine != NULL && machine->apply == NULL) {
        return dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                              "the machine has no `apply`: one that is durable by itself has its state already");
    }
    enum dgraft_status status = load_state(&stored, why);
    /* A log of many files is not kept open completely. The snapshot that replaced the missing part replaces the
     * state. */
    for (int tries = 1; stored.gone != 0 && tries < TRIES_MAX; tries++) {
        status = load_state(&stored, why);
    }
    close_snapshot(&stored, &stored.own);
    close_snapshot(&stored, &stored.backup);
    last_load = (struct last_load){.fingerprint = 0};
    if (status == DGRAFT_OK && machine != NULL) {
        last_load = (struct last_load){machine->context, dgraft_restore_origin(&state->summary, &state->applied),
                                       dgraft_restore_fingerprint(fs, source->path, state),
                                       stored.changed ? 0 : state->saved_digest, state->saved_version};
    }
    return status;
}

enum dgraft_status dgraft_stored_state_load(struct dgraft_fs *fs, const char *path,
                                            const struct dgraft_state_machine *machine,
                                            struct dgraft_inspect_summary *summary, struct dgraft_position *applied,
                                            struct dgraft_why *why)
{
    const struct dgraft_stored_source source = {.path = path};
    struct dgraft_stored_state state;
    const enum dgraft_status status = dgraft_stored_state_load_to(fs, &source, machine, &state, why);
    *summary = state.summary;
    *applied = state.applied;
    return status;
}
