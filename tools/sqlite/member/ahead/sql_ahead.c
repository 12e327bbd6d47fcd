#include "sql_ahead.h"

#include "node/directory/only_voter.h"
#include "node/replica/base/replica_bookmark.h"
#include "sql_search.h"
#include "tools/sqlite/member/sql_sibling.h"
#include "tools/sqlite/member/sql_transaction.h"
#include "wire/posix/c_locale.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define DAMAGED_TEXT "the database file has a damaged header, and may hold commits that the log lacks"
#define LACKING_TEXT "the log lacks the last commit of a database file"
#define REPLACED_TEXT                                                                                                  \
    "the database file's last commit has vanished from the log or from the leader's, so a disk has failed"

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

/* Returns whether `data` may have later commits than the checkpoint, and gives its bookmark, if there is one. */
static bool is_past_checkpoint(struct sql_machine *machine, struct dgraft_bookmark *checkpointed)
{
    uint8_t block[SQL_BLOCK_BYTES];
    struct dgraft_bookmark decoded;
    struct sql_view view;
    if (!machine->keeps_old_file) {
        return true;
    }
    if (dgraft_replica_bookmark_decode(machine->bookmark, &decoded)) {
        *checkpointed = decoded;
    }

    sql_state_open_view(&machine->state, &view);
    const bool is_past = machine->unconfirmed && (view.size == 0 || sql_view_read(&view, 0, block) != 0);
    sql_view_close(&view);
    return is_past;
}

/* Returns by how many commits one counter is ahead of another, or 0. */
static uint32_t lead(uint32_t counter, uint32_t other)
{
    return counter != 0 && counter - other <= INT32_MAX ? counter - other : 0;
}

/* Renames a file to `data.lost`, and warns. Returns 0 or an errno. */
static int keep(const char *path, const char *directory, const char *name, const char *cause)
{
    struct sql_why why;
    const int error = sql_directory_keep_lost(directory, name);
    if (error == 0) {
        (void)sql_directory_sync(directory);
        sql_explain(&why,
                    "%s. The file is kept as %s/" SQL_LOST_DATA_NAME
                    ", and may hold half a transaction: check the disks, and take any missing data from a copy of it",
                    cause, directory);
    } else {
        sql_explain(&why, "%s. The file cannot be kept as `" SQL_LOST_DATA_NAME "` (%s): copy %s/%s now", cause,
                    dgraft_errno_text(error), directory, name);
    }

    sql_log(SQLITE_WARNING, path, why.text);
    return error;
}

/* If the other members lack that commit, too, they may reuse its counter before this one has caught up. So it cannot wait
 * for sql_ahead_settle. */
static int keep_whole(const char *path, const char *directory)
{
    struct sql_why why;
    const int error = sql_directory_link_lost(directory);
    if (error != 0) {
        return error;
    }

    (void)sql_directory_sync(directory);
    sql_log(SQLITE_WARNING, path,
            "the log lacks the database file's last commit, so a new file is built. The old one is kept as "
            "`" SQL_OLD_DATA_NAME "` until the member has caught up");
    sql_explain(&why,
                "the disk has lost or damaged confirmed writes, so that file also stays as %s/" SQL_LOST_DATA_NAME
                ", and may hold half a transaction: check the disk, and delete the file if the cluster has its data",
                directory);
    sql_log(SQLITE_WARNING, path, why.text);
    return 0;
}

/* A member that will be refused keeps its files in place, and its checkpoint, which may be the reason. The replica
 * reads the log again, and may not be refused after all. It then finds that its log lacks *entry, and gives the file
 * up. */
static bool may_be_ahead(struct sql_machine *machine, bool is_old, const struct sql_counter *counter, uint64_t *entry)
{
    const char *directory = machine->directory;
    struct dgraft_bookmark bookmark = {.cluster = 0};
    if ((counter->value == 0 && !counter->is_damaged) || (!is_old && !is_past_checkpoint(machine, &bookmark))) {
        return false;
    }
    const enum sql_verdict verdict = sql_search_commit(directory, counter->value, &bookmark, entry);
    if (verdict != SQL_LOG_HAS_COMMIT) {
        *entry = UINT64_MAX;
    }
    return verdict == SQL_LOG_LACKS_COMMIT || (verdict == SQL_LOG_NEEDS_REPAIR && may_be_repaired(directory));
}

/* Keeps a file if it may be ahead of the log. Otherwise it notes its last commit, if that has to be awaited. */
static int protect_file(const char *path, struct sql_machine *machine, const char *name, bool is_newer,
                        struct sql_last_commit *last)
{
    const char *directory = machine->directory;
    const bool is_old = strcmp(name, SQL_OLD_DATA_NAME) == 0;
    uint64_t entry = 0;
    const struct sql_counter counter = sql_sibling_counter(directory, name);
    if (counter.error != 0) {
        return counter.error == ENOENT ? 0 : counter.error;
    }

