/* The system's files, which a node of the bench can be kept from using. While the floor is measured, the nodes must not
 * prepare segments or finish a snapshot: that would slow the floor down, and save them work while they are measured. */
#ifndef BENCH_HOLD_H
#define BENCH_HOLD_H

#include <dgraft/fs.h>

/* Returns the files for the node of this process. Call it once, before the node is opened. */
struct dgraft_fs *bench_hold_files(void);

/* Makes threads wait that sync or remove one of them, until bench_hold_end. Reads go on, because a leader that
 * waited for one would send no heartbeats. */
void bench_hold_begin(void);
void bench_hold_end(void);

#endif
