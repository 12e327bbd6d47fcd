#include "sql_ahead.h"

#include "file_names.h"
#include "only_voter.h"
#include "replica_bookmark.h"
#include "sql_beside.h"
#include "sql_transaction.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* A search for the commit that has set a counter. */
struct search {
    const char *replica;     /* its directory */
    dgraft_index checkpoint; /* its last entry */
    uint32_t counter;
    uint64_t transaction; /* that sets it; 0: none was seen */
    bool found;           /* its COMMIT */
};

/* The header is in the first line of a transaction's first change. The next commit counts, too: a power failure may have
 * left the header of one that the log has dropped. */
static bool sets_counter(const struct sql_command *command, uint32_t counter)
{
    struct sql_change change;
    return sql_change_decode(command->changes, command->change_bytes, &change) != 0 && change.block == 0 &&
           (change.lines & 1) != 0 && sql_header_counter(change.bytes) - counter <= 1;
}

static void search_record(void *context, const char *path, uint64_t offset, const struct dgraft_record *record,
                          enum dgraft_refusal refusal)
{
    struct search *search = context;
    struct sql_command command = {.transaction = 0};
    (void)path, (void)offset;
    if (refusal != DGRAFT_ACCEPT || !sql_command_decode_record(record, &command) || command.transaction == 0) {
        return;
    }
    search->transaction = sets_counter(&command, search->counter) ? command.transaction : search->transaction;
    search->found = search->found || (command.kind == SQL_COMMAND_COMMIT && command.transaction == search->transaction);
}

/* Inspecting the whole directory would read the snapshot, too. A transaction that spans segments may be missed. */
static int search_segment(void *context, const char *name)
{
    struct search search = *(const struct search *)context;
    const struct dgraft_inspect_visitor visitor = {.context = &search, .record = search_record, .trust_batches = true};
    struct dgraft_inspect_summary summary;
    struct dgraft_why why;
    char path[PATH_MAX];
    return dgraft_name_is_segment(name) &&
           dgraft_inspect(dgraft_fs_posix(), sql_directory_path(search.replica, name, path), &visitor, &summary,
                          &why) == DGRAFT_OK &&
           search.found;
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

/* In doubt, only an only voter spends room on a second file. Another member may have dropped the commit for a snapshot
 * that it had not loaded yet. */
static bool lacks_commit(struct search *search, const struct sql_counter *counter)
{
    struct dgraft_fs *fs = dgraft_fs_posix();
    const struct dgraft_inspect_visitor visitor = {.context = search, .record = search_record, .trust_batches = true};
    struct dgraft_inspect_summary summary;
    struct dgraft_why why;
    return fs->ops->list(fs, search->replica, search_segment, search) == 0 &&
           dgraft_inspect(fs, search->replica, &visitor, &summary, &why) == DGRAFT_OK && !search->found &&
           ((!counter->is_damaged && summary.snapshot.index <= search->checkpoint) || votes_alone(search->replica));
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
    search->checkpoint = dgraft_replica_bookmark_decode(bookmark, &decoded) ? decoded.position.index : 0;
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

static bool may_be_ahead(const char *directory, const struct sql_counter *counter)
{
    char closed[PATH_MAX];
    char replica[PATH_MAX];
    struct search search = {.replica = sql_directory_path(directory, SQL_REPLICA_NAME, replica),
                            .counter = counter->value};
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
        sql_log(SQLITE_WARNING, path,
                "the log lacks the database file's last commit, so that file is set aside, and a new one is built");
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
