/* Rebuilds a state machine's state from a node's files, to export, back up or inspect it. */
#ifndef DGRAFT_STORED_STATE_H
#define DGRAFT_STORED_STATE_H

#include <dgraft/driver.h>
#include <dgraft/inspect.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Loads the newest snapshot of a node's directory into a state machine, and applies the current entries after it, as
 * the node would: in order, and only once if a client repeated a command in its session. `path` may also be a snapshot
 * file. Never writes. The machine is borrowed and must be empty; its functions are called on this thread, before this
 * function returns.
 *
 * The node may be running: the state then holds every entry that was committed there before the call. Up to 65 files
 * are kept open meanwhile. If the log has more, the node may remove one before it is read. Loading then begins again
 * with the newer snapshot, which replaces the machine's state.
 *
 * *applied is the last entry that the loaded state includes. Entries after summary->commit were not known to be
 * committed: another leader may have replaced them in the cluster. If *applied is before summary->last, the entry after
 * it cannot be read.
 *
 * Returns OK; UNSUPPORTED: the machine has no `apply`, does not load the snapshot, or then has a `digest` that differs
 * from the saved one; DAMAGED or TOO_NEW: a start would refuse the directory; TOO_NEW also if the machine does not
 * understand the command version; BUSY: the machine cannot begin to load now; NOT_FOUND: the state had data before the
 * log's first entry, and no snapshot holds it; IO: a running node removes files faster than they can be read; otherwise
 * as dgraft_inspect. After an error the machine's state must not be used. Takes as long as a start. */
DGRAFT_MUST_USE enum dgraft_status dgraft_stored_state_load(struct dgraft_fs *fs, const char *path,
                                                            const struct dgraft_state_machine *machine,
                                                            struct dgraft_inspect_summary *summary,
                                                            struct dgraft_position *applied, struct dgraft_why *why);

/* The files that dgraft_stored_state_load_to loads, and the point in their history at which it stops. If both limits
 * are set, the earlier one applies. */
struct dgraft_stored_source {
    const char *path;        /* a node's directory, a snapshot file, an archive, or one of its folders */
    const char *backup;      /* an older backup of the same cluster, which the log in `path` continues; NULL: none */
    dgraft_index last_index; /* the last entry to apply; 0: no limit */
    /* Loading stops before the first entry whose log time, since 1970, is later than this; 0: no limit. */
    uint64_t last_time_ns;
    /* Accepts a state that may have diverged. Without it, loading fails if the digest differs from the saved one, and
     * dgraft_restore_is_complete_to and dgraft_restore refuse a state that is `suspect`. */
    bool accept_suspect;
};

/* An entry's position, with its log time. */
struct dgraft_log_point {
    struct dgraft_position position; /* index 0: no entry */
    uint64_t log_time_ns;            /* 0: unknown */
};

/* Describes the state that dgraft_stored_state_load_to has loaded. */
struct dgraft_stored_state {
    struct dgraft_inspect_summary summary; /* the result of dgraft_inspect for the source's `path` */
    struct dgraft_position applied;        /* the last entry that the state includes */
    uint64_t log_time_ns;                  /* the log time of entry `applied`; 0: that entry has none */
    bool at_limit;                         /* loading stopped at a limit, not at the end of the readable log */
    bool committed;         /* the files show that every entry on which the result depends is committed */
    uint32_t version;       /* the cluster's command version after entry `applied`; at least 1 */
    uint64_t saved_digest;  /* the digest that was saved with the snapshot at `base` */
    uint32_t saved_version; /* the command version of `saved_digest`; 0: no digest was saved */
    /* The first entry that was not loaded because of `last_index` or `last_time_ns`. Its index is 0 if the log has no
     * such entry. */
    struct dgraft_log_point dropped;
    /* The highest index, term and log time in the files, regardless of `last_index` and `last_time_ns`. */
    struct dgraft_log_point end;
    dgraft_index base; /* the last index of the snapshot with which loading began; 0: none */
    /* Why the snapshot at `base` may hold a diverged state. Its code is OK if the snapshot is not suspect. */
    struct dgraft_why suspect;
};

/* Loads a state up to the limits in `source`, for example the state before a mistake. Loading begins with the newest
 * snapshot or backup within the limits, or with entry 1 if the log still has it. The log includes the segments that
 * `keep_log_ns` has kept. Entries that a later leader replaced in this log are never applied. If `machine` is NULL,
 * only *state is filled in.
 *
 * Returns as dgraft_stored_state_load, and also: NOT_FOUND if the files do not reach back to a limit, or end before
 * `last_index`; `why` then names the entry that they reach, and its time. FOREIGN if the log does not continue the
 * backup. UNSUPPORTED if `backup` is not an intact backup file. DAMAGED if an entry within a limit cannot be read. A
 * time after the last entry is not an error.
 *
 * Of an archive, the newest folder that has the point is loaded, and `end` covers all of its folders. NOT_FOUND: a gap,
 * a missing file or damage lies before the point, or before the end if there is no limit. FOREIGN: two clusters in it
 * have that point, ran at the same time, or were not restored from each other. */
DGRAFT_MUST_USE enum dgraft_status dgraft_stored_state_load_to(struct dgraft_fs *fs,
                                                               const struct dgraft_stored_source *source,
                                                               const struct dgraft_state_machine *machine,
                                                               struct dgraft_stored_state *state,
                                                               struct dgraft_why *why);

/* Returns whether the snapshot in `summary`, which dgraft_inspect gave for `path`, may hold a diverged state. That is
 * so if its header says so, if its node's suspect.mark names it or cannot be read, or if the file is named aside.last.
 * `why` (not NULL) then has the cause; otherwise its code is OK. */
bool dgraft_stored_is_suspect(struct dgraft_fs *fs, const char *path, const struct dgraft_inspect_summary *summary,
                              struct dgraft_why *why);

/* Reads the newest list of members in a directory, with the addresses that dgraft_node_move gave them. The node may be
 * running. members->count is 0 if the node has not joined yet. Reads the whole log, and fails as dgraft_inspect
 * does. */
DGRAFT_MUST_USE enum dgraft_status dgraft_stored_members(struct dgraft_fs *fs, const char *directory,
                                                         struct dgraft_members *members, struct dgraft_why *why);

#ifdef __cplusplus
}
#endif
#endif
