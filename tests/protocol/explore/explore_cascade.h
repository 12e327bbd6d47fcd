/* Makes an event, and the events that follow from it at once: pre-votes and their answers, which change nothing at the
 * voter, and writes to prompt disks. Everything else is put in flight. */
#ifndef EXPLORE_CASCADE_H
#define EXPLORE_CASCADE_H

#include "explore.h"

/* Returns false if a rule is broken. */
bool explore_cascade(struct explore *explore, struct explore_state *state, uint32_t node, struct explore_event event);

/* The same, if no node that is asked for a pre-vote has heard a leader for long. */
bool explore_cascade_quiet(struct explore *explore, struct explore_state *state, uint32_t node,
                           struct explore_event event);

static inline bool explore_message_asks(const struct explore_message *message)
{
    return message->type == DGRAFT_MESSAGE_PRE_VOTE_REQUEST || message->type == DGRAFT_MESSAGE_VOTE_REQUEST;
}

#endif
