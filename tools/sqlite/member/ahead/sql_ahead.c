#include "sql_ahead.h"

#include "only_voter.h"
#include "replica_bookmark.h"
#include "sql_beside.h"
#include "sql_search.h"
#include "sql_transaction.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

static bool may_be_repaired(const char *directory)
{
    char replica[PATH_MAX];
    enum start_repair repair;
    struct dgraft_why why;
    (void)sql_directory_path(directory, SQL_REPLICA_NAME, replica);
    return dgraft_directory_may_repair(dgraft_fs_posix(), replica, &repair, &why) != DGRAFT_OK ||
           repair != START_REPAIRS_NOTHING;
}

/* Such an error says nothing about a file. */
static bool is_shortage(int error)
{
    return error == EMFILE || error == ENFILE || error == ENOMEM;
}

/* Returns whether the file may have later commits than the checkpoint, and reads its bookmark, if it has one. */
static bool is_past_checkpoint(const char *directory, struct dgraft_bookmark *checkpointed)
{
    struct sql_state state = {.directory = directory};
    uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
    uint8_t block[SQL_BLOCK_BYTES];
    char closed[PATH_MAX];
    bool is_past = true;
    if (sql_checkpoint_read(&state, O_RDONLY, bookmark) == 0) {
        struct dgraft_bookmark decoded;
        struct sql_view view;
        *checkpointed = dgraft_replica_bookmark_decode(bookmark, &decoded) ? decoded : *checkpointed;
        sql_state_open_view(&state, &view);
        is_past = access(sql_directory_path(directory, SQL_CLOSED_NAME, closed), F_OK) != 0 &&
                  (view.size == 0 || sql_view_read(&view, 0, block) != 0);
        sql_view_close(&view);
    }
    sql_state_clear(&state);
    return is_past;
}

static int keep_damaged(const char *path, const char *directory, const char *name)
{
    struct sql_why why;
    const int error = sql_directory_keep_lost(directory, name);
    if (error != 0) {
        return error;
    }
    (void)sql_directory_sync(directory);
    sql_explain(&why,
                "the database file has a damaged header, and may hold commits that the log lacks. The file is kept as "
                "%s/" SQL_LOST_DATA_NAME ": check the disk",
                directory);
    sql_log(SQLITE_WARNING, path, why.text);
    return 0;
}

/* If the other members lack that commit, too, they may reuse its counter before this one has caught up. So it cannot wait
 * for sql_ahead_settle. */
static int keep_whole(const char *path, const char *directory)
{
    struct sql_why why;
    if (sql_ahead_settle(path, directory)) {
        (void)sql_directory_remove(directory, SQL_OLD_DATA_NAME); /* its name is needed */
    }
    const int error = sql_directory_link_lost(directory);
    if (error != 0) {
        return error;
    }
    (void)sql_directory_sync(directory);
    sql_log(SQLITE_WARNING, path,
            "the log lacks the database file's last commit, so a new file is built. The old one takes room as "
            "`" SQL_OLD_DATA_NAME "` until the member has caught up");
    sql_explain(&why,
                "the disk has lost or damaged confirmed writes, so that file also stays as %s/" SQL_LOST_DATA_NAME
                ", and may hold half a transaction: check the disk, and delete the file if the cluster has its data",
                directory);
    sql_log(SQLITE_WARNING, path, why.text);
    return 0;
}

/* A member that will be refused keeps its file in place, and its checkpoint, which may be the reason. */
static bool may_be_ahead(const char *directory, const struct sql_counter *counter, uint64_t *entry)
{
    struct dgraft_bookmark bookmark = {.cluster = 0};
    if ((counter->value == 0 && !counter->is_damaged) || !is_past_checkpoint(directory, &bookmark)) {
        return false;
    }
    const enum sql_verdict verdict = sql_search_commit(directory, counter->value, &bookmark, entry);
    return verdict == SQL_LOG_LACKS_COMMIT || (verdict == SQL_LOG_NEEDS_REPAIR && may_be_repaired(directory));
}

