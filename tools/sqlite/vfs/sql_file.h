/* A replicated database file, as SQLite's pager uses it. */
#ifndef SQL_FILE_H
#define SQL_FILE_H

#include "tools/sqlite/member/sql_link.h"

#include <sqlite3ext.h>

SQLITE_EXTENSION_INIT3

#define SQL_FCNTL_REPLICA 0x64677266 /* sets a struct dgraft_replica * */

/* What SQLite allocates. */
struct sql_handle {
    sqlite3_file base;
    struct sql_file *file;
};

/* `link` has the fields that sql_link.h asks for. Its `access` and `why` are updated. */
int sql_file_open(struct sql_handle *handle, struct sql_link *link, const struct sql_start *start);

/* Returns whether `name` is that of an open replicated file, followed by `suffix`. */
bool sql_file_is_beside(const char *name, const char *suffix);

/* If this thread has just been refused a lock, waits for that, and returns true. */
bool sql_file_sleep(int microseconds);

#endif
