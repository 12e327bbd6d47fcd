/* A map of where the entries of a log are, even if it is damaged: extents of batches, and gaps for entries that cannot
 * be read. An extent covers at least 64 KiB of a file, so memory does not grow with the number of entries. */
#ifndef DGRAFT_INSPECT_MAP_H
#define DGRAFT_INSPECT_MAP_H

#include "storage/recovery/recovery.h"

/* Entries first to last are in order in the batches from `offset` on. Sequence 0: they were stored, and cannot be
 * read. */
struct dgraft_map_extent {
    dgraft_index first;
    dgraft_index last;
    uint64_t sequence;
    uint64_t offset;
};

/* All zero: empty. */
struct dgraft_map {
    struct dgraft_map_extent *extents; /* ascending, without gaps */
    size_t extent_count;
    size_t extent_capacity;
    dgraft_index *memberships; /* the readable MEMBERSHIP entries, ascending */
    size_t membership_count;
    bool end_unknown; /* the log's end was lost: there may have been more entries */
};

void dgraft_map_free(struct dgraft_map *map);

/* Fills an empty map from a log's index up to `last`. Entries in holes that can still be read are in broken batches, as
 * listed in `salvage`. Entries up to `snapshot` need not be in the log; if later ones are missing, they are lost.
 * Returns false if there is no memory. */
DGRAFT_MUST_USE bool dgraft_map_fill(struct dgraft_map *map, const struct dgraft_log_index *log, dgraft_index last,
                                     dgraft_index snapshot, const struct dgraft_salvage *salvage, size_t salvage_count);

#endif
