/* The files beside a database's path, which decide whether a stub file or a plain database may be put there. */
#ifndef SQL_SIBLING_H
#define SQL_SIBLING_H

#include "sql_report.h"
#include "tools/sqlite/state/sql_directory.h"

/* `import` and `restore` write the stub file under this name before the directory gets any data, and rename it last. */
#define SQL_DRAFT_SUFFIX ".dgraft-card"

/* Returns `name`, set to the path with the suffix. It is empty if that is too long. */
const char *sql_sibling_name(const char *path, const char *suffix, char name[PATH_MAX]);

/* Returns whether the database's directory has a member's log or file. An empty volume has neither. */
bool sql_sibling_has_data(const char *path);

/* Returns whether that data is only what an interrupted `import` or `restore` has left. */
bool sql_sibling_is_unfinished(const char *path);

/* Fails if an earlier database at this path has left a WAL file or a journal. It may have that database's last commits,
 * and SQLite would play it into a new one. */
bool sql_sibling_check_journals(const char *path, struct sql_why *why);

/* Fails unless a new database can be made at a path that has no file. */
bool sql_sibling_check_new(const char *path, struct sql_why *why);

struct sql_counter {
    uint32_t value;  /* 0 for a file that is missing, blank or unreadable */
    bool is_damaged; /* the header is damaged; `value` is then the larger of the counter's two copies */
    int error;       /* why the file was not read, unless that is damage; ENOENT: it is missing */
};

/* Returns the change counter of a database file in a member's directory. */
struct sql_counter sql_sibling_counter(const char *directory, const char *name);

#endif
