/* Reads the log in order to apply it. After a start that is all of the log, whose hashes recovery has just verified. */
#ifndef DGRAFT_STORAGE_REPLAY_H
#define DGRAFT_STORAGE_REPLAY_H

#include <dgraft/storage.h>

/* As dgraft_storage_read, but a batch that was there when the storage was opened is not hashed again. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_replay(struct dgraft_storage *storage, dgraft_index first,
                                                         dgraft_index last, uint8_t *bytes, size_t size,
                                                         uint32_t *count, size_t *used, struct dgraft_why *why);

#endif
