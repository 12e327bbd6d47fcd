#include "sql_ahead.h"

#include "file_names.h"
#include "only_voter.h"
#include "replica_bookmark.h"
#include "sql_beside.h"
#include "sql_transaction.h"

#include <dgraft/log_walk.h>
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* A search for the commit that has set a counter, from the checkpoint on. */
struct search {
    const char *replica; /* its directory */
    uint32_t counter;
    dgraft_index next;
    struct sql_ledger ledger; /* before that entry */
    bool has_gap;             /* entries were missing, so the ledger cannot tell which commits are refused */
    uint64_t transaction;     /* that sets it; 0: none was seen */
};

enum verdict { LOG_HAS_COMMIT, LOG_LACKS_COMMIT, LOG_MAY_LACK_COMMIT, LOG_IS_DAMAGED };

struct listing {
    int (*found)(void *context, const char *name);
    void *context;
};

/* The header is in the first line of a transaction's first change. The next commit counts, too: a power failure may have
 * left the header of one that the log has dropped. */
static bool sets_counter(const struct sql_command *command, uint32_t counter)
{
    struct sql_change change;
    return sql_change_decode(command->changes, command->change_bytes, &change) != 0 && change.block == 0 &&
           (change.lines & 1) != 0 && sql_header_counter(change.bytes) - counter <= 1;
}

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

