/* Determines what the next start would find by running recovery itself, so that inspection and recovery never disagree.
 * It reads the whole log once more, so it runs only if batches are damaged or have repaired others, or if the log may
 * not follow the snapshot. */
#ifndef DGRAFT_INSPECT_START_H
#define DGRAFT_INSPECT_START_H

#include "storage/recovery/recovery.h"

#include <dgraft/inspect.h>

/* All zero: recovery has not run. */
struct dgraft_inspect_start {
    bool asked;
    enum dgraft_status status; /* OK: a start would succeed, and the other fields are valid */
    struct dgraft_why why;     /* why a start would fail */
    struct dgraft_recovery recovery;
    struct dgraft_holes lost;    /* entries in force that cannot be read where they were last written */
    struct dgraft_holes missing; /* those of them that a start cannot write again from the remains of their batch */
};

/* What became of the entries of a damaged batch. */
enum dgraft_inspect_fate {
    DGRAFT_FATE_REFUSED = 1,  /* a start would refuse the directory */
    DGRAFT_FATE_MISSING = 2,  /* a start fetches some of them from other members */
    DGRAFT_FATE_KEPT = 3,     /* all can still be read: a start writes them again */
    DGRAFT_FATE_REPAIRED = 4, /* newer batches hold them */
    DGRAFT_FATE_GONE = 5,     /* none is in force any more: overwritten, truncated, or held by the snapshot */
    DGRAFT_FATE_FORGOTTEN =
        6 /* unknown, even whether there were any: the log ends before them, and the node has forgotten its promises */
};

/* Runs recovery, unless it has run already. `running`: a node is writing at the same time, so a refusal may be
 * temporary. Writes nothing. */
void dgraft_start_ask(struct dgraft_inspect_start *start, struct dgraft_disk *disk, bool running);
void dgraft_start_free(struct dgraft_inspect_start *start);

/* Returns whether recovery could not read the directory: then nothing is known of what a start would find. */
static inline bool dgraft_start_unread(const struct dgraft_inspect_start *start)
{
    return start->status == DGRAFT_STATUS_IO || start->status == DGRAFT_STATUS_NO_MEMORY ||
           start->status == DGRAFT_STATUS_READ_ONLY;
}

/* Returns what became of the entries first to last, which a damaged batch held or may have held. If they are REPAIRED,
 * `repaired` gets the numbers of the batches that hold them. dgraft_start_ask must have been called. */
enum dgraft_inspect_fate dgraft_start_fate(const struct dgraft_inspect_start *start, struct dgraft_disk *disk,
                                           dgraft_index first, dgraft_index last, uint64_t repaired[2]);

#endif
