/* Checks that the driver makes before it passes a change of the members to the core: whether the change is made
 * already, and whether the remaining voters could still commit anything. Pure functions. */
#ifndef DGRAFT_NODE_CHANGE_CHECK_H
#define DGRAFT_NODE_CHANGE_CHECK_H

#include <dgraft/driver.h>

/* Returns whether the members already are as the change would make them. */
bool dgraft_change_made(const struct dgraft_members *members, const struct dgraft_change *change);

/* Returns the voters that have answered no round of heartbeats after `round`, or lack entries up to `commit`, if the
 * others are not a majority of `voters`, or not one of the present voters: until the change is committed, both must
 * agree. 0: the change can continue. The check uses rounds, not times, because an answer may arrive long after its
 * sender has died. */
dgraft_node_set dgraft_change_lacks(const struct dgraft_core_status *leader, dgraft_node_set voters, uint64_t round,
                                    dgraft_index commit);

/* Writes a sentence that says why a change of `member` is refused, and what to do instead. */
void dgraft_change_explain(const struct dgraft_members *members, dgraft_node_id member, dgraft_node_set lacks,
                           char *why, size_t why_bytes);

#endif
