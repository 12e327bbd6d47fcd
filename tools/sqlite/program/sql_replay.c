#include "sql_replay.h"

#include "node/replica/base/replica_bookmark.h"
#include "tools/sqlite/member/sql_sibling.h"
#include "tools/sqlite/member/sql_transaction.h"
#include "tools/sqlite/state/sql_directory.h"
#include "tools/sqlite/state/sql_filter.h"

#include <dgraft/log_walk.h>
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define COPY_NAME "replayed"

static int open_copy(struct sql_state *state, const char *work)
{
    char data[PATH_MAX];
    char copy[PATH_MAX];
    int error = sql_copy_file(sql_directory_path(state->directory, SQL_DATA_NAME, data),
                              sql_directory_path(work, COPY_NAME, copy));
    if (error == 0 && (state->image = sql_image_open(copy, O_RDWR, work)) == NULL) {
        error = errno;
    }
    (void)unlink(copy);
    return error;
}

/* Time decides only who has the write token. */
static int apply_command(struct sql_state *state, const struct sql_command *command)
{
    struct sql_ledger next = state->ledger;
    _Atomic uint64_t progress = 0;
    const uint64_t old_bytes = state->ledger.file_bytes;
    if (!sql_rules_apply(&next, command, 0)) {
        return 0;
    }

    int error = command->kind == SQL_COMMAND_COMMIT ? sql_image_allocate(state->image, command->file_bytes) : 0;
    if (error == 0) {
        error = sql_state_store(state, command, &progress);
    }

    state->ledger = next;
    return error != 0 ? error : sql_state_trim(state, old_bytes);
}

uint32_t sql_replay_whole_counter(const struct sql_state *state, uint32_t least)
{
    uint8_t header[SQL_BLOCK_BYTES];
    struct sql_view view;
    sql_state_open_view(state, &view);
    const bool is_whole =
        sql_view_read(&view, 0, header) == 0 && sql_header_counter(header) >= least && sql_view_check(&view) == 0;
    sql_view_close(&view);
    return is_whole ? sql_header_counter(header) : 0;
}

/* It ends at the first entry that cannot be read. After a crash, entries beyond the log's commit index may have been
 * confirmed, so they are applied as in any restore. Sets *committed to the version without them. */
static int apply_log(struct sql_state *state, const char *directory, dgraft_index after, uint64_t *committed)
{
    char path[PATH_MAX];
    struct dgraft_inspect_summary summary;
    struct dgraft_walk *walk = NULL;
    struct dgraft_walk_step step;
    struct dgraft_why why;
    int error = 0;
    if (dgraft_walk_open(dgraft_fs_posix(), sql_directory_path(directory, SQL_REPLICA_NAME, path),
                         &(struct dgraft_inspect_visitor){.context = NULL}, &summary, &walk, &why) != DGRAFT_OK) {
        return EBADMSG;
    }

    struct sql_filter filter = {.last = 0};
    struct sql_peek unused;
    (void)sql_filter_skip_snapshot(&filter, path, after, &unused);
    const bool has_crashed = access(sql_directory_path(directory, SQL_CLOSED_NAME, path), F_OK) != 0;
    *committed = state->ledger.version;
    dgraft_walk_seek(walk, filter.last + 1);
    while (error == 0 && dgraft_walk_next(walk, &step, &why) == DGRAFT_OK && step.what < DGRAFT_WALKED_UNKNOWN) {
        struct sql_command command;
        const bool is_command = sql_filter_take(&filter, &step, &command);
        if (step.last <= after) {
            continue;
        }
        if (step.what != DGRAFT_WALKED_ENTRY || step.first != ++after ||
            (!has_crashed && step.first > summary.commit)) {
            break;
        }
        error = is_command ? apply_command(state, &command) : 0;
        if (step.first <= summary.commit) {
            *committed = state->ledger.version;
        }
    }
    sql_filter_free(&filter);
    dgraft_walk_close(walk);
    return error;
}

/* The file gets only committed changes, so its change counter confirms entries, too. */
int sql_replay_copy(struct sql_state *state, const char *work, bool *is_doubtful)
{
    const char *directory = state->directory;
    uint8_t bytes[DGRAFT_REPLICA_BOOKMARK_BYTES];
    struct dgraft_bookmark bookmark;
    uint64_t committed = 0;
    int error = open_copy(state, work);

    state->directory = work; /* for staged changes */
    if (error == 0) {
        error = sql_checkpoint_load(state, directory, bytes);
    }
    if (error == 0) {
        error = dgraft_replica_bookmark_decode(bytes, &bookmark)
                    ? apply_log(state, directory, bookmark.position.index, &committed)
                    : EBADMSG;
    }

    state->directory = directory;
    *is_doubtful = error == 0 && state->ledger.version > committed &&
                   sql_replay_whole_counter(state, sql_sibling_counter(directory, SQL_DATA_NAME).value + 1) != 0;
    return error;
}
