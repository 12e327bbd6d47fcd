/* Shows batches while they are written to a node's directory, by reading the newest segment again and again. */
#ifndef INSPECT_FOLLOW_H
#define INSPECT_FOLLOW_H

#include "inspect_view.h"

struct inspect_follow {
    FILE *stream;
    struct dgraft_fs *fs;
    const char *path; /* of the directory */
    const struct inspect_options *options;
    bool json;
    uint64_t sequence;   /* of the segment with the newest batch */
    uint64_t reading;    /* sequence of the segment that is being read */
    dgraft_index commit; /* as the newest batch says */
    uint64_t number;     /* of the newest batch seen */
    uint64_t shown;      /* number of batches shown */
    dgraft_index last;   /* last entry of the newest batch shown */
    bool wanted;         /* the batch visited last is new: show its records */
    bool quiet;          /* read everything, but show nothing */
};

/* Begins after the newest batch; the strings and options are borrowed until the end. Returns OK, or why the directory
 * cannot be followed: NOT_FOUND, READ_ONLY, IO, NO_MEMORY, DAMAGED (it is not a node's). */
DGRAFT_MUST_USE enum dgraft_status inspect_follow_begin(struct inspect_follow *follow, struct dgraft_why *why);

/* Shows batches written since the last call. Returns as inspect_follow_begin. A segment that was removed meanwhile is
 * not an error. */
DGRAFT_MUST_USE enum dgraft_status inspect_follow_poll(struct inspect_follow *follow, struct dgraft_why *why);

/* Follows until SIGINT, SIGTERM, or until `duration_ns` has passed (0: no limit), and prints how much was shown. Returns
 * false after an error. */
bool inspect_follow_run(struct inspect_follow *follow, uint64_t duration_ns);

/* The parts that `raftctl log --follow` shares. */

/* Visits each segment of a directory from a sequence on, as a single file. Returns as inspect_follow_poll. */
DGRAFT_MUST_USE enum dgraft_status inspect_segments_from(struct dgraft_fs *fs, const char *directory, uint64_t sequence,
                                                         const struct dgraft_inspect_visitor *visitor,
                                                         struct dgraft_why *why);

/* Catches the first SIGINT or SIGTERM, and returns the deadline for inspect_follow_wait. */
uint64_t inspect_follow_deadline(uint64_t duration_ns);

/* Flushes the stream, and waits until the next poll. Returns false after the deadline or a signal, or if the stream has
 * lost its reader. */
bool inspect_follow_wait(FILE *stream, uint64_t deadline);

#endif
