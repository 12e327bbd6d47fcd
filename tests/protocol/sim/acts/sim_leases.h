/* Read leases, and members whose settings for them differ (the act "leases").
 *
 *   I-LEASE  no node relies on a lease while another leads a later term, or has a lease, too
 *   L-LEASE  a leader has a lease once all members have its settings */
#ifndef SIM_LEASES_H
#define SIM_LEASES_H

#include "tests/protocol/sim/sim_run.h"

void sim_leases_draw(struct sim_run *run);
/* Sets the lease option of a node that starts, and perhaps shortens its election timeout. */
void sim_leases_options(struct sim_node *node, struct dgraft_config *config);
/* Checks I-LEASE after a node's turn. */
void sim_leases_turned(struct sim_node *node, const struct dgraft_core_status *status);
/* Changes the members' settings one by one, and cuts the leader off. */
bool sim_leases(struct sim_run *run);

#endif
