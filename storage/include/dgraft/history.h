/* Reads a directory together with its kept segments, for dgraft_inspect and dgraft_walk_open. Kept segments are those
 * that the log has dropped, and that the option `keep_log_ns` preserves. */
#ifndef DGRAFT_HISTORY_H
#define DGRAFT_HISTORY_H

#include <dgraft/log_walk.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A read-only file system in which the kept segments appear in their node's directory, as if they had never been
 * dropped. If a segment is missing, the view lists no older one. dgraft_history_fs fills in a view. */
struct dgraft_history_view {
    struct dgraft_fs fs;     /* the view as a file system */
    struct dgraft_fs *below; /* the file system that holds the files */
    dgraft_index needed;     /* kept segments that end before this entry are not listed */
};

/* Fills in a view of `below`, and returns the view's file system. Kept segments that have only entries before `needed`
 * are left out; 0 leaves out none. */
struct dgraft_fs *dgraft_history_fs(struct dgraft_history_view *view, struct dgraft_fs *below, dgraft_index needed);

/* Returns how far back a directory's log reaches without a gap, including its kept segments. `summary` is the result of
 * dgraft_inspect for the directory. Does not look for damage in kept segments. */
struct dgraft_history dgraft_history_of(struct dgraft_fs *fs, const char *directory,
                                        const struct dgraft_inspect_summary *summary);

/* The result of dgraft_history_check: which parts of a log can be restored. */
struct dgraft_history_report {
    struct dgraft_history unbroken;      /* the part of the log after the last gap or damage */
    struct dgraft_history_spans earlier; /* the parts of the log before `unbroken` */
    /* Sequence number of the newest segment that leaves a gap because it is damaged or missing; 0: none. */
    uint64_t damaged_segment;
    bool is_in_log;  /* `damaged_segment` is still part of the log, and not yet a kept segment */
    bool is_missing; /* the file of `damaged_segment` is neither in the log nor among the kept segments */
};

/* Reads and checks all kept segments of a directory, and fills in *report. `summary` is the result of dgraft_inspect
 * for the directory. Returns OK, READ_ONLY or NO_MEMORY. */
DGRAFT_MUST_USE enum dgraft_status dgraft_history_check(struct dgraft_fs *fs, const char *directory,
                                                        const struct dgraft_inspect_summary *summary,
                                                        struct dgraft_history_report *report, struct dgraft_why *why);

/* Opens a walk through the entries after index `after`, in kept segments and in the log. The walk may begin with
 * earlier entries, which dgraft_walk_seek skips. It ends at the next gap or damage, and has only entries that were
 * known to be committed before that point. `view` must be filled in by dgraft_history_fs, and stay valid until the walk
 * is closed. Returns as dgraft_walk_open. */
DGRAFT_MUST_USE enum dgraft_status dgraft_history_walk_open(struct dgraft_history_view *view, const char *directory,
                                                            const struct dgraft_identity *identity, dgraft_index after,
                                                            struct dgraft_walk **walk, struct dgraft_why *why);

#ifdef __cplusplus
}
#endif
#endif
