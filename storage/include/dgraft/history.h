/* Reads a directory together with the segments that `keep_log_ns` has kept, for dgraft_inspect and dgraft_walk_open. */
#ifndef DGRAFT_HISTORY_H
#define DGRAFT_HISTORY_H

#include <dgraft/log_walk.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A file system for reading in which the kept segments appear in their node's directory, as if they had never been
 * dropped. It shows none before one that is missing. */
struct dgraft_history_view {
    struct dgraft_fs fs;
    struct dgraft_fs *below;
    dgraft_index needed;
};

/* Fills in a view, and returns its file system. Segments that have only entries before `needed` are left out. */
struct dgraft_fs *dgraft_history_fs(struct dgraft_history_view *view, struct dgraft_fs *below, dgraft_index needed);

/* Returns how far back an inspected directory reaches without a gap. It does not look for damage in kept segments. */
struct dgraft_history dgraft_history_of(struct dgraft_fs *fs, const char *directory,
                                        const struct dgraft_inspect_summary *summary);

struct dgraft_history_report {
    struct dgraft_history unbroken; /* after the last gap or damage */
    struct dgraft_history_spans earlier;
    uint64_t damaged_segment; /* the sequence of the newest one whose history is damaged or missing; 0: none */
    bool is_in_log;           /* that one has not been moved to the kept ones yet */
    bool is_missing;          /* its file is in neither place */
};

/* Reads and checks all kept segments of an inspected directory. Returns OK, READ_ONLY or NO_MEMORY. */
DGRAFT_MUST_USE enum dgraft_status dgraft_history_check(struct dgraft_fs *fs, const char *directory,
                                                        const struct dgraft_inspect_summary *summary,
                                                        struct dgraft_history_report *report, struct dgraft_why *why);

/* Opens a walk through the entries that follow entry `after`, kept or not. It ends at the next gap or damage, and has only
 * entries that were known to be committed before that. `view` must last as long as the walk. Returns as
 * dgraft_walk_open. */
DGRAFT_MUST_USE enum dgraft_status dgraft_history_walk_open(struct dgraft_history_view *view, const char *directory,
                                                            const struct dgraft_identity *identity, dgraft_index after,
                                                            struct dgraft_walk **walk, struct dgraft_why *why);

#ifdef __cplusplus
}
#endif
#endif
