/* Recognizes the files of a format that a crash interrupted. */
#ifndef DGRAFT_FORMAT_LEFTOVERS_H
#define DGRAFT_FORMAT_LEFTOVERS_H

#include "storage/log/full_io.h"

#include <dgraft/status.h>

/* Returns 1 if a directory is empty, or has only files that an unfinished format leaves: no `state`, and no file with
 * other contents than a format writes. Returns 0 if there is anything else, or a negative errno. */
DGRAFT_MUST_USE int dgraft_format_may_begin(struct dgraft_disk *disk);

#endif
