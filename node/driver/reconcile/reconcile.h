/* Brings a program's state in line with the directory, at a start and when the state is lost: gathers the facts for the
 * table in reconcile_table.h, and does what it says.
 *
 * This is the only module that decides to erase a state, apart from a leader's snapshot. A snapshot is loaded by the
 * snapshotter, if the bookmark that is left here does not reach it. */
#ifndef DGRAFT_NODE_RECONCILE_H
#define DGRAFT_NODE_RECONCILE_H

#include "node/driver/apply/applier.h"
#include "storage/backup/backup_file.h"

/* Call it each time the storage was opened, before its snapshot is loaded. A backup gets this trust. Returns OK, or why
 * the node must not start. */
DGRAFT_MUST_USE enum dgraft_status dgraft_reconcile_start(struct applier *applier, const struct dgraft_found *found,
                                                          enum snapshot_trust trust, struct dgraft_why *why);

/* Call it for a lost state, once the log and the snapshot that ends with this entry (0: none) are known to be intact.
 * Returns whether that snapshot is to be loaded. Otherwise the state was cleared, or waits. */
bool dgraft_reconcile_rebuild(struct applier *applier, dgraft_index snapshot);

#endif
