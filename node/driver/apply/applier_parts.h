/* The functions that the files on the path of a committed command share. applier_entries.c collects commands in a
 * batch, applier_batch.c gives that to the state machine, and applier_answers.c answers the clients. No call between
 * them is made for an ordinary command, only for a whole batch, so the loops over commands are inlined. */
#ifndef DGRAFT_NODE_APPLIER_PARTS_H
#define DGRAFT_NODE_APPLIER_PARTS_H

#include "applier.h"
#include "wire/posix/min_max.h"

/* Leaves time to apply something, however short the heartbeat interval is. */
#define SHARE_MIN_NS (100 * NS_PER_US)

/* Returns how long one turn may apply: half of a heartbeat interval, so that a slow state machine does not keep the
 * loop from sending heartbeats. */
static inline dgraft_time_ns dgraft_applier_turn_share_ns(const struct applier *applier)
{
    const dgraft_time_ns half = applier->base->options.core.heartbeat_interval_ns / 2;
    return dgraft_max(half, SHARE_MIN_NS);
}

/* applier_batch.c */

/* Gives the batch to the state machine. Returns how many of its commands took effect: all, unless the machine has
 * rolled back. The number means nothing if the state is lost. */
size_t dgraft_applier_hand_over(struct applier *applier, size_t commands);

/* applier_answers.c */

/* Remembers the answers to the batch's commands in sessions, then answers the proposals up to `last`. */
void dgraft_applier_finish_batch(struct applier *applier, size_t commands, dgraft_index last);
/* After the state was lost in a batch: ends the commands whose callers have their results already. The others end when
 * they are applied again. */
void dgraft_applier_abandon_batch(struct applier *applier, size_t commands);
/* Answers the proposal of an entry that was applied outside of a batch. */
void dgraft_applier_answer_entry(struct applier *applier, dgraft_index index, struct dgraft_proposal_answer *reply);

#endif
