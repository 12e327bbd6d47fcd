/* Types and functions that the disk's files share. */
#ifndef SIM_DISK_INTERNAL_H
#define SIM_DISK_INTERNAL_H

#include "sim_disk.h"

#define SIM_SECTOR_BYTES 512u

/* Makes room for `size` bytes in a file's contents. Returns false if there is no memory. */
bool dgraft_sim_inode_reserve(struct sim_inode *inode, uint64_t size);

/* Returns the index of a new free name and inode; -1 if there is no memory. */
int dgraft_sim_disk_add_slot(struct sim_disk *disk);

/* Frees an inode if it has neither a name nor a handle. */
void dgraft_sim_disk_forget_unnamed(struct sim_disk *disk);

/* Follows a write of this range. Returns true if the power has failed, by `torn_overwrites`. */
bool dgraft_sim_disk_tear_overwrite(struct sim_disk *disk, struct sim_inode *inode, uint64_t begin, uint64_t end);

#endif