    errno = 0;
    const bool is_ahead = may_be_ahead(machine, is_old, &counter, &entry);
    if (is_shortage(errno)) {
        return errno;
    }
    if (!is_ahead) {
        if (entry != 0) {
            *last = (struct sql_last_commit){entry, .is_in_old_file = is_old};
        }
        return 0;
    }

    machine->keeps_old_file = machine->keeps_old_file && is_old;
    return counter.is_damaged    ? keep(path, directory, name, DAMAGED_TEXT)
           : is_old || !is_newer ? keep(path, directory, name, LACKING_TEXT)
                                 : keep_whole(path, directory);
}

static bool is_refused(const char *directory)
{
    uint64_t entry;
    const enum sql_verdict verdict = sql_search_commit(directory, 0, &(struct dgraft_bookmark){.cluster = 0}, &entry);
    return verdict == SQL_LOG_IS_REFUSED || (verdict == SQL_LOG_NEEDS_REPAIR && !may_be_repaired(directory));
}

/* A rebuild can set only one file aside. So the one with fewer commits goes, unless damage hides which that is, or the
 * start will be refused. */
static int choose_file(const char *path, const char *directory)
{
    const struct sql_counter old = sql_sibling_counter(directory, SQL_OLD_DATA_NAME);
    const struct sql_counter counter = sql_sibling_counter(directory, SQL_DATA_NAME);
    const int error = old.error != 0 ? old.error : counter.error;
    if (error != 0 || (counter.value == 0 && !counter.is_damaged)) {
        return error == ENOENT ? 0 : error;
    }

    const char *older = lead(counter.value, old.value) > 0 ? SQL_OLD_DATA_NAME : SQL_DATA_NAME;
    errno = 0;
    const bool is_needed = counter.value == 0 || (old.value == 0 && old.is_damaged) || is_refused(directory);
    if (is_shortage(errno)) {
        return errno;
    }
    if (is_needed) {
        return keep(path, directory, older,
                    "a database file must make way for `" SQL_OLD_DATA_NAME
                    "`, which seems newer, and the log may not rebuild it");
    }
    return sql_directory_remove(directory, older);
}

/* The file with more commits comes last, so that it decides *last, and gets the name without a number. */
int sql_ahead_protect(const char *path, struct sql_machine *machine, bool has_log, struct sql_last_commit *last)
{
    const char *directory = machine->directory;
    const bool is_old_first = lead(sql_sibling_counter(directory, SQL_DATA_NAME).value,
                                   sql_sibling_counter(directory, SQL_OLD_DATA_NAME).value) > 0;
    const char *const names[] = {is_old_first ? SQL_OLD_DATA_NAME : SQL_DATA_NAME,
                                 is_old_first ? SQL_DATA_NAME : SQL_OLD_DATA_NAME};
    int error = 0;

    *last = (struct sql_last_commit){.entry = 0};
    machine->keeps_old_file = machine->keeps_old_file && has_log;
    for (size_t i = 0; error == 0 && i < sizeof names / sizeof *names; i++) {
        error =
            has_log ? protect_file(path, machine, names[i], i > 0, last) : sql_directory_keep_lost(directory, names[i]);
    }
    return error != 0 || machine->keeps_old_file ? error : choose_file(path, directory);
}

/* The file is gone if the start had to load a snapshot. */
int sql_ahead_give_up(const char *path, const char *directory, const char *file)
{
    char name[PATH_MAX];
    if (access(sql_directory_path(directory, file, name), F_OK) != 0 && errno == ENOENT) {
        sql_log(SQLITE_WARNING, path, REPLACED_TEXT ": check all members' disks");
        return 0;
    }
    return keep(path, directory, file, REPLACED_TEXT);
}

bool sql_ahead_settle(const char *path, const char *directory)
{
    const struct sql_counter old = sql_sibling_counter(directory, SQL_OLD_DATA_NAME);
    const struct sql_counter counter = sql_sibling_counter(directory, SQL_DATA_NAME);
    const uint32_t lost = lead(old.value, counter.value);
    struct sql_why cause;
    if (old.error != 0 || counter.error != 0 || counter.is_damaged) {
        return false;
    }
    if (old.is_damaged && (old.value != counter.value || old.value == 0)) {
        (void)keep(path, directory, SQL_OLD_DATA_NAME, DAMAGED_TEXT);
        return false;
    }
    if (lost == 0) {
        return true;
    }

    sql_explain(&cause,
                "the database file had %u commit%s more than the log gives, so a disk has lost confirmed writes", lost,
                lost == 1 ? "" : "s");
    (void)keep(path, directory, SQL_OLD_DATA_NAME, cause.text);
    return false;
}

void sql_ahead_free_room(const char *directory, const uint8_t *first)
{
    const struct sql_counter old = sql_sibling_counter(directory, SQL_OLD_DATA_NAME);
    if (old.value != 0 && !old.is_damaged && sql_header_counter(first) - old.value <= INT32_MAX) {
        (void)sql_directory_remove(directory, SQL_OLD_DATA_NAME);
    }
}
