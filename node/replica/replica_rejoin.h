/* For a program that knows more about its member's past than the directory tells. */
#ifndef REPLICA_REJOIN_H
#define REPLICA_REJOIN_H

#include <dgraft/replica.h>

/* As dgraft_replica_open, but a missing directory is only made for a cluster that exists. The member never forms one,
 * and keeps new members from forming one with it. */
struct dgraft_replica *dgraft_rejoin_replica(const struct dgraft_replica_options *options, char *why, size_t why_bytes);

/* As dgraft_replica_open, for an existing directory of a program that has never begun with data of its own. */
struct dgraft_replica *dgraft_resume_replica(const struct dgraft_replica_options *options, char *why, size_t why_bytes);

#endif
