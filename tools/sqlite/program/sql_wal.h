/* Finds commits that SQLite would drop from a damaged WAL file. SQLite takes the first frame with a wrong checksum for the
 * end of the file, and deletes the file afterwards. See "The Write-Ahead Log" in https://sqlite.org/fileformat.html */
#ifndef SQL_WAL_H
#define SQL_WAL_H

enum sql_wal_state {
    SQL_WAL_READABLE, /* or not needed */
    SQL_WAL_HIDES_COMMITS,
    SQL_WAL_SPENT /* damaged, but the database has all of its commits, and SQLite would write older pages over them */
};

/* Judges a WAL file with the help of the `-shm` file at `index_path`. If that is missing or outdated, damage in the very
 * last commit may look like an interrupted write. A file that cannot be opened is left to SQLite. */
enum sql_wal_state sql_wal_judge(const char *path, const char *index_path);

#endif
