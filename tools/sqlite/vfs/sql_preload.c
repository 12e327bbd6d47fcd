/* A library for LD_PRELOAD, which makes "dgraft" the default VFS of the system's SQLite. It does so when the program
 * opens a database, and not earlier: registering initializes SQLite, after which sqlite3_config fails. */
#include <dgraft/sqlite.h>
#include <dlfcn.h>
#include <sqlite3.h>
#include <string.h>

/* Stores SQLite's own function at `function`. A default that the program has chosen stays. */
static void prepare_open(const char *name, void *function)
{
    void *found = dlsym(RTLD_NEXT, name);
    memcpy(function, &found, sizeof found);
    (void)dgraft_sqlite_register(sqlite3_vfs_find(NULL) == sqlite3_vfs_find("unix"));
}

int sqlite3_open(const char *filename, sqlite3 **ppDb)
{
    int (*next)(const char *, sqlite3 **);
    prepare_open(__func__, &next);
    return next(filename, ppDb);
}

int sqlite3_open16(const void *filename, sqlite3 **ppDb)
{
    int (*next)(const void *, sqlite3 **);
    prepare_open(__func__, &next);
    return next(filename, ppDb);
}

int sqlite3_open_v2(const char *filename, sqlite3 **ppDb, int flags, const char *zVfs)
{
    int (*next)(const char *, sqlite3 **, int, const char *);
    prepare_open(__func__, &next);
    return next(filename, ppDb, flags, zVfs);
}
