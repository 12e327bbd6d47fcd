/* Answers an operator's first question: do writes work? */
#ifndef STATUS_WRITES_H
#define STATUS_WRITES_H

#include "status_judge.h"

enum status_writes {
    STATUS_WRITES_UNKNOWN = 0, /* the servers that answer cannot tell */
    STATUS_WRITES_WORK,
    STATUS_WRITES_FULL, /* the store refuses those that would grow it */
    STATUS_WRITES_STOPPED
};

/* If they have stopped, *since_ms says for how long at least; otherwise it is 0. */
enum status_writes status_writes_of(const struct status_judgement *judged, uint64_t *since_ms);

const char *status_writes_name(enum status_writes writes);

#endif
