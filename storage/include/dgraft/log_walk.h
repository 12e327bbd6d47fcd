/* Walks through the entries of a node's directory in the order of their indexes, one at a time, even past damage, to
 * compare the logs of several nodes or to read a log without its node. It never writes and takes no lock. The node may
 * be running: the walk sees the log as it was when the walk was opened. */
#ifndef DGRAFT_LOG_WALK_H
#define DGRAFT_LOG_WALK_H

#include <dgraft/inspect.h>

#ifdef __cplusplus
extern "C" {
#endif

struct dgraft_walk; /* opaque */

/* What a step of a walk has found. */
enum dgraft_walked {
    DGRAFT_WALKED_ENTRY = 1,   /* a valid entry */
    DGRAFT_WALKED_DAMAGED = 2, /* entries that were stored and cannot be read */
    DGRAFT_WALKED_GONE = 3,    /* entries whose segment was removed meanwhile: a newer snapshot holds them */
    DGRAFT_WALKED_UNKNOWN = 4, /* the log's end was lost: there may have been entries from the step's `first` on */
    DGRAFT_WALKED_END = 5      /* there are no entries from the step's `first` on */
};

/* The result of dgraft_walk_next: one entry, or a range of entries that all have the same result. */
struct dgraft_walk_step {
    enum dgraft_walked what;
    dgraft_index first; /* index of the entry, or of the first entry of the range */
    dgraft_index last;  /* index of the last entry of the range; UINT64_MAX for END and UNKNOWN */
    /* For an ENTRY: the decoded record. Its payload is a view, valid until the next call for this walk. */
    struct dgraft_record record;
    /* For an ENTRY: the framed record, identical on every member. A view, valid until the next call for this walk. */
    const uint8_t *bytes;
    size_t size;       /* for an ENTRY: length of `bytes` */
    uint64_t sequence; /* for an ENTRY: sequence number of the entry's segment */
    uint64_t offset;   /* for an ENTRY: offset of the record in the segment's file */
};

/* Inspects a directory as dgraft_inspect does, with the same results, and opens a walk through its entries. The walk
 * remembers where they are: about 40 bytes of memory for 64 KiB of log. `directory` may also be a snapshot file, which
 * has no entries. If a start would refuse the directory because its log is damaged, the walk has only the entries
 * before the first damage that are known to be committed, and ends with UNKNOWN. *walk begins before the first entry;
 * free it with dgraft_walk_close. */
DGRAFT_MUST_USE enum dgraft_status dgraft_walk_open(struct dgraft_fs *fs, const char *directory,
                                                    const struct dgraft_inspect_visitor *visitor,
                                                    struct dgraft_inspect_summary *summary, struct dgraft_walk **walk,
                                                    struct dgraft_why *why);

/* Moves the walk to index `first`, and opens up to 64 segments that hold the entries from there on. They stay open
 * until the walk is closed, so they can be read even after a running node has removed them. Returns false if an entry
 * from `first` on is known to be damaged or gone, or if the log's end is lost. */
DGRAFT_MUST_USE bool dgraft_walk_hold(struct dgraft_walk *walk, dgraft_index first);

/* Frees a walk. NULL is ignored. */
void dgraft_walk_close(struct dgraft_walk *walk);

/* Moves the walk, so that dgraft_walk_next continues with the first current entry at or after `index`. Entries that
 * were truncated or replaced are not current. */
void dgraft_walk_seek(struct dgraft_walk *walk, dgraft_index index);

/* Sets *step to the next entry or range of entries. At the log's end, every call gives the same step: END or UNKNOWN.
 * Returns OK, READ_ONLY, IO or NO_MEMORY. The memory that it needs is bounded by the largest record. */
DGRAFT_MUST_USE enum dgraft_status dgraft_walk_next(struct dgraft_walk *walk, struct dgraft_walk_step *step,
                                                    struct dgraft_why *why);

/* Returns the index of the last readable MEMBERSHIP entry at or before `index`, or 0. */
dgraft_index dgraft_walk_membership(const struct dgraft_walk *walk, dgraft_index index);

/* Returns the index of the first readable MEMBERSHIP entry after `index`, or 0. */
dgraft_index dgraft_walk_membership_after(const struct dgraft_walk *walk, dgraft_index index);

#ifdef __cplusplus
}
#endif
#endif
