/* The size of new segments. A log that grows begins with small ones, so that a replica with few commands takes little
 * space. It gives up a reserve for that: with fixed sizes, a full disk leaves a log at least one whole segment. */
#ifndef DGRAFT_SEGMENT_GROWTH_H
#define DGRAFT_SEGMENT_GROWTH_H

#include <dgraft/storage.h>

enum segment_sizing { SEGMENTS_FIXED, SEGMENTS_GROWING };

/* Returns the size of the segment that follows `log_bytes` of log; at most `segment_bytes`. */
uint64_t dgraft_growing_segment_bytes(uint64_t segment_bytes, uint64_t log_bytes);

/* As dgraft_storage_open, which has fixed sizes. The choice is not stored, and also holds for dgraft_storage_reopen. */
DGRAFT_MUST_USE enum dgraft_status dgraft_storage_open_sized(struct dgraft_fs *fs, const char *directory,
                                                             const struct dgraft_storage_options *options,
                                                             enum segment_sizing sizing, struct dgraft_storage **out,
                                                             struct dgraft_why *why);

#endif