/* An earlier start may have set the file aside, and ended before it had caught up. */
static void search_old_file(const char *directory, struct sql_last_commit *last)
{
    const struct sql_counter old = sql_beside_counter(directory, SQL_OLD_DATA_NAME);
    dgraft_index entry = 0;
    if (old.value != 0) {
        (void)sql_search_commit(directory, old.value, &(struct dgraft_bookmark){.cluster = 0}, &entry);
    }
    *last = entry > last->entry ? (struct sql_last_commit){entry, .is_in_old_file = true} : *last;
}

int sql_ahead_protect(const char *path, const char *directory, struct sql_last_commit *last)
{
    *last = (struct sql_last_commit){.entry = 0};
    errno = 0;
    const struct sql_counter counter = sql_beside_counter(directory, SQL_DATA_NAME);
    const bool is_ahead = may_be_ahead(directory, &counter, &last->entry);
    if (is_shortage(errno)) {
        return errno;
    }
    if (!is_ahead) {
        search_old_file(directory, last);
        return 0;
    }
    const int error = counter.is_damaged ? keep_damaged(path, directory, SQL_DATA_NAME) : keep_whole(path, directory);
    if (error == 0) {
        (void)sql_directory_remove(directory, SQL_CHECKPOINT_NAME);
    }
    return error;
}

/* The file is gone if the start had to load a snapshot. */
int sql_ahead_give_up(const char *path, const char *directory, const char *file)
{
    char name[PATH_MAX];
    struct sql_why why;
    const bool exists = access(sql_directory_path(directory, file, name), F_OK) == 0;
    const int error = sql_directory_keep_lost(directory, file);
    (void)sql_directory_sync(directory);
    sql_log(SQLITE_WARNING, path,
            "the leader's log does not match the database file's last commit, so a disk has lost confirmed writes: "
            "check all members' disks");
    if (exists && error == 0) {
        sql_explain(&why,
                    "the file is kept as %s/" SQL_LOST_DATA_NAME
                    ", and may hold half a transaction: take any missing data from a copy of it",
                    directory);
        sql_log(SQLITE_WARNING, path, why.text);
    }
    return error;
}

bool sql_ahead_settle(const char *path, const char *directory)
{
    errno = 0;
    const struct sql_counter old = sql_beside_counter(directory, SQL_OLD_DATA_NAME);
    const bool is_known = old.value != 0 || errno == 0;
    const uint32_t lost = old.value != 0 ? old.value - sql_beside_counter(directory, SQL_DATA_NAME).value : 0;
    struct sql_why why;
    if (old.is_damaged && (lost != 0 || old.value == 0)) {
        (void)keep_damaged(path, directory, SQL_OLD_DATA_NAME);
        return false;
    }
    if (lost == 0 || lost > INT32_MAX) {
        return is_known;
    }
    const bool is_kept = sql_directory_keep_lost(directory, SQL_OLD_DATA_NAME) == 0;
    (void)sql_directory_sync(directory);
    sql_explain(
        &why,
        "the database file had %u commit%s more than the log gives, so the disk has lost confirmed writes. That "
        "file is %s %s/%s, and may hold half a transaction: check the disk, and take "
        "the missing data from a copy of that file",
        lost, lost == 1 ? "" : "s", is_kept ? "kept as" : "safe only until the next start, as", directory,
        is_kept ? SQL_LOST_DATA_NAME : SQL_OLD_DATA_NAME);
    sql_log(SQLITE_WARNING, path, why.text);
    return false;
}

void sql_ahead_free_room(const char *directory, const uint8_t *first)
{
    const struct sql_counter old = sql_beside_counter(directory, SQL_OLD_DATA_NAME);
    if (old.value != 0 && !old.is_damaged && sql_header_counter(first) - old.value <= INT32_MAX) {
        (void)sql_directory_remove(directory, SQL_OLD_DATA_NAME);
    }
}
