/* Keeps `import` from losing commits to a damaged WAL file. */
#ifndef SQL_WAL_CHECK_H
#define SQL_WAL_CHECK_H

#include "tools/sqlite/member/sql_sibling.h"

/* Fails if opening the database would drop commits. Any open destroys the evidence for that, even a read-only one. So a
 * refusal leaves an empty file beside the database, and is repeated until the user deletes that. */
bool sql_wal_check(const char *path, struct sql_why *why);

#endif
