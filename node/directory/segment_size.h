/* The size of a directory's segments, unless the program has chosen one. */
#ifndef DGRAFT_NODE_SEGMENT_SIZE_H
#define DGRAFT_NODE_SEGMENT_SIZE_H

#include <dgraft/driver.h>

/* Returns a 64th of the directory's volume, rounded down to a power of two from 128 KiB to 8 MiB. A state on a disk gets
 * 8 MiB on any volume, because whole segments are its reserve. `machine` NULL: the state is in memory. */
uint64_t dgraft_fitting_segment_bytes(const struct dgraft_fs *fs, const char *directory,
                                      const struct dgraft_state_machine *machine);

#endif
