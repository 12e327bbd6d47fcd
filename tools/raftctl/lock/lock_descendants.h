/* Signals the descendants of this process, which must be a subreaper. */
#ifndef RAFTCTL_LOCK_DESCENDANTS_H
#define RAFTCTL_LOCK_DESCENDANTS_H

#include <sys/types.h>

/* Sends a signal, which may be 0, to those in this process's session. Returns how many there are. */
unsigned lock_signal_session(int number);

/* Kills all, and collects them. Prints those that it may not kill, or that still exist after a second. `group` is the
 * command's process group. */
void lock_kill_descendants(pid_t group);

#endif
