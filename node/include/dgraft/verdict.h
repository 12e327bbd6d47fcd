/* Judges a node's directory, or one of its files, from all that is in it: the log, `state`, snapshots, kept segments and
 * marker files. `raftctl inspect`, `verify`, `restore` and `list --files` report what it finds. */
#ifndef DGRAFT_VERDICT_H
#define DGRAFT_VERDICT_H

#include <dgraft/driver.h>
#include <dgraft/history.h>
#include <dgraft/membership.h>

#ifdef __cplusplus
extern "C" {
#endif

/* To be one of several members, a learner or newly joined is no finding. */
enum dgraft_finding_kind {
    DGRAFT_FINDING_DAMAGE = 1,      /* in the log, `state` or a snapshot; dgraft_inspect names each place */
    DGRAFT_FINDING_FORGOTTEN = 2,   /* the node has lost its promises, and no leader has accepted it since */
    DGRAFT_FINDING_SUSPECT = 3,     /* its snapshot may hold a wrong state */
    DGRAFT_FINDING_WRONG_STATE = 4, /* its state went wrong after its snapshot */
    DGRAFT_FINDING_STATE_LOST = 5,  /* the state that its program stores is lost, or half replaced */
    DGRAFT_FINDING_HISTORY = 6,     /* a kept segment is damaged or missing */
    DGRAFT_FINDING_MARKER = 7       /* a marker file is damaged */
};

#define DGRAFT_FINDINGS_MAX 8u

struct dgraft_finding {
    enum dgraft_finding_kind kind;
    char text[DGRAFT_WHY_BYTES]; /* does not name the directory */
    char remedy[DGRAFT_WHY_BYTES];
};

enum dgraft_start_outcome {
    DGRAFT_START_SUCCEEDS = 1,
    DGRAFT_START_NEEDS_ADDRESS = 2, /* no list of members here has its own, so it must be given `listen` */
    DGRAFT_START_IS_REFUSED = 3
};

struct dgraft_verdict {
    struct dgraft_inspect_summary summary;
    bool is_file;                    /* then only `summary`, `is_newer` and the findings are set */
    bool is_newer;                   /* a newer version has written a part of it */
    enum dgraft_start_outcome start; /* as far as the files decide it; the program may still refuse its state */
    struct dgraft_members members;   /* the newest; empty if they are lost, or not known yet */
    struct dgraft_history_report history;
    uint32_t count; /* 0: it is healthy */
    struct dgraft_finding findings[DGRAFT_FINDINGS_MAX];
};

/* Reads everything at `path`, except for a state that the program stores itself. Never writes, and works while the node
 * runs. If you pass an empty `machine`, the snapshot is also loaded into it, and must then have the saved digest.
 * Returns as dgraft_inspect; after an error only `summary` and `is_file` are set. */
DGRAFT_MUST_USE enum dgraft_status dgraft_judge(struct dgraft_fs *fs, const char *path,
                                                const struct dgraft_state_machine *machine,
                                                struct dgraft_verdict *verdict, struct dgraft_why *why);

/* Returns whether a verdict has a finding of this kind. */
bool dgraft_verdict_has(const struct dgraft_verdict *verdict, enum dgraft_finding_kind kind);

/* Returns a name such as "wrong_state". */
const char *dgraft_finding_name(enum dgraft_finding_kind kind);

#ifdef __cplusplus
}
#endif
#endif
