#include "sql_journal.h"

#include "tools/sqlite/state/sql_directory.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static struct sql_spool *spool_of(sqlite3_file *base)
{
    return &((struct sql_journal *)(void *)base)->spool;
}

static int report_error(const struct sql_spool *spool, int error)
{
    struct sql_why why;
    const int code = sql_fail_io(&why, error, "cannot use the journal's temporary file");
    if (error == EROFS) {
        sql_explain(&why, "this process has no directory for temporary files: name one in SQLITE_TMPDIR");
    }
    if (code != SQLITE_OK) {
        sql_log(code, spool->directory, why.text);
    }
    return code;
}

static int close_journal(sqlite3_file *base)
{
    sql_spool_clear(spool_of(base));
    free(((struct sql_journal *)(void *)base)->directory);
    return SQLITE_OK;
}

static int read_journal(sqlite3_file *base, void *bytes, int amount, sqlite3_int64 at)
{
    const struct sql_spool *spool = spool_of(base);
    const size_t size = dgraft_min_size((size_t)amount, dgraft_sub_or_zero(spool->size, (uint64_t)at));
    const int code = report_error(spool, sql_spool_read(spool, (uint64_t)at, bytes, size));
    memset((uint8_t *)bytes + size, 0, (size_t)amount - size);
    return code == SQLITE_OK && size < (size_t)amount ? SQLITE_IOERR_SHORT_READ : code;
}

static int write_journal(sqlite3_file *base, const void *bytes, int amount, sqlite3_int64 at)
{
    return report_error(spool_of(base), sql_spool_write(spool_of(base), (uint64_t)at, bytes, (size_t)amount));
}

static int truncate_journal(sqlite3_file *base, sqlite3_int64 size)
{
    spool_of(base)->size = dgraft_min(spool_of(base)->size, (uint64_t)size);
    if (size == 0) {
        sql_spool_clear(spool_of(base));
    }
    return SQLITE_OK;
}

static int get_size(sqlite3_file *base, sqlite3_int64 *size)
{
    *size = (sqlite3_int64)spool_of(base)->size;
    return SQLITE_OK;
}

static int control_journal(sqlite3_file *base, int operation, void *argument)
{
    (void)base, (void)operation, (void)argument;
    return SQLITE_NOTFOUND;
}

int sql_io_ignore(sqlite3_file *base, int flags)
{
    (void)base, (void)flags;
    return SQLITE_OK;
}

int sql_io_not_reserved(sqlite3_file *base, int *reserved)
{
    (void)base;
    *reserved = 0;
    return SQLITE_OK;
}

int sql_io_sector_size(sqlite3_file *base)
{
    (void)base;
    return SQL_BLOCK_BYTES;
}

int sql_io_characteristics(sqlite3_file *base)
{
    (void)base;
    return SQLITE_IOCAP_POWERSAFE_OVERWRITE;
}

int sql_journal_open(struct sql_journal *journal, const char *name)
{
    static const sqlite3_io_methods methods = {.iVersion = 1,
                                               .xClose = close_journal,
                                               .xRead = read_journal,
                                               .xWrite = write_journal,
                                               .xTruncate = truncate_journal,
                                               .xSync = sql_io_ignore,
                                               .xFileSize = get_size,
                                               .xLock = sql_io_ignore,
                                               .xUnlock = sql_io_ignore,
                                               .xCheckReservedLock = sql_io_not_reserved,
                                               .xFileControl = control_journal,
                                               .xSectorSize = sql_io_sector_size,
                                               .xDeviceCharacteristics = sql_io_characteristics};
    const size_t length = strlen(name) - strlen(SQL_JOURNAL_SUFFIX);
    char *directory = malloc(length + sizeof SQL_DIRECTORY_SUFFIX);
    if (directory == NULL) {
        return SQLITE_NOMEM;
    }

    memcpy(mempcpy(directory, name, length), SQL_DIRECTORY_SUFFIX, sizeof SQL_DIRECTORY_SUFFIX);
    *journal = (struct sql_journal){{&methods}, directory, {.directory = directory}};
    return SQLITE_OK;
}
