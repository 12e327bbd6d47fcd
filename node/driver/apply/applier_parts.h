/* The functions that the files on the path of a committed command share. applier_entries.c collects commands in a
 * batch, applier_batch.c gives that to the state machine, and applier_answers.c answers the clients. The files call each
 * other once for a batch, so that each loop over its commands can be compiled as a whole. */
#ifndef DGRAFT_NODE_APPLIER_PARTS_H
#define DGRAFT_NODE_APPLIER_PARTS_H

#include "applier.h"
#include "wire/posix/min_max.h"

#define SHARE_MIN_NS (100 * NS_PER_US)

static inline dgraft_time_ns dgraft_applier_turn_share_ns(const struct applier *applier)
{
    const dgraft_time_ns half = applier->base->options.core.heartbeat_interval_ns / 2;
    return dgraft_max(half, SHARE_MIN_NS);
}

/* applier_batch.c */

/* Returns how many of the commands count, unless the state is lost. */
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
