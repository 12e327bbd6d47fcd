/* Replicated SQLite for programs in C: link with -ldgraft_sqlite -lsqlite3, or with your own copy of SQLite 3.32 or
 * later. docs/sqlite.md is the manual.
 *
 *     dgraft_sqlite_register(0);
 *     sqlite3_open_v2("file:app.db?vfs=dgraft&id=1&members=1=a:7001,2=b:7001,3=c:7001&key=app.key", &db,
 *                     SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_URI, NULL); */
#ifndef DGRAFT_SQLITE_H
#define DGRAFT_SQLITE_H

#ifdef __cplusplus
extern "C" {
#endif

struct dgraft_replica;
struct sqlite3;

/* Registers the VFS "dgraft", and returns a result code of SQLite. As the default VFS it
 * replicates the paths that have a card, and leaves all other files plain. It initializes SQLite, so call
 * sqlite3_config first. It may be called again. */
int dgraft_sqlite_register(int make_default);

/* Returns the replica of a connection's main database, for the status, metrics, backups and changes of members in
 * replica.h. This library has those functions, so link it before libdgraft. Do not close the replica or submit to it.
 * From then on this process stays the member, even if `dgraft-sqlite serve` starts. NULL: the database is a plain file,
 * or this process is a guest. */
struct dgraft_replica *dgraft_sqlite_replica(struct sqlite3 *db);

#ifdef __cplusplus
}
#endif

#endif
