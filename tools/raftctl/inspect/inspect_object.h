/* The parts of entries that `raftctl inspect` and `raftctl log` print alike. */
#ifndef INSPECT_OBJECT_H
#define INSPECT_OBJECT_H

#include "inspect_history.h"

#include <jansson.h>
#include <stdio.h>

/* Adds time, time_ns and status, and session and sequence if the record has them. */
void inspect_object_entry(json_t *object, const struct dgraft_record *record, enum dgraft_refusal refusal,
                          enum inspect_status status);

/* Prints an object as one line, and frees it. Visible characters stay as they are, so that grep finds them; those that
 * could control a terminal become \uXXXX. */
void inspect_object_print(FILE *stream, json_t *object);

#endif
