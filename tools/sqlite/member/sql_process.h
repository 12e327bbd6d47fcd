/* What the extension needs to live in another program's process: a clock, threads that take no signals, and descriptors
 * that a child of fork does not keep. Otherwise a worker would keep a dead member's lock, or a dead guest's write
 * token. */
#ifndef SQL_PROCESS_H
#define SQL_PROCESS_H

#include "wire/posix/time_units.h"

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

uint64_t sql_now_ns(void);
void sql_pause_ms(unsigned ms);
void sql_wait_until(pthread_cond_t *condition, pthread_mutex_t *lock, uint64_t end_ns);

/* Starts a detached thread that blocks the same signals as the library's threads. */
bool sql_thread_start(void *(*run)(void *), void *argument);

/* Returns a number that differs from that of this process's ancestors. */
unsigned sql_process_generation(void);

/* Guards the lists that the whole process shares. A fork waits for it, so hold it briefly. */
void sql_process_lock(void);
void sql_process_unlock(void);

/* Takes a descriptor that was opened under that lock, and releases the lock. Returns the descriptor, or -1 and errno. */
int sql_process_adopt(int descriptor);

/* Closes an adopted descriptor; -1 is ignored. */
void sql_process_close(int descriptor);

#endif
