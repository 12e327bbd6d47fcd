/* Keeps SQLITE_FULL true, which says that nothing is stored. SQLite makes two kinds of writes to plain files after a
 * replicated file may have committed, and returns their failure as that of the statement:
 *
 *   - With journal_mode=PERSIST, the second phase clears the header of a plain file's journal.
 *   - VACUUM ends by flushing its temporary file.
 *
 * On a full disk, these fail with SQLITE_IOERR_WRITE instead. */
#ifndef SQL_PLAIN_H
#define SQL_PLAIN_H

#include <sqlite3.h>

/* Takes a journal or temporary file that the system's VFS has just opened. */
void sql_plain_guard(sqlite3_file *file);

/* This thread's VACUUM has committed. */
void sql_plain_begin_vacuum_flush(void);

/* This thread has gone on to another statement. Opening a file implies that, too. */
void sql_plain_end_vacuum_flush(void);

#endif
