/* A plain database that `import` converts in place. A program that had it open would go on with the old file, and its
 * commits would be lost. An idle connection holds no lock, so a lease (fcntl(2)) is used to find it. */
#ifndef SQL_ORIGINAL_H
#define SQL_ORIGINAL_H

#include "tools/sqlite/member/sql_sibling.h"

#define SQL_ORIGINAL_SUFFIX ".plain"

struct sql_original {
    const char *path;
    int file; /* -1: it is not held. No other descriptor of it may be opened */
    bool has_lease;
    bool is_linked; /* this command has given it its second name */
};

/* Returns true if another process is known to have the file open. */
bool sql_original_is_in_use(const char *path);

/* Takes in a WAL file or a hot journal, and holds the file. `path` is retained. */
bool sql_original_hold(struct sql_original *original, const char *path, struct sql_why *why);

bool sql_original_copy(const struct sql_original *original, const char *to, struct sql_why *why);

/* Gives it its second name, just before the stub file takes the first. Fails if a program has tried to open it
 * meanwhile. */
bool sql_original_keep(struct sql_original *original, struct sql_why *why);

/* Fails if a program has tried to open it. That program waits, and gets this file even if it has lost its name. */
bool sql_original_is_undisturbed(const struct sql_original *original, struct sql_why *why);

/* Gives it its first name again. */
bool sql_original_put_back(struct sql_original *original);

/* Also after a failure. */
void sql_original_release(struct sql_original *original);

#endif
