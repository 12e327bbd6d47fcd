#include "sql_filter.h"

#include "node/state/snapshot_state.h"
#include "sql_directory.h"
#include "storage/names/file_names.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* The contents of a snapshot file. */
struct contents {
    int file;
    uint64_t offset;
};

static int note_newest(void *context, const char *name)
{
    struct dgraft_position *newest = context;
    const struct dgraft_position named = dgraft_snapshot_named(name);
    if (named.index > newest->index) {
        *newest = named;
    }
    return 0;
}

static int read_contents(void *context, uint8_t *bytes, size_t size)
{
    struct contents *contents = context;
    const uint64_t offset = contents->offset;
    contents->offset += size;
    return dgraft_snapshot_contents_read(dgraft_fs_posix(), contents->file, offset, bytes, size) ? 0 : EIO;
}

/* The program's state follows the sessions. */
static bool read_beginning(int file, struct sessions *sessions, struct sql_peek *peek)
{
    const struct snapshot_front front = dgraft_snapshot_front_find(dgraft_fs_posix(), file);
    const size_t size = front.sessions_bytes;
    struct contents contents = {file, front.bytes - size};
    uint8_t *bytes = size > 0 && size <= SESSIONS_ENCODED_MAX ? malloc(size) : NULL;
    const bool is_read = bytes != NULL && read_contents(&contents, bytes, size) == 0 &&
                         sql_state_peek((struct sql_stream){read_contents, &contents}, peek) == 0 &&
                         dgraft_sessions_decode(bytes, size, sessions) == DGRAFT_ACCEPT;
    free(bytes);
    return is_read;
}

bool sql_filter_skip_snapshot(struct sql_filter *filter, const char *replica, dgraft_index most, struct sql_peek *peek)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    struct dgraft_position newest = {.index = 0};
    char name[NAME_MAX];
    char path[PATH_MAX];
    if (fs->ops->list(fs, replica, note_newest, &newest) < 0 || newest.index == 0 || newest.index > most) {
        return false;
    }

    (void)snprintf(name, sizeof name, DGRAFT_SNAPSHOT_FORMAT, newest.index, newest.term);
    const int file = fs->ops->open(fs, sql_directory_path(replica, name, path), DGRAFT_FS_READ);
    if (file < 0) {
        return false;
    }

    const bool is_read = read_beginning(file, &filter->sessions, peek);
    (void)fs->ops->close(fs, file);
    filter->last = is_read ? newest.index : 0;
    return is_read;
}

/* For a command of an unknown session. The rules themselves refuse a repeat of any other. */
static bool repeats_first_part(struct sql_filter *filter, const struct dgraft_session_head *head,
                               const struct sql_command *command)
{
    if (command->kind != SQL_COMMAND_PART || command->staged_bytes != 0) {
        return false;
    }
    for (size_t i = 0; i < SQL_FILTER_PARTS; i++) {
        if (filter->parts[i].session == head->session && filter->parts[i].sequence == head->sequence) {
            return true;
        }
    }
    filter->parts[filter->part_count++ % SQL_FILTER_PARTS] = *head;
    return false;
}

static bool is_fresh(struct sql_filter *filter, const struct dgraft_record *record, const struct sql_command *command)
{
    const struct dgraft_position position = {record->entry.index, record->entry.term};
    struct dgraft_session_head head;
    if (dgraft_session_head_decode(record->payload, record->entry.payload_bytes, &head) != DGRAFT_ACCEPT) {
        return false;
    }
    const enum session_verdict verdict = dgraft_sessions_take(&filter->sessions, &head, position, NULL);
    return verdict == SESSION_FRESH ||
           (verdict == SESSION_NONE && filter->has_gap && !repeats_first_part(filter, &head, command));
}

bool sql_filter_take(struct sql_filter *filter, const struct dgraft_walk_step *step, struct sql_command *command)
{
    const struct dgraft_record *record = &step->record;
    filter->has_gap = filter->has_gap || step->what != DGRAFT_WALKED_ENTRY || step->first != filter->last + 1;
    filter->last = step->last;
    if (step->what != DGRAFT_WALKED_ENTRY) {
        return false;
    }

    dgraft_sessions_advance(&filter->sessions, record->log_time_ns);
    if (record->entry.kind == DGRAFT_ENTRY_SESSION && dgraft_sessions_reserve(&filter->sessions)) {
        dgraft_sessions_apply(&filter->sessions, record->entry.index, record->payload, record->entry.payload_bytes);
    } else if (record->entry.kind == DGRAFT_ENTRY_SESSION) {
        filter->has_gap = true;
    }

    *command = (struct sql_command){.transaction = 0};
    const bool is_command = sql_command_decode_record(record, command);
    const bool is_in_session =
        record->entry.kind == DGRAFT_ENTRY_COMMAND && (record->flags & DGRAFT_RECORD_IN_SESSION) != 0;
    return (!is_in_session || is_fresh(filter, record, command)) && is_command;
}

void sql_filter_free(struct sql_filter *filter)
{
    dgraft_sessions_free(&filter->sessions);
}
