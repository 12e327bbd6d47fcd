/* Reads a directory together with its kept segments. This is not a public interface. */
#ifndef DGRAFT_STORAGE_HISTORY_VIEW_H
#define DGRAFT_STORAGE_HISTORY_VIEW_H

#include <dgraft/inspect.h>

/* A file system for reading in which the kept segments appear in their node's directory, as if they had never been
 * dropped. It shows only those that lead to the log without a gap. */
struct history_view {
    struct dgraft_fs fs;
    struct dgraft_fs *below;
    dgraft_index needed;
};

/* Returns the view's file system. Segments that have only entries before `needed` are left out. */
struct dgraft_fs *dgraft_history_view(struct history_view *view, struct dgraft_fs *below, dgraft_index needed);

/* Returns how far back an inspected directory reaches. It does not look for damage in kept segments. */
struct dgraft_history dgraft_history_of(struct dgraft_fs *fs, const char *directory,
                                        const struct dgraft_inspect_summary *summary);

/* For kept_segments.c. */
struct dgraft_disk;

bool dgraft_history_lacks(struct dgraft_disk *disk, uint64_t sequence);

/* Goes back from a segment until one is missing, or begins at or before `needed`. Returns the oldest that it found. */
uint64_t dgraft_history_oldest(struct dgraft_disk *disk, uint64_t sequence, dgraft_index needed);

/* Returns where a log begins whose oldest segment is this one, kept or not. */
struct dgraft_history dgraft_history_from(struct dgraft_disk *disk, uint64_t disk_id, uint64_t sequence);

#endif
