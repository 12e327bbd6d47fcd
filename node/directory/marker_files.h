/* Small files that describe a directory's data: the program that it belongs to, its cluster's fingerprint, that of
 * the state that a restored initial member began with, and what its snapshot had no place for
 * (docs/log-format.md, "Marker files"). */
#ifndef DGRAFT_NODE_MARKER_FILES_H
#define DGRAFT_NODE_MARKER_FILES_H

#include "node/state/sessions.h"
#include "storage/names/file_names.h"

#include <dgraft/program.h>
#include <limits.h>

#define DGRAFT_MARKER_BYTES_MAX (8u + DGRAFT_PROGRAM_NAME_BYTES)

/* The marker files that hold only numbers. Each has a row in the table of marker_files.c. */
enum marker_kind {
    MARKER_ORIGIN,  /* the fingerprint of the state that an initial member was restored with; it has no disk id */
    MARKER_CLUSTER, /* the cluster fingerprint */
    MARKER_MEMBERS, /* a hash of the members in the newest snapshot */
    MARKER_EXTRAS,  /* the fields of struct snapshot_extras */
    MARKER_SUSPECT, /* the fields of struct suspect_snapshots */
    MARKER_REBUILT, /* the fields of struct rebuilt_state */
    MARKER_KINDS
};

struct marker {
    enum marker_kind kind;
    uint64_t disk_id; /* the directory's first */
    uint64_t numbers[3];
    bool damaged; /* the file exists, and is invalid. For a hint that is the same as none; a guard must be reported */
};

/* What a snapshot's session table carries besides the sessions. */
struct snapshot_extras {
    dgraft_node_set removed;
    struct saved_digest saved;
};

/* The snapshots that may hold a diverged state, by their last entries. All zero: none. */
struct suspect_snapshots {
    dgraft_index first;
    dgraft_index last; /* or SUSPECTS_ENDLESS */
};

/* The range of a member without a digest, whose state no majority can confirm. */
#define SUSPECTS_ENDLESS UINT64_MAX

static inline bool dgraft_suspects_have(const struct suspect_snapshots *suspects, dgraft_index index)
{
    return suspects->first != 0 && suspects->first <= index && index <= suspects->last;
}

/* Returns whether a state that begins with the snapshot at `index` may be wrong, or go wrong again. */
static inline bool dgraft_suspects_reach(const struct suspect_snapshots *suspects, dgraft_index index)
{
    return suspects->first != 0 && suspects->last != 0 && index <= suspects->last;
}

/* Encode a marker file, and return its size. */
size_t dgraft_program_encode(const char *name, uint8_t out[DGRAFT_MARKER_BYTES_MAX]);
size_t dgraft_marker_encode(const struct marker *marker, uint8_t out[DGRAFT_MARKER_BYTES_MAX]);

/* Decode a marker file. Invalid bytes count as none: not `marked`, or all zero. So does that of another disk. */
struct dgraft_program dgraft_program_decode(const uint8_t *bytes, size_t size);
struct marker dgraft_marker_decode(enum marker_kind kind, uint64_t disk_id, const uint8_t *bytes, size_t size);

/* Writes a path to the directory that does not depend on the working directory, which a program may change. */
void dgraft_marker_path(const struct dgraft_fs *fs, const char *directory, char place[PATH_MAX]);

/* Returns the name of the first damaged marker file other than suspect.mark, or NULL if all are intact. */
const char *dgraft_marker_find_damaged(struct dgraft_fs *fs, const char *directory);

/* Checks a program's name, which may be NULL. Returns OK or CONFIG. */
DGRAFT_MUST_USE enum dgraft_status dgraft_program_check_name(const char *name, struct dgraft_why *why);

/* Decides whether the program with this name (NULL or empty: none) may open a directory. Returns OK; CONFIG: the name
 * is invalid; FOREIGN: the directory has another name; or as dgraft_program_read. */
DGRAFT_MUST_USE enum dgraft_status dgraft_program_admit(struct dgraft_fs *fs, const char *directory, const char *name,
                                                        struct dgraft_why *why);

/* Marks a directory durably as this program's (NULL: one without a name), unless it has a name, or this marker file,
 * already. Returns OK, FULL, IO, or as dgraft_program_read. */
DGRAFT_MUST_USE enum dgraft_status dgraft_program_claim(struct dgraft_fs *fs, const char *directory, const char *name,
                                                        struct dgraft_why *why);

