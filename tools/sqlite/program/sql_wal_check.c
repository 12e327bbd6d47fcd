#include "sql_wal_check.h"

#include "sql_wal.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define WAL_READS       4
#define AT_READ_VERSION 19

#define REFUSAL_SUFFIX ".refused" /* has the number of frames that were readable, in the machine's byte order */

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

/* Returns whether an earlier import was refused, with at least this many readable frames. */
static bool was_refused(const char *refusal, uint32_t readable)
{
    uint32_t then = 0;
    const int file = open(refusal, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (file < 0) {
        return access(refusal, F_OK) == 0;
    }
    const bool is_repaired = read(file, &then, sizeof then) == sizeof then && readable > then;
    (void)close(file);
    return !is_repaired;
}

/* An earlier note stays. Where none can be written, the message must do. */
static void note_refusal(const char *refusal, uint32_t readable)
{
    const int file = open(refusal, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (file >= 0) {
        (void)!write(file, &readable, sizeof readable);
        (void)close(file);
    }
}

/* A program that runs may begin its WAL file again while that is read, but damage stays. */
bool sql_wal_check(const char *path, struct sql_why *why)
{
    char real[PATH_MAX];
    char name[PATH_MAX];
    char other[PATH_MAX];
    uint32_t readable = 0;
    enum sql_wal_state state = SQL_WAL_HIDES_COMMITS;
    if (realpath(path, real) == NULL) {
        return true;
    }
    for (int i = 0; state != SQL_WAL_READABLE && i < WAL_READS; i++) {
        state = sql_wal_judge(sql_beside_name(real, "-wal", name),
                              is_in_wal_mode(real) ? sql_beside_name(real, "-shm", other) : "", &readable);
    }
    const char *refusal = sql_beside_name(real, REFUSAL_SUFFIX, other);
    const bool is_repeated = was_refused(refusal, readable);
    if (!is_repeated) {
        (void)unlink(refusal);
    }
    if (state == SQL_WAL_READABLE) {
        return !is_repeated || SQL_FAIL(why, false,
                                        "an earlier import found its WAL file damaged, so commits may be missing. To "
                                        "import it as it is, delete %.300s",
                                        refusal);
    }
    note_refusal(refusal, readable);
    if (state == SQL_WAL_SPENT) {
        return SQL_FAIL(why, false,
                        "%.160s is damaged, but the database has all of its commits: move that file away, delete "
                        "%.160s, and try again",
                        name, refusal);
    }
    return SQL_FAIL(why, false,
                    "%.160s is damaged or missing, so SQLite would drop commits. Do not open the database, even "
                    "read-only: that discards them, and can corrupt it. To go on without them, copy it with its -wal "
                    "file, run `sqlite3 COPY 'PRAGMA integrity_check'`, and import the copy",
                    name);
}
