/* Rebuilds a state from files: loads the newest snapshot into the state machine, then applies the entries after it,
 * with their sessions, as a node does when it starts.
 *
 * A running node removes old snapshots and segments meanwhile. So their files are opened before the state machine is
 * called, and stay open until they have been read. */
#include <dgraft/stored_state.h>

#include "file_read.h"
#include "last_load.h"
#include "marks.h"
#include "sessions.h"
#include "snapshot_loader.h"

#include <dgraft/log_walk.h>
#include <dgraft/restore.h>
#include <stdio.h>
#include <string.h>

enum { TRIES_MAX = 5 }; /* to read the directory of a running node */

static const char outrun_text[] =
    "%.300s: the node removes files faster than they can be read; try again, or stop the node first";

static _Thread_local struct last_load last_load;

struct stored {
    struct dgraft_fs *fs;
    const char *path;
    const struct dgraft_state_machine *machine;
    struct sessions sessions;
    struct dgraft_snapshot_header snapshot; /* the newest intact one; refusal is not ACCEPT if there is none */
    char snapshot_path[1024];
    int snapshot_file; /* -1: not open */
    bool newer;
    uint64_t log_time_ns; /* of the last entry that was loaded */
    dgraft_index gone;    /* the node removed this entry before it was read: only a snapshot holds it; 0: none */
};

static void on_snapshot(void *context, const char *path, const struct dgraft_snapshot_header *header)
{
    struct stored *stored = context;
    stored->snapshot = *header;
    (void)snprintf(stored->snapshot_path, sizeof stored->snapshot_path, "%s", path);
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

/* Reads the bytes that the loader requests next. */
static bool read_part(struct stored *stored, int file, struct snapshot_loader *loader)
{
    const uint64_t offset = SNAPSHOT_FILE_HEADER_BYTES + loader->at;
    return dgraft_file_read_at(stored->fs, file, loader->bytes, loader->size, offset) == (int64_t)loader->size;
}

static void close_snapshot(struct stored *stored)
{
    if (stored->snapshot_file >= 0) {
        (void)stored->fs->ops->close(stored->fs, stored->snapshot_file);
        stored->snapshot_file = -1;
    }
}

/* Opens the snapshot that the log continues. Returns false if a running node has replaced it. */
static bool open_snapshot(struct stored *stored, dgraft_index index)
{
    close_snapshot(stored);
    if (index != 0 && stored->snapshot.snapshot.position.index == index) {
        stored->snapshot_file = stored->fs->ops->open(stored->fs, stored->snapshot_path, DGRAFT_FS_READ);
    }
    return index == 0 || stored->snapshot_file >= 0;
}

static enum dgraft_status load_snapshot(struct stored *stored, struct dgraft_why *why)
{
    struct snapshot_loader loader = {.bytes = NULL};
    const int file = stored->snapshot_file;
    enum loader_step step = LOADER_NO_MEMORY;
    bool read = file >= 0;
    if (read && !dgraft_machine_loads(stored->machine)) {
        step = LOADER_MACHINE;
    } else if (read && dgraft_loader_begin(&loader, stored->machine, &stored->snapshot.snapshot)) {
        for (step = LOADER_MORE; read && step == LOADER_MORE;) {
            read = read_part(stored, file, &loader);
            step = read ? dgraft_loader_take(&loader) : step;
        }
    }
    if (read && step == LOADER_DONE) {
        step = dgraft_loader_hand_over(&loader);
        stored->sessions = loader.state.sessions;
        memset(&loader.state.sessions, 0, sizeof loader.state.sessions);
    }
    dgraft_loader_end(&loader);
    if (!read) {
        return dgraft_why_set(why, DGRAFT_STATUS_IO, "%.300s cannot be read any more; if its node runs, try again",
                              stored->snapshot_path);
    }
    switch (step) {
    case LOADER_DONE:
        return DGRAFT_OK;
    case LOADER_REFUSED:
        return dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%.300s: %s", stored->snapshot_path,
                              dgraft_refusal_text(loader.refusal));
    case LOADER_MORE:
    case LOADER_NO_MEMORY:
    case LOADER_MACHINE_MEMORY:
        return dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "there is no memory for %.300s", stored->snapshot_path);
    case LOADER_NOT_NOW:
        return dgraft_why_set(why, DGRAFT_STATUS_BUSY, "the state machine cannot begin to load %.300s now; try again",
                              stored->snapshot_path);
    case LOADER_MACHINE:
        break;
    }
    return dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                          "%.300s holds the state of another program, or of a newer one", stored->snapshot_path);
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
                                     .log_time_ns = record->log_time_ns};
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
    stored->machine->apply(stored->machine->context, &applied, 1);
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

