#include "sql_rescue.h"

#include "sql_replay.h"
#include "storage/names/file_names.h"
#include "tools/sqlite/member/sql_sibling.h"
#include "wire/posix/plural.h"

#include <dgraft/verdict.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

static bool has_mark(const char *directory, const char *name)
{
    char replica[PATH_MAX];
    char path[PATH_MAX];
    return access(sql_directory_path(sql_directory_path(directory, SQL_REPLICA_NAME, replica), name, path), F_OK) == 0;
}

/* Clears a state that is not whole. */
static uint32_t counter_if_whole(struct sql_state *state, int error)
{
    const uint32_t counter = error == 0 ? sql_replay_whole_counter(state, 0) : 0;
    if (counter == 0) {
        sql_state_clear(state);
    }
    return counter;
}

/* After a crash, the file is usually ahead of its checkpoint. After a power failure it may be whole, and old. A copy that
 * gives nothing more is dropped, because it takes room. */
uint32_t sql_rescue_open(struct sql_state *state, const char *work, bool accepts_suspect)
{
    const char *directory = state->directory;
    struct sql_state replayed = {.directory = directory};
    uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES];
    struct sql_why why;
    bool is_doubtful = false;
    if (has_mark(directory, DGRAFT_LOST_FILE) || (!accepts_suspect && has_mark(directory, DGRAFT_SUSPECT_FILE))) {
        return 0;
    }

    const uint32_t counter = counter_if_whole(state, sql_checkpoint_read(state, O_RDONLY, bookmark));
    const int error = sql_replay_copy(&replayed, work, &is_doubtful);
    if (sql_is_full(error)) {
        (void)sql_fail_io(&why, error, "cannot apply the log to a copy of the database file");
        sql_log(SQLITE_WARNING, work, why.text);
    }

    const uint32_t completed = counter_if_whole(&replayed, error);
    if (completed <= counter) {
        sql_state_clear(&replayed);
        return counter;
    }

    sql_log(SQLITE_WARNING, directory,
            is_doubtful ? "a copy of the database file is completed from the log. Its last commits may never have been "
                          "confirmed"
                        : "a copy of the database file is completed from the log");
    sql_state_clear(state);
    *state = replayed;
    return completed;
}

bool sql_rescue_is_log_damaged(const char *directory)
{
    char replica[PATH_MAX];
    struct dgraft_inspect_summary summary;
    struct dgraft_why why;
    const enum dgraft_status status =
        dgraft_inspect(dgraft_fs_posix(), sql_directory_path(directory, SQL_REPLICA_NAME, replica),
                       &(struct dgraft_inspect_visitor){.context = NULL}, &summary, &why);
    return status == DGRAFT_OK ? summary.damages > 0 || summary.refused || summary.segments == 0
                               : status == DGRAFT_STATUS_NOT_FOUND || status == DGRAFT_STATUS_DAMAGED;
}

void sql_rescue_log_findings(const char *path)
{
    static struct dgraft_verdict verdict;
    struct dgraft_why why;
    const uint32_t count = dgraft_judge(dgraft_fs_posix(), path, NULL, &verdict, &why) == DGRAFT_OK ? verdict.count : 0;
    for (uint32_t i = 0; i < count; i++) {
        sql_log(SQLITE_WARNING, path, verdict.findings[i].text);
    }
}

void sql_rescue_warn(const char *directory, uint32_t counter)
{
    static const char *const names[] = {SQL_DATA_NAME, SQL_OLD_DATA_NAME, SQL_LOST_DATA_NAME};
    struct sql_why why;
    for (size_t i = sql_member_is_locked(directory) ? 1 : 0; i < sizeof names / sizeof *names; i++) {
        const struct sql_counter found = sql_sibling_counter(directory, names[i]);
        if (found.is_damaged) {
            sql_explain(
                &why, "the file `%s` has a damaged header, and may hold changes that the log lacks: check a copy of it",
                names[i]);
            sql_log(SQLITE_WARNING, directory, why.text);
        } else if (found.value > counter) {
            sql_explain(&why,
                        "%" PRIu32 " later %s left out. The file `%s` has more, but may be damaged or hold "
                        "half a transaction: check a copy of it, and `" SQL_PROGRAM " import` that",
                        found.value - counter, plural(found.value - counter, "commit is", "commits are"), names[i]);
            sql_log(SQLITE_WARNING, directory, why.text);
        }
    }
}
