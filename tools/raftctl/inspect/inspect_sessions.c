/* Replays the client sessions of a log (inspect_sessions.h) with the table that a node uses.
 *
 * That table is exact for sessions that were opened in the entries read so far, and for all sessions once the entries
 * pass the snapshot. Older sessions are known only from their commands, as when a damaged log is rescued. */
#include "inspect_sessions.h"
#include "node/state/snapshot_state.h"
#include "tools/raftctl/format/format_sessions.h"

#include <stdlib.h>

struct inspect_sessions {
    struct sessions table;
    struct format_sessions older; /* sessions up to older.unknown_to, which `table` lacks */
    struct sessions stored;       /* of the snapshot */
    dgraft_index stored_index;    /* 0: no snapshot, or it has become `table` */
    dgraft_index last;
};

void inspect_sessions_free(struct inspect_sessions *sessions)
{
    if (sessions != NULL) {
        dgraft_sessions_free(&sessions->table);
        dgraft_sessions_free(&sessions->stored);
        format_sessions_free(&sessions->older);
        free(sessions);
    }
}

static struct inspect_sessions *allocated(struct inspect_sessions **sessions)
{
    if (*sessions == NULL) {
        *sessions = calloc(1, sizeof **sessions);
    }
    return *sessions;
}

void inspect_sessions_load(struct inspect_sessions **sessions, struct dgraft_fs *fs, const char *path,
                           const struct dgraft_snapshot *snapshot)
{
    struct snapshot_state state;
    struct inspect_sessions *self = allocated(sessions);
    const int file = self != NULL ? fs->ops->open(fs, path, DGRAFT_FS_READ) : -1;
    if (file < 0) {
        return;
    }

    const uint64_t size = dgraft_snapshot_front_find(fs, file).bytes;
    const bool possible = size > 0 && size <= snapshot->size && size <= SNAPSHOT_STATE_FRONT_MAX + SESSIONS_ENCODED_MAX;
    uint8_t *front = possible ? malloc((size_t)size) : NULL;
    if (front != NULL && dgraft_snapshot_contents_read(fs, file, 0, front, (size_t)size) &&
        dgraft_snapshot_state_decode(front, (size_t)size, snapshot->size, snapshot->position.index, &state) ==
            DGRAFT_ACCEPT) {
        dgraft_sessions_free(&self->stored);
        self->stored = state.sessions;
        self->stored_index = snapshot->position.index;
    }
    free(front);
    (void)fs->ops->close(fs, file);
}

/* Prepares the table for the entry after `last`. */
static void move_to(struct inspect_sessions *sessions, dgraft_index last)
{
    const bool stored = last != 0 && last == sessions->stored_index;
    if (stored || last != sessions->last) {
        dgraft_sessions_free(&sessions->table);
        format_sessions_free(&sessions->older);
        sessions->older.unknown_to = stored ? 0 : last;
    }
    if (stored) {
        sessions->table = sessions->stored;
        sessions->stored = (struct sessions){.count = 0};
        sessions->stored_index = 0;
    }
}

/* Judges a command of a session whose beginning is missing. */
static enum inspect_status apply_older(struct inspect_sessions *sessions, const struct dgraft_record *record)
{
    struct dgraft_session_head head;
    const struct session_done *done = NULL;
    const enum format_verdict verdict = format_sessions_note(&sessions->older, record, &head);
    if (record->entry.index <= sessions->stored_index &&
        dgraft_sessions_look(&sessions->stored, &head, &done) == SESSION_DONE) {
        return done->position.index == record->entry.index ? INSPECT_STATUS_OK : INSPECT_STATUS_DUPLICATE;
    }

    switch (verdict) {
    case FORMAT_FRESH:
        return INSPECT_STATUS_OK;
    case FORMAT_NOTHING:
        return INSPECT_STATUS_DUPLICATE;
    case FORMAT_DOUBTFUL:
    case FORMAT_NO_MEMORY:
        break;
    }
    return INSPECT_STATUS_UNVERIFIED;
}

static void apply_session_entry(struct inspect_sessions *sessions, const struct dgraft_record *record)
{
    struct dgraft_session_entry entry;
    struct dgraft_session_head unused;
    const struct sessions *table = &sessions->table;
    const size_t size = record->entry.payload_bytes;
    if (dgraft_session_entry_decode(record->payload, size, &entry) == DGRAFT_ACCEPT &&
        entry.act == DGRAFT_SESSION_CLOSE && entry.session <= sessions->older.unknown_to) {
        (void)format_sessions_note(&sessions->older, record, &unused);
    } else if ((table->count == 0 || table->items[table->count - 1]->id < record->entry.index) &&
               dgraft_sessions_reserve(&sessions->table)) {
        dgraft_sessions_apply(&sessions->table, record->entry.index, record->payload, size);
    } else {
        sessions->last = 0; /* the table is incomplete: the next entry begins a new one */
    }
}

enum inspect_status inspect_sessions_apply(struct inspect_sessions **sessions, const struct dgraft_record *record)
{
    struct dgraft_session_head head;
    struct inspect_sessions *self = allocated(sessions);
    if (self == NULL) {
        return INSPECT_STATUS_UNVERIFIED;
    }

    move_to(self, record->entry.index - 1);
    self->last = record->entry.index;
    dgraft_sessions_advance(&self->table, record->log_time_ns);
    if (record->entry.kind == DGRAFT_ENTRY_SESSION) {
        apply_session_entry(self, record);
    }
    if ((record->flags & DGRAFT_RECORD_IN_SESSION) == 0) {
        return INSPECT_STATUS_OK;
    }
    if (dgraft_session_head_decode(record->payload, record->entry.payload_bytes, &head) != DGRAFT_ACCEPT) {
        return INSPECT_STATUS_REJECTED;
    }
    if (head.session <= self->older.unknown_to) {
        return apply_older(self, record);
    }

    const struct dgraft_position position = {record->entry.index, record->entry.term};
    switch (dgraft_sessions_take(&self->table, &head, position, NULL)) {
    case SESSION_FRESH:
        return INSPECT_STATUS_OK;
    case SESSION_DONE:
        return INSPECT_STATUS_DUPLICATE;
    case SESSION_FORGOTTEN:
    case SESSION_NONE:
        break;
    }
    return INSPECT_STATUS_REJECTED;
}
