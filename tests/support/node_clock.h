/* Gives a test control over the clock of all nodes in its process, while their threads, sockets and files stay real.
 * The program is linked with --wrap for clock_gettime and ppoll. The deadlines of replica.h's calls are not affected.
 *
 * While the clock is stopped, no timeout of a node expires, however slow the machine is. The clock then moves only when
 * the test skips time, and by a microsecond for each reading, so that polling loops end. Readings by the thread that
 * stopped it do not count, so no time passes while the test waits. */
#ifndef TESTS_NODE_CLOCK_H
#define TESTS_NODE_CLOCK_H

#include "harness.h"

#include <dgraft/node.h>

void node_clock_stop(void);
void node_clock_run(void);
dgraft_time_ns node_clock_now_ns(void);

/* Moves the stopped clock on. */
void node_clock_skip_ms(unsigned ms);

/* Returns how many nodes sleep until the stopped clock has moved on, or work arrives. */
unsigned node_clock_sleepers(void);

/* Stops the clock, and skips time until one of three nodes leads, and all are in contact and have its log. It keeps
 * leading until the clock moves on. Returns its index in `nodes`, where NULL stands for a closed node. */
int node_clock_stop_with_leader(struct dgraft_node *const nodes[3], unsigned election_timeout_ms);

/* Lets more than an election timeout pass on the stopped clock, in thirds. After each third it waits until the leader
 * and its followers have heard each other. */
void node_clock_pass_timeout(struct dgraft_node *const nodes[3], int leader, unsigned election_timeout_ms);

/* Returns the options with an election timeout of PATIENCE_MS, so that a leader stays on a running clock, too.
 * node_clock_stop_with_leader saves the wait for the first one. */
struct dgraft_node_options node_clock_patient(struct dgraft_node_options options);

#endif
