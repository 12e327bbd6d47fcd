/* The files in a member's directory, DATABASE.dgraft:
 *
 *   data        the database file. Commits do not sync it, because the log has them
 *   checkpoint  a bookmark, the state at that bookmark (sql_state.h), and the XXH3 of both (8 bytes)
 *   closed      empty; says that `data` is not ahead of the checkpoint
 *   rebuilding  empty; says that `data` may be older than a version that the member has shown
 *   data.new    a file that is being loaded
 *   data.old    a file that had no checkpoint, until the member has rebuilt it
 *   data.lost   the newest file that its log cannot rebuild; earlier ones have numbers. Only the operator removes them
 *   aside.N/    a member's directory from before a suspect snapshot, made by version 0.4.0. Only the operator removes them
 *   reserve     allocated space without contents (sql_reserve.h)
 *   raft/       the replica's directory
 *   claim       empty; `dgraft-sqlite serve` locks it while it waits to be the member (sql_claim.h)
 *   socket      for guests; the member's process also holds a flock on the directory */
#ifndef SQL_DIRECTORY_H
#define SQL_DIRECTORY_H

#include "sql_state.h"

#include <dgraft/replica.h>
#include <limits.h>

#define SQL_DIRECTORY_SUFFIX ".dgraft"
#define SQL_DATA_NAME        "data"
#define SQL_NEW_DATA_NAME    "data.new"
#define SQL_OLD_DATA_NAME    "data.old"
#define SQL_LOST_DATA_NAME   "data.lost"
#define SQL_CHECKPOINT_NAME  "checkpoint"
#define SQL_CLOSED_NAME      "closed"
#define SQL_REBUILDING_NAME  "rebuilding"
#define SQL_RESERVE_NAME     "reserve"
#define SQL_REPLICA_NAME     "raft"
#define SQL_CLAIM_NAME       "claim"
#define SQL_SOCKET_NAME      "socket"

/* Returns `path`, which is empty if the names are too long. */
const char *sql_directory_path(const char *directory, const char *name, char path[PATH_MAX]);

/* Returns whether an open file or directory has this path. */
bool sql_is_file_at(int file, const char *path);

/* Copies a file to a new one, and syncs that. */
int sql_copy_file(const char *from, const char *to);

int sql_directory_sync(const char *directory);

/* Removes a file durably. ENOENT: there was none. */
int sql_directory_remove(const char *directory, const char *name);

/* Renames a `data` that is not empty to `data.old`, because it may be the last copy. An older one is kept instead. Returns 0 or an errno. */
int sql_directory_set_aside(const char *directory);

/* Renames a file that is not empty to `data.lost`. An older one gets a number. Returns 0 or an errno. */
int sql_directory_keep_lost(const char *directory, const char *file);

/* Gives `data` that name as a second one, or else renames it. Returns 0 or an errno. */
int sql_directory_link_lost(const char *directory);

/* Gives a cleared state a new, empty file without a checkpoint. Open views keep the old file. */
int sql_directory_renew(struct sql_state *state);

/* The same in steps, between which the new file is filled. The first is needed only to free the old one's space early. */
int sql_directory_discard_data(const char *directory);
int sql_directory_begin_data(struct sql_state *state);
int sql_directory_publish_data(const char *directory);

/* The file must have been synced since the state was frozen. */
int sql_checkpoint_write(const char *directory, struct sql_frozen *frozen,
                         uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES]);

/* Fills a cleared state. The file keeps its size, so that the commands after the checkpoint need no new space. `access_mode` is O_RDWR or O_RDONLY. */
int sql_checkpoint_read(struct sql_state *state, int access_mode, uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES]);
/* The same for a state that has its own copy of the file. */
int sql_checkpoint_load(struct sql_state *state, const char *directory,
                        uint8_t bookmark[DGRAFT_REPLICA_BOOKMARK_BYTES]);

#endif
