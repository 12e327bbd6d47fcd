#include "sql_plain.h"

#include "tools/sqlite/member/sql_process.h"

#define JOURNAL_HEADER_BYTES 28

/* The methods that the system's VFS gives to files without locks, and a copy with another xWrite. They are set once. */
static const sqlite3_io_methods *system_methods;
static sqlite3_io_methods guarded_methods;

static _Thread_local bool flushes_vacuum;

static int write_guarded(sqlite3_file *file, const void *bytes, int amount, sqlite3_int64 at)
{
    const int code = system_methods->xWrite(file, bytes, amount, at);
    const bool is_late = flushes_vacuum || (at == 0 && amount == JOURNAL_HEADER_BYTES);
    return code == SQLITE_FULL && is_late ? SQLITE_IOERR_WRITE : code;
}

void sql_plain_guard(sqlite3_file *file)
{
    sql_plain_end_vacuum_flush();
    sql_process_lock();
    if (system_methods == NULL) {
        system_methods = file->pMethods;
        guarded_methods = *system_methods;
        guarded_methods.xWrite = write_guarded;
    }
    sql_process_unlock();
    if (file->pMethods == system_methods) {
        file->pMethods = &guarded_methods;
    }
}

void sql_plain_begin_vacuum_flush(void)
{
    flushes_vacuum = true;
}

void sql_plain_end_vacuum_flush(void)
{
    flushes_vacuum = false;
}
