/* Settings for a program that cannot pass a URI. A setuid program ignores them. */
#ifndef SQL_ENVIRONMENT_H
#define SQL_ENVIRONMENT_H

#include <sqlite3.h>
#include <stdbool.h>

#define SQL_REQUIRE_VARIABLE "DGRAFT_SQLITE_REQUIRE" /* paths that must have a stub file, separated by colons */
#define SQL_LOCAL_VARIABLE   "DGRAFT_SQLITE_LOCAL"   /* 1: as local=1 in every URI that does not say otherwise */

/* `name` has been resolved by `vfs`. */
bool sql_environment_requires(sqlite3_vfs *vfs, const char *name);

bool sql_environment_is_local(void);

#endif
