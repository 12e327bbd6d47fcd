/* Backup and restore: a new cluster begins with the state in an old cluster's files.
 *
 *     const struct dgraft_stored_source source = {.path = "n1"};
 *     struct dgraft_stored_state state;
 *     struct dgraft_why why;
 *     if (dgraft_stored_state_load_to(dgraft_fs_posix(), &source, &machine, &state, &why) != DGRAFT_OK) {
 *         return failed(why.text);
 *     }
 *     if (!dgraft_restore_is_complete_to(dgraft_fs_posix(), &source, &state, &why) && !loss_accepted) {
 *         return failed(why.text);
 *     }
 *     const struct dgraft_restore what = {.directory = "new1", .cluster = "again", .node = 1,
 *                                         .members = "1=a:7001,2=b:7001,3=c:7001", .machine = &machine,
 *                                         .origin = dgraft_restore_origin(&state.summary, &state.applied),
 *                                         .version = state.version, .continues = state.end};
 *     if (dgraft_restore(&what, &why) != DGRAFT_OK) {
 *         return failed(why.text);
 *     }
 *
 * The files may be the directory of a running or stopped node, a copy of one, or a snapshot file. The result is a
 * directory, which you can keep as a backup or open with dgraft_node_open.
 *
 * To go back to an earlier entry or time, set a limit in the source. Restore all members from the same files to the
 * same entry, or they refuse each other. The new cluster elects its first leader when all its voters run. */
#ifndef DGRAFT_RESTORE_H
#define DGRAFT_RESTORE_H

#include <dgraft/driver.h>
#include <dgraft/inspect.h>
#include <dgraft/stored_state.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Values of `skip` in struct dgraft_restore. */
#define DGRAFT_RESTORE_SKIP_DEFAULT UINT64_C(1000000000) /* what a restore skips without a clock */
#define DGRAFT_RESTORE_SKIP_NONE    UINT64_MAX           /* indexes and terms may be given out twice */

/* The arguments of dgraft_restore. */
struct dgraft_restore {
    const char *directory; /* the directory to make: it must not exist, or be empty */
    const char *cluster;   /* the new cluster's name */
    /* The new cluster's initial members, as for dgraft_node_format. Give each of them the same list. */
    const char *members;
    dgraft_node_id node;                        /* the initial member whose directory this is */
    const struct dgraft_state_machine *machine; /* holds the state, and can save it; borrowed for the call */
    /* A number that says where the state comes from, usually that of dgraft_restore_origin. Each initial member's
     * directory is made separately. Directories made with different numbers belong to different clusters and refuse
     * each other. */
    uint64_t origin;
    /* A hash of the state, equal for equal states. Initial members with different hashes refuse each other even if
     * their `origin` is the same, as it is for two clusters that one script has set up. 0: if this thread's last
     * dgraft_stored_state_load or _load_to filled `machine`, and its result has this `origin`, the hash is derived from
     * the files that were loaded; otherwise only origins are compared. */
    uint64_t fingerprint;
    const char *program; /* your program's name, as in struct dgraft_node_options; NULL: none */
    uint32_t version;    /* the new cluster's command version: `version` of struct dgraft_stored_state; 0: 1 */
    /* The state's digest, if the machine cannot compute it. 0: if this thread's last dgraft_stored_state_load or
     * _load_to filled `machine`, and its result has this `origin`, the digest of the loaded snapshot is used, unless
     * commands were applied after that snapshot or its command version is not `version`. */
    uint64_t digest;
    /* The `end` of struct dgraft_stored_state: the new cluster continues indexes, terms and log time after it. All
     * zero, with a `skip` other than DGRAFT_RESTORE_SKIP_NONE: that of this thread's last load, as for `fingerprint`.
     * Otherwise the new cluster counts from entry 1. */
    struct dgraft_log_point continues;
    /* How many indexes stay unused after `continues`, because the old cluster may have given them out. The term rises
     * by a thousandth of it, and the resulting index may be at most 2^52. 0: a voter begins at the number of
     * microseconds since 2026, so that a later restore begins higher; if `continues` is beyond that,
     * DGRAFT_RESTORE_SKIP_DEFAULT. */
    uint64_t skip;
};

/* Returns whether a state that dgraft_stored_state_load loaded from `path` certainly has every write that its cluster
 * confirmed. That is so if `path` is the undamaged directory of the only voter, that voter's snapshot file if its log
 * has no later entry, or a snapshot file outside a node's directory, which counts as a backup of one moment. So does
 * an archive. An old copy of a directory cannot be told from the original.
 *
 * After false, `why` says what may be missing. If its code is UNSUPPORTED, the state is suspect: it may have diverged,
 * and not only be incomplete. Cost: a directory is read once more. */
DGRAFT_MUST_USE bool dgraft_restore_is_complete(struct dgraft_fs *fs, const char *path,
                                                const struct dgraft_inspect_summary *summary,
                                                const struct dgraft_position *applied, struct dgraft_why *why);

/* Returns whether a state that dgraft_stored_state_load_to loaded certainly has every confirmed write within the limits
 * of `source`, and no other write. Any member's directory proves that if it records the log as committed up to the
 * limit. Sets `why` as dgraft_restore_is_complete does, but accepts a suspect state if `accept_suspect` is set. */
DGRAFT_MUST_USE bool dgraft_restore_is_complete_to(struct dgraft_fs *fs, const struct dgraft_stored_source *source,
                                                   const struct dgraft_stored_state *state, struct dgraft_why *why);

/* Returns the `origin` for struct dgraft_restore of a state that dgraft_stored_state_load or _load_to loaded. The
 * result is the same for all files of one cluster from which the same entries were applied. */
uint64_t dgraft_restore_origin(const struct dgraft_inspect_summary *summary, const struct dgraft_position *applied);

/* Makes the directory of an initial member whose log begins after a snapshot of the machine's state. The new cluster
 * has identities of its own, and no client sessions. Takes the time to write the state and read it back.
 *
 * The directory is valid only when it is complete and synced. Its files are written in DIRECTORY/partial, and moved up
 * at the end. A failure before that move removes them. If the move fails or the process is killed, the next call
 * removes them.
 *
 * Returns OK, with a sentence in `why` that says where the cluster continues; CONFIG for invalid arguments, a clock
 * beyond the year 2168, or a directory that is not empty, even if a call that was killed had just finished it;
 * UNSUPPORTED if the machine cannot save its state or fails to, or if this thread's last load gave this
 * origin and a suspect state, without `accept_suspect`; or as dgraft_node_format. */
DGRAFT_MUST_USE enum dgraft_status dgraft_restore(const struct dgraft_restore *what, struct dgraft_why *why);

#ifdef __cplusplus
}
#endif
#endif
