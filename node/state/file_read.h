/* Reads that continue after a partial or interrupted read, for the files that a node reads without storage's help. */
#ifndef DGRAFT_NODE_FILE_READ_H
#define DGRAFT_NODE_FILE_READ_H

#include <dgraft/fs.h>

/* Reads `size` bytes of an open file. Returns how many it read, which is fewer only at the end of the file, or a
 * negative errno. */
int64_t dgraft_file_read_at(struct dgraft_fs *fs, int file, uint8_t *bytes, size_t size, uint64_t offset);

/* The same for a file that is not open. */
int64_t dgraft_file_read(struct dgraft_fs *fs, const char *path, uint8_t *bytes, size_t size, uint64_t offset);

#endif
