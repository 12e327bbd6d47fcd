#include "sql_wal_check.h"

#include "sql_wal.h"

#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define WAL_READS       4
#define AT_READ_VERSION 19
#define REFUSAL_SUFFIX  ".refused"

/* Otherwise an index is left from an earlier database. Closing the file gives up this process's locks on it. */
static bool is_in_wal_mode(const char *path)
{
    uint8_t version = 0;
    const int file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (file < 0) {
        return false;
    }
    const bool is_wal = pread(file, &version, 1, AT_READ_VERSION) == 1 && version == 2;
    (void)close(file);
    return is_wal;
}

/* Where no mark can be made, the message must do. */
static void mark_refusal(const char *path)
{
    const int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (file >= 0) {
        (void)close(file);
    }
}

/* A program that runs may begin its WAL file again while that is read, but damage stays. */
bool sql_wal_check(const char *path, struct sql_why *why)
{
    char real[PATH_MAX];
    char wal[PATH_MAX];
    char other[PATH_MAX];
    enum sql_wal_state state = SQL_WAL_HIDES_COMMITS;
    if (realpath(path, real) == NULL) {
        return true;
    }

    for (int i = 0; state != SQL_WAL_READABLE && i < WAL_READS; i++) {
        state = sql_wal_judge(sql_sibling_name(real, "-wal", wal),
                              is_in_wal_mode(real) ? sql_sibling_name(real, "-shm", other) : "");
    }

    const char *name = strrchr(real, '/') + 1;
    const char *mark = sql_sibling_name(real, REFUSAL_SUFFIX, other);
    if (state == SQL_WAL_READABLE) {
        return access(mark, F_OK) != 0 ||
               SQL_FAIL(why, false,
                        "an earlier import found its WAL file damaged, so commits may be missing. To import it as it "
                        "is, delete %.600s",
                        mark);
    }

    mark_refusal(mark);
    if (state == SQL_WAL_SPENT) {
        return SQL_FAIL(why, false,
                        "%.200s-wal is damaged, but the database has all of its commits: move that file away, delete "
                        "%.200s" REFUSAL_SUFFIX ", and try again",
                        name, name);
    }

    return SQL_FAIL(why, false,
                    "%.200s-wal is damaged or missing, so SQLite would drop commits. Copy the database and any -wal "
                    "file now, because opening it, even read-only, discards them. To import without them, run `sqlite3 "
                    "DATABASE 'PRAGMA integrity_check'`, and delete %.200s" REFUSAL_SUFFIX
                    ". If that check fails, try the copy without its -wal file",
                    name, name);
}
