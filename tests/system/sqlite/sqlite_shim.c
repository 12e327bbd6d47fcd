/* The VFS between two others: a shim above it, as programs have for tracing or checksums, and a system's VFS below it
 * that checks its arguments, and whose disk can be full. */
#include "tests/support/harness.h"
#include "tests/support/temp_directory.h"

#include <dgraft/sqlite.h>
#include <sqlite3.h>
#include <stdbool.h>
#include <sys/wait.h>
#include <unistd.h>

#define JOURNAL_HEADER_BYTES 28

struct shim_file {
    sqlite3_file base;
    sqlite3_file below[];
};

static sqlite3_vfs *dgraft_vfs;
static sqlite3_vfs system_vfs;                   /* as it was */
static const sqlite3_io_methods *system_methods; /* of its journals and temporary files */
static unsigned system_journals;
static bool refuses_journal_headers;
static bool fills_at_commit; /* the disk is full once a replicated file has committed */
static bool is_full;

static sqlite3_file *below(sqlite3_file *file)
{
    return ((struct shim_file *)file)->below;
}

#define PASS(method, parameters, ...)                                                                                  \
    static int pass_##method parameters                                                                                \
    {                                                                                                                  \
        return below(file)->pMethods->method(__VA_ARGS__);                                                             \
    }

PASS(xClose, (sqlite3_file * file), below(file))
PASS(xRead, (sqlite3_file * file, void *bytes, int size, sqlite3_int64 at), below(file), bytes, size, at)
PASS(xWrite, (sqlite3_file * file, const void *bytes, int size, sqlite3_int64 at), below(file), bytes, size, at)
PASS(xTruncate, (sqlite3_file * file, sqlite3_int64 size), below(file), size)
PASS(xSync, (sqlite3_file * file, int flags), below(file), flags)
PASS(xFileSize, (sqlite3_file * file, sqlite3_int64 *size), below(file), size)
PASS(xLock, (sqlite3_file * file, int level), below(file), level)
PASS(xUnlock, (sqlite3_file * file, int level), below(file), level)
PASS(xCheckReservedLock, (sqlite3_file * file, int *reserved), below(file), reserved)
PASS(xSectorSize, (sqlite3_file * file), below(file))
PASS(xDeviceCharacteristics, (sqlite3_file * file), below(file))

static int control_shim(sqlite3_file *file, int operation, void *argument)
{
    is_full = is_full || (fills_at_commit && operation == SQLITE_FCNTL_COMMIT_PHASETWO);
    return below(file)->pMethods->xFileControl(below(file), operation, argument);
}

static int open_shim(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *out_flags)
{
    static const sqlite3_io_methods methods = {.iVersion = 1,
                                               .xClose = pass_xClose,
                                               .xRead = pass_xRead,
                                               .xWrite = pass_xWrite,
                                               .xTruncate = pass_xTruncate,
                                               .xSync = pass_xSync,
                                               .xFileSize = pass_xFileSize,
                                               .xLock = pass_xLock,
                                               .xUnlock = pass_xUnlock,
                                               .xCheckReservedLock = pass_xCheckReservedLock,
                                               .xFileControl = control_shim,
                                               .xSectorSize = pass_xSectorSize,
                                               .xDeviceCharacteristics = pass_xDeviceCharacteristics};
    (void)vfs;
    const int code = dgraft_vfs->xOpen(dgraft_vfs, name, below(file), flags, out_flags);
    file->pMethods = code == SQLITE_OK ? &methods : NULL;
    CHECK(code != SQLITE_OK || pass_xSectorSize(file) >= 512, "the sector size of %s", name);
    return code;
}

/* A file system that copies on write needs room to overwrite. */
static int write_system(sqlite3_file *file, const void *bytes, int size, sqlite3_int64 at)
{
    const bool refuses = is_full || (refuses_journal_headers && size == JOURNAL_HEADER_BYTES && at == 0);
    return refuses ? SQLITE_FULL : system_methods->xWrite(file, bytes, size, at);
}

static int open_system(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *out_flags)
{
    CHECK((flags & SQLITE_OPEN_MAIN_DB) == 0 || (flags & SQLITE_OPEN_URI) != 0 || sqlite3_uri_key(name, 0) == NULL,
          "a build with SQLITE_DEBUG aborts if %s has parameters without SQLITE_OPEN_URI", name);
    const int code = system_vfs.xOpen(vfs, name, file, flags, out_flags);
    if (code == SQLITE_OK && (flags & SQLITE_OPEN_MAIN_DB) == 0) {
        static sqlite3_io_methods methods;
        system_journals += (flags & SQLITE_OPEN_MAIN_JOURNAL) != 0;
        system_methods = file->pMethods;
        methods = *system_methods;
        methods.xWrite = write_system;
        file->pMethods = &methods;
    }
    return code;
}

