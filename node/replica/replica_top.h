/* What the files in node/replica itself share: they open, close, serve and restore a replica. */
#ifndef REPLICA_TOP_H
#define REPLICA_TOP_H

#include "node/replica/bootstrap/bootstrap.h"
#include "node/replica/operate/replica_operate.h"

/* Returns a sentence if the options cannot work; otherwise NULL. */
const char *dgraft_replica_options_fault(const struct dgraft_replica_options *options);

/* Returns whether the directory is one whose making was interrupted. It counts as missing. */
bool dgraft_replica_is_unfinished(const struct dgraft_replica *replica);
/* Makes the directory at the first start, unless that would endanger a stored state. It may set the machine's bookmark.
 * `keys` are as for dgraft_replica_bootstrap. */
bool dgraft_replica_make_directory(struct dgraft_replica *replica, struct dgraft_state_machine *machine,
                                   const struct dgraft_key *keys, struct dgraft_why *why);
/* Waits, for a limited time, until an only member that may have data from before its log has tried to save it. */
void dgraft_replica_await_initial_snapshot(struct dgraft_replica *replica);
/* Completes the sentence of a start that has failed with this status. */
void dgraft_replica_explain_refusal(struct dgraft_replica *replica, const struct dgraft_bookmark *bookmark,
                                    enum dgraft_status status, struct dgraft_why *why);

/* Hands over leadership, if this member leads and another one can: the others then need no election timeout. Takes an
 * election timeout at most. Called with the lock held. */
void dgraft_replica_hand_over(struct dgraft_replica *replica);

/* Turns the dispatcher on, if the program has a loop of its own. Returns false and a sentence on failure. */
bool dgraft_replica_open_dispatcher(struct dgraft_replica *replica, struct dgraft_why *why);
/* Before the node closes: ends its threads, and runs the work that they still offer to this one. */
void dgraft_replica_end_dispatching(struct dgraft_replica *replica);

/* Answers other members' requests. */
void dgraft_replica_serve(void *context, struct dgraft_driver *driver, const struct dgraft_request *request);

#endif
