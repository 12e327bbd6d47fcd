/* The VFS "dgraft". It opens cards as replicated files, and passes all other files to the system's VFS: ATTACH and
 * VACUUM INTO inherit the VFS of their connection. */
#ifndef SQL_VFS_H
#define SQL_VFS_H

#include "sql_file.h"

/* Returns the VFS, on top of `system`. NULL: it is on top of another one already. */
sqlite3_vfs *sql_vfs_over(sqlite3_vfs *system);

#endif
