/* Runs of ordinary batches: each only appends commands to the one before it, in the same term. A log that was written
 * one command at a time consists of millions of them, and planning and applying each takes longer than reading it.
 *
 * A run has only batches that dgraft_scan_batch and dgraft_scan_follows accept. It ends before any other, and decides
 * nothing about it. */
#ifndef DGRAFT_BATCH_RUN_H
#define DGRAFT_BATCH_RUN_H

#include "segment_scan.h"

/* Finds the run that follows a good batch, which `before` describes, as far as it is in the scan's window. The run's
 * batches begin before the offset `end`. Each is followed by another ordinary batch whose number is at most `limit`, so
 * none of them is the log's last. Returns false if there is no such batch. */
bool dgraft_scan_run(const struct dgraft_scan *scan, const struct dgraft_plan *before, uint64_t end, uint64_t limit,
                     struct dgraft_batch_run *out);

#endif
