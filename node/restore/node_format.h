/* The part of making a directory that all initial members have in common. */
#ifndef DGRAFT_NODE_FORMAT_H
#define DGRAFT_NODE_FORMAT_H

#include <dgraft/node.h>

/* As dgraft_node_format. The cluster's number is derived from its name, its members and `origin`, unless that is 0.
 * *members is the list in the first entry. */
enum dgraft_status dgraft_format_initial_member(const char *directory, const char *cluster, dgraft_node_id id,
                                                const char *members_text, uint64_t origin,
                                                struct dgraft_members *members, struct dgraft_why *why);

#endif
