/* The program's functions for its whole state, as those of a state machine. `context` is the replica. */
#ifndef DGRAFT_NODE_REPLICA_SAVE_H
#define DGRAFT_NODE_REPLICA_SAVE_H

#include "node/replica/base/replica_state.h"

struct dgraft_replica_writer {
    struct dgraft_snapshot_writer *to;
};

/* replica_save.c */

/* Returns the state machine for the replica's options, without a bookmark. */
struct dgraft_state_machine dgraft_replica_machine(struct dgraft_replica *replica);

/* These run on the caller's thread, also with `freeze` or `load_from`. */
bool dgraft_replica_call_save(void *context, struct dgraft_snapshot_writer *to);
bool dgraft_replica_call_load(void *context, const uint8_t *bytes, size_t size);
uint64_t dgraft_replica_call_digest(void *context, uint32_t version);

/* replica_report.c: the functions of the same names in the state machine and its extension. */

bool dgraft_replica_rolled_back(void *context, struct dgraft_bookmark *stored, struct dgraft_why *why);
bool dgraft_replica_saves_later(void *context, uint64_t *progress);
uint64_t dgraft_replica_state_bytes(void *context);

/* replica_freeze.c */

/* Sets the functions of the replica's extension that save a view on a thread. */
void dgraft_replica_use_freeze(struct dgraft_replica *replica);
/* Waits until no view is left. The driver must have ended its save. */
void dgraft_replica_await_thaw(struct dgraft_replica *replica);

/* Returns whether this thread is in dgraft_replica_open. */
bool dgraft_replica_is_opener(struct dgraft_replica *replica);

/* replica_save_relay.c */

/* Runs `save` on the program's thread, and writes its bytes to `to` on this one. Returns false if either has failed.
 * Sets `to->failed` if there is no memory to carry the bytes. */
bool dgraft_replica_relay_save(struct dgraft_replica *replica,
                               bool (*save)(struct dgraft_replica *replica, struct dgraft_snapshot_writer *to),
                               struct dgraft_snapshot_writer *to);

#endif
