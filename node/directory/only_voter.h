/* Determines whether a directory belongs to its cluster's only voter: then no other node knows what it may have
 * forgotten. */
#ifndef DGRAFT_NODE_ONLY_VOTER_H
#define DGRAFT_NODE_ONLY_VOTER_H

#include <dgraft/fs.h>

#include <dgraft/inspect.h>
#include <dgraft/membership.h>
#include <dgraft/storage.h>
#include <stdbool.h>

/* Reads the newest members that are intact in a directory's log or snapshot; count 0: no such list was found. *index is
 * that of their entry. Writes nothing, and takes no lock. Returns as dgraft_inspect, whose summary it fills in. */
DGRAFT_MUST_USE enum dgraft_status dgraft_directory_members(struct dgraft_fs *fs, const char *directory,
                                                            struct dgraft_inspect_summary *summary,
                                                            struct dgraft_members *members, dgraft_index *index,
                                                            struct dgraft_why *why);

/* The same, and shows the files to a visitor. */
DGRAFT_MUST_USE enum dgraft_status dgraft_directory_visit_members(struct dgraft_fs *fs, const char *directory,
                                                                  const struct dgraft_inspect_visitor *visitor,
                                                                  struct dgraft_inspect_summary *summary,
                                                                  struct dgraft_members *members, dgraft_index *index,
                                                                  struct dgraft_why *why);

/* Returns whether these members make the directory with this summary that of the only voter. */
bool dgraft_votes_alone(const struct dgraft_inspect_summary *summary, const struct dgraft_members *members);

/* What a start may leave to other nodes. Learners can supply entries, but only voters know what a node had promised. */
enum start_repair { START_REPAIRS_NOTHING, START_REPAIRS_ENTRIES, START_REPAIRS_ALL };

enum start_repair dgraft_start_may_repair(const struct dgraft_inspect_summary *summary,
                                          const struct dgraft_members *members);

/* Determines that for a directory, by its newest members.
 * Writes nothing, and takes no lock. Reads the whole log: only for directories that a start refuses. Returns OK; or, if
 * the directory cannot be read and nothing is known, why: IO, NO_MEMORY, READ_ONLY, NOT_FOUND. */
DGRAFT_MUST_USE enum dgraft_status dgraft_directory_may_repair(struct dgraft_fs *fs, const char *directory,
                                                               enum start_repair *repair, struct dgraft_why *why);

/* Returns whether a membership in a directory's log can refer to this disk. While the log of a joining node, or of a
 * replaced disk, is being filled, its memberships are old ones, in which the node's id referred to an earlier disk. */
static inline bool dgraft_found_means(const struct dgraft_found *found, const struct dgraft_membership *membership)
{
    const uint64_t disk_id = dgraft_membership_store(membership, found->identity.node);
    return !found->joined || disk_id == found->identity.store || disk_id == found->made_store;
}

#endif
