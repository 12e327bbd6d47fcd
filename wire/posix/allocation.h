/* Decides whether a file's blocks may be reserved with fallocate(2). On ext4 with the feature fast_commit they must
 * not: after a power failure, its replay loses synced writes to such blocks, and may damage the volume. Blocks that
 * were filled with zeros are safe. */
#ifndef DGRAFT_WIRE_ALLOCATION_H
#define DGRAFT_WIRE_ALLOCATION_H

/* Returns 0 if fallocate is safe for this file, which must be open for writing; EOPNOTSUPP if the caller must write
 * zeros instead; or the errno of a failed sync. It syncs the file if the volume is ext4, and new to this process. */
int dgraft_allocation_check(int file);

#endif
