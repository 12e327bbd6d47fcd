/* Starts the library's threads. They block all signals but those of faults and SIGPROF, so that the program's handlers
 * run on its own threads, and a signal that it awaits there does not end it. Their real-time priority is at most
 * the one that the process was started with. */
#ifndef DGRAFT_WIRE_LIBRARY_THREAD_H
#define DGRAFT_WIRE_LIBRARY_THREAD_H

#include <pthread.h>
#include <signal.h>

/* As pthread_create, but it may change the stack size and scheduling in `attributes`. */
int dgraft_thread_create(pthread_t *thread, pthread_attr_t *attributes, void *(*run)(void *), void *context);

/* Initializes a condition whose timed waits use CLOCK_MONOTONIC. musl has no pthread_cond_clockwait. */
void dgraft_condition_init(pthread_cond_t *condition);

#endif
