/* Chooses the folder of an archive that has a wanted state, and judges what was loaded from it (archive_files.h).
 *
 * A state from an archive is exact or refused: no option lets it cross a hole or a gap. Each refusal names a point that
 * can be restored. */
#ifndef DGRAFT_NODE_STORED_ARCHIVE_H
#define DGRAFT_NODE_STORED_ARCHIVE_H

#include "storage/archive/archive_files.h"

#include <dgraft/stored_state.h>

/* A folder, and the points that it can give if it is complete. */
struct stored_folder {
    char path[ARCHIVE_PATH_BYTES];
    struct archive_folder files;
    struct dgraft_log_point begin; /* its log begins after this entry; all zero: unknown */
    uint64_t began_run_ns;         /* `run_ns` of its first piece */
    struct dgraft_log_point first; /* its backup */
    struct dgraft_log_point last;  /* before its first hole */
    /* In a list: folders with the same number agree on every entry. Another cluster has another number, and so does one
     * whose only voter got an old copy of its directory back. */
    size_t history;
};

struct stored_folders {
    struct stored_folder *items; /* the oldest first */
    struct archive_name *names;  /* one for each */
    size_t count;
};

/* Reads a folder; with `name` NULL, the one at `root` itself. Returns as dgraft_archive_read_folder. */
DGRAFT_MUST_USE enum dgraft_status dgraft_stored_read_folder(struct dgraft_fs *fs, const char *root, const char *name,
                                                             struct stored_folder *folder, struct dgraft_why *why);

/* Reads all folders of an archive. Free them after a failure, too. */
DGRAFT_MUST_USE enum dgraft_status dgraft_stored_read_folders(struct dgraft_fs *fs, const char *root,
                                                              struct stored_folders *folders, struct dgraft_why *why);
void dgraft_stored_free_folders(struct stored_folders *folders);

/* Finds the newest of an archive's folders that has the wanted point. Returns OK; NOT_FOUND if none has it; FOREIGN if
 * two histories do, or the archive has clusters that did not follow each other. */
DGRAFT_MUST_USE enum dgraft_status dgraft_stored_choose_among(const struct stored_folders *folders,
                                                              const struct dgraft_stored_source *source, size_t *chosen,
                                                              struct dgraft_why *why);

/* stored_histories.c. Returns OK if restores link all clusters of an archive, and no two have run at the same time.
 * Otherwise FOREIGN, or NO_MEMORY. */
DGRAFT_MUST_USE enum dgraft_status
dgraft_stored_check_succession(const char *root, const struct stored_folders *folders, struct dgraft_why *why);

/* Returns NULL if an archive is empty, has this cluster, or has one from which it was restored. Otherwise returns its
 * newest folder. */
const struct stored_folder *dgraft_stored_find_stranger(const struct stored_folders *folders, uint64_t fingerprint,
                                                        const struct dgraft_identity *identity);

/* Returns whether an archive lacks a cluster that ran at this time, and has later entries of another one. */
bool dgraft_stored_may_be_rival(const struct stored_folders *folders, uint64_t fingerprint, uint64_t log_time_ns);

/* If the source's `path` is an archive, replaces it by `path`, to which it writes the folder that has the wanted
 * point. Returns OK for any other source, or as dgraft_stored_choose_among. */
DGRAFT_MUST_USE enum dgraft_status dgraft_stored_choose_folder(struct dgraft_fs *fs,
                                                               struct dgraft_stored_source *source,
                                                               char path[ARCHIVE_PATH_BYTES], struct dgraft_why *why);

/* For stored_state.c: these come before and after a load from a folder. The second takes the result of the load. */
DGRAFT_MUST_USE enum dgraft_status dgraft_stored_admit_folder(const struct stored_folder *folder,
                                                              const struct dgraft_stored_source *source,
                                                              struct dgraft_why *why);
DGRAFT_MUST_USE enum dgraft_status
dgraft_stored_judge_folder(const struct stored_folder *folder, const struct dgraft_stored_source *source,
                           enum dgraft_status status, struct dgraft_stored_state *state, struct dgraft_why *why);

/* Raises the state's `end` to that of the folders beside this one, so that a restore skips their indexes, too. Sets
 * `running` in its summary if the archiver runs. */
DGRAFT_MUST_USE enum dgraft_status dgraft_stored_see_archive(struct dgraft_fs *fs, const char *folder,
                                                             struct dgraft_stored_state *state, struct dgraft_why *why);

/* Returns the log time in a snapshot's file; 0: it cannot be read. */
uint64_t dgraft_stored_snapshot_time(struct dgraft_fs *fs, const char *path, const struct dgraft_snapshot *snapshot);

/* Appends the limit that restores this entry, in the reader's words. */
void dgraft_stored_advise_limit(dgraft_index index, struct dgraft_why *why);

#endif
