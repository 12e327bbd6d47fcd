/* Addresses that members were given while their nodes were stopped (dgraft_node_move). They are in the file "moved" of
 * a node's directory, and replace those in the newest membership of the log. The next leader writes them into the log
 * as another membership. The file names the membership that it is for, so it has no effect after that.
 *
 *   offset  width  field                                 (little-endian)
 *        0      4  magic "dgmv"
 *        4      4  CRC32C of all that follows
 *        8      8  index of the membership's entry
 *       16      4  dgraft_members_checksum of it
 *       20      4  0
 *       24         the members with their new addresses, as the payload of a membership (membership.h) */
#ifndef DGRAFT_NODE_MOVED_MEMBERS_H
#define DGRAFT_NODE_MOVED_MEMBERS_H

#include <dgraft/fs.h>
#include <dgraft/membership.h>
#include <dgraft/storage.h>

/* Replaces the addresses in the membership at `index` by those in the file. *moved: there are any. Returns OK, also if
 * there is no such file; READ_ONLY, IO, NO_MEMORY: it cannot be read, and may have other addresses. */
DGRAFT_MUST_USE enum dgraft_status dgraft_moved_members(struct dgraft_fs *fs, const char *directory, dgraft_index index,
                                                        struct dgraft_members *members, bool *moved,
                                                        struct dgraft_why *why);

/* Returns whether the file exists, and is ignored because it is damaged. */
bool dgraft_moved_is_damaged(struct dgraft_fs *fs, const char *directory);

/* Reads the newest members in a directory's log or snapshot. count 0: there are none yet, or opening the directory will
 * say what is wrong. *index is that of their entry. */
enum dgraft_status dgraft_newest_members(struct dgraft_storage *storage, struct dgraft_members *members,
                                         dgraft_index *index, struct dgraft_why *why);

#endif
