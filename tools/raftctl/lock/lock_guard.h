/* The guard of `raftctl lock` is the command's parent, and adopts its orphans, so it can reach every process of the job.
 * It waits only for its timer, its children and raftctl's orders, so it is on time even if raftctl is blocked or stopped.
 * It kills the job when the lease ends, raftctl closes the socket, or the command fails.
 *
 * The job lasts while any of its processes is in raftctl's session. So `timeout job &` keeps the lock, and a daemon
 * that has detached itself does not. */
#ifndef RAFTCTL_LOCK_GUARD_H
#define RAFTCTL_LOCK_GUARD_H

#include "lock_job.h"

/* The first order starts the command. The guard answers with ints: the command's process id, and then each of its
 * states as from waitpid. */
struct lock_order {
    uint64_t fence;
    uint64_t end_ns; /* of the lease; 0: unchanged */
    uint64_t signal; /* to pass on; 0: none */
};

#define LOCK_NOT_RUN (-1) /* among those states: the command could not be executed */

/* Exits with 0 only if the job has ended by itself, within the lease. */
_Noreturn void lock_guard_run(struct lock_job *job);

#endif
