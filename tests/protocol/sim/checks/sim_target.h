/* Every rule of the simulator has a class, which the first letter of its name shows:
 *
 *   I-  safety    nothing is lost, and no answer is false. A finding without a rule's name has this class, too
 *   L-  progress  nothing hangs, and in a load that fits no call fails and no lease is lost
 *   T-  target    a threshold of speed or fairness, which a rare seed may miss although nothing is broken
 *
 * The first two are raised with sim_check_fail, and end the run. A missed target is a finding as well, and only a
 * campaign with --misses tolerates it. */
#ifndef SIM_TARGET_H
#define SIM_TARGET_H

struct sim_run;

/* Notes a missed target; only the first one counts. The run goes on, so that a miss hides no graver finding. If the same
 * measurement can show a hang or a failed call, check that first, as a rule of progress. */
void sim_target_miss(struct sim_run *run, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
