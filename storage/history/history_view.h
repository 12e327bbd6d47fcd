/* Finds segments, whether they are kept or still in the log. */
#ifndef DGRAFT_STORAGE_HISTORY_VIEW_H
#define DGRAFT_STORAGE_HISTORY_VIEW_H

#include "storage/log/full_io.h"

#include <dgraft/history.h>

/* Returns a file for reading, or a negative errno. */
int dgraft_history_open(struct dgraft_disk *disk, uint64_t sequence);
bool dgraft_history_lacks(struct dgraft_disk *disk, uint64_t sequence);

/* Fills in the folder of the kept segments, which retains `path`. */
void dgraft_history_folder(const struct dgraft_disk *disk, char path[DGRAFT_DISK_PATH_BYTES],
                           struct dgraft_disk *folder);

/* Lists the segments from the one that has entry `after` on. The caller frees *sequences. Returns 0 or a negative errno. */
int dgraft_history_list_after(struct dgraft_disk *disk, dgraft_index after, uint64_t **sequences, size_t *count);

#endif
