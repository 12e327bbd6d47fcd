/* Backups of stored states that a start replaces. Each is named by the size and hash of what `save` writes, so repeated
 * starts with one state leave one file. */
#ifndef DGRAFT_NODE_STATE_BACKUP_H
#define DGRAFT_NODE_STATE_BACKUP_H

#include "backup_file.h"
#include "base.h"

/* Returns whether the state saves the same bytes as the newest snapshot has. A `digest` may cover only what commands have
 * made. */
bool dgraft_state_equals_snapshot(const struct dgraft_state_machine *machine, struct dgraft_storage *storage);

/* Makes sure that the directory has a backup of the state, and logs its name. `load_bytes` is the size of a snapshot whose
 * load may have been interrupted, or 0. A smaller state is probably a part of that, so its backup is left out if it could
 * keep the member from recovering.
 *
 * Returns OK; UNSUPPORTED: the machine has not saved it; BUSY: earlier backups take its place; or the storage's error. */
DGRAFT_MUST_USE enum dgraft_status dgraft_state_back_up(struct base *base, struct dgraft_storage *storage,
                                                        enum snapshot_trust trust, uint64_t load_bytes,
                                                        struct dgraft_why *why);

#endif
