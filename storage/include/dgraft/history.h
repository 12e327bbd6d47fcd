/* Reads a directory together with the segments that `keep_log_ns` has kept, for dgraft_inspect and dgraft_walk_open. */
#ifndef DGRAFT_HISTORY_H
#define DGRAFT_HISTORY_H

#include <dgraft/inspect.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A file system for reading in which the kept segments appear in their node's directory, as if they had never been
 * dropped. It shows only those that lead to the log without a gap. */
struct dgraft_history_view {
    struct dgraft_fs fs;
    struct dgraft_fs *below;
    dgraft_index needed;
};

/* Fills in a view, and returns its file system. Segments that have only entries before `needed` are left out. */
struct dgraft_fs *dgraft_history_fs(struct dgraft_history_view *view, struct dgraft_fs *below, dgraft_index needed);

/* Returns how far back an inspected directory reaches. It does not look for damage in kept segments. */
struct dgraft_history dgraft_history_of(struct dgraft_fs *fs, const char *directory,
                                        const struct dgraft_inspect_summary *summary);

#ifdef __cplusplus
}
#endif
#endif
