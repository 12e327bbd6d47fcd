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
 * same entry, or they refuse each other. */
#ifndef DGRAFT_RESTORE_H
#define DGRAFT_RESTORE_H

#include <dgraft/driver.h>
#include <dgraft/inspect.h>
#include <dgraft/stored_state.h>

#ifdef __cplusplus
extern "C" {
#endif

struct dgraft_restore {
    const char *directory;                      /* the directory to make: it must not exist, or be empty */
    const char *cluster;                        /* the new cluster's name */
    const char *members;                        /* the new cluster's initial members, as for dgraft_node_format: the
                                                   same list for each of them */
    dgraft_node_id node;                        /* the initial member whose directory this is */
    const struct dgraft_state_machine *machine; /* holds the state, and can save it; borrowed for the call */
    /* A number that says where the state comes from. Each initial member's directory is made separately. Directories
     * made with different numbers belong to different clusters and refuse each other. */
    uint64_t origin;
    /* A hash of the state: equal for equal states. Initial members with different fingerprints refuse each other even
     * if their origin is the same, as for two clusters that one script has set up. 0: if this thread's last
     * dgraft_stored_state_load filled the machine and gave this origin, the log that it read is the fingerprint;
     * otherwise only origins are compared. */
    uint64_t fingerprint;
    const char *program; /* your program's name, as in struct dgraft_node_options; NULL: none */
    uint32_t version;    /* of the new cluster's commands: that in struct dgraft_stored_state; 0: 1 */
    /* The state's digest, if the machine cannot compute it. 0: as for `fingerprint`, the one that was loaded is carried
     * over, unless commands were applied after it. */
    uint64_t digest;
    /* The `end` of the loaded state: the new cluster continues indexes, terms and log time after it. Versions before
     * 0.3.0 refuse such a directory. All zero: it counts from the beginning, and `why` has a warning after OK. */
    struct dgraft_log_point continues;
    uint64_t skip; /* begins this many indexes higher, in case the old cluster went on after its files end */
};

/* Returns whether a state that dgraft_stored_state_load loaded from `path` certainly has every write that its cluster
 * confirmed: `path` is the undamaged directory of the only voter, or a snapshot file outside of a node's directory,
 * which counts as a backup of one moment. Otherwise `why` says what may be missing. Nothing can tell that a directory
 * is an old copy. If the code in `why` is UNSUPPORTED, the state is suspect: it may be wrong, and not only incomplete.
 * Reads a directory once more. */
DGRAFT_MUST_USE bool dgraft_restore_is_complete(struct dgraft_fs *fs, const char *path,
                                                const struct dgraft_inspect_summary *summary,
                                                const struct dgraft_position *applied, struct dgraft_why *why);

/* The same for dgraft_stored_state_load_to: returns whether the state certainly has every confirmed write within the
 * limits, and no other. Any member's directory proves that for a limit up to which it knows the log to be committed. */
DGRAFT_MUST_USE bool dgraft_restore_is_complete_to(struct dgraft_fs *fs, const struct dgraft_stored_source *source,
                                                   const struct dgraft_stored_state *state, struct dgraft_why *why);

/* Returns the origin of a state that dgraft_stored_state_load loaded. It is the same for all files of one cluster from
 * which the same entries were applied. */
uint64_t dgraft_restore_origin(const struct dgraft_inspect_summary *summary, const struct dgraft_position *applied);

/* Makes the directory of an initial member whose log begins after a snapshot of the machine's state. The directory is
 * valid only when it is complete and synced. Until then its files are in DIRECTORY/partial, and finally some of them
 * beside it: they are removed after a failure, or by the next call if the process was killed. The new cluster has
 * identities of its own, and no client sessions. Returns OK; CONFIG, also if a call that was killed had just finished
 * the directory; UNSUPPORTED: the machine cannot save its state, or failed to, or this thread's last load gave this
 * origin and a suspect state, without `accept_suspect`; or as dgraft_node_format. Takes the time to write the state and
 * read it back. */
DGRAFT_MUST_USE enum dgraft_status dgraft_restore(const struct dgraft_restore *what, struct dgraft_why *why);

#ifdef __cplusplus
}
#endif
#endif
