/* Keeps a database file that is ahead of its log.
 *
 * The file gets only committed changes, so this happens only if the disk has lost synced writes. A log whose end has
 * vanished looks like one whose last write was interrupted, and applying it again would overwrite the newest commits. That may
 * be their last right copy. SQLite's header has a counter that each commit raises, and by which they are told apart. */
#ifndef SQL_AHEAD_H
#define SQL_AHEAD_H

#include <stdbool.h>
#include <stdint.h>

/* The newest commit in the files from before a crash. */
struct sql_last_commit {
    uint64_t entry; /* its index in the log; 0 if no commit has to be awaited */
    bool is_in_old_file;
};

/* Call it before the state is opened. If the file may be ahead, it removes the checkpoint: the state is then rebuilt in a
 * new file, and this one becomes `data.old`. A `data.old` from an earlier start is checked, too. Without a log, both become `data.lost`. Warnings are about the database at `path`. Returns 0 or an errno. */
int sql_ahead_protect(const char *path, const char *directory, bool has_log, struct sql_last_commit *last);

/* A start without a checkpoint can set only one file aside. Of `data` and an earlier `data.old`, this removes the one with fewer commits, or renames it to `data.lost` if the start will be refused. Returns 0 or an errno. */
int sql_ahead_choose_file(const char *path, const char *directory);

/* Renames a file to `data.lost`, because a leader replaces its last commit. Returns 0 or an errno. */
int sql_ahead_give_up(const char *path, const char *directory, const char *file);

/* Call it when the member has caught up, before it can commit. A `data.old` with later commits becomes `data.lost`. Returns true if there is one that may be removed. */
bool sql_ahead_settle(const char *path, const char *directory);

/* Removes `data.old` if the saved state with this first block has all its commits, as after a crash during a load. */
void sql_ahead_free_room(const char *directory, const uint8_t *first);

#endif
