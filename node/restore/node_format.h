/* Makes the directory of a node on a given system. */
#ifndef DGRAFT_NODE_FORMAT_H
#define DGRAFT_NODE_FORMAT_H

#include "node/system/node_system.h"

#include <dgraft/node.h>

struct format_target {
    const struct node_system *system;
    const char *directory;
    const char *cluster;
    dgraft_node_id id;
};

/* What an initial member was restored from. It is all zero for a new cluster. */
struct format_origin {
    uint64_t origin;
    uint64_t source;    /* the old cluster's number (lineage.h); 0: unknown */
    bool marks_cluster; /* the new cluster's number shows the source, too */
};

/* As dgraft_node_format. The cluster's number is derived from its name, its members and `origin`, unless that is 0.
 * *members is the list in the first entry. */
enum dgraft_status dgraft_format_initial_member(const struct format_target *target, const char *members_text,
                                                struct format_origin from, struct dgraft_members *members,
                                                struct dgraft_why *why);

/* As dgraft_node_format_joiner and dgraft_node_format_replacement. */
enum dgraft_status dgraft_format_joiner(const struct format_target *target, uint64_t number, struct dgraft_why *why);
enum dgraft_status dgraft_format_replacement(const struct format_target *target, uint64_t number,
                                             struct dgraft_why *why);

#endif
