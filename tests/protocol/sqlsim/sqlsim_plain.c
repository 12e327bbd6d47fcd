/* Stands in for SQLite's VFS "unix", on which the extension builds. Temporary and attached files are in memory, and fail
 * when their client has asked for that. No two connections share one, so there are no locks. */
#include "sqlsim.h"
#include "wire/posix/min_max.h"

#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct plain_file {
    sqlite3_file base;
    uint8_t *bytes;
    size_t size;
};

_Thread_local bool sqlsim_plain_may_fail;
_Thread_local bool sqlsim_plain_failed;
static _Thread_local char last_super_journal[64];

static int fail_or_pass(int code, unsigned percent)
{
    if (!sqlsim_plain_may_fail || sqlsim_plain_failed || !chance(percent)) {
        return SQLITE_OK;
    }
    sqlsim_trace("a plain file fails with %d", code);
    sqlsim_plain_failed = true;
    world.outcome->plain_faults++;
    return code;
}

static void resize_file(struct plain_file *file, size_t size)
{
    file->bytes = sqlsim_grow(file->bytes, file->size, size);
    if (size > file->size) {
        memset(file->bytes + file->size, 0, size - file->size);
    }
    file->size = size;
}

static int close_file(sqlite3_file *base)
{
    free(((struct plain_file *)base)->bytes);
    return SQLITE_OK;
}

static int read_file(sqlite3_file *base, void *bytes, int amount, sqlite3_int64 at)
{
    const struct plain_file *file = (struct plain_file *)base;
    const size_t left = dgraft_sub_or_zero(file->size, (size_t)at);
    memset(bytes, 0, (size_t)amount);
    if (left > 0) {
        memcpy(bytes, file->bytes + at, dgraft_min(left, (size_t)amount));
    }
    return left < (size_t)amount ? SQLITE_IOERR_SHORT_READ : SQLITE_OK;
}

static int write_file(sqlite3_file *base, const void *bytes, int amount, sqlite3_int64 at)
{
    struct plain_file *file = (struct plain_file *)base;
    const int code = fail_or_pass(chance(70) ? SQLITE_FULL : SQLITE_IOERR_WRITE, at == 0 ? 20 : 3);
    if (code == SQLITE_OK) {
        if ((size_t)(at + amount) > file->size) {
            resize_file(file, (size_t)(at + amount));
        }
        memcpy(file->bytes + at, bytes, (size_t)amount);
    }
    return code;
}

static int truncate_file(sqlite3_file *base, sqlite3_int64 size)
{
    const int code = fail_or_pass(SQLITE_IOERR_TRUNCATE, 15);
    if (code == SQLITE_OK) {
        resize_file((struct plain_file *)base, (size_t)size);
    }
    return code;
}

static int sync_file(sqlite3_file *base, int flags)
{
    (void)base, (void)flags;
    return fail_or_pass(SQLITE_IOERR_FSYNC, 15);
}

static int get_size(sqlite3_file *base, sqlite3_int64 *size)
{
    *size = (sqlite3_int64)((struct plain_file *)base)->size;
    return SQLITE_OK;
}

static int lock_file(sqlite3_file *base, int level)
{
    (void)base, (void)level;
    return SQLITE_OK;
}

static int check_lock(sqlite3_file *base, int *reserved)
{
    *reserved = 0;
    return lock_file(base, 0);
}

static int control_file(sqlite3_file *base, int operation, void *argument)
{
    (void)base, (void)operation, (void)argument;
    return SQLITE_NOTFOUND;
}

static int get_characteristics(sqlite3_file *base)
{
    (void)base;
    return SQLITE_IOCAP_POWERSAFE_OVERWRITE;
}

/* A file begins empty, except for the stub file, which the extension reads through this VFS. */
static int open_file(sqlite3_vfs *vfs, const char *name, sqlite3_file *base, int flags, int *out_flags)
{
    static const sqlite3_io_methods methods = {.iVersion = 1,
                                               .xClose = close_file,
                                               .xRead = read_file,
                                               .xWrite = write_file,
                                               .xTruncate = truncate_file,
                                               .xSync = sync_file,
                                               .xFileSize = get_size,
                                               .xLock = lock_file,
                                               .xUnlock = lock_file,
                                               .xCheckReservedLock = check_lock,
                                               .xFileControl = control_file,
                                               .xDeviceCharacteristics = get_characteristics};
    struct plain_file *file = (struct plain_file *)base;
    uint64_t size = 0;
    const uint8_t *stub = name != NULL ? dgraft_sim_disk_peek(world.process->member->disk, name, &size) : NULL;
    (void)vfs;

    *file = (struct plain_file){.base = {&methods}};
    if ((flags & SQLITE_OPEN_SUPER_JOURNAL) != 0 && (flags & SQLITE_OPEN_CREATE) != 0) {
        (void)snprintf(last_super_journal, sizeof last_super_journal, "%s", name);
    }
    if (stub != NULL) {
        resize_file(file, size);
        memcpy(file->bytes, stub, size);
    }
    if (out_flags != NULL) {
        *out_flags = flags;
    }
    return SQLITE_OK;
}

static int delete_file(sqlite3_vfs *vfs, const char *name, int syncs)
{
    (void)vfs, (void)name, (void)syncs;
    return fail_or_pass(SQLITE_IOERR_DELETE, 15);
}

/* Only a super-journal is looked for after it was closed. SQLite would not roll back without it. */
static int access_file(sqlite3_vfs *vfs, const char *name, int flags, int *exists)
{
    (void)vfs, (void)flags;
    *exists = last_super_journal[0] != '\0' && strcmp(name, last_super_journal) == 0;
    return SQLITE_OK;
}

static int copy_path(sqlite3_vfs *vfs, const char *name, int size, char *path)
{
    (void)vfs;
    (void)snprintf(path, (size_t)size, "%s", name);
    return SQLITE_OK;
}

static int draw_bytes(sqlite3_vfs *vfs, int size, char *bytes)
{
    (void)vfs;
    for (int i = 0; i < size; i++) {
        bytes[i] = (char)draw(0, 127);
    }
    return size;
}

static int sleep_thread(sqlite3_vfs *vfs, int microseconds)
{
    (void)vfs;
    sqlsim_sleep(1000 * (uint64_t)microseconds);
    return microseconds;
}

static int get_day(sqlite3_vfs *vfs, double *day)
{
    (void)vfs;
    *day = 2460000;
    return SQLITE_OK;
}

void sqlsim_plain_register(void)
{
    static sqlite3_vfs vfs = {.iVersion = 1,
                              .szOsFile = sizeof(struct plain_file),
                              .mxPathname = 512,
                              .zName = "unix",
                              .xOpen = open_file,
                              .xDelete = delete_file,
                              .xAccess = access_file,
                              .xFullPathname = copy_path,
                              .xRandomness = draw_bytes,
                              .xSleep = sleep_thread,
                              .xCurrentTime = get_day};
    (void)sqlite3_vfs_unregister(sqlite3_vfs_find("unix"));
    (void)sqlite3_vfs_register(&vfs, 1);
}
