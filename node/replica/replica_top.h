/* What the files in node/replica itself share: they open, close, serve and restore a replica. */
#ifndef REPLICA_TOP_H
#define REPLICA_TOP_H

#include "bootstrap.h"
#include "replica_operate.h"

/* Returns a sentence if the options cannot work; otherwise NULL. */
const char *dgraft_replica_options_fault(const struct dgraft_replica_options *options);

/* Hands over leadership, if this member leads and another one can: the others then need no election timeout. Takes an
 * election timeout at most. Called with the lock held. */
void dgraft_replica_hand_over(struct dgraft_replica *replica);

/* Answers other members' requests. */
void dgraft_replica_serve(void *context, struct dgraft_driver *driver, const struct dgraft_request *request);

#endif
