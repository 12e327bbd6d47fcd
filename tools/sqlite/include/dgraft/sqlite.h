/* Replicated SQLite for programs in C: link with -ldgraft_sqlite -lsqlite3, or with your own copy of SQLite 3.32 or
 * later. docs/sqlite.md is the manual.
 *
 *     const char *uri = "file:app.db?vfs=dgraft&id=1&key=app.key"
 *                       "&members=1=a:7001,2=b:7001,3=c:7001";
 *     int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE;
 *     dgraft_sqlite_register(0);
 *     sqlite3_open_v2(uri, &db, flags | SQLITE_OPEN_URI, NULL); */
#ifndef DGRAFT_SQLITE_H
#define DGRAFT_SQLITE_H

/* The suffix keeps a replica from passing between libraries of different versions. This header may be installed without
 * the others, and then a program has no function to pass a replica to. */
#if defined(__has_include)
#if __has_include(<dgraft/link_names.h>)
#include <dgraft/link_names.h>
DGRAFT_LINK(dgraft_sqlite_replica)
#endif
#endif

#ifdef __cplusplus
extern "C" {
#endif

struct dgraft_replica;
struct sqlite3;

/* Registers the VFS "dgraft", and returns an SQLite result code. If `make_default` is not 0, it also becomes the
 * default VFS. A path that holds a stub file then opens as a replicated database, and all other files stay plain.
 * This function initializes SQLite, so call sqlite3_config before it. It may be called more than once. */
int dgraft_sqlite_register(int make_default);

/* Returns the replica of a connection's main database. Pass it to the functions of replica.h for the status, metrics,
 * backups and membership changes. libdgraft_sqlite contains those functions, so link it before libdgraft. Do not close
 * the replica or submit commands to it. After this call, the process stays the member even if `dgraft-sqlite serve`
 * starts. Returns NULL if the database is a plain file, or if this process is a guest, which means that another process
 * is the member. */
struct dgraft_replica *dgraft_sqlite_replica(struct sqlite3 *db);

#ifdef __cplusplus
}
#endif

#endif
