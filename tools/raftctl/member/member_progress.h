/* Judges from a series of statuses whether a node that is to become a voter is still worth waiting for.
 *
 * The leader knows only how much the node has stored, and that figure stands still while the node verifies and loads a
 * snapshot. The node's own status tells such work from a failure. */
#ifndef RAFTCTL_MEMBER_PROGRESS_H
#define RAFTCTL_MEMBER_PROGRESS_H

#include "tools/common/status/status_json.h"

struct member_max_wait {
    dgraft_time_ns idle_ns; /* without progress, and without any sign of work */
    dgraft_time_ns busy_ns; /* without progress, during work that may be slow or may hang; at least idle_ns */
};

enum member_activity {
    MEMBER_UNREACHABLE, /* it answers neither the leader nor this program */
    MEMBER_UNKNOWN,     /* it answers only the leader */
    MEMBER_FAILING,     /* its snapshots fail, or it restarts */
    MEMBER_VERIFYING,   /* it has a whole snapshot, and reads it piece by piece */
    MEMBER_BUSY,        /* it waits for its program or its disk, which show no progress */
    MEMBER_LEADER_BUSY, /* the leader does */
    MEMBER_IDLE
};

/* Set `node`, and zero the rest. */
struct member_progress {
    uint64_t node;
    enum member_activity activity;

    uint64_t match; /* the highest values seen */
    uint64_t applied;
    uint64_t farthest_bytes;

    uint64_t snapshot_bytes; /* the last values seen */
    uint64_t snapshots_failed;
    uint64_t process; /* 0: the node has not answered yet */

    unsigned failed_attempts; /* since it last came further than ever */
    dgraft_time_ns failing_until_ns;

    dgraft_time_ns moved_ns;    /* when a figure last moved */
    dgraft_time_ns progress_ns; /* the same, or when it was last verifying */
    dgraft_time_ns worked_ns;   /* the same, or when it or the leader was last busy */
};

/* Takes the leader's status and the node's own, which is NULL if it gave none. */
void member_progress_note(struct member_progress *progress, const json_t *leader, const json_t *own,
                          dgraft_time_ns now_ns);

/* Returns the limit that has run out; 0: go on waiting. */
dgraft_time_ns member_progress_overdue(const struct member_progress *progress, struct member_max_wait max_wait,
                                       dgraft_time_ns now_ns);

#endif
