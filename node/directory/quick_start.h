/* Opens a directory without reading all of its snapshot, for a state machine that has the snapshot's state already. */
#ifndef DGRAFT_NODE_QUICK_START_H
#define DGRAFT_NODE_QUICK_START_H

#include <dgraft/driver.h>

/* Returns the open storage, in whose snapshot at least the members and sessions are intact. The driver checks the rest
 * later. NULL: the directory must be opened as usual. */
struct dgraft_storage *dgraft_quick_start(struct dgraft_fs *fs, const char *directory,
                                          struct dgraft_storage_options options,
                                          const struct dgraft_state_machine *machine);

#endif
