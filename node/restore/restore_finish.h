/* A restore whose caller passes the fingerprint, and may add to the new directory before it becomes valid. */
#ifndef DGRAFT_NODE_RESTORE_FINISH_H
#define DGRAFT_NODE_RESTORE_FINISH_H

#include <dgraft/restore.h>

/* Gets the machine's context, and a closed directory whose log ends with entry 1 of term 1. */
typedef enum dgraft_status restore_finish(void *context, const char *directory, struct dgraft_why *why);

/* Returns the fingerprint of a state that was loaded from `path`; 0: unknown. */
uint64_t dgraft_restore_fingerprint(struct dgraft_fs *fs, const char *path, const struct dgraft_stored_state *state);

/* As dgraft_restore, and calls `finish` (may be NULL) last. If the machine cannot save, there is no snapshot. A
 * fingerprint of 0 means none, whatever this thread has loaded. */
DGRAFT_MUST_USE enum dgraft_status dgraft_restore_and_finish(const struct dgraft_restore *what, restore_finish *finish,
                                                             struct dgraft_why *why);

#endif
