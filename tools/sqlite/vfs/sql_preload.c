/* A library for LD_PRELOAD, which leads the default VFS of the system's SQLite to the extension.
 *
 * It cannot rely on replacing sqlite3_open, which PHP's modules bind directly (RTLD_DEEPBIND). Nor can it register a
 * default: that initializes SQLite, after which sqlite3_config fails, and a shutdown makes "unix" the default again. So it
 * changes "unix" itself, and shuts SQLite down. The extension is registered only when a file is opened, because it serves
 * one copy of SQLite, and the program may load it into its own. */
#include "sql_preload.h"

#include <dgraft/sqlite.h>
#include <dlfcn.h>
#include <pthread.h>
#include <sqlite3.h>
#include <stdbool.h>
#include <string.h>

static sqlite3_vfs system_vfs;
static sqlite3_vfs placeholder; /* has the extension's name until that is registered */
static sqlite3_vfs *_Atomic target = &system_vfs;

static void register_extension(void)
{
    if (dgraft_sqlite_register(0) == SQLITE_OK) {
        (void)sqlite3_vfs_unregister(&placeholder);
        target = sqlite3_vfs_find(placeholder.zName);
    }
}

static int open_file(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *out_flags)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, register_extension);
    vfs = target;
    return vfs->xOpen(vfs, name, file, flags, out_flags);
}

static int delete_file(sqlite3_vfs *vfs, const char *name, int syncs)
{
    vfs = target;
    return vfs->xDelete(vfs, name, syncs);
}

static int access_file(sqlite3_vfs *vfs, const char *name, int flags, int *result)
{
    vfs = target;
    return vfs->xAccess(vfs, name, flags, result);
}

static int sleep_thread(sqlite3_vfs *vfs, int microseconds)
{
    vfs = target;
    return vfs->xSleep(vfs, microseconds);
}

static void redirect_unix(void)
{
    sqlite3_mem_methods unused;
    const bool was_initialized = sqlite3_config(SQLITE_CONFIG_GETMALLOC, &unused) != SQLITE_OK;
    sqlite3_vfs *vfs = sqlite3_vfs_find("unix");
    if (vfs != NULL && sqlite3_vfs_find(SQL_SYSTEM_VFS_NAME) == NULL && sqlite3_vfs_find("dgraft") == NULL) {
        system_vfs = *vfs;
        system_vfs.zName = SQL_SYSTEM_VFS_NAME;
        vfs->szOsFile = vfs->szOsFile > SQL_FILE_BYTES_PRELOADED ? vfs->szOsFile : SQL_FILE_BYTES_PRELOADED;
        vfs->xOpen = open_file;
        vfs->xDelete = delete_file;
        vfs->xAccess = access_file;
        vfs->xSleep = sleep_thread;
        placeholder = *vfs;
        placeholder.zName = "dgraft";
        (void)sqlite3_vfs_register(&system_vfs, 0);
        (void)sqlite3_vfs_register(&placeholder, 0);
    }
    if (!was_initialized) {
        (void)sqlite3_shutdown();
    }
}

__attribute__((constructor)) static void prepare(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    (void)pthread_once(&once, redirect_unix);
}

/* The constructors of other libraries run earlier, and may open a database. Stores SQLite's own function at `function`. */
static void prepare_open(const char *name, void *function)
{
    void *found = dlsym(RTLD_NEXT, name);
    memcpy(function, &found, sizeof found);
    prepare();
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
