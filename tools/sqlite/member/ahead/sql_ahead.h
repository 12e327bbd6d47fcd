/* Keeps a database file that is ahead of its log.
 *
 * The file gets only committed changes, so this happens only if the disk has lost synced writes. A log whose end has
 * vanished looks like one whose last write was interrupted, and applying it again would overwrite the newest commits. That may
 * be their last right copy. SQLite's header has a counter that each commit raises, and by which they are told apart. */
#ifndef SQL_AHEAD_H
#define SQL_AHEAD_H

#include "tools/sqlite/state/sql_machine.h"

#include <stdbool.h>
#include <stdint.h>

/* The newest commit in the files from before a crash. */
struct sql_last_commit {
    uint64_t entry; /* its index in the log; 0 if no commit has to be awaited; UINT64_MAX if it was not found */
    bool is_in_old_file;
};

/* Is the `protect` of sql_machine_open. A `data` or `data.old` that may be ahead of the log becomes `data.lost`, as
 * both do without a log. If that is `data`, the state is rebuilt in a new file. Warnings are about the database at
 * `path`. Returns 0 or an errno. */
int sql_ahead_protect(const char *path, struct sql_machine *machine, bool has_log, struct sql_last_commit *last);

/* Renames a file to `data.lost`, because its last commit has vanished from the log. Returns 0 or an errno. */
int sql_ahead_give_up(const char *path, const char *directory, const char *file);

/* Call it when the member has caught up, before it can commit. A `data.old` with later commits becomes `data.lost`. Returns true if there is one that may be removed. */
bool sql_ahead_settle(const char *path, const char *directory);

/* Removes `data.old` if the saved state with this first block has all its commits, as after a crash during a load. */
void sql_ahead_free_room(const char *directory, const uint8_t *first);

#endif
