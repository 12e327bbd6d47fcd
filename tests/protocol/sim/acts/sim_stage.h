/* Stages a trial in the healthy cluster at the end of a run. Several acts use it. */
#ifndef SIM_STAGE_H
#define SIM_STAGE_H

#include "tests/protocol/sim/sim_run.h"

/* Returns false if an earlier trial has left the cluster with a fault, or damage may still be found. */
bool sim_stage_is_clear(const struct sim_run *run);

/* Returns a node's status; all zero if it is down. */
struct dgraft_driver_status sim_stage_status(const struct sim_node *node);

/* Returns a random node of a set that is not empty. */
struct sim_node *sim_stage_pick(struct sim_run *run, enum sim_act act, dgraft_node_set set);

/* Kills a node, and starts it again at once. */
void sim_stage_restart(struct sim_node *node);

/* Goes on until these members follow one leader, and have applied its whole log. Returns that leader; NULL after a
 * finding. */
struct sim_node *sim_stage_settle(struct sim_run *run, dgraft_node_set members);

#endif
