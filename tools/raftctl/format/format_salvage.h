/* Reads what is left of a damaged log after the first entry that cannot be read. */
#ifndef RAFTCTL_FORMAT_SALVAGE_H
#define RAFTCTL_FORMAT_SALVAGE_H

#include <dgraft/driver.h>
#include <dgraft/fs.h>
#include <dgraft/why.h>

#include <stdbool.h>
#include <stdint.h>

/* Some of the entries between two indexes. */
struct format_range {
    uint64_t count; /* 0: none, and `first` and `last` are 0 */
    dgraft_index first;
    dgraft_index last;
};

/* What cannot be read, and the version that the rest shows. */
struct format_missing {
    struct format_range entries;     /* damaged ones that no readable snapshot holds */
    struct format_range in_snapshot; /* others that the log lacks, and whose effects a damaged snapshot may lack, too */
    bool end_lost;                   /* there may have been more after the last one that was applied */
    uint64_t doubtful;               /* commands that were left out, because they may have been applied before */
    uint64_t undecided; /* commands that were left out, because their conditions depend on what is missing */
    uint32_t version;   /* of the cluster's commands, as far as what can be read shows it */
};

/* The newest snapshot, damaged or not; all zero if no snapshot was found. */
struct format_base {
    struct dgraft_position position; /* of the last entry that it holds */
    const uint8_t *sessions;         /* its table of sessions; NULL: it cannot be read */
    size_t sessions_bytes;
    /* Called when the entries up to `position` are applied, as far as the log has them: puts the snapshot's keys on top.
     * Returns false if there is no memory. NULL: it has none to add. */
    bool (*add)(void *context);
    void *context;
    bool partial; /* `add` has only some of the keys, so the snapshot does not replace the entries before it */
};

/* Applies the readable entries after *applied, which becomes the last of them, and passes over the others. A command
 * that a client repeated in its session is applied once, as far as the snapshot and the log show. Returns OK, or an
 * error and a sentence. */
DGRAFT_MUST_USE enum dgraft_status format_salvage(struct dgraft_fs *fs, const char *directory,
                                                  const struct dgraft_state_machine *machine,
                                                  const struct format_base *base, struct dgraft_position *applied,
                                                  struct format_missing *missing, struct dgraft_why *why);

#endif
