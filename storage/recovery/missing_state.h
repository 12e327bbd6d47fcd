/* Handles a directory without a `state` file: whose is it, and what can be done with it? */
#ifndef DGRAFT_MISSING_STATE_H
#define DGRAFT_MISSING_STATE_H

#include "storage/storage_why.h"

/* Determines from the names in it what the directory is: missing; another program's (names one of its files); one whose
 * formatting was never completed; or a node's whose state is lost. Returns NOT_FOUND, DAMAGED for the last one, or the
 * error that prevented listing it. */
enum dgraft_status dgraft_why_missing_state(struct dgraft_why *why, struct dgraft_disk *disk);

#endif