/* Applies the entries after the snapshot, as far as they can be read. */
static enum dgraft_status apply_log(struct stored *stored, struct dgraft_walk *walk, struct dgraft_position *applied,
                                    struct dgraft_why *why)
{
    dgraft_walk_seek(walk, applied->index + 1);
    for (;;) {
        struct dgraft_walk_step step;
        const enum dgraft_status status = dgraft_walk_next(walk, &step, why);
        if (status == DGRAFT_OK && step.what == DGRAFT_WALKED_GONE) {
            stored->gone = step.first;
            return dgraft_why_set(why, DGRAFT_STATUS_IO, outrun_text, stored->path);
        }
        if (status != DGRAFT_OK || step.what != DGRAFT_WALKED_ENTRY || step.first != applied->index + 1) {
            return status;
        }
        if (!apply_entry(stored, &step.record)) {
            return dgraft_why_set(why, DGRAFT_STATUS_NO_MEMORY, "there is no memory to apply entry %llu",
                                  (unsigned long long)step.first);
        }
        *applied = (struct dgraft_position){step.record.entry.index, step.record.entry.term};
    }
}

/* Opens the directory, with the files that will be read. A running node may remove some of them before they are open:
 * then its newer files are opened. */
static enum dgraft_status open_files(struct stored *stored, struct dgraft_inspect_summary *summary,
                                     struct dgraft_walk **walk, struct dgraft_why *why)
{
    const struct dgraft_inspect_visitor visitor = {.context = stored, .snapshot = on_snapshot, .finding = on_finding};
    for (int tries = 1;; tries++) {
        stored->newer = false;
        const enum dgraft_status status = dgraft_walk_open(stored->fs, stored->path, &visitor, summary, walk, why);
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
            return dgraft_why_set(why, DGRAFT_STATUS_IO, outrun_text, stored->path);
        }
    }
}

static enum dgraft_status load(struct stored *stored, struct dgraft_inspect_summary *summary,
                               struct dgraft_position *applied, struct dgraft_why *why)
{
    struct dgraft_walk *walk;
    enum dgraft_status status = open_files(stored, summary, &walk, why);
    *applied = (struct dgraft_position){0, 0};
    if (status != DGRAFT_OK) {
        return status;
    }
    if (stored->newer) {
        status = dgraft_why_set(why, DGRAFT_STATUS_TOO_NEW,
                                "%.300s was written by a newer version of dgraft; use the newer program", stored->path);
    } else if (summary->refused || (summary->segments == 0 && summary->snapshot.index == 0)) {
        status = dgraft_why_set(why, DGRAFT_STATUS_DAMAGED, "%.300s is damaged; `raftctl inspect` says what is wrong",
                                stored->path);
    } else if (summary->snapshot.index < stored->gone) {
        status = dgraft_why_set(why, DGRAFT_STATUS_IO, "%.300s lacks entry %llu, which was there before; try again",
                                stored->path, (unsigned long long)stored->gone);
    } else if (summary->snapshot.index != 0) {
        status = load_snapshot(stored, why);
        *applied = summary->snapshot;
    }
    stored->gone = 0;
    if (status == DGRAFT_OK) {
        status = apply_log(stored, walk, applied, why);
    }
    stored->log_time_ns = stored->sessions.log_time_ns;
    dgraft_sessions_free(&stored->sessions);
    dgraft_walk_close(walk);
    return status;
}

/* The time of an entry is the same on all nodes, and differs in every other cluster. A restored initial member that
 * never ran has no such entry, but a fingerprint of its own. */
static uint64_t fingerprint_of(const struct stored *stored)
{
    uint64_t fingerprint = stored->log_time_ns;
    struct dgraft_why why;
    return fingerprint != 0 || dgraft_origin_read(stored->fs, stored->path, &fingerprint, &why) == DGRAFT_OK
               ? fingerprint
               : 0;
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

enum dgraft_status dgraft_stored_state_load(struct dgraft_fs *fs, const char *path,
                                            const struct dgraft_state_machine *machine,
                                            struct dgraft_inspect_summary *summary, struct dgraft_position *applied,
                                            struct dgraft_why *why)
{
    struct stored stored = {
        .fs = fs, .path = path, .machine = machine, .snapshot = {.refusal = DGRAFT_REFUSAL_EMPTY}, .snapshot_file = -1};
    *applied = (struct dgraft_position){0, 0};
    if (machine->apply == NULL) {
        return dgraft_why_set(why, DGRAFT_STATUS_UNSUPPORTED,
                              "the machine has no `apply`: one that is durable by itself has its state already");
    }
    enum dgraft_status status = load(&stored, summary, applied, why);
    /* A log of many files is not kept open completely. The snapshot that replaced the missing part replaces the
     * state. */
    for (int tries = 1; stored.gone != 0 && tries < TRIES_MAX; tries++) {
        status = load(&stored, summary, applied, why);
    }
    close_snapshot(&stored);
    last_load = (struct last_load){.fingerprint = 0};
    if (status == DGRAFT_OK) {
        last_load =
            (struct last_load){machine->context, dgraft_restore_origin(summary, applied), fingerprint_of(&stored)};
    }
    return status;
}
