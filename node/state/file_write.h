/* Writes that continue after a partial or interrupted write, for the files that a node writes without storage's help. */
#ifndef DGRAFT_NODE_FILE_WRITE_H
#define DGRAFT_NODE_FILE_WRITE_H

#include <dgraft/fs.h>

/* Writes `size` bytes to an open file. Returns 0 or a negative errno. It neither allocates nor locks. */
int dgraft_file_write_at(struct dgraft_fs *fs, int file, const void *bytes, size_t size, uint64_t offset);

#endif
