/* The guard of `raftctl lock` is the command's parent, and adopts its orphans, so it can reach every process of the job.
 * It waits only for its timer, its children and raftctl's orders, so it is on time even if raftctl is blocked or stopped.
 * It kills the job when the lease ends, raftctl closes the socket, or the command fails.
 *
 * The job lasts while any of its processes is in raftctl's session. So `timeout job &` keeps the lock, and a daemon
 * that has detached itself does not.
 *
 * A signal that reaches the guard is taken to have reached all processes. So the guard has a name and a file of its own,
 * which `pkill` and init scripts do not take for raftctl's. */
#ifndef RAFTCTL_GUARD_H
#define RAFTCTL_GUARD_H

#include <stdbool.h>
#include <stdint.h>
#include <unistd.h>

#define GUARD_NAME            "lock-guard"
#define GUARD_EXIT_CANNOT_RUN 126

/* The first order starts the command. The guard answers with ints: the command's process id, and then each of its
 * states as from waitpid. */
struct guard_order {
    uint64_t fence; /* these two are only in the first one */
    uint64_t grace_ns;
    uint64_t end_ns; /* of the lease, on CLOCK_BOOTTIME; 0: unchanged */
    uint64_t signal; /* to pass on; 0: none */
};

#define GUARD_NOT_RUN (-1) /* among those states: the command could not be executed */

/* For a child of raftctl. The words are the last ones of main's arguments. Exits with 0 only if the job has ended by
 * itself, within the lease. */
_Noreturn void guard_run(int socket, char **words);

/* Returns whether the terminal, which may be -1, belonged to the group `from`. */
static inline bool guard_pass_terminal(int terminal, pid_t from, pid_t to)
{
    return terminal >= 0 && tcgetpgrp(terminal) == from && tcsetpgrp(terminal, to) == 0;
}

#endif