/* Reads a marker file of one number, which is 0 if none was saved. Returns OK, or as dgraft_program_read. */
DGRAFT_MUST_USE enum dgraft_status dgraft_marker_read_hash(struct dgraft_fs *fs, const char *directory,
                                                           enum marker_kind kind, uint64_t disk_id, uint64_t *hash,
                                                           struct dgraft_why *why);

/* Saves that number durably, unless it is 0 or saved already. Returns OK, FULL or IO. */
DGRAFT_MUST_USE enum dgraft_status dgraft_marker_save_hash(struct dgraft_fs *fs, const char *directory,
                                                           enum marker_kind kind, uint64_t disk_id, uint64_t hash,
                                                           struct dgraft_why *why);

/* Reads the extras, which are all zero if none were saved. Returns OK, or as dgraft_program_read. */
DGRAFT_MUST_USE enum dgraft_status dgraft_extras_read(struct dgraft_fs *fs, const char *directory, uint64_t disk_id,
                                                      struct snapshot_extras *extras, struct dgraft_why *why);

/* Replaces the extras durably. A crash leaves the old ones or the new ones. Returns OK, FULL or IO. */
DGRAFT_MUST_USE enum dgraft_status dgraft_extras_write(struct dgraft_fs *fs, const char *directory, uint64_t disk_id,
                                                       const struct snapshot_extras *extras, struct dgraft_why *why);

/* The same two for the suspect snapshots. Reading may also return DAMAGED: then any snapshot may be suspect. */
DGRAFT_MUST_USE enum dgraft_status dgraft_suspects_read(struct dgraft_fs *fs, const char *directory, uint64_t disk_id,
                                                        struct suspect_snapshots *suspects, struct dgraft_why *why);
DGRAFT_MUST_USE enum dgraft_status dgraft_suspects_write(struct dgraft_fs *fs, const char *directory, uint64_t disk_id,
                                                         const struct suspect_snapshots *suspects,
                                                         struct dgraft_why *why);

/* Tells the bookmarks of a stored state from those of the states that it has replaced. */
struct rebuilt_state {
    dgraft_index invalid_through; /* the highest index that those can have */
    uint64_t stamp;               /* up to there, its own have this in place of the disk id */
};

/* Whether a stored state can be built from the log alone. */
enum initial_state {
    INITIAL_STATE_UNKNOWN = 0,
    INITIAL_STATE_EMPTY,  /* `is_empty` or the operator has said so */
    INITIAL_STATE_UNSAVED /* the state may have data from before the first start, which the log lacks */
};

/* What a directory says about the state that its program stores. */
struct loss_markers {
    bool lost; /* the state was lost, or was being replaced, or was loaded wrongly */
    struct rebuilt_state rebuilt;
    bool damaged; /* that file is, so `rebuilt` is unknown */
    enum initial_state initial_state;
};

/* Returns whether the state with this bookmark must be replaced. */
static inline bool dgraft_loss_voids(const struct loss_markers *markers, const struct dgraft_bookmark *bookmark)
{
    const dgraft_index index = bookmark->position.index;
    return markers->lost ||
           (index != 0 && index <= markers->rebuilt.invalid_through && bookmark->store != markers->rebuilt.stamp);
}

/* Returns OK, FULL or IO. */
DGRAFT_MUST_USE enum dgraft_status dgraft_rebuilt_write(struct dgraft_fs *fs, const char *directory, uint64_t disk_id,
                                                        struct rebuilt_state rebuilt);

/* Returns OK, or as dgraft_program_read. */
DGRAFT_MUST_USE enum dgraft_status dgraft_loss_read(struct dgraft_fs *fs, const char *directory, uint64_t disk_id,
                                                    struct loss_markers *markers, struct dgraft_why *why);

/* Sets `lost` durably. Its file is empty, so that a full disk can take it. Returns OK, FULL or IO. */
DGRAFT_MUST_USE enum dgraft_status dgraft_loss_mark(struct dgraft_fs *fs, const char *directory,
                                                    struct dgraft_why *why);

/* The same for an `initial_state` that is known. */
DGRAFT_MUST_USE enum dgraft_status dgraft_initial_state_mark(struct dgraft_fs *fs, const char *directory,
                                                             enum initial_state initial_state, struct dgraft_why *why);

/* Clears `lost`. If that fails or is not durable, the next start only rebuilds the state again. */
void dgraft_loss_unmark(struct dgraft_fs *fs, const char *directory);

#endif
