/* What the files of the host call in each other. */
#ifndef HOST_PRIVATE_H
#define HOST_PRIVATE_H

#include "host.h"

/* host.c */

/* Stops the node unless the condition holds. Returns whether the node still runs. */
bool host_require(struct host *host, bool condition, const char *failure);

/* Steps an event, and then the answers to all actions that follow. `packet` has the event's entries or chunk. */
void host_step(struct host *host, struct dgraft_event event, const struct packet *packet);

/* Queues the answer to an action. It cannot be stepped at once, because a step overwrites the actions. */
void host_answer(struct host *host, struct dgraft_event event);

/* host_snapshots.c */

void snapshots_make_if_due(struct host *host);
void snapshots_note_ack(struct host *host);
void snapshots_load(struct host *host);
bool snapshots_fill_chunk(struct host *host, struct packet *packet);
void snapshots_store_chunk(struct host *host, const struct dgraft_action_snapshot_store *chunk, const uint8_t *bytes);
void snapshots_adopt_if_complete(struct host *host, const struct dgraft_membership *membership);

/* host_requests.c */

void requests_set_position(struct host *host, uint64_t id, struct dgraft_position position);
void requests_take_outcome(struct host *host, const struct dgraft_action_outcome *outcome);
void requests_finish_applied(struct host *host);
dgraft_time_ns requests_expire(struct host *host, dgraft_time_ns now_ns); /* returns the next deadline */

#endif
