/* The canonical form of a core: two blocks that differ only in what a core can never act upon become the same bytes.
 *
 *   times      A core only compares differences with bounds. `now` becomes one fixed time; a running timer is set to
 *              its full length again; how long ago something was heard becomes "just now" or "too long ago". This
 *              allows every order of events that is possible at some speed of the clocks, because each node's clock may
 *              be as slow or fast as it likes, and hosts may wake late.
 *   chance     Every draw of an election timeout gives the same length: which node times out first is a move.
 *   counters   Numbers of WRITEs count from the newest durable one, bytes from the newest committed one.
 *   leftovers  Unused parts of rings, and fields that only a leader uses in a core that does not lead, are 0.
 *   silence    How long a member has not answered matters only to a leader that hears the member's next disk: that
 *              message then comes "after a long silence", or not.
 *
 * A test shows that nothing is lost: cores run together with their canonical copies, and must act in the same way. */
#ifndef EXPLORE_CANON_H
#define EXPLORE_CANON_H

#include "explore_model.h"
#include "wire/posix/time_units.h"

/* The configuration of every explored core, except for `self`. */
void explore_canon_config(struct dgraft_config *config, dgraft_node_id self, uint32_t nodes);

/* The fixed time. */
#define EXPLORE_NOW_NS NS_PER_MS

/* Returns the time at which a timer has expired, or at which a leader was heard too long ago. */
dgraft_time_ns explore_canon_clock_ns(enum explore_clock clock);
dgraft_time_ns explore_canon_quiet_ns(void);

/* Brings a core that has started into its canonical form. */
void explore_canon(struct dgraft_core *core);

/* Sets the tokens of a core's READ_REQUESTs after its start: small numbers, different from those of earlier starts. */
void explore_canon_tokens(struct dgraft_core *core, uint32_t starts);

/* At a leader: makes a member's known disk silent for long. Returns false if this core does not lead. */
bool explore_canon_silence(struct dgraft_core *core, dgraft_node_id id);

/* Before a start that finds damage: sets which node the core asks first. Its own order is by id, which a permutation of
 * ids would change. */
void explore_canon_asks_first(struct dgraft_core *core, dgraft_node_id id);

/* Fills in the view of a node, whose core is in canonical form. */
void explore_canon_view(const struct explore_host *host, const struct dgraft_core *core, struct explore_view *view);

/* Gives the nodes other ids: id becomes names[id]. The result is in canonical form as well. */
void explore_canon_rename(struct dgraft_core *core, const uint8_t *names);

#endif
