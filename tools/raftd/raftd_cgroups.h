/* The memory limits of this process's control groups, versions 1 and 2. */
#ifndef RAFTD_CGROUPS_H
#define RAFTD_CGROUPS_H

#include <stdint.h>

/* Returns the lowest limit of the process's group and of its ancestors, as far as any mount shows them; UINT64_MAX if
 * there is none. `root` is as for raftd_memory_bytes. */
uint64_t raftd_cgroups_bytes(const char *root);

#endif
