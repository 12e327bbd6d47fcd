/* Errors and log lines. From this folder on, a function that returns an int returns a result code of SQLite. */
#ifndef SQL_REPORT_H
#define SQL_REPORT_H

#include <sqlite3.h>

/* The two ways in which a commit fails. Neither may be a BUSY code: that invites a second COMMIT, which finds nothing
 * to do after the rollback, and succeeds. */
#define SQL_NOT_DONE SQLITE_IOERR_LOCK
#define SQL_UNKNOWN  SQLITE_IOERR_FSYNC

struct sql_why {
    char text[768];
};

void sql_explain(struct sql_why *why, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Writes a sentence, and evaluates to `code`. */
#define SQL_FAIL(why, code, ...) (sql_explain(why, __VA_ARGS__), (code))

/* Writes "WHAT: CAUSE" for an errno of the state, and returns the matching code. 0 gives SQLITE_OK. */
int sql_fail_io(struct sql_why *why, int error, const char *what);

/* Sets the receiver of all log lines; NULL: they are dropped. */
void sql_log_to(void (*receiver)(int code, const char *line));

/* Logs "PATH: TEXT", with control characters escaped. The caller must hold no lock of a member. */
void sql_log(int code, const char *path, const char *text);

#endif
