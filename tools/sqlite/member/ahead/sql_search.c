#include "sql_search.h"

#include "storage/names/file_names.h"
#include "tools/sqlite/member/sql_transaction.h"
#include "tools/sqlite/state/sql_directory.h"
#include "tools/sqlite/state/sql_filter.h"

struct search {
    char replica[PATH_MAX]; /* its directory */
    uint32_t counter;
    struct sql_filter filter;
    struct sql_ledger ledger; /* after the filter's last entry; after a gap, it cannot tell which commits are refused */
    uint64_t transaction;     /* that sets the counter; 0: none was seen */
    dgraft_index entry;       /* of its COMMIT; 0: that was not seen */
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

/* Returns whether the newest snapshot has the commit. If not, the search goes on from there, where a large transaction
 * may be staged. */
static bool search_snapshot(struct search *search)
{
    struct sql_peek peek;
    if (!sql_filter_skip_snapshot(&search->filter, search->replica, UINT64_MAX, &peek)) {
        return false;
    }
    const struct sql_command staged = {.changes = peek.staged, .change_bytes = peek.staged_bytes};
    search->ledger = peek.ledger;
    search->transaction = sets_counter(&staged, search->counter) ? peek.ledger.staged_transaction : 0;
    return search->counter != 0 && search->counter <= sql_header_counter(peek.first);
}

/* Returns whether it is that commit. One that the rules refuse may have had the same counter. */
static bool take_step(struct search *search, const struct dgraft_walk_step *step)
{
    struct sql_command command;
    if (!sql_filter_take(&search->filter, step, &command) ||
        !(search->filter.has_gap || sql_rules_apply(&search->ledger, &command, 0)) || command.transaction == 0) {
        return false;
    }
    if (sets_counter(&command, search->counter)) {
        search->transaction = command.transaction;
    }
    return command.kind == SQL_COMMAND_COMMIT && command.transaction == search->transaction;
}

/* A start refuses a bookmark of another cluster or history, and one that is past the end of the log. */
static bool has_bookmark(struct dgraft_walk *walk, const struct dgraft_inspect_summary *summary,
                         const struct dgraft_bookmark *bookmark)
{
    const struct dgraft_position position = bookmark->position;
    struct dgraft_walk_step step;
    struct dgraft_why why;
    if (position.index == 0) {
        return true;
    }

    dgraft_walk_seek(walk, position.index);
    const bool differs = dgraft_walk_next(walk, &step, &why) == DGRAFT_OK && step.what == DGRAFT_WALKED_ENTRY &&
                         step.first == position.index &&
                         (step.record.entry.term != position.term || step.record.log_time_ns != bookmark->log_time_ns);
    return !differs && bookmark->cluster == summary->identity.cluster &&
           (position.index <= summary->last.index || position.index <= summary->snapshot.index);
}

static enum sql_verdict search_log(struct search *search, struct dgraft_fs *fs, const struct dgraft_bookmark *bookmark)
{
    const struct dgraft_inspect_visitor visitor = {.trust_batches = true};
    struct dgraft_inspect_summary summary;
    struct dgraft_walk *walk = NULL;
    struct dgraft_walk_step step;
    struct dgraft_why why;
    const enum dgraft_status status = dgraft_walk_open(fs, search->replica, &visitor, &summary, &walk, &why);
    if (status != DGRAFT_OK) {
        return status == DGRAFT_STATUS_IO ? SQL_LOG_NEEDS_REPAIR : SQL_LOG_IS_REFUSED;
    }

    dgraft_walk_seek(walk, search->filter.last + 1);
    while (search->entry == 0 && dgraft_walk_next(walk, &step, &why) == DGRAFT_OK &&
           step.what < DGRAFT_WALKED_UNKNOWN) {
        search->entry = take_step(search, &step) ? step.first : 0;
    }

    const bool is_found = search->entry != 0;
    const bool is_refused = !is_found && (summary.refused || !has_bookmark(walk, &summary, bookmark));
    dgraft_walk_close(walk);
    if (is_found || is_refused) {
        return is_found ? SQL_LOG_HAS_COMMIT : SQL_LOG_IS_REFUSED;
    }
    return summary.missing_count > 0 || summary.recovering ? SQL_LOG_NEEDS_REPAIR : SQL_LOG_LACKS_COMMIT;
}

static enum sql_verdict search_directory(struct dgraft_fs *fs, const char *directory, uint32_t counter,
                                         const struct dgraft_bookmark *bookmark, dgraft_index *entry)
{
    struct search search = {.counter = counter};
    (void)sql_directory_path(directory, SQL_REPLICA_NAME, search.replica);
    const enum sql_verdict verdict = search_snapshot(&search) ? SQL_LOG_HAS_COMMIT : search_log(&search, fs, bookmark);
    sql_filter_free(&search.filter);
    *entry = search.entry;
    return verdict;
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

/* A walk first reads all of the snapshot. So that is hidden from it, unless the first try does not find the commit. */
enum sql_verdict sql_search_commit(const char *directory, uint32_t counter, const struct dgraft_bookmark *bookmark,
                                   dgraft_index *entry)
{
    struct dgraft_fs_ops ops = *dgraft_fs_posix()->ops;
    ops.list = list_without_snapshots;
    return search_directory(&(struct dgraft_fs){&ops}, directory, counter, bookmark, entry) == SQL_LOG_HAS_COMMIT
               ? SQL_LOG_HAS_COMMIT
               : search_directory(dgraft_fs_posix(), directory, counter, bookmark, entry);
}
