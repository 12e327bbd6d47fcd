/* Members compare their results and, in the act "digest", their states. At the end of a run with that act, one member
 * of the healthy cluster gets a flaw.
 *
 *   I-EQUAL    equal members are never reported
 *   L-DIFFER   all members report the flaw within five seconds, and none after its member was rebuilt
 *   L-WRONG    a member that can know that its state is wrong hands over, and passes on no snapshot of it; no other
 *              takes its own for wrong
 *   I-ANSWER   a flawed member answers no read once it reports that it differs from a voter
 *   I-WITNESS  a member that is to decide a dispute gets no copy of the flawed state
 *   L-REMIND   a member that restarts with a state whose results are disputed is soon disputed again
 *   L-DISPUTE  sound members answer again when a majority has compared, or at the latest after restarts */
#ifndef SIM_COMPARE_H
#define SIM_COMPARE_H

#include "tests/protocol/sim/sim_run.h"

void sim_compare_draw(struct sim_run *run);
void sim_compare_options(struct sim_node *node, struct dgraft_driver_options *options);
/* Call these after the state machine has applied a command or loaded a snapshot: the node's flaw may strike. */
void sim_compare_applied(struct sim_node *node, const struct dgraft_applied *entry);
void sim_compare_loaded(struct sim_node *node);
void sim_compare_turned(struct sim_node *node, const struct dgraft_driver_status *status);
bool sim_compare_flaw(struct sim_run *run);

#endif
