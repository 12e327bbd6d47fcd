/* Keeps a backup from replacing one that reaches further. A cluster that has lost its disks begins again at entry 1,
 * and looks like the old one in all else. A restored cluster passes, because it skips indexes. */
#ifndef DGRAFT_NODE_BACKUP_TARGET_H
#define DGRAFT_NODE_BACKUP_TARGET_H

#include <dgraft/fs.h>
#include <dgraft/types.h>
#include <dgraft/why.h>

struct backup_target {
    struct dgraft_fs *fs;
    const char *path;
    dgraft_index before; /* the last entry of the file that was there when the backup began; 0: none */
};

enum backup_fate {
    BACKUP_REPLACES,
    BACKUP_IS_OVERTAKEN, /* another one that was made meanwhile has all that this one has: discard this one */
    BACKUP_IS_REFUSED
};

/* Call this before the backup begins. Returns false and a sentence if a file is there that cannot be read. */
DGRAFT_MUST_USE bool dgraft_backup_target_open(struct backup_target *target, struct dgraft_fs *fs, const char *path,
                                               struct dgraft_why *why);

/* Decides about a complete backup that ends with this entry. A refusal comes with a sentence. */
enum backup_fate dgraft_backup_target_judge(const struct backup_target *target, dgraft_index index,
                                            struct dgraft_why *why);

#endif
