/* What kept_segments.c needs of history_view.c. */
#ifndef DGRAFT_STORAGE_HISTORY_VIEW_H
#define DGRAFT_STORAGE_HISTORY_VIEW_H

#include "full_io.h"

#include <dgraft/history.h>

bool dgraft_history_lacks(struct dgraft_disk *disk, uint64_t sequence);

/* Goes back from a segment until one is missing, or begins at or before `needed`. Returns the oldest that it found. */
uint64_t dgraft_history_oldest(struct dgraft_disk *disk, uint64_t sequence, dgraft_index needed);

/* Returns where a log begins whose oldest segment is this one, kept or not. */
struct dgraft_history dgraft_history_from(struct dgraft_disk *disk, uint64_t disk_id, uint64_t sequence);

#endif
