/* Rebuilds a state machine's state from a node's files, to export, back up or inspect it. */
#ifndef DGRAFT_STORED_STATE_H
#define DGRAFT_STORED_STATE_H

#include <dgraft/driver.h>
#include <dgraft/inspect.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Loads the newest snapshot of a node's directory into a state machine, and applies the entries in force after it, as
 * the node would: in order, and a command that a client repeated in its session only once. `path` may also be a
 * snapshot file. Never writes. The machine is borrowed and must be empty; its functions are called on this thread,
 * before this returns.
 *
 * The node may be running: the state then holds every entry that was committed there before the call. Up to 65 files
 * are kept open meanwhile. If the log has more, the node may remove one before it is read. Loading then begins again
 * with the newer snapshot, and `restore` replaces the state.
 *
 * *applied is the newest entry in its state. Entries after summary->commit were not known to be committed: another
 * leader may have replaced them in the cluster. If *applied is before summary->last, the entry after it cannot be read.
 *
 * Returns OK; UNSUPPORTED: the machine has no `apply`, does not load the snapshot, or then has another `digest` than
 * was saved; DAMAGED or TOO_NEW: a start would refuse the directory; IO: also if a running node removes files faster
 * than they can be read; otherwise as dgraft_inspect. After an error the machine's state is of no use. Takes as long as
 * a start. */
DGRAFT_MUST_USE enum dgraft_status dgraft_stored_state_load(struct dgraft_fs *fs, const char *path,
                                                            const struct dgraft_state_machine *machine,
                                                            struct dgraft_inspect_summary *summary,
                                                            struct dgraft_position *applied, struct dgraft_why *why);

/* Files, and the point in their history up to which they are loaded. Of two limits, the earlier one applies. */
struct dgraft_stored_source {
    const char *path;        /* a node's directory, or a snapshot file */
    const char *backup;      /* an older backup of the same cluster, which the log in `path` continues; NULL: none */
    dgraft_index last_index; /* the last entry to apply; 0: no limit */
    uint64_t last_time_ns;   /* since 1970: stops before the first entry whose log time is later; 0: no limit */
    bool accept_suspect;     /* accepts a state that is `suspect`, or whose digest differs from the saved one */
};

/* An entry, with its log time. */
struct dgraft_log_point {
    struct dgraft_position position; /* index 0: no entry */
    uint64_t log_time_ns;            /* 0: unknown */
};

struct dgraft_stored_state {
    struct dgraft_inspect_summary summary; /* of `path` */
    struct dgraft_position applied;        /* the newest entry in the state */
    uint64_t log_time_ns;                  /* of that entry; 0: it has none */
    bool at_limit;                         /* a limit ended the loading, and not the end of the readable log */
    bool committed;                        /* the files show that every entry that decided the state is committed */
    uint32_t version;                      /* of the cluster's commands after `applied`, from 1 on */
    uint64_t saved_digest;                 /* of the snapshot with which the loading began */
    uint32_t saved_version;                /* that this digest was computed for; 0: there is no digest */
    struct dgraft_log_point dropped;       /* the first entry beyond the limits, if the log has it */
    struct dgraft_log_point end;           /* the highest index, term and time in the files, whatever the limits */
    dgraft_index base;                     /* where the snapshot ends with which the loading began; 0: there was none */
    struct dgraft_why suspect;             /* unless its code is OK: why that snapshot may hold a wrong state */
};

/* Loads an earlier state, for example the one before a mistake. It begins with the newest snapshot or backup within the
 * limits, or with entry 1 if the log still has it. The log includes what `keep_log_ns` has kept. Entries that a later
 * leader replaced in it are never applied. If `machine` is NULL, only *state is filled in.
 *
 * Returns as dgraft_stored_state_load, and: NOT_FOUND if the files do not reach back to a limit, or end before
 * `last_index`; `why` then names the entry that they reach, and its time. FOREIGN if the log does not continue the
 * backup. DAMAGED if an entry within a limit cannot be read. A time after the last entry is not an error. */
DGRAFT_MUST_USE enum dgraft_status dgraft_stored_state_load_to(struct dgraft_fs *fs,
                                                               const struct dgraft_stored_source *source,
                                                               const struct dgraft_state_machine *machine,
                                                               struct dgraft_stored_state *state,
                                                               struct dgraft_why *why);

/* Returns whether the snapshot in `summary`, which dgraft_inspect gave for `path`, may hold a wrong state: its header
 * says so, or its node's suspect.mark names it or cannot be read. `why` then has the cause; otherwise its code is OK. */
bool dgraft_stored_is_suspect(struct dgraft_fs *fs, const char *path, const struct dgraft_inspect_summary *summary,
                              struct dgraft_why *why);

/* Reads the newest members in a directory, which may be in use, with the addresses that dgraft_node_move gave them. The
 * count is 0 if the node has not joined yet. It reads the whole log, and fails as dgraft_inspect does. */
DGRAFT_MUST_USE enum dgraft_status dgraft_stored_members(struct dgraft_fs *fs, const char *directory,
                                                         struct dgraft_members *members, struct dgraft_why *why);

#ifdef __cplusplus
}
#endif
#endif
