/* Keeps a member's files before a suspect snapshot replaces them, if it cannot save its database instead.
 *
 * After a crash, the file may hold parts of several versions until the member has caught up. Only its snapshot and its log
 * are then sure to give the right data. So `aside.N` gets all three, and is laid out as a member's directory, which
 * `export` and `restore` read. Most of its files are hard links, and need no space until the member drops its own. */
#ifndef SQL_ASIDE_H
#define SQL_ASIDE_H

#include <limits.h>

/* Makes the next such folder, whole or not at all, and writes its path to `kept`. The node must not drop or rename files
 * meanwhile. Returns 0 or an errno. */
int sql_aside_keep(const char *directory, char kept[PATH_MAX]);

#endif
