/* The entry points (dgraft/sqlite.h). The library does not link SQLite, because many programs bring their own copy. It
 * gets SQLite's functions from the loader of extensions, or else from the program, by weak symbols. */
#define SQLITE_CORE /* the names of those functions are not macros here */
#include "sql_preload.h"
#include "sql_vfs.h"
#include "tools/sqlite/member/sql_process.h"
#include "wire/posix/min_max.h"
#include "wire/posix/standard_error.h"

#include <dgraft/sqlite.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#pragma weak sqlite3_file_control
#pragma weak sqlite3_libversion_number
#pragma weak sqlite3_log
#pragma weak sqlite3_mprintf
#pragma weak sqlite3_uri_boolean
#pragma weak sqlite3_uri_key
#pragma weak sqlite3_uri_parameter
#pragma weak sqlite3_vfs_find
#pragma weak sqlite3_vfs_register

#define OLDEST_SQLITE  3032000
#define LINE_BYTES_MAX 195u /* sqlite3_log truncates at 210 */
#define CAUSE_EVERY_NS (10 * NS_PER_S)

enum default_vfs { DEFAULT_STAYS, DEFAULT_OPENS_CARDS, DEFAULT_IS_DGRAFT };

const sqlite3_api_routines *sqlite3_api;

int sqlite3_dgraftsqlite_init(sqlite3 *db, char **error, const sqlite3_api_routines *api);

/* A program may repeat a failing statement without a pause. */
static bool is_cause_due(int code)
{
    static _Atomic uint64_t due_ns;
    uint64_t before_ns = due_ns;
    return ((code & 0xff) == SQLITE_IOERR || code == SQLITE_FULL) && sql_now_ns() >= before_ns &&
           atomic_compare_exchange_strong(&due_ns, &before_ns, sql_now_ns() + CAUSE_EVERY_NS);
}

/* Few programs set up SQLite's log, and most report only "disk I/O error". */
static void log_line(int code, const char *line)
{
    if (code == SQLITE_CANTOPEN || code == SQLITE_WARNING || (is_cause_due(code) && dgraft_stderr_is_log())) {
        dgraft_stderr_print(line);
    }
    for (size_t left = strlen(line), part; left > 0; line += part, left -= part) {
        const char *space = left > LINE_BYTES_MAX ? memrchr(line + 1, ' ', LINE_BYTES_MAX) : NULL;
        part = space != NULL ? (size_t)(space - line) : dgraft_min_size(left, LINE_BYTES_MAX);
        sqlite3_api->log(code, "dgraft: %.*s", (int)part, line);
    }
}

/* The argument of the program's logger may have been a variable of main. */
static void stop_logging(void)
{
    sql_log_to(NULL);
}

/* This runs after the program's exit handlers, which may still use the database. */
__attribute__((destructor)) static void close_members(void)
{
    sql_member_close_at_exit();
}

/* Returns NULL, or why it failed. */
static const char *register_vfs(const sqlite3_api_routines *api, enum default_vfs wanted)
{
    sqlite3_vfs *system = api->libversion_number() >= OLDEST_SQLITE ? api->vfs_find("unix") : NULL;
    if (system == NULL) {
        return "dgraft needs SQLite 3.32 or later, with its VFS for Unix";
    }
    if (api->vfs_find(SQL_SYSTEM_VFS_NAME) != NULL) {
        system = api->vfs_find(SQL_SYSTEM_VFS_NAME);
    }

    sql_process_lock();
    struct sql_vfs_pair *pair = sql_vfs_over(system);
    if (sqlite3_api == NULL) {
        sqlite3_api = api;
        sql_log_to(log_line);
        (void)atexit(stop_logging);
    }
    sql_process_unlock();
    if (pair == NULL) {
        return "dgraft is loaded into another copy of SQLite in this process";
    }

    int code = api->vfs_register(&pair->named, wanted == DEFAULT_IS_DGRAFT || api->vfs_find(NULL) == &pair->named);
    if (code == SQLITE_OK && wanted == DEFAULT_OPENS_CARDS && api->vfs_find(NULL) == system) {
        code = api->vfs_register(&pair->quiet, 1);
    }
    return code == SQLITE_OK ? NULL : "out of memory";
}

int sqlite3_dgraftsqlite_init(sqlite3 *db, char **error, const sqlite3_api_routines *api)
{
    const char *fault = register_vfs(api, DEFAULT_OPENS_CARDS);
    (void)db;
    if (fault != NULL) {
        *error = api->mprintf("%s", fault);
    }
    return fault == NULL ? SQLITE_OK_LOAD_PERMANENTLY : SQLITE_ERROR;
}

int dgraft_sqlite_register(int make_default)
{
#define LINK(name) .name = sqlite3_##name,
    static const sqlite3_api_routines linked = {SQL_FUNCTIONS_OF_EXTENSION(LINK)};
#undef LINK
    sql_process_lock();
    const sqlite3_api_routines *api = sqlite3_api != NULL ? sqlite3_api : &linked;
    sql_process_unlock();
    const char *fault = api->vfs_find != NULL ? register_vfs(api, make_default ? DEFAULT_IS_DGRAFT : DEFAULT_STAYS)
                                              : "the program does not export SQLite's functions: load the extension";
    if (fault != NULL) {
        (void)fprintf(stderr, "dgraft: %s\n", fault);
    }
    return fault == NULL ? SQLITE_OK : SQLITE_ERROR;
}

struct dgraft_replica *dgraft_sqlite_replica(struct sqlite3 *db)
{
    struct dgraft_replica *replica = NULL;
    if (sqlite3_api != NULL && db != NULL) {
        (void)sqlite3_api->file_control(db, "main", SQL_FCNTL_REPLICA, &replica);
    }
    return replica;
}

/* The same under its plain name, for dlsym and other languages. */
struct dgraft_replica *sql_plain_replica(struct sqlite3 *db) __asm__("dgraft_sqlite_replica");
struct dgraft_replica *sql_plain_replica(struct sqlite3 *db)
{
    return dgraft_sqlite_replica(db);
}
