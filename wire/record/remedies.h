/* Chooses a remedy that the reader of a message has. dgraft_advice tells programs from operators; this also tells programs
 * on replica.h from those on node.h, whose functions are neither in the shared library nor in Python. */
#ifndef DGRAFT_REMEDIES_H
#define DGRAFT_REMEDIES_H

#include <dgraft/advice.h>

/* Notes that this process uses replica.h. Any thread may call it. */
void dgraft_remedy_use_replica(void);

/* Returns the text for users of node.h, of replica.h, or of raftd and raftctl. */
const char *dgraft_remedy(const char *node, const char *replica, const char *commands);

/* Puts the way to make a new directory for a member between two string literals. */
#define DGRAFT_REMEDY_REPLACE(before, after)                                                                           \
    dgraft_remedy(before "dgraft_node_format_replacement" after, before "`directory_lost`" after,                      \
                  before "`raftctl format --replace`" after)

/* Ends a string literal with the way to make a new cluster from damaged files. */
#define DGRAFT_REMEDY_RESCUE(before)                                                                                   \
    dgraft_remedy(before "dgraft_stored_state_load, then dgraft_restore",                                              \
                  before "dgraft_replica_restore with `accept_loss`", DGRAFT_ADVICE_RESCUE(before))

#endif
