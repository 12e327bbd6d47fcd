/* raftctl restore and format --from: make a new cluster that begins with the keys in an old cluster's files. */
#ifndef RAFTCTL_FORMAT_FROM_H
#define RAFTCTL_FORMAT_FROM_H

#include "node/restore/restore_finish.h"

#include <dgraft/stored_state.h>
#include <dgraft/why.h>

#include <stdbool.h>
#include <stdint.h>

struct format_from {
    struct dgraft_stored_source source;
    const char *directory; /* the directory to make */
    const char *cluster;
    const char *members;
    dgraft_node_id node;
    bool accept_loss;       /* accept a directory that lacks entries, or whose other voters may know later ones */
    uint64_t skip;          /* as in struct dgraft_restore */
    dgraft_index *restored; /* receives the last entry that is kept */
};

/* Reads the keys, makes the directory with them, and reads everything back. Prints what was saved, and what may be
 * missing or outdated. Returns OK, or an error and a sentence. */
enum dgraft_status format_from(const struct format_from *what, struct dgraft_why *why);

/* Prints the last entry that was kept, and how the new log goes on. */
void format_from_print_point(const struct format_from *what, const struct dgraft_stored_state *state,
                             const struct restore_start *start);

/* Decides about a source that may lack confirmed writes, or have a diverged state. Returns OK, or says how to go on. */
enum dgraft_status format_from_judge_doubts(const struct format_from *what, const struct dgraft_stored_state *state,
                                            const struct dgraft_why *doubts, struct dgraft_why *why);

#endif
