/* Reads the members from a snapshot file, for tools that work on a stopped node's directory. */
#ifndef DGRAFT_SNAPSHOT_MEMBERS_H
#define DGRAFT_SNAPSHOT_MEMBERS_H

#include <dgraft/fs.h>
#include <dgraft/membership.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Reads the members from the snapshot file at `path`, whose last entry is `last`. Sets *index to the index of the
 * MEMBERSHIP entry that listed them. Does not check whether the file is intact: dgraft_inspect does that. Returns false
 * if the file cannot be read, or has no valid list of members. */
bool dgraft_snapshot_members_in(struct dgraft_fs *fs, const char *path, dgraft_index last,
                                struct dgraft_members *members, dgraft_index *index);

#ifdef __cplusplus
}
#endif
#endif
