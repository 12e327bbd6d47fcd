/* Saves a state in one call, while no node runs. */
#ifndef DGRAFT_NODE_WHOLE_SNAPSHOT_H
#define DGRAFT_NODE_WHOLE_SNAPSHOT_H

#include "machine_stream.h"

/* Writes and checks the storage's own draft at the position in *snapshot, and sets the size and digest there. Returns OK;
 * UNSUPPORTED: the machine has not saved its state; or the storage's error. */
DGRAFT_MUST_USE enum dgraft_status
dgraft_whole_snapshot_draft(struct dgraft_storage *storage, const struct dgraft_state_machine *machine,
                            const struct dgraft_members *members, const struct sessions *sessions,
                            struct dgraft_snapshot *snapshot, struct dgraft_why *why);

/* Stores such a snapshot, and begins the log after it, as if a leader had sent it: no node may receive the earlier
 * entries without the state. Returns as dgraft_whole_snapshot_draft. */
DGRAFT_MUST_USE enum dgraft_status
dgraft_whole_snapshot_begin_log(struct dgraft_storage *storage, const struct dgraft_state_machine *machine,
                                const struct dgraft_members *members, const struct sessions *sessions,
                                struct dgraft_position position, struct dgraft_why *why);

/* Makes one write durable. */
DGRAFT_MUST_USE enum dgraft_status
dgraft_write_at_once(struct dgraft_storage *storage, const struct dgraft_storage_write *write, struct dgraft_why *why);

#endif
