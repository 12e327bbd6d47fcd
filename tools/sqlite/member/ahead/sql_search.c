#include "sql_search.h"

#include "file_names.h"
#include "snapshot_state.h"
#include "sql_directory.h"
#include "sql_transaction.h"

#include <dgraft/log_walk.h>
#include <errno.h>
#include <stdio.h>

struct search {
    const char *replica;
    uint32_t counter;
    dgraft_index bookmark;
    dgraft_index next;
    struct sql_ledger ledger; /* before that entry */
    bool has_gap;             /* entries were missing, so the ledger cannot tell which commits are refused */
    uint64_t transaction;     /* that sets the counter; 0: none was seen */
};

/* The program's state in a snapshot file. */
struct saved_state {
    int file;
    uint64_t offset;
};

struct listing {
    int (*found)(void *context, const char *name);
    void *context;
};

/* The header is in the first line of a transaction's first change. */
static bool sets_counter(const struct sql_command *command, uint32_t counter)
{
    struct sql_change change;
    return counter != 0 && sql_change_decode(command->changes, command->change_bytes, &change) != 0 &&
           change.block == 0 && (change.lines & 1) != 0 && sql_header_counter(change.bytes) == counter;
}

/* ---- The snapshot ---- */

static int note_newest(void *context, const char *name)
{
    struct dgraft_position *newest = context;
    const struct dgraft_position named = dgraft_snapshot_named(name);
    *newest = named.index > newest->index ? named : *newest;
    return 0;
}

static int read_saved(void *context, uint8_t *bytes, size_t size)
{
    struct saved_state *saved = context;
    saved->offset += size;
    return dgraft_snapshot_contents_read(dgraft_fs_posix(), saved->file, saved->offset - size, bytes, size) ? 0 : EIO;
}

static bool peek_snapshot(const char *replica, struct dgraft_position position, struct sql_peek *peek)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    char name[NAME_MAX];
    char path[PATH_MAX];
    (void)snprintf(name, sizeof name, DGRAFT_SNAPSHOT_FORMAT, position.index, position.term);
    struct saved_state saved = {.file = fs->ops->open(fs, sql_directory_path(replica, name, path), DGRAFT_FS_READ)};
    if (saved.file < 0) {
        return false;
    }
    saved.offset = dgraft_snapshot_front_find(fs, saved.file).bytes;
    const int error = sql_state_peek((struct sql_stream){read_saved, &saved}, peek);
    (void)fs->ops->close(fs, saved.file);
    return error == 0;
}

/* Returns whether the newest snapshot has the commit. If not, the search goes on from there, where a large transaction may be staged. */
static bool search_snapshot(struct search *search)
{
    struct dgraft_position newest = {.index = 0};
    struct sql_peek peek;
    (void)dgraft_fs_posix()->ops->list(dgraft_fs_posix(), search->replica, note_newest, &newest);
    if (newest.index == 0 || !peek_snapshot(search->replica, newest, &peek)) {
        return false;
    }
    const struct sql_command staged = {.changes = peek.staged, .change_bytes = peek.staged_bytes};
    search->next = newest.index + 1;
    search->ledger = peek.ledger;
    search->transaction = sets_counter(&staged, search->counter) ? peek.ledger.staged_transaction : 0;
    return search->counter != 0 && search->counter <= sql_header_counter(peek.first);
}

/* ---- The log ---- */

/* Returns whether it is that commit. One that the rules refuse may have had the same counter. */
static bool take_record(struct search *search, const struct dgraft_record *record)
{
    struct sql_command command = {.transaction = 0};
    if (!sql_command_decode_record(record, &command) ||
        !(search->has_gap || sql_rules_apply(&search->ledger, &command, 0)) || command.transaction == 0) {
        return false;
    }
    search->transaction = sets_counter(&command, search->counter) ? command.transaction : search->transaction;
    return command.kind == SQL_COMMAND_COMMIT && command.transaction == search->transaction;
}

static bool search_walk(struct search *search, struct dgraft_walk *walk)
{
    struct dgraft_walk_step step;
    struct dgraft_why why;
    dgraft_walk_seek(walk, search->next);
    while (dgraft_walk_next(walk, &step, &why) == DGRAFT_OK && step.what < DGRAFT_WALKED_UNKNOWN) {
        search->has_gap = search->has_gap || step.what != DGRAFT_WALKED_ENTRY || step.first != search->next;
        search->next = step.last + 1;
        if (step.what == DGRAFT_WALKED_ENTRY && take_record(search, &step.record)) {
            return true;
        }
    }
    return false;
}

static int pass_on_name(void *context, const char *name)
{
    const struct listing *listing = context;
    return dgraft_snapshot_named(name).index != 0 ? 0 : listing->found(listing->context, name);
}

static int list_without_snapshots(struct dgraft_fs *fs, const char *path, int (*found)(void *context, const char *name),
                                  void *context)
{
    return dgraft_fs_posix()->ops->list(fs, path, pass_on_name, &(struct listing){found, context});
}

static enum sql_verdict search_log(struct search search, struct dgraft_fs *fs)
{
    const struct dgraft_inspect_visitor visitor = {.trust_batches = true};
    struct dgraft_inspect_summary summary;
    struct dgraft_walk *walk = NULL;
    struct dgraft_why why;
    const enum dgraft_status status = dgraft_walk_open(fs, search.replica, &visitor, &summary, &walk, &why);
    if (status != DGRAFT_OK) {
        return status == DGRAFT_STATUS_IO ? SQL_LOG_NEEDS_REPAIR : SQL_LOG_IS_REFUSED;
    }
    const bool is_found = search_walk(&search, walk);
    dgraft_walk_close(walk);
    if (is_found) {
        return SQL_LOG_HAS_COMMIT;
    }
    if (summary.refused || (search.bookmark > summary.last.index && search.bookmark > summary.snapshot.index)) {
        return SQL_LOG_IS_REFUSED;
    }
    return summary.missing_count > 0 || summary.recovering ? SQL_LOG_NEEDS_REPAIR : SQL_LOG_LACKS_COMMIT;
}

/* A walk first reads all of the snapshot. So that is hidden, unless the first try does not find the commit. */
enum sql_verdict sql_search_commit(const char *replica, uint32_t counter, dgraft_index bookmark)
{
    struct search search = {.replica = replica, .counter = counter, .bookmark = bookmark, .next = 1};
    struct dgraft_fs_ops ops = *dgraft_fs_posix()->ops;
    ops.list = list_without_snapshots;
    return search_snapshot(&search) || search_log(search, &(struct dgraft_fs){&ops}) == SQL_LOG_HAS_COMMIT
               ? SQL_LOG_HAS_COMMIT
               : search_log(search, dgraft_fs_posix());
}