static enum verdict search_walk(struct search *search, struct dgraft_walk *walk, dgraft_index last)
{
    const dgraft_index first = search->next;
    struct dgraft_walk_step step;
    struct dgraft_why why;
    dgraft_walk_seek(walk, first);
    while (dgraft_walk_next(walk, &step, &why) == DGRAFT_OK && step.what < DGRAFT_WALKED_UNKNOWN) {
        if (step.what != DGRAFT_WALKED_ENTRY && search->next != first) {
            return LOG_IS_DAMAGED;
        }
        search->has_gap = search->has_gap || step.what != DGRAFT_WALKED_ENTRY || step.first != search->next;
        search->next = step.last + 1;
        if (step.what == DGRAFT_WALKED_ENTRY && take_record(search, &step.record)) {
            return LOG_HAS_COMMIT;
        }
    }
    return search->has_gap || search->next <= last ? LOG_MAY_LACK_COMMIT : LOG_LACKS_COMMIT;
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

/* A walk would first read all of the snapshot. It is shown only if the log cannot be opened without it. */
static enum verdict search_log(struct search *search, struct dgraft_inspect_summary *summary)
{
    const struct dgraft_inspect_visitor visitor = {.trust_batches = true};
    struct dgraft_fs_ops ops = *dgraft_fs_posix()->ops;
    struct dgraft_fs hiding = {&ops};
    struct dgraft_walk *walk = NULL;
    struct dgraft_why why;
    ops.list = list_without_snapshots;
    enum dgraft_status status = dgraft_walk_open(&hiding, search->replica, &visitor, summary, &walk, &why);
    if (status == DGRAFT_OK && summary->refused) {
        dgraft_walk_close(walk);
        status = dgraft_walk_open(dgraft_fs_posix(), search->replica, &visitor, summary, &walk, &why);
    }
    if (status != DGRAFT_OK) {
        return LOG_IS_DAMAGED;
    }
    const enum verdict verdict = search_walk(search, walk, summary->last.index);
    dgraft_walk_close(walk);
    return verdict;
}

static bool votes_alone(const char *replica)
{
    struct dgraft_inspect_summary summary;
    struct dgraft_members members;
    dgraft_index index;
    struct dgraft_why why;
    return dgraft_directory_members(dgraft_fs_posix(), replica, &summary, &members, &index, &why) == DGRAFT_OK &&
           dgraft_votes_alone(&summary, &members);
}

/* A damaged log is not applied (`is_past_bookmark` in replica_open.h), and an only voter that has forgotten its promises
 * is refused. In doubt, only an only voter spends room on a second file. Another member may have dropped the commit for a
 * snapshot that it had not loaded yet. */
static bool lacks_commit(struct search *search, const struct sql_counter *counter)
{
    struct dgraft_inspect_summary summary;
    const enum verdict verdict = search_log(search, &summary);
    if (verdict == LOG_HAS_COMMIT || verdict == LOG_IS_DAMAGED) {
        return false;
    }
    return votes_alone(search->replica) ? !summary.recovering : verdict == LOG_LACKS_COMMIT && !counter->is_damaged;
}

/* Such an error says nothing about a file. */
static bool is_shortage(int error)
{
    return error == EMFILE || error == ENFILE || error == ENOMEM;
}

/* The log may have dropped the beginning of a large transaction that the checkpoint has staged. */
static void begin_search(struct search *search, const struct sql_state *state, const uint8_t *bookmark)
{
    uint8_t first[SQL_CHANGE_BYTES_MAX];
    struct sql_command staged = {.changes = first};
    struct dgraft_bookmark decoded;
    search->next = dgraft_replica_bookmark_decode(bookmark, &decoded) ? decoded.position.index + 1 : 1;
    search->ledger = state->ledger;
    search->has_gap = false;
    if (sql_state_read_first_staged(state, first, &staged.change_bytes) == 0 &&
        sets_counter(&staged, search->counter)) {
        search->transaction = state->ledger.staged_transaction;
    }
}

static bool is_past_checkpoint(const char *directory, struct search *search)
{
    struct sql_state state = {.directory = directory};
    uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
    uint8_t block[SQL_BLOCK_BYTES];
    bool is_past = false;
    const int error = sql_checkpoint_read(&state, O_RDONLY, bookmark);
    if (error == 0) {
        struct sql_view view;
        begin_search(search, &state, bookmark);
        sql_state_open_view(&state, &view);
        is_past = view.size == 0 || sql_view_read(&view, 0, block) != 0;
        sql_view_close(&view);
    }
    sql_state_clear(&state);
    return is_past || is_shortage(error);
}

static void keep_damaged(const char *path, const char *directory, const char *name)
{
    struct sql_why why;
    sql_explain(&why,
                "the database file has a damaged header, and may hold commits that the log lacks. The file is kept as "
                "%s/" SQL_LOST_DATA_NAME ": check the disk",
                directory);
    sql_log(SQLITE_WARNING, path, why.text);
    sql_directory_keep_lost(directory, name);
    (void)sql_directory_sync(directory);
}

/* If the other members have lost that commit, too, they reuse its counter. So sql_ahead_settle cannot tell. */
static void keep_whole(const char *path, const char *directory)
{
    char replica[PATH_MAX];
    struct sql_why why;
    sql_log(SQLITE_WARNING, path,
            "the log lacks the database file's last commit, so a new file is built. The old one takes room as "
            "`" SQL_OLD_DATA_NAME "` until the member has caught up");
    if (!votes_alone(sql_directory_path(directory, SQL_REPLICA_NAME, replica))) {
        sql_explain(
            &why,
            "the disk has lost confirmed writes, so that file also stays as %s/" SQL_LOST_DATA_NAME
            ", and may hold half a transaction: check the disk, and delete the file if the cluster has its data",
            directory);
        sql_log(SQLITE_WARNING, path, why.text);
        sql_directory_link_lost(directory);
        (void)sql_directory_sync(directory);
    }
}

static bool may_be_ahead(const char *directory, const struct sql_counter *counter)
{
    char closed[PATH_MAX];
    char replica[PATH_MAX];
    struct search search = {.replica = sql_directory_path(directory, SQL_REPLICA_NAME, replica),
                            .counter = counter->value,
                            .next = 1,
                            .has_gap = true};
    return (counter->value != 0 || counter->is_damaged) &&
           access(sql_directory_path(directory, SQL_CLOSED_NAME, closed), F_OK) != 0 &&
           is_past_checkpoint(directory, &search) && lacks_commit(&search, counter);
}

int sql_ahead_protect(const char *path, const char *directory)
{
    errno = 0;
    const struct sql_counter counter = sql_beside_counter(directory, SQL_DATA_NAME);
    if (counter.value == 0 && is_shortage(errno)) {
        return errno;
    }
    if (!may_be_ahead(directory, &counter)) {
        return 0;
    }
    if (counter.is_damaged) {
        keep_damaged(path, directory, SQL_DATA_NAME);
    } else {
        if (sql_ahead_settle(path, directory)) {
            (void)sql_directory_remove(directory, SQL_OLD_DATA_NAME); /* its name is needed */
        }
        keep_whole(path, directory);
    }
    (void)sql_directory_remove(directory, SQL_CHECKPOINT_NAME);
    return 0;
}

bool sql_ahead_settle(const char *path, const char *directory)
{
    errno = 0;
    const struct sql_counter old = sql_beside_counter(directory, SQL_OLD_DATA_NAME);
    const bool is_known = old.value != 0 || errno == 0 || errno == EIO;
    const uint32_t lost = old.value != 0 ? old.value - sql_beside_counter(directory, SQL_DATA_NAME).value : 0;
    struct sql_why why;
    if (lost != 0 && old.is_damaged) { /* a header of zeros, as after a power failure, does not get here */
        keep_damaged(path, directory, SQL_OLD_DATA_NAME);
        return false;
    }
    if (lost == 0 || lost > INT32_MAX) {
        return is_known;
    }
    sql_explain(
        &why,
        "the database file had %u commit%s more than the log gives, so the disk has lost confirmed writes. That "
        "file is kept as %s/" SQL_LOST_DATA_NAME ", and may hold half a transaction: check the disk, and take "
        "the missing data from a copy of that file",
        lost, lost == 1 ? "" : "s", directory);
    sql_log(SQLITE_WARNING, path, why.text);
    sql_directory_keep_lost(directory, SQL_OLD_DATA_NAME);
    (void)sql_directory_sync(directory);
    return false;
}

void sql_ahead_free_room(const char *directory, const uint8_t *first)
{
    const struct sql_counter old = sql_beside_counter(directory, SQL_OLD_DATA_NAME);
    if (old.value != 0 && !old.is_damaged && sql_header_counter(first) - old.value <= INT32_MAX) {
        (void)sql_directory_remove(directory, SQL_OLD_DATA_NAME);
    }
}
