/* Judges a node's directory, or one of its files, from all of its contents: the log, `state`, snapshots, kept segments
 * and marker files. `raftctl inspect`, `verify`, `restore` and `list --files` report the findings. */
#ifndef DGRAFT_VERDICT_H
#define DGRAFT_VERDICT_H

#include <dgraft/driver.h>
#include <dgraft/history.h>
#include <dgraft/membership.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The problems that dgraft_judge reports. A directory can be healthy without holding all of the cluster's data, for
 * example that of a learner or of a node that has just joined. */
enum dgraft_finding_kind {
    DGRAFT_FINDING_DAMAGE = 1, /* the log, `state` or a snapshot is damaged; dgraft_inspect names each place */
    /* The node has lost its term, vote or log tail, and no leader has accepted it since. */
    DGRAFT_FINDING_FORGOTTEN = 2,
    DGRAFT_FINDING_SUSPECT = 3, /* the snapshot may hold a diverged state */
    /* The node's state diverged after its snapshot, or the marker file that records divergence is damaged. */
    DGRAFT_FINDING_WRONG_STATE = 4,
    DGRAFT_FINDING_STATE_LOST = 5, /* the state that the program stores on disk is lost, or half replaced */
    DGRAFT_FINDING_HISTORY = 6,    /* the kept history has a gap, because a segment is damaged or missing */
    DGRAFT_FINDING_MARKER = 7      /* a marker file is damaged */
};

#define DGRAFT_FINDINGS_MAX 8u

/* One problem that dgraft_judge has found. */
struct dgraft_finding {
    enum dgraft_finding_kind kind;
    char text[DGRAFT_WHY_BYTES];   /* what is wrong; does not name the directory */
    char remedy[DGRAFT_WHY_BYTES]; /* what to do about the problem */
};

/* What would happen if a node were started on a directory. */
enum dgraft_start_outcome {
    DGRAFT_START_SUCCEEDS = 1,
    /* The directory has no list of members that includes this node, so the node must be given `listen`. */
    DGRAFT_START_NEEDS_ADDRESS = 2,
    DGRAFT_START_IS_REFUSED = 3
};

/* The result of dgraft_judge. */
struct dgraft_verdict {
    struct dgraft_inspect_summary summary; /* the result of dgraft_inspect */
    /* The path is a single file. Of the other fields, only `summary`, `is_newer`, `count` and `findings` are set. */
    bool is_file;
    bool is_newer; /* a newer version of dgraft has written some of the files */
    /* Whether a start would succeed, as far as the files decide that. The program may still refuse its stored state. */
    enum dgraft_start_outcome start;
    struct dgraft_members members;        /* the newest list of members; empty if it is lost, or not known yet */
    struct dgraft_history_report history; /* which parts of the log and its kept segments can be restored */
    uint32_t count;                       /* number of `findings`; 0: the files are healthy, unless `is_newer` is set */
    struct dgraft_finding findings[DGRAFT_FINDINGS_MAX];
};

/* Reads everything at `path`, except for a state that the program stores itself, and fills in *verdict. Never writes,
 * and works while the node runs. `machine` is NULL or an empty state machine. The snapshot is loaded into that machine,
 * and is reported as suspect if the digest then differs from the saved one. Returns as dgraft_inspect; after an error
 * only `summary` and `is_file` are valid. */
DGRAFT_MUST_USE enum dgraft_status dgraft_judge(struct dgraft_fs *fs, const char *path,
                                                const struct dgraft_state_machine *machine,
                                                struct dgraft_verdict *verdict, struct dgraft_why *why);

/* Returns whether a verdict has a finding of this kind. */
bool dgraft_verdict_has(const struct dgraft_verdict *verdict, enum dgraft_finding_kind kind);

/* Returns the name of a kind of finding, such as "wrong_state"; "?" for an unknown kind. */
const char *dgraft_finding_name(enum dgraft_finding_kind kind);

#ifdef __cplusplus
}
#endif
#endif
