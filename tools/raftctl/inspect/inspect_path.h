/* A history view (dgraft/history.h) shows kept segments in the node's directory. Messages must say where they are. */
#ifndef INSPECT_PATH_H
#define INSPECT_PATH_H

#include <dgraft/fs.h>
#include <limits.h>

/* Returns the real path of a file in a view of `below`: either `path` or `kept`. `below` is NULL without a view. */
const char *inspect_real_path(struct dgraft_fs *below, const char *path, char kept[PATH_MAX]);

#endif
