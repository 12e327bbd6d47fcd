/* Runs caller.h in the world of client_world.h. Its threads are tasks, of which one runs at a time. The tasks, the
 * servers and the clock go on only while the test's own thread waits. */
#ifndef CLIENT_TASKS_H
#define CLIENT_TASKS_H

#include "client_world.h"

#include <dgraft/caller.h>

extern bool threads_are_short;
extern unsigned wakings; /* of a sleeping thread by another one */

/* One may be open at a time. */
struct dgraft_caller *open_simulated_caller(unsigned timeout_ms);

void *start_task(void *(*run)(void *argument), void *argument);
void join_task(void *task);

/* Returns NULL on the test's own thread. */
const void *current_task(void);
unsigned count_tasks(void);

/* Any thread may sleep. */
void sleep_for(dgraft_time_ns duration_ns);

#endif
