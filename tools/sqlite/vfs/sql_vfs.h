/* The VFS "dgraft". It opens stub files as replicated files, and passes all other files to the system's VFS: ATTACH and
 * VACUUM INTO inherit the VFS of their connection. */
#ifndef SQL_VFS_H
#define SQL_VFS_H

#include "sql_file.h"

struct sql_vfs_pair {
    sqlite3_vfs named; /* "dgraft", which also makes a stub file if the URI has a member's settings */
    sqlite3_vfs quiet; /* for programs that have not asked for it: their parameters may mean something else */
};

/* Returns the two, on top of `system`. NULL: they are on top of another one already. */
struct sql_vfs_pair *sql_vfs_over(sqlite3_vfs *system);

#endif
