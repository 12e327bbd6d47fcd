/* Signals the descendants of this process, which must be a subreaper. */
#ifndef RAFTCTL_DESCENDANTS_H
#define RAFTCTL_DESCENDANTS_H

#include <stdbool.h>
#include <sys/types.h>

/* Returns whether this system can show and signal them. */
bool descendants_are_reachable(void);

/* Returns whether any is in this process's session. */
bool descendants_are_in_session(void);

/* Signals those in the session that lead a process group, as `timeout` does. */
void descendants_signal_leaders(int number);

/* Signals a process group that still has a child of this process. Otherwise its number may be another's. */
void descendants_signal_group(pid_t group, int number);

/* Kills all, and collects them. Prints those that it may not kill, or that still exist after a second. `group` is the
 * command's process group. */
void descendants_kill(pid_t group);

#endif
