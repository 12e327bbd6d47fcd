/* Lets other processes see that a member is still starting.
 *
 * A restart may load a snapshot and replay its log before it accepts guests. Meanwhile a thread keeps setting the access
 * time of the member's directory, which takes no space, and which every user can see. A process that is stopped or has
 * died does not set it, so its guests still give up after `wait_ms`. */
#ifndef SQL_STARTUP_H
#define SQL_STARTUP_H

#include <stdint.h>

struct sql_startup;

/* Returns NULL if there is no memory or no thread. */
struct sql_startup *sql_startup_begin(const char *directory);

/* NULL is ignored. */
void sql_startup_end(struct sql_startup *startup);

/* Returns a number that changes while a member starts in this directory. */
uint64_t sql_startup_progress(const char *directory);

#endif
