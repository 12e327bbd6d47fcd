/* Opens a plain file with the system's VFS, even if this program has inherited LD_PRELOAD and its settings. */
#ifndef SQL_SYSTEM_H
#define SQL_SYSTEM_H

#include "tools/sqlite/vfs/sql_preload.h"

#include <sqlite3.h>
#include <stddef.h>

static inline int sql_system_open(const char *path, sqlite3 **database, int flags)
{
    return sqlite3_open_v2(path, database, flags,
                           sqlite3_vfs_find(SQL_SYSTEM_VFS_NAME) != NULL ? SQL_SYSTEM_VFS_NAME : NULL);
}

#endif
