/* Rebuilds a state from files: loads the newest snapshot into the state machine, then applies the entries after it,
 * with their sessions, as a node does when it starts. To stop at an earlier entry, it may begin with a backup or with
 * entry 1 instead.
 *
 * A running node removes old snapshots and segments meanwhile. So their files are opened before the state machine is
 * called, and stay open until they have been read. */
#include <dgraft/stored_state.h>

#include "last_load.h"
#include "node/directory/marker_files.h"
#include "node/state/machine_stream.h"
#include "stored_archive.h"
#include "stored_parts.h"

#include <stdio.h>

enum { TRIES_MAX = 5 }; /* to read the directory of a running node */

static const char outrun_text[] =
    "%.300s: the node removes files faster than they can be read; try again, or stop the node first";

static _Thread_local struct last_load last_load;

static void on_snapshot(void *context, const char *path, const struct dgraft_snapshot_header *header)
{
    struct stored *stored = context;
    stored->own.snapshot = header->snapshot;
    (void)snprintf(stored->own.path, sizeof stored->own.path, "%s", path);
}

static void on_state_slot(void *context, const char *path, const struct dgraft_state_slot *slot)
{
    struct stored *stored = context;
    (void)path;
    if (slot->refusal == DGRAFT_ACCEPT) {
        stored->inherited = dgraft_max(stored->inherited, slot->inherited);
    }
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

/* Opens the snapshot that the log continues. Returns false if a running node has replaced it. */
static bool open_snapshot(struct stored *stored, dgraft_index index)
{
    struct start_snapshot *own = &stored->own;
    dgraft_stored_close_base(stored, own);
    if (index != 0 && own->snapshot.position.index == index) {
        own->file = stored->fs->ops->open(stored->fs, own->path, DGRAFT_FS_READ);
    }
    own->snapshot.position.index = index;
    return index == 0 || own->file >= 0;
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

/* Returns whether a limit lies among the entries that an earlier restore has dropped. They have the time of the last. */
static bool ends_in_dropped(const struct dgraft_stored_source *source, const struct dgraft_record *record)
{
    return record->entry.kind == DGRAFT_ENTRY_NOOP && record->tag == DGRAFT_RECORD_TAG_DROPPED &&
           !within_limits(source, record->entry.index + 1, record->log_time_ns);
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
        if (ends_in_dropped(source, &step.record)) {
            return dgraft_why_set(why, DGRAFT_STATUS_NOT_FOUND,
                                  "the restore that made %.200s dropped the entries at that point, such as entry %llu; "
                                  "use the files that it was restored from",
                                  source->path, (unsigned long long)step.first);
        }
        if (!within_limits(source, step.first, step.record.log_time_ns)) {
            *decisive = step.first; /* an entry that replaces it may have an earlier time */
            state->at_limit = true;
            /* The first entry of a cluster has no time, nor has the state that it was restored with. */
            return stored->sessions.log_time_ns != 0 ? DGRAFT_OK
                                                     : dgraft_stored_refuse_unborn(stored, &step.record, why);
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
        if (stored->observer != NULL) {
            stored->observer->passed(stored->observer->context, &step.record,
                                     dgraft_sessions_version(&stored->sessions));
        }
    }
}

/* Refuses a state that ends before a limit, although there are entries within it. Of a directory that a start would
 * refuse, only committed entries are certain. */
static enum dgraft_status check_end(const struct stored *stored, struct dgraft_why *why)
{
    const struct dgraft_stored_source *source = stored->source;
    const struct dgraft_stored_state *state = stored->state;
    char text[ENTRY_TEXT_BYTES];
    if (stored->is_archive || !has_limit(source) ||
        (state->at_limit && (state->committed || !state->summary.refused))) {
        return DGRAFT_OK;
    }
    if (state->applied.index < state->summary.snapshot.index && !state->at_limit) {
        return dgraft_stored_refuse_point(stored, why);
    }

    (void)dgraft_stored_entry_text(state->applied.index, state->log_time_ns, text);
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

    return source->last_index == 0 ? DGRAFT_OK : dgraft_stored_refuse_late(stored, why);
}

/* Opens the directory, with the files that will be read. A running node may remove some of them before they are open:
 * then its newer files are opened. */
static enum dgraft_status open_files(struct stored *stored, struct dgraft_inspect_summary *summary,
                                     struct dgraft_walk **walk, struct dgraft_why *why)
{
    const struct dgraft_inspect_visitor visitor = {
        .context = stored, .state_slot = on_state_slot, .snapshot = on_snapshot, .finding = on_finding};
    struct dgraft_fs *fs =
        stored->needed != 0 ? dgraft_history_fs(&stored->view, stored->fs, stored->needed) : stored->fs;
    for (int tries = 1;; tries++) {
        stored->newer = false;
        const enum dgraft_status status = dgraft_walk_open(fs, stored->source->path, &visitor, summary, walk, why);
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

static struct dgraft_log_point point_at(struct dgraft_walk *walk, dgraft_index index)
{
    struct dgraft_walk_step step;
    return read_entry(walk, index, &step)
               ? (struct dgraft_log_point){{index, step.record.entry.term}, step.record.log_time_ns}
               : (struct dgraft_log_point){{0, 0}, 0};
}

static void find_end(struct stored *stored, struct dgraft_walk *walk)
{
    struct dgraft_stored_state *state = stored->state;
    state->dropped = point_at(stored->span != NULL ? stored->span : walk, state->applied.index + 1);
    state->end = (struct dgraft_log_point){state->applied, state->log_time_ns};
    dgraft_log_point_raise(&state->end, state->summary.last, point_at(walk, state->summary.last.index).log_time_ns);
    dgraft_log_point_raise(&state->end, state->summary.snapshot, stored->own.log_time_ns);
    dgraft_log_point_raise(&state->end, stored->backup.snapshot.position, stored->backup.log_time_ns);
    dgraft_log_point_raise(&state->end, (struct dgraft_position){stored->inherited, 0}, 0); /* before the first start */
}

static enum dgraft_status load_state(struct stored *stored, struct dgraft_why *why)
{
    struct dgraft_stored_state *state = stored->state;
    const struct dgraft_inspect_summary *summary = &state->summary;
    struct dgraft_walk *walk;
    dgraft_index decisive = 0;
    const dgraft_index needed = stored->needed;

    stored->proven = 0;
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
    } else if ((summary->refused && !has_limit(stored->source) && !stored->is_archive) ||
               (summary->segments == 0 && summary->snapshot.index == 0)) {
        status = dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%.300s is damaged; `raftctl inspect` says what is wrong",
                                stored->source->path);
    } else if (summary->snapshot.index < stored->gone) {
        status = dgraft_why_set(why, DGRAFT_STATUS_IO, "%.300s lacks entry %llu, which was there before; try again",
                                stored->source->path, (unsigned long long)stored->gone);
    } else {
        status = dgraft_stored_load_base(stored, walk, why);
    }

    /* If `needed` has changed, the caller loads again with the kept segments, and that attempt still needs `gone`. */
    if (stored->needed == needed) {
        stored->gone = 0;
    }

    stored->again = stored->needed != needed;
    if (stored->observer != NULL) {
        stored->observer->base = (struct dgraft_log_point){state->applied, stored->sessions.log_time_ns};
        stored->observer->base_version = dgraft_sessions_version(&stored->sessions);
    }
    if (status == DGRAFT_OK) {
        status = apply_log(stored, stored->span != NULL ? stored->span : walk, &decisive, why);
    }

    state->log_time_ns = stored->sessions.log_time_ns;
    state->version = dgraft_sessions_version(&stored->sessions);
    state->committed = decisive <= summary->commit || decisive <= summary->snapshot.index || decisive <= stored->proven;
    find_end(stored, walk);
    dgraft_sessions_free(&stored->sessions);
    dgraft_walk_close(stored->span);
    stored->span = NULL;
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

static enum dgraft_status load_directory(struct stored *stored, struct dgraft_why *why)
{
    enum dgraft_status status = load_state(stored, why);

    /* A log of many files is not kept open completely. The snapshot that replaced the missing part replaces the
     * state. */
    for (int tries = 1; (stored->gone != 0 || stored->again) && tries < TRIES_MAX; tries++) {
        status = load_state(stored, why);
    }

    dgraft_stored_close_base(stored, &stored->own);
    dgraft_stored_close_base(stored, &stored->backup);
    return status;
}

/* The load sees no piece after the folder's first hole, so it cannot cross that. */
static enum dgraft_status load_folder(struct stored *stored, struct dgraft_why *why)
{
    struct dgraft_fs *fs = stored->fs;
    struct stored_folder folder;
    enum dgraft_status status = dgraft_stored_read_folder(fs, stored->source->path, NULL, &folder, why);
    if (status != DGRAFT_OK || (status = dgraft_stored_admit_folder(&folder, stored->source, why)) != DGRAFT_OK) {
        return status;
    }

    struct archive_view view;
    stored->fs = dgraft_archive_view(&view, fs, folder.files.last.sequence);
    stored->is_archive = true;
    status = load_directory(stored, why);
    stored->fs = fs;

    status = dgraft_stored_judge_folder(&folder, stored->source, status, stored->state, why);
    return status == DGRAFT_OK ? dgraft_stored_see_archive(fs, folder.path, stored->state, why) : status;
}

enum dgraft_status dgraft_stored_state_observe(struct dgraft_fs *fs, const struct dgraft_stored_source *source,
                                               const struct dgraft_state_machine *machine,
                                               struct load_observer *observer, struct dgraft_stored_state *state,
                                               struct dgraft_why *why)
{
    struct dgraft_stored_source chosen = *source;
    struct stored stored = {.fs = fs,
                            .source = &chosen,
                            .machine = machine,
                            .state = state,
                            .observer = observer,
                            .own = {.file = -1},
                            .backup = {.file = -1}};
    *state = (struct dgraft_stored_state){.at_limit = false};
    if (machine != NULL && machine->apply == NULL) {
        return dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                              "the machine has no `apply`: one that is durable by itself has its state already");
    }

    char folder[ARCHIVE_PATH_BYTES];
    enum dgraft_status status = DGRAFT_OK;
    if (dgraft_archive_kind(fs, source->path) == ARCHIVE_NONE) {
        status = load_directory(&stored, why);
    } else if ((status = dgraft_stored_choose_folder(fs, &chosen, folder, why)) == DGRAFT_OK) {
        status = load_folder(&stored, why);
    }

    last_load = (struct last_load){.fingerprint = 0};
    if (status == DGRAFT_OK && machine != NULL) {
        last_load = (struct last_load){.context = machine->context,
                                       .origin = dgraft_restore_origin(&state->summary, &state->applied),
                                       .cluster = state->summary.identity.cluster,
                                       .end = state->end,
                                       .fingerprint = dgraft_restore_fingerprint(fs, source->path, state),
                                       .digest = stored.changed ? 0 : state->saved_digest,
                                       .version = state->saved_version,
                                       .refused = state->suspect.code != DGRAFT_OK && !source->accept_suspect};
    }
    return status;
}

enum dgraft_status dgraft_stored_state_load_to(struct dgraft_fs *fs, const struct dgraft_stored_source *source,
                                               const struct dgraft_state_machine *machine,
                                               struct dgraft_stored_state *state, struct dgraft_why *why)
{
    return dgraft_stored_state_observe(fs, source, machine, NULL, state, why);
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
