/* Asks Linux how long a thread has waited for a processor. That includes the pauses of a cgroup's CPU limit, but not those
 * of a virtual machine or a stopped process, which only timers notice (background_thread.h). */
#ifndef DGRAFT_NODE_PROCESSOR_WAIT_H
#define DGRAFT_NODE_PROCESSOR_WAIT_H

#include <dgraft/types.h>

/* Returns the calling thread's id for the next function. */
long dgraft_thread_system_id(void);

/* Adds the total wait of a thread of this process to `sum_ns`. Returns false if the system does not tell. */
bool dgraft_thread_add_wait(long system_id, dgraft_time_ns *sum_ns);

#endif