static void stack_systems(void)
{
    static sqlite3_vfs shim;
    sqlite3_vfs *system = sqlite3_vfs_find("unix");
    system_vfs = *system;
    system->xOpen = open_system;
    CHECK(dgraft_sqlite_register(0) == SQLITE_OK, "the VFS is not registered");
    dgraft_vfs = sqlite3_vfs_find("dgraft");
    shim = *dgraft_vfs;
    shim.zName = "shim";
    shim.szOsFile += (int)sizeof(struct shim_file);
    shim.xOpen = open_shim;
    CHECK(sqlite3_vfs_register(&shim, 0) == SQLITE_OK, "the shim is not registered");
}

static sqlite3 *open_database(void)
{
    sqlite3 *db = NULL;
    CHECK(sqlite3_open_v2("file:app?id=1&election_timeout_ms=50&wait_ms=600000", &db,
                          SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI, "shim") == SQLITE_OK,
          "%s", sqlite3_errmsg(db));
    return db;
}

static void run_sql(sqlite3 *db, const char *sql)
{
    CHECK(sqlite3_exec(db, sql, NULL, NULL, NULL) == SQLITE_OK, "%s: %s", sql, sqlite3_errmsg(db));
}

static void check_journal_of_replicated_file(void)
{
    sqlite3 *first = open_database();
    sqlite3 *db = open_database();
    run_sql(db, "CREATE TABLE t(x); PRAGMA cache_size = 2; INSERT INTO t VALUES (zeroblob(12e6));"
                "BEGIN; UPDATE t SET x = 1");
    (void)sqlite3_close(first);
    run_sql(db, "INSERT INTO t VALUES (randomblob(12e6)); ROLLBACK");
    CHECK(system_journals == 0, "a replicated database has a journal on the disk");
    (void)sqlite3_close(db);
}

static void check_late_failure_of_plain_file(void)
{
    sqlite3 *db = open_database();
    run_sql(db, "ATTACH 'plain' AS plain; PRAGMA plain.journal_mode = PERSIST; PRAGMA plain.synchronous = OFF;"
                "CREATE TABLE plain.p(x); BEGIN; CREATE TABLE main.stored(x); INSERT INTO p VALUES (1)");
    refuses_journal_headers = true;
    const int code = sqlite3_exec(db, "COMMIT", NULL, NULL, NULL);
    CHECK(code == SQLITE_IOERR && sqlite3_extended_errcode(db) == SQLITE_IOERR_WRITE, "COMMIT returns %d", code);
    refuses_journal_headers = false;
    run_sql(db, "SELECT x FROM stored");
    (void)sqlite3_close(db);
}

/* VACUUM flushes its temporary file after it has committed, if that is larger than the cache. */
static void check_late_failure_of_vacuum(void)
{
    sqlite3 *db = open_database();
    run_sql(db,
            "DELETE FROM t; INSERT INTO t VALUES (zeroblob(1e6)); PRAGMA temp_store = FILE; PRAGMA cache_size = 200");
    fills_at_commit = true;
    const int code = sqlite3_exec(db, "VACUUM", NULL, NULL, NULL);
    CHECK(is_full && code != SQLITE_FULL, "VACUUM returns %d", code);
    run_sql(db, "SELECT 1 FROM t");
    CHECK(sqlite3_exec(db, "CREATE TEMP TABLE large AS SELECT zeroblob(1e7)", NULL, NULL, NULL) == SQLITE_FULL,
          "a later statement: %s", sqlite3_errmsg(db));
    (void)sqlite3_close(db);
}

/* The member runs until its process ends. */
int main(void)
{
    char directory[] = "/tmp/dgraft-sqlite-XXXXXX";
    int status = 1;
    temp_directory_make(directory);
    CHECK(chdir(directory) == 0, "%s", directory);
    if (fork() == 0) {
        stack_systems();
        check_journal_of_replicated_file();
        check_late_failure_of_plain_file();
        check_late_failure_of_vacuum();
        return 0;
    }
    (void)wait(&status);
    temp_directory_remove(directory);
    CHECK(status == 0, "status %d", status);
    return 0;
}
