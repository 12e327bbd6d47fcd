/* Counts the forks between the first process and this one. An object that notes the count when it is made can tell
 * later, without a system call, whether it is used in a child. */
#ifndef DGRAFT_WIRE_FORK_COUNT_H
#define DGRAFT_WIRE_FORK_COUNT_H

#include <stdbool.h>

/* Starts counting, unless that has been done. Returns false if memory ran out: then the count never changes. */
bool dgraft_fork_count_start(void);

/* Any thread and any signal handler may call it. */
unsigned dgraft_fork_count(void);

#endif
