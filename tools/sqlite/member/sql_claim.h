/* Lets `dgraft-sqlite serve` be the next member. While it waits, it holds a lock on a file that only the directory's owner
 * can open. No program starts the member meanwhile, and one that runs it hands it over when asked. */
#ifndef SQL_CLAIM_H
#define SQL_CLAIM_H

#include <stdbool.h>

/* Returns a descriptor that holds the claim until it is closed, or -1 and errno. Several processes may hold it. */
int sql_claim_take(const char *directory);

bool sql_claim_is_held(const char *directory);

#endif
