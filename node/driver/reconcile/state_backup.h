/* Backups of stored states that a start replaces. Each is named by the size and hash of what `save` writes, so repeated
 * starts with one state leave one file. */
#ifndef DGRAFT_NODE_STATE_BACKUP_H
#define DGRAFT_NODE_STATE_BACKUP_H

#include "node/driver/base/base.h"
#include "storage/backup/backup_file.h"

struct state_checksum {
    uint64_t bytes;
    uint64_t hash;
};

/* Calls `save` in the program's own version, because only that is sure to show all of the state. Returns OK; NO_MEMORY;
 * or UNSUPPORTED: the machine has not saved it. */
DGRAFT_MUST_USE enum dgraft_status dgraft_state_checksum(const struct dgraft_state_machine *machine,
                                                         struct state_checksum *sum, struct dgraft_why *why);

/* Returns whether the newest snapshot has exactly that state, and then the log time of its last entry. A `digest` would
 * not do, because it may cover only what commands have made. */
bool dgraft_state_is_snapshot(struct dgraft_storage *storage, const struct state_checksum *sum, uint64_t *log_time_ns);

/* Makes sure that the directory has a durable backup of the state with this sum, and logs its name. Returns OK;
 * UNSUPPORTED: the machine has not saved it; BUSY: the earlier backups leave no place for it; or the storage's error. */
DGRAFT_MUST_USE enum dgraft_status dgraft_state_back_up(struct base *base, struct dgraft_storage *storage,
                                                        const struct state_checksum *sum, enum snapshot_trust trust,
                                                        struct dgraft_why *why);

#endif
