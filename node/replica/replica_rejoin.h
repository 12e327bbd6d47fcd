/* For a program that knows, from a file outside the directory, that its member has run. */
#ifndef REPLICA_REJOIN_H
#define REPLICA_REJOIN_H

#include <dgraft/replica.h>

/* As dgraft_replica_open, but a missing directory is only made for a cluster that exists. The member never forms one,
 * and keeps new members from forming one with it. */
struct dgraft_replica *dgraft_rejoin_replica(const struct dgraft_replica_options *options, char *why, size_t why_bytes);

#endif
