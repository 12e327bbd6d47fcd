/* Finds commits that SQLite would drop from a damaged WAL file. SQLite takes the first frame with a wrong checksum for the
 * end of the file, and deletes the file afterwards. See "The Write-Ahead Log" in https://sqlite.org/fileformat.html */
#ifndef SQL_WAL_H
#define SQL_WAL_H

#include <stdbool.h>

/* Returns whether the header is damaged, or an intact commit follows a damaged frame. A frame that is damaged in a commit's
 * last page looks like an interrupted write. Returns false if the file cannot be read. */
bool sql_wal_hides_commits(const char *path);

#endif
