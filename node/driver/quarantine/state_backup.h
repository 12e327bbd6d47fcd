/* Backups of stored states that a start replaces. Each is named by the size and hash of what `save` writes, so repeated
 * starts with one state leave one file. */
#ifndef DGRAFT_NODE_STATE_BACKUP_H
#define DGRAFT_NODE_STATE_BACKUP_H

#include "backup_file.h"
#include "base.h"
#include "sessions.h"

/* What such a backup has before the state. The cluster's version is unknown, and only the program's own is sure to show
 * all of the state. */
struct state_backup_front {
    struct dgraft_members members;
    struct sessions sessions;
};

struct state_backup_front dgraft_state_backup_front(const struct base *base);

/* Calls `save` once, and returns whether the newest snapshot's state begins with those bytes, so that a backup would add
 * nothing. A `digest` may cover only what commands have made. */
bool dgraft_state_is_in_snapshot(const struct dgraft_state_machine *machine, struct dgraft_storage *storage);

/* Makes sure that the directory has a backup of the state, and logs its name. The backup must leave room for a load of
 * `load_bytes`, unless the state is twice as large, and so hardly the remains of such a load.
 *
 * Returns OK; UNSUPPORTED: the machine has not saved it; BUSY: it would take too much room; or the storage's error. */
DGRAFT_MUST_USE enum dgraft_status dgraft_state_back_up(struct base *base, struct dgraft_storage *storage,
                                                        enum snapshot_trust trust, uint64_t load_bytes,
                                                        struct dgraft_why *why);

#endif
